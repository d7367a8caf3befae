"""The conditions that must hold before a run continues. They are not steps, so a plan cannot omit them."""
