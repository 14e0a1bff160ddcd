/* timeout_history.c - a ring of the last calls that have timed out, and counts of them by server. */
#include "proc/call/timeout_history.h"

#include <pthread.h>
#include <stdatomic.h>
#include "platform/clock.h"
#include "proc/node/hooks.h"

/* Guards the following. No other lock is taken while it is held. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct esi_call_timeout ring[ESI_TIMEOUTS_KEPT];
static size_t total;

enum { COUNTS = 1021 }; /* a prime, so that all bits of an id choose the count */

/* relaxed: a reader that depends on a count gets a signal from its writer first. */
static _Atomic(uint64_t) counts[COUNTS];

void esi_timeout_count_add(uint64_t server)
{
    atomic_fetch_add_explicit(&counts[server % COUNTS], 1, memory_order_relaxed);
}

uint64_t esi_timeout_count_get(uint64_t server)
{
    return atomic_load_explicit(&counts[server % COUNTS], memory_order_relaxed);
}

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
