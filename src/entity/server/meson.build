module_sources += files(
  'directory.c',
  'entity.c',
  'features.c',
  'host.c',
  'internal.c',
  'migration.c',
  'route.c',
  'snapshot.c',
  'stored.c',
)
