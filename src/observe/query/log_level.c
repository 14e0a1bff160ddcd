/* log_level.c - the action `log_level`.
 *
 * A thread restores the level, so that this needs neither the watcher nor a scheduler. If the program has set
 * another level meanwhile, that one stays. */
#include "observe/query/log_level.h"

#include <string.h>
#include "base/log.h"
#include "observe/queries.h"
#include "observe/query/optional.h"
#include "platform/thread.h"
#include "proc/node/hooks.h"

enum { DEFAULT_MS = 600000, MAX_MS = 24 * 3600000 };

/* Guards `temporary`. The thread does not take it: the fields change only while there is no thread. */
static pthread_mutex_t temporary_lock = PTHREAD_MUTEX_INITIALIZER;
static struct {
    bool has_thread;
    struct esi_thread thread;
    struct esi_park cancelled;
    int level, previous;
    uint64_t deadline_ns;
} temporary;

const char *esi_observe_level_name(int level)
{
    static const char *const names[] = {"emergency", "alert",  "critical", "error",
                                        "warning",   "notice", "info",     "debug"};
    if (level < 0)
        return "none";
    return names[level < ESI_LOG_DEBUG ? level : ESI_LOG_DEBUG];
}

int esi_query_level(struct esi_query *q, const char *name)
{
    const int level = esi_log_level_named(name, ESI_LOG_NOTHING);
    if (level == ESI_LOG_NOTHING)
        esi_query_fail(
            q, "'%s' is not a level: use debug, info, notice, warning, error, critical, alert or emergency",
            name);
    return level;
}

static int level_now(void)
{
    int level = ESI_LOG_DEBUG;
    while (level > ESI_LOG_NOTHING && !esi_log_admits(level))
        level--;
    return level;
}

static void temporary_restore(void)
{
    int expected = temporary.level;
    atomic_compare_exchange_strong(&esi_log_threshold, &expected, temporary.previous);
}

static void temporary_main(void *unused)
{
    (void)unused;
    esi_park_wait(&temporary.cancelled, temporary.deadline_ns);
    temporary_restore();
}

/* The caller of these two holds the lock. */
static void temporary_end(void)
{
    if (!temporary.has_thread)
        return;
    esi_park_wake(&temporary.cancelled);
    esi_thread_join(&temporary.thread);
    temporary.has_thread = false;
}

static void temporary_begin(struct esi_query *q, int level, int64_t for_ms)
{
    /* The notice is logged under the more verbose of the two levels. */
    temporary.previous = level_now();
    if (level > temporary.previous)
        esi_log_set_level((enum esi_log_level)level);
    esi_log(ESI_LOG_NOTICE, "log level %s for %lld ms, asked by %s", esi_observe_level_name(level),
            (long long)for_ms, esi_query_who(q));
    esi_log_set_level((enum esi_log_level)level);
    temporary.level = level;
    temporary.deadline_ns = esi_clock_now_ns() + (uint64_t)for_ms * ESI_NS_PER_MS;
    esi_park_init(&temporary.cancelled);
    temporary.has_thread =
        esi_thread_open(temporary_main, NULL, "engset-level", NULL, &temporary.thread) == ES_OK;
    if (temporary.has_thread)
        return;
    temporary_restore();
    esi_query_fail(
        q, "the node keeps its own level, since it cannot start a thread: see its ulimit -u and pids.max");
}

void esi_put_log_level(struct esi_query *q)
{
    pthread_mutex_lock(&temporary_lock);
    const int level = level_now();
    const int64_t left_ns = (int64_t)temporary.deadline_ns - (int64_t)esi_clock_now_ns();
    const bool is_temporary = temporary.has_thread && left_ns > 0 && level == temporary.level;
    esi_put_text(q, "node_level", esi_observe_level_name(level));
    esi_put_text(q, "restored_level", is_temporary ? esi_observe_level_name(temporary.previous) : NULL);
    esi_put_int_if(q, "restored_in_ms", is_temporary, (left_ns + ESI_NS_PER_MS - 1) / ESI_NS_PER_MS);
    pthread_mutex_unlock(&temporary_lock);
}

static void log_level_reset(void)
{
    pthread_mutex_lock(&temporary_lock);
    temporary_end();
    pthread_mutex_unlock(&temporary_lock);
}

static void log_level_set(struct esi_query *q, const char *name)
{
    const int64_t for_ms = esi_query_int(q, "for_ms", DEFAULT_MS);
    const int level = esi_query_level(q, name);
    if (for_ms < 1 || for_ms > MAX_MS)
        esi_query_fail(q, "the duration must be from 1 ms to 24 hours");
    if (esi_query_has_failed(q))
        return;
    pthread_mutex_lock(&temporary_lock);
    temporary_end();
    temporary_begin(q, level, for_ms);
    pthread_mutex_unlock(&temporary_lock);
}

void esi_answer_log_level(struct esi_query *q)
{
    const char *name = esi_query_text(q, "level", "");
    if (strcmp(name, "reset") == 0) {
        log_level_reset();
        esi_log(ESI_LOG_NOTICE, "log level reset, asked by %s", esi_query_who(q));
    } else {
        log_level_set(q, name);
    }
    esi_put_log_level(q);
}

__attribute__((constructor(150))) static void log_level_register(void)
{
    static struct esi_node_hooks hooks = {.after_threads = log_level_reset};
    esi_node_hooks_add(&hooks);
}
