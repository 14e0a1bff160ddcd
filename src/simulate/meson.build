module_sources = files(
  'cluster.c',
  'library.c',
  'order.c',
  'plan.c',
  'result.c',
  'simulate.c',
  'store.c',
  'trace.c',
  'turns.c',
)
