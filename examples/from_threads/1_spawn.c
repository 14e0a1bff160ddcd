/* 1_spawn.c - a process for each connection. A bug ends one of them, but its descriptors stay open. */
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

static void serve(void *argument)
{
    const int client = (int)(intptr_t)argument;
    const int target = socket(AF_INET, SOCK_STREAM, 0);
    struct direction *both = calloc(2, sizeof *both);
    if (both && proxy_connect(target))
        total_add(proxy_relay(client, target, both));
    free(both);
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
