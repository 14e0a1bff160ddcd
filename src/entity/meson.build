module_sources = files(
  'key.c',
  'row.c',
  'transient.c',
)
subdir('shard')
subdir('server')
subdir('store')
