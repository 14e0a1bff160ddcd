/* 0_threads.c - the proxy before Engset: a thread for each connection. A bug in one of them ends all. */
#include <pthread.h>
#include "proxy.h"

static pthread_mutex_t total_lock = PTHREAD_MUTEX_INITIALIZER;
static int64_t total_bytes;

static void total_add(int64_t bytes)
{
    pthread_mutex_lock(&total_lock);
    total_bytes += bytes;
    fprintf(stderr, "%" PRId64 " bytes in all\n", total_bytes);
    pthread_mutex_unlock(&total_lock);
}

static void *serve(void *argument)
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
    return NULL;
}

int main(int argc, char **argv)
{
    const int listening = proxy_listen(argc, argv);
    for (;;) {
        const int client = accept(listening, NULL, NULL);
        if (client < 0)
            err(1, "accept");
        pthread_t thread;
        if (pthread_create(&thread, NULL, serve, (void *)(intptr_t)client) == 0)
            pthread_detach(thread);
        else
            close(client);
    }
}
