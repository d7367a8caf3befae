"""The order of hops, stages and steps in upgrades and in maintenance."""
