module_sources += files('alarms.c', 'scan.c')
