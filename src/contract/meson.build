module_sources = files(
  'runtime/compatible.c',
  'runtime/conversation.c',
  'runtime/endpoint.c',
  'runtime/message.c',
  'runtime/range.c',
  'runtime/relay.c',
  'runtime/wire.c',
)
subdir('compiler')
