module_sources += files('act.c', 'check.c', 'decide.c', 'housekeeping.c', 'sample.c', 'states.c')
