"""What follows from a plan's stages: their targets, effects and restarts."""
