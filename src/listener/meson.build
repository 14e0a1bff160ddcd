module_sources = files('buffer.c', 'connection.c', 'listener.c', 'notifier.c', 'socket.c', 'transfer.c')
