/* response_counts.c - a table that only grows. Each row has a cache line for each of several schedulers. */
#include "listener/response_counts.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include "base/uninterrupted.h"
#include "proc/schedule/current.h"

enum { SHARDS = 16, NAME_BYTES = ESI_COUNTED_NAME_BYTES, PROBES_MAX = ESI_COUNTED_VIEWS - 1 };

static struct row {
    char name[NAME_BYTES];
    struct {
        /* relaxed: each count stands by itself, and a later reading finds what this one misses. */
        _Alignas(64) _Atomic int64_t counts[2];
    } shards[SHARDS];
    _Atomic int probe_count; /* as `row_count` */
    struct {
        char pattern[NAME_BYTES];
        _Atomic int64_t counts[2]; /* relaxed, likewise */
    } probes[PROBES_MAX];
} rows[ESI_COUNTED_SERVERS_MAX];

static _Atomic int row_count;                            /* seq_cst; it grows after the name is written */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* of those that add a row or a probe */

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

int esi_response_counts_find_server(const char *server)
{
    return (int)((rows_find(server) ?: rows_add(server)) - rows);
}

/* Under the lock. */
static int row_find_probe(struct row *row, const char *pattern)
{
    const int count = row->probe_count;
    for (int i = 0; i < count; i++) {
        if (strncmp(row->probes[i].pattern, pattern, NAME_BYTES - 1) == 0)
            return i;
    }
    if (count == PROBES_MAX)
        return count - 1;
    snprintf(row->probes[count].pattern, NAME_BYTES, "%s", pattern);
    row->probe_count++;
    return count;
}

int esi_response_counts_find_probe(const char *server, const char *pattern)
{
    struct row *row = &rows[esi_response_counts_find_server(server)];
    const uint32_t before = esi_uninterrupted_lock(&lock);
    const int probe = row_find_probe(row, pattern);
    esi_uninterrupted_unlock(&lock, before);
    return probe + 1;
}

void esi_response_counts_add(const char *server, int view, bool is_error)
{
    struct row *row = rows_find(server) ?: rows_add(server);
    const unsigned shard = (unsigned)esi_current_scheduler() % SHARDS;
    _Atomic int64_t *counts = view == 0 ? row->shards[shard].counts : row->probes[view - 1].counts;
    atomic_fetch_add_explicit(&counts[is_error], 1, memory_order_relaxed);
}

const char *esi_response_counts_name(int index, int view)
{
    if (index >= row_count || view > rows[index].probe_count)
        return NULL;
    return view == 0 ? rows[index].name : rows[index].probes[view - 1].pattern;
}

static void counts_add(struct esi_response_counts *sum, const _Atomic int64_t counts[static 2])
{
    sum->successes += atomic_load_explicit(&counts[false], memory_order_relaxed);
    sum->errors += atomic_load_explicit(&counts[true], memory_order_relaxed);
}

struct esi_response_counts esi_response_counts_read(int index, int view)
{
    struct esi_response_counts sum = {0};
    if (index >= row_count)
        return sum;
    for (int i = 0; i < SHARDS; i++)
        counts_add(&sum, rows[index].shards[i].counts);
    if (view > 0)
        counts_add(&sum, rows[index].probes[view - 1].counts);
    return sum;
}
