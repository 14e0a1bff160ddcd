module_sources += files(
  'directory.c',
  'entity.c',
  'host.c',
  'listing.c',
  'route.c',
  'snapshot.c',
  'stored.c',
)
