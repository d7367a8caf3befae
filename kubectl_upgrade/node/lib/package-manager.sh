# What every package manager's actions need, where `family` says which one it is.

include disk-room apt-repository rpm-repository package-family repository-switch packages
