"""Pure functions that draw conclusions from facts. Checks, the planner and the engine share them, so they agree."""
