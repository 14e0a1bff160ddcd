/* response_counts.c - a table that only grows. Each row has a cache line for each of several schedulers. */
#include "listener/response_counts.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include "base/uninterrupted.h"
#include "proc/schedule/current.h"

enum { SHARDS = 16, NAME_BYTES = 64 };

static struct row {
    char name[NAME_BYTES];
    struct {
        /* relaxed: each count stands by itself, and a later reading finds what this one misses. */
        _Alignas(64) _Atomic int64_t counts[2];
    } shards[SHARDS];
} rows[ESI_COUNTED_SERVERS_MAX];

static _Atomic int row_count;                            /* seq_cst; it grows after the name is written */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* of those that add a row */

/* NULL: the server needs a row of its own. */
static struct row *rows_find(const char *server)
{
    const int count = row_count;
    for (int i = 0; i < count; i++) {
        if (strncmp(rows[i].name, server, NAME_BYTES - 1) == 0)
            return &rows[i];
    }
    return count == ESI_COUNTED_SERVERS_MAX ? &rows[count - 1] : NULL;
}

static __attribute__((noinline, cold)) struct row *rows_add(const char *server)
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    struct row *row = rows_find(server);
    if (!row) {
        row = &rows[row_count];
        snprintf(row->name, sizeof row->name, "%s", server);
        row_count++;
    }
    esi_uninterrupted_unlock(&lock, before);
    return row;
}

void esi_response_counts_add(const char *server, bool is_error)
{
    struct row *row = rows_find(server) ?: rows_add(server);
    const unsigned shard = (unsigned)esi_current_scheduler() % SHARDS;
    atomic_fetch_add_explicit(&row->shards[shard].counts[is_error], 1, memory_order_relaxed);
}

struct esi_response_counts esi_response_counts_read(int index)
{
    struct esi_response_counts sum = {0};
    for (int i = 0; i < SHARDS && index < row_count; i++) {
        sum.successes += atomic_load_explicit(&rows[index].shards[i].counts[false], memory_order_relaxed);
        sum.errors += atomic_load_explicit(&rows[index].shards[i].counts[true], memory_order_relaxed);
    }
    return sum;
}
