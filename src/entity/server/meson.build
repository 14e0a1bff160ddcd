module_sources += files(
  'directory.c',
  'entity.c',
  'host.c',
  'route.c',
  'stored.c',
)
