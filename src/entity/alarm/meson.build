module_sources += files('alarms.c', 'courier.c')
