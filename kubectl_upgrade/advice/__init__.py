"""The commands and last resorts that error messages suggest."""
