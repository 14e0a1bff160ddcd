module_sources = files('hold.c', 'behaviour.c', 'backtrace.c', 'process.c')
