module_sources += files('batch.c', 'fences.c', 'health.c', 'query.c', 'writer.c')
