module_sources += files('backlog.c', 'jobs.c', 'marks.c', 'queues.c', 'relay.c')
