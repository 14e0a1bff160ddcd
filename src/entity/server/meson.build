module_sources += files(
  'directory.c',
  'entity.c',
  'features.c',
  'host.c',
  'idle.c',
  'internal.c',
  'listing.c',
  'migration.c',
  'route.c',
  'snapshot.c',
  'stored.c',
)
