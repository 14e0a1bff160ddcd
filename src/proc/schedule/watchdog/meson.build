module_sources += files('decide.c')
