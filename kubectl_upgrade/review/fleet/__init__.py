"""Reviews and checks many clusters at once."""
