module_sources += files('holding.c', 'leases.c', 'process.c', 'record.c', 'spec.c')
