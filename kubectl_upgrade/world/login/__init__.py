"""How the client gets a root shell on a node: the name that ssh connects to, host keys, and sudo."""
