module_sources = files(
  'avl.c',
  'catalog.c',
  'entry.c',
  'hash.c',
  'operation.c',
  'owner.c',
  'read.c',
  'shard.c',
  'tree.c',
  'write.c',
)
