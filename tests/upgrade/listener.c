/* listener.c - a module that passes on a Unix listener and a TCP listener. Each listener answers
 * with its version, and ends if the request is `x`. For test_restart.py. */
#include <engset.h>
#include <stdlib.h>
#include <unistd.h>

typedef struct {
    int fd;
} listener;

static es_answer listener_open(listener *self, const char *name)
{
    es_address local;
    int64_t fd = es_release_take_fd(name);
    if (fd < 0 && es_address_parse(getenv(name), &local) == ES_OK)
        fd = es_listen(&local, NULL);
    if (fd < 0 || es_release_pass_fd(name, (int)fd) != ES_OK || es_release_take_fd(name) != ES_ENOTFOUND)
        return es_stop(ES_TUPLE(es_am_error, es_last_detail()));
    self->fd = (int)fd;
    return es_with_timeout(es_ok(), 0);
}

static es_answer tcp_init(listener *self, es_term args)
{
    (void)args;
    return listener_open(self, "TCP_ADDRESS");
}

static es_answer unix_init(listener *self, es_term args)
{
    (void)args;
    return listener_open(self, "UNIX_ADDRESS");
}

static es_answer listener_accept(listener *self)
{
    char request = 0;
    if (access("rests-" VERSION, F_OK) == 0) {
        es_log(ES_LOG_NOTICE, "a listener rests");
        return es_noreply();
    }
    const int fd = (int)es_accept(self->fd, NULL, es_now_ns() + 20000000);
    if (fd == ES_ETIMEOUT)
        return es_with_timeout(es_noreply(), 0);
    if (fd < 0 || es_read(fd, &request, 1, ES_INFINITY) != 1 || es_write(fd, VERSION, 1, ES_INFINITY) != 1 ||
        request == 'x')
        return es_stop(ES_TUPLE(es_am_error, es_last_detail()));
    es_close(fd);
    return es_with_timeout(es_noreply(), 0);
}

ES_SERVER(tcp_server, listener, .init = tcp_init, .timeout = listener_accept);
ES_SERVER(unix_server, listener, .init = unix_init, .timeout = listener_accept);
ES_SUPERVISOR(root, .intensity = 4, .period_s = 600,
              ES_CHILDREN({.id = "tcp", ES_START(tcp_server)}, {.id = "unix", ES_START(unix_server)}));

static bool drain(void)
{
    return access("drained", F_OK) == 0;
}
ES_APPLICATION(app, .version = VERSION, .supervisor = &root, .drain = drain);
