module_sources += files('holding.c', 'leases.c', 'members.c', 'outage.c', 'process.c', 'record.c', 'spec.c')
