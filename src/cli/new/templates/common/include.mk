# Engset's rules for run, release and clean. The first lines of that file describe its variables.
include $(or $(shell pkg-config --variable=make_rules engset),$(error pkg-config cannot find Engset 0.8 or later: set PKG_CONFIG_PATH))
