/* listener/socket.h - opens a listener's socket and TLS context, as its description and its setting say. Call in
 * the listener's process, outside the runtime. */
#ifndef LISTENER_SOCKET_H
#define LISTENER_SOCKET_H

#include <engset/listener.h>

struct esi_listener_socket {
    int fd; /* -1: closed */
    es_address address;
    int64_t tls_context;
    int64_t max_connections; /* of the setting; 0: it has none */
    char name[32];           /* for es_release_pass_fd(), and its tag in the store; "": it has none */
};

/* `out` is zeroed memory of the process. After an error es_last_detail() gives the cause, and the process must
 * end. */
es_err esi_listener_socket_open(const es_behaviour *listener, struct esi_listener_socket *out);

void esi_listener_socket_close(struct esi_listener_socket *socket);

#endif
