module_sources = files('event.c', 'recorder.c', 'side_stack.c')
