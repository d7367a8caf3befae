"""Records a plan as it was generated, and finds what was edited since."""
