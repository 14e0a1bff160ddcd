/* held_readers.c - the list of a pool's held readers, and which statements are quick. */
#include "sql/held_readers.h"

#include "base/fnv.h"
#include "sql/driver.h"

enum { QUICK_NS = 20 * ESI_SQL_NS_PER_MS };
enum { BACKLOG_MS = 30000 };
enum { PACE_QUICK = 1, PACE_SLOW = 2 }; /* bits: it has had such a run */

struct reader {
    struct esi_list in_list;
    es_term from;
    int64_t arrived_ns, release_ns;
};

#define READER_OF(node) ESI_CONTAINER_OF((node), struct reader, in_list)

void esi_sql_readers_init(struct esi_sql_held_readers *readers)
{
    esi_list_init(&readers->list);
}

/* The backlog has a time limit, since under overload it would never end. */
void esi_sql_readers_hold_until(struct esi_sql_held_readers *readers, int64_t until_ns, int64_t now_ns)
{
    if (until_ns <= now_ns && readers->until_ns <= now_ns)
        return;
    readers->until_ns = until_ns > now_ns ? until_ns : now_ns;
    readers->backlog_until_ns = readers->until_ns + (int64_t)BACKLOG_MS * ESI_SQL_NS_PER_MS;
}

static size_t pace_slot(es_bin sql)
{
    return esi_fnv(sql.data, sql.size) % ESI_SQL_PACE_SLOTS;
}

void esi_sql_readers_learn(struct esi_sql_held_readers *readers, es_bin sql, int64_t time_ns)
{
    readers->paces[pace_slot(sql)] |= time_ns > QUICK_NS ? PACE_SLOW : PACE_QUICK;
}

bool esi_sql_readers_is_quick(const struct esi_sql_held_readers *readers, es_bin sql)
{
    return readers->paces[pace_slot(sql)] == PACE_QUICK;
}

void esi_sql_readers_forget_slow(struct esi_sql_held_readers *readers)
{
    for (size_t i = 0; i < ESI_SQL_PACE_SLOTS; i++)
        readers->paces[i] &= PACE_QUICK;
}

void esi_sql_readers_add(struct esi_sql_held_readers *readers, es_term from, int64_t arrived_ns,
                         int64_t patience_ns, int64_t count_max)
{
    struct reader *reader = es_alloc(sizeof *reader);
    reader->from = es_keep(from);
    reader->arrived_ns = arrived_ns;
    reader->release_ns = arrived_ns + patience_ns / 4 * 3;
    esi_list_push_back(&readers->list, &reader->in_list);
    readers->count++;
    if (readers->count > count_max) {
        readers->until_ns = 0;
        readers->backlog_until_ns = 0;
    }
}

/* Without memory the caller waits for its timeout. */
static void reader_resume(struct esi_sql_held_readers *readers, struct reader *reader)
{
    es_reply_to(reader->from, ES_TUPLE(resume, reader->arrived_ns));
    esi_list_remove(&reader->in_list);
    readers->count--;
    readers->resuming_count++;
    es_drop(reader->from);
    es_free(reader);
}

void esi_sql_readers_resume(struct esi_sql_held_readers *readers, int64_t free_count, int64_t now_ns)
{
    if (now_ns < readers->until_ns)
        return;
    ESI_LIST_EACH_SAFE(node, &readers->list)
    {
        if (now_ns < readers->backlog_until_ns && readers->resuming_count >= free_count)
            return;
        reader_resume(readers, READER_OF(node));
    }
}

void esi_sql_readers_resume_since(struct esi_sql_held_readers *readers, int64_t since_ns)
{
    ESI_LIST_EACH_SAFE(node, &readers->list)
    {
        if (READER_OF(node)->arrived_ns >= since_ns)
            reader_resume(readers, READER_OF(node));
    }
}

void esi_sql_readers_on_return(struct esi_sql_held_readers *readers)
{
    if (readers->resuming_count > 0)
        readers->resuming_count--;
}

void esi_sql_readers_on_tick(struct esi_sql_held_readers *readers, int64_t next_tick_ns)
{
    readers->resuming_count = 0; /* a caller that has exited never comes back */
    ESI_LIST_EACH_SAFE(node, &readers->list)
    {
        if (READER_OF(node)->release_ns <= next_tick_ns)
            reader_resume(readers, READER_OF(node));
    }
}
