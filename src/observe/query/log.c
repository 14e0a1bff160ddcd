/* log.c - the query `log`: the last events, or those that follow a cursor. The cursor `after` is the `next` of
 * the previous reply. */
#include "observe/queries.h"
#include "observe/query/log_history.h"
#include "observe/query/log_level.h"
#include "observe/query/optional.h"

enum { DEFAULT_LIMIT = 100, POLL_MS = 50, WAIT_MAX_MS = 60000 };

static void log_put_event(struct esi_query *q, const struct esi_kept_event *event)
{
    esi_put_object(q, NULL);
    esi_put_int(q, "time_ms", event->time_ms);
    esi_put_text(q, "level", esi_observe_level_name(event->level));
    esi_put_nonempty(q, "pid", event->pid);
    esi_put_nonempty(q, "name", event->name);
    esi_put_text(q, "text", event->text);
    esi_put_end(q);
}

/* Returns the cursor before the last `count` events that `level` lets through. */
static int64_t log_find_tail(int level, int64_t count)
{
    struct esi_kept_event event;
    int64_t oldest, cursor = esi_log_history_span(&oldest);
    for (; count > 0 && esi_log_history_read(cursor - 1, &event); cursor--)
        count -= event.level <= level;
    return cursor;
}

/* Writes the events from `*cursor` on, and returns their number. Adds the lost ones to `*dropped`. */
static int64_t log_put_events(struct esi_query *q, int level, int64_t limit, int64_t *cursor,
                              int64_t *dropped)
{
    struct esi_kept_event event;
    int64_t oldest, count = 0;
    const int64_t end = esi_log_history_span(&oldest);
    if (*cursor > end) /* it is from an earlier node of this name */
        *cursor = 0;
    if (*cursor < oldest) {
        *dropped += oldest - *cursor;
        *cursor = oldest;
    }
    for (; *cursor < end && count < limit; ++*cursor) {
        if (!esi_log_history_read(*cursor, &event)) {
            ++*dropped;
        } else if (event.level <= level) {
            log_put_event(q, &event);
            count++;
        }
    }
    return count;
}

void esi_answer_log(struct esi_query *q)
{
    const char *level_name = esi_query_text(q, "level", "debug");
    const int level = esi_query_level(q, level_name);
    const int64_t limit = esi_query_int(q, "limit", DEFAULT_LIMIT);
    int64_t cursor = esi_query_int(q, "after", -1), wait_ms = esi_query_int(q, "wait_ms", 0), dropped = 0;
    if (level == ESI_LOG_NOTHING)
        return;
    if (wait_ms > WAIT_MAX_MS) {
        esi_query_fail(q, "wait_ms must be at most %d", WAIT_MAX_MS);
        return;
    }
    if (cursor < 0)
        cursor = log_find_tail(level, limit);
    esi_put_list(q, "events");
    while (log_put_events(q, level, limit, &cursor, &dropped) == 0 && wait_ms > 0 &&
           esi_query_sleep(q, POLL_MS))
        wait_ms -= POLL_MS;
    esi_put_end(q);
    esi_put_int(q, "next", cursor);
    esi_put_int(q, "dropped", dropped);
    esi_put_log_level(q);
}
