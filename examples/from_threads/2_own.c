/* 2_own.c - each process owns its descriptors and its memory. A crash closes and frees them. */
#include <engset.h>
#include <pthread.h>
#include "proxy.h"

ES_COOPERATE;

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
    if (target >= 0)
        close(target);
    close(client);
}

ES_MAIN(args)
{
    const int listening = proxy_listen(args.count, args.values);
    for (;;) {
        const int client = accept(listening, NULL, NULL);
        if (client < 0)
            err(1, "accept");
        if (es_pid_is_none(es_spawn(serve, (void *)(intptr_t)client)))
            close(client);
    }
}
