/* delegate.c - starts a process for a query, and copies its memory in both directions. */
#include "observe/delegate.h"

#include <engset/link.h>
#include <engset/proc.h>
#include <string.h>
#include <sys/param.h>
#include "base/assert.h"
#include "base/list.h"
#include "base/uninterrupted.h"
#include "platform/clock.h"
#include "proc/call/timeout_excuse.h"

enum { GRACE_MS = 1000, POLL_MAX_MS = 50 };

struct pending {
    struct esi_list in_list;
    int64_t number;
    bool is_done;
    struct esi_delegation work;
};

/* Guards the list, its entries and their blocks. */
static pthread_mutex_t pending_lock = PTHREAD_MUTEX_INITIALIZER;
static struct esi_list pending_list = {&pending_list, &pending_list};
static int64_t pending_count;

/* NULL: the query has left. */
static struct pending *pending_find(int64_t number)
{
    ESI_LIST_EACH(node, &pending_list)
    {
        struct pending *pending = ESI_CONTAINER_OF(node, struct pending, in_list);
        if (pending->number == number)
            return pending;
    }
    return NULL;
}

static void delegate_main(es_term arguments)
{
    struct esi_delegation work = {0};
    int64_t number, size_bytes;
    es_term argument;
    if (!es_match(arguments, ES_TUPLE(&number, &size_bytes, &argument)))
        return;
    void *copy = es_alloc((size_t)size_bytes);

    uint32_t before = esi_uninterrupted_lock(&pending_lock);
    struct pending *pending = pending_find(number);
    if (pending) {
        work = pending->work;
        esi_assert(work.size_bytes == (size_t)size_bytes);
        memcpy(copy, work.block, work.size_bytes);
    }
    esi_uninterrupted_unlock(&pending_lock, before);
    if (!work.run)
        return;

    work.run(copy, argument);

    before = esi_uninterrupted_lock(&pending_lock);
    pending = pending_find(number);
    if (pending) {
        esi_assert(!pending->is_done); /* each number has one process */
        memcpy(work.block, copy, work.size_bytes);
        pending->is_done = true;
    }
    esi_uninterrupted_unlock(&pending_lock, before);
}

/* An operator who looks at a busy node must not cause a fallback. */
static void delegate_excused_main(es_term arguments)
{
    delegate_main(arguments);
}

__attribute__((constructor(150))) static void delegate_register(void)
{
    esi_timeout_excuse_callers((void (*)(void))delegate_excused_main);
}

/* Waits for the end of the process, and kills it if the time is over or the watcher has gone. */
static void delegate_wait(struct esi_query *q, es_pid process, int64_t timeout_ms)
{
    const int64_t deadline_ns = es_now_ns() + (timeout_ms + GRACE_MS) * ESI_NS_PER_MS;
    es_info info;
    for (int64_t poll_ms = 1; es_process_info(process, &info); poll_ms = MIN(poll_ms + 1, POLL_MAX_MS)) {
        if (es_now_ns() >= deadline_ns || !esi_query_sleep(q, poll_ms)) {
            (void)es_send_exit(process, es_am_kill); /* otherwise its timeout ends it */
            return;
        }
    }
}

es_err esi_query_delegate(struct esi_query *q, struct esi_delegation work)
{
    struct pending pending = {.work = work};
    pthread_mutex_lock(&pending_lock);
    pending.number = ++pending_count;
    esi_list_push_back(&pending_list, &pending.in_list);
    pthread_mutex_unlock(&pending_lock);

    void (*const function)(es_term) = work.is_client ? delegate_main : delegate_excused_main;
    const es_pid process =
        es_spawn(function, ES_TUPLE(pending.number, (int64_t)work.size_bytes, work.argument));
    if (!es_pid_is_none(process))
        delegate_wait(q, process, work.timeout_ms);

    pthread_mutex_lock(&pending_lock);
    esi_list_remove(&pending.in_list);
    pthread_mutex_unlock(&pending_lock);

    if (es_pid_is_none(process))
        return es_last_error();
    return pending.is_done ? ES_OK : ES_ETIMEOUT;
}
