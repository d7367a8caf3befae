"""One module for each command. `cli/app.py` imports a module only when its command is called."""
