/* 4_listener.c - a listener replaces the accept loop, and a server that gets messages replaces the mutex. */
#include <engset.h>
#include "proxy.h"

ES_COOPERATE;
ES_ATOMS(total, relay);

/* ---- the total ---- */

typedef struct {
    int64_t bytes;
} counter;

static es_answer total_cast(counter *self, es_term message)
{
    int64_t bytes;
    if (!es_match(message, &bytes))
        return es_unknown(message);
    self->bytes += bytes;
    fprintf(stderr, "%" PRId64 " bytes in all\n", self->bytes);
    return es_noreply();
}
ES_SERVER(total_server, counter, .cast = total_cast);

/* ---- a connection ---- */

typedef struct {
    struct direction both[2];
} connection;

static int owned(int fd)
{
    if (fd >= 0 && es_own_fd(fd) != ES_OK) {
        close(fd);
        es_exit(es_am_system_limit);
    }
    return fd;
}

static es_answer connection_init(connection *self, es_term args)
{
    (void)self;
    (void)args;
    return es_with_continue(es_ok(), relay);
}

static es_answer connection_relay(connection *self, es_term what)
{
    (void)what;
    const int target = owned(socket(AF_INET, SOCK_STREAM, 0));
    if (proxy_connect(target)) {
        const int64_t bytes = proxy_relay(es_connection_fd(), target, self->both);
        es_cast(total, bytes);
    }
    return es_stop(es_am_normal);
}
ES_SERVER(connection_server, connection, .init = connection_init, .continued = connection_relay);

/* ---- the tree ---- */

ES_LISTENER(proxy, .server = &connection_server, .socket_name = "proxy", .max_connections = 10000);
ES_SUPERVISOR(root, .intensity = 5, .period_s = 60,
              ES_CHILDREN({.id = "total", ES_START(total_server, .name = "total")},
                          {.id = "proxy", ES_START(proxy)}));

ES_MAIN(args)
{
    const int listening = proxy_listen(args.count, args.values);
    if (es_socket_store("proxy", listening) != ES_OK)
        errx(1, "%s", es_last_detail());
    close(listening);
    if (es_pid_is_none(es_start_link(&root, 0)))
        es_halt(1);
    es_sleep(ES_INFINITY);
}
