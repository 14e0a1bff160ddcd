module_sources = files('acceptor.c', 'buffer.c', 'connection.c', 'handshake.c', 'linger.c', 'listener.c', 'notifier.c', 'progress.c',
  'proxy_header.c', 'socket.c', 'transfer.c')
