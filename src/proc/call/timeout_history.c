/* timeout_history.c - a ring of the last calls that have timed out. */
#include "proc/call/timeout_history.h"

#include <pthread.h>
#include "platform/clock.h"
#include "proc/node/hooks.h"

/* Guards the following. No other lock is taken while it is held. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct esi_call_timeout ring[ESI_TIMEOUTS_KEPT];
static size_t total;

void esi_timeout_history_add(uint64_t caller, uint64_t server)
{
    const int64_t now_ns = (int64_t)esi_clock_now_ns();
    pthread_mutex_lock(&lock);
    ring[total++ % ESI_TIMEOUTS_KEPT] = (struct esi_call_timeout){caller, server, now_ns};
    pthread_mutex_unlock(&lock);
}

size_t esi_timeout_history_read(struct esi_call_timeout out[ESI_TIMEOUTS_KEPT])
{
    size_t count = 0;
    pthread_mutex_lock(&lock);
    for (; count < total && count < ESI_TIMEOUTS_KEPT; count++)
        out[count] = ring[(total - 1 - count) % ESI_TIMEOUTS_KEPT];
    pthread_mutex_unlock(&lock);
    return count;
}

static void timeout_history_clear(void)
{
    pthread_mutex_lock(&lock);
    total = 0;
    pthread_mutex_unlock(&lock);
}

__attribute__((constructor(150))) static void timeout_history_register(void)
{
    static struct esi_node_hooks hooks = {.without_processes = timeout_history_clear};
    esi_node_hooks_add(&hooks);
}
