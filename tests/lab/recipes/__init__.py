"""What the official images and packages contain, according to the recipes from which they are built."""
