# Written by `make scenarios`: the last passing run of each scenario, and its latest run if that did not pass.
# A scenario that is not listed has no recorded run.
