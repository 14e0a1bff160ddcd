module_sources += files(
  'directory.c',
  'entity.c',
  'host.c',
  'idle.c',
  'route.c',
  'snapshot.c',
  'stored.c',
)
