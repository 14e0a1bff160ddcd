/* listener/socket.h - opens a listener's socket and TLS context, as its description and its setting say. Call in
 * the listener's process, outside the runtime. */
#ifndef LISTENER_SOCKET_H
#define LISTENER_SOCKET_H

#include <engset/listener.h>

/* The names under which listeners pass their sockets begin so. */
#define ESI_LISTENER_FD_PREFIX "engset_socket_"

/* How sockets get from one OS process to the next. NULL: the program cannot restart. */
extern struct esi_listener_restart_hooks {
    int64_t (*take)(const char *name);      /* as es_release_take_fd() */
    bool (*pass)(const char *name, int fd); /* as es_release_pass_fd(); false: a restart would lose it */
} esi_listener_restart_hooks;

struct esi_listener_socket {
    int fd; /* -1: closed */
    es_address address;
    es_address requested; /* `address` before the bind; length 0: another has bound the socket */
    int64_t tls_context;
    uint64_t tls_hash;       /* of the options of that context */
    uint64_t files_hash;     /* of the identity, size and time of its files, before they were read */
    uint64_t polled_hash;    /* the same at the last poll */
    uint64_t rejected_hash;  /* the same when a poll has last logged an error */
    int64_t max_connections; /* of the setting; 0: it has none */
    char name[32];           /* for es_release_pass_fd(), and its tag in the store; "": it has none */
};

/* `out` is zeroed memory of the process. After an error es_last_detail() gives the cause, and the process must
 * end. */
es_err esi_listener_socket_open(const es_behaviour *listener, struct esi_listener_socket *out);

/* As es_listener_reload(). */
es_err esi_listener_socket_reload(const es_behaviour *listener, struct esi_listener_socket *socket);

/* Has a TLS file been replaced since it was read? */
bool esi_listener_socket_has_new_files(const es_behaviour *listener,
                                       const struct esi_listener_socket *socket);

/* Reads the TLS files again. The errors are those of es_listener_reload(). */
es_err esi_listener_socket_renew(const es_behaviour *listener, struct esi_listener_socket *socket);

/* Reads the TLS files again if they were replaced, and have not changed since the last call. True: it has. An error is
 * logged, and the next call tries again. */
bool esi_listener_socket_poll_files(const es_behaviour *listener, struct esi_listener_socket *socket);

/* What a description and its setting amount to. */
struct esi_listener_config {
    es_address address; /* length 0: another has bound the socket */
    uint64_t tls_hash;
    int64_t max_connections;
};

/* Writes what `socket` has, and what `next` asks for. ES_EINVAL, ES_ESYNTAX, ES_ENOMEM. */
es_err esi_listener_socket_compare(const struct esi_listener_socket *socket, const es_behaviour *next,
                                   struct esi_listener_config out[2]);

/* After an upgrade: takes the new TLS options and limit. With `may_move` it also binds a new address. If `fd` is another
 * one afterwards, the caller closes the earlier one. */
es_err esi_listener_socket_update(const es_behaviour *listener, struct esi_listener_socket *socket,
                                  bool may_move);

void esi_listener_socket_close(struct esi_listener_socket *socket);

#endif
