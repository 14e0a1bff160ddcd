module_sources += files('batch.c', 'choose.c', 'fences.c', 'health.c', 'identity.c', 'query.c', 'writer.c')
