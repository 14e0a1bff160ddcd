/* 3_supervise.c - a supervisor starts the accept loop again when it fails, as it does without free descriptors.
 * The connections and the listening socket stay. */
#include <engset.h>
#include <pthread.h>
#include "proxy.h"

ES_COOPERATE;
ES_ATOMS(accept_failed);

static pthread_mutex_t total_lock = PTHREAD_MUTEX_INITIALIZER;
static int64_t total_bytes;

static void total_add(int64_t bytes)
{
    pthread_mutex_lock(&total_lock);
    total_bytes += bytes;
    fprintf(stderr, "%" PRId64 " bytes in all\n", total_bytes);
    pthread_mutex_unlock(&total_lock);
}

static int owned(int fd)
{
    if (fd >= 0 && es_own_fd(fd) != ES_OK) {
        close(fd);
        es_exit(es_am_system_limit);
    }
    return fd;
}

static void serve(void *argument)
{
    const int client = owned((int)(intptr_t)argument);
    const int target = owned(socket(AF_INET, SOCK_STREAM, 0));
    struct direction *both = es_alloc(2 * sizeof *both);
    if (proxy_connect(target))
        total_add(proxy_relay(client, target, both));
}

static int listening;

static void accept_loop(void)
{
    for (;;) {
        const int client = accept(listening, NULL, NULL);
        if (client < 0)
            es_exit(ES_TUPLE(accept_failed, strerror(errno)));
        if (es_pid_is_none(es_spawn(serve, (void *)(intptr_t)client)))
            close(client);
    }
}

static es_err accept_start(es_term args, es_started *out)
{
    (void)args;
    out->pid = es_spawn_link(accept_loop);
    return es_pid_is_none(out->pid) ? es_last_error() : ES_OK;
}

ES_SUPERVISOR(root, .intensity = 20, .period_s = 10,
              ES_CHILDREN({.id = "accept",
                           .start = accept_start,
                           .backoff = {.first_ms = 10, .max_ms = 1000, .reset_ms = 60000}}));

ES_MAIN(args)
{
    listening = proxy_listen(args.count, args.values);
    if (es_pid_is_none(es_start_link(&root, 0)))
        es_halt(1);
    es_sleep(ES_INFINITY);
}
