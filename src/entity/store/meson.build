module_sources += files('batch.c', 'choose.c', 'writer.c')
