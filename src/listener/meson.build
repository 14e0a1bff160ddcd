module_sources = files('acceptor.c', 'budget.c', 'buffer.c', 'connection.c', 'descriptor.c', 'handshake.c', 'hangup.c', 'host.c', 'linger.c', 'listener.c',
  'location.c', 'notifier.c', 'progress.c', 'proxy_header.c', 'raw_access.c', 'socket.c', 'transfer.c')
