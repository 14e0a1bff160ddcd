/* lists.c - the lists of LPUSH and BLPOP, and the connections that wait for their items.
 *
 * A push hands no item to a waiter, whose client may be leaving. It only wakes the oldest one, which takes the item
 * itself. Each waiter that stops waiting wakes the next if items remain; after a kill, the next push does. */
#include "kv.h"

ES_ATOMS(waiters, last_position);

void lists_create(void)
{
    es_table_options options = {.access = ES_TABLE_PUBLIC, .survives_restart = true};
    options.name = lists;
    options.kind = ES_TABLE_ORDERED_SET;
    es_must(es_table_new(&options, NULL));
    options.name = waiters; /* Key => Pid, oldest first */
    options.kind = ES_TABLE_BAG;
    es_must(es_table_new(&options, NULL));
}

static bool list_find_head(es_bin key, int64_t *position)
{
    return es_table_previous(lists, ES_TUPLE(key, INT64_MAX), ES_TUPLE(key, position), ES_ANY);
}

static void list_wake_one(es_bin key)
{
    es_pid waiter;
    int64_t position;
    while (list_find_head(key, &position) && es_table_take(waiters, key, &waiter)) {
        es_send(waiter, pushed);
        if (es_is_alive(waiter)) /* one that was killed has left its entry */
            return;
    }
}

int64_t list_push(es_bin key, es_bin value)
{
    int64_t position, length;
    es_must(es_table_increment(lists, last_position, 1, &position));
    es_must(es_table_increment(lists, key, 1, &length));
    es_must(es_table_insert(lists, ES_TUPLE(key, position), value));
    list_wake_one(key);
    return length;
}

/* The caller becomes a waiter before it checks, so it misses no push. */
bool list_pop_or_wait(es_bin key, es_bin *value)
{
    es_must(es_table_insert(waiters, key, es_self()));
    for (int64_t position; list_find_head(key, &position);) {
        if (!es_table_take(lists, ES_TUPLE(key, position), value))
            continue; /* another connection was faster */
        es_must(es_table_increment(lists, key, -1, NULL));
        es_table_delete_matching(lists, key, 0);
        return true;
    }
    return false;
}

void list_stop_waiting(es_bin key)
{
    es_table_take(waiters, key, es_self());
    list_wake_one(key);
}
