module_sources = files('hold.c', 'running.c', 'behaviour.c', 'backtrace.c', 'proc_files.c', 'process.c')
