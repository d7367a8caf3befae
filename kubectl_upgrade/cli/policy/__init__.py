"""The policy file of `plan -f` and `check -f`: the choices of a plan, in a form that a team can keep in Git."""
