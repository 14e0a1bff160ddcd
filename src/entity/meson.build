module_sources = files(
  'key.c',
  'row.c',
)
subdir('shard')
subdir('server')
subdir('store')
