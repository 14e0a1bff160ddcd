module_sources = files(
  # collecting, deciding, printing
  'read_process_wait.c', 'find_cycles.c', 'build_graph.c', 'report_text.c',
  # on request, and unasked
  'check_on_request.c', 'chan_statistics.c', 'check_triggers.c')
