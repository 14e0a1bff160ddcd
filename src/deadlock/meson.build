module_sources = files(
  # collecting, deciding, printing
  'waits.c', 'graph.c', 'search.c', 'describe.c',
  # on request, and unasked
  'report.c', 'waiters.c', 'watch.c')
