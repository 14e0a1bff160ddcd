module_sources = files(
  'child.c',
  'connection.c',
  'filter.c',
  'message_policy.c',
  'parent.c',
  'sandbox.c',
)
