/* scan.c - makes the passes over the times of each shard's records. */
#include "entity/alarm/scan.h"

#include <sys/param.h>
#include "base/assert.h"
#include "entity/store/writer.h"

ES_ATOMS(due, not_migrated);

enum {
    PAGE_ROWS = 64,
    PASS_GAP_MS = 10,     /* lets the records that become due under load share a pass */
    CLOCK_CHECK_MS = 500, /* the wall clock may jump */
};

struct shard {
    int64_t due_ms;    /* of the first record that no pass has found due, or ESI_NEVER */
    int64_t resume_ms; /* monotonic: no page is read before it */
    es_term cursor;    /* {Ms, Key}, the last record of the pass; none: no pass is under way */
};

struct esi_scan {
    struct esi_backlog *backlog;
    int32_t turn; /* the shard that is checked first */
    struct shard shards[];
};

static void shard_end_pass(struct shard *s)
{
    es_drop(s->cursor);
    s->cursor = es_none();
}

static void scan_reset(struct esi_scan *scan)
{
    for (int32_t i = 0; i < scan->backlog->service->shard_count; i++) {
        shard_end_pass(&scan->shards[i]);
        scan->shards[i].due_ms = ESI_NEVER;
    }
}

struct esi_scan *esi_scan_new(struct esi_backlog *backlog)
{
    struct esi_scan *scan =
        es_alloc(sizeof *scan + (size_t)backlog->service->shard_count * sizeof *scan->shards);
    scan->backlog = backlog;
    scan_reset(scan);
    return scan;
}

void esi_scan_expect(struct esi_scan *scan, int32_t shard, int64_t due_ms)
{
    esi_assert(shard < scan->backlog->service->shard_count);
    scan->shards[shard].due_ms = MIN(scan->shards[shard].due_ms, due_ms);
}

static void scan_on_page(struct esi_scan *scan, int32_t shard, es_term page)
{
    struct shard *s = &scan->shards[shard];
    const int64_t wall_ms = es_wall_ms();
    es_term record = es_none();
    int count = 0;
    int64_t due_ms;
    es_bin key;
    while (es_get_cons(page, &record, &page) && es_match(record, ES_TUPLE(&due_ms, &key))) {
        if (due_ms > wall_ms) {
            esi_scan_expect(scan, shard, due_ms);
            break;
        }
        esi_backlog_on_due(scan->backlog, esi_backlog_entry_of(scan->backlog, shard, key), due_ms);
        count++;
    }
    shard_end_pass(s);
    if (count == PAGE_ROWS)
        s->cursor = es_keep(record);
    s->resume_ms = count == PAGE_ROWS ? 0 : scan->backlog->now_ms + PASS_GAP_MS;
}

/* The writer replies within a bounded time. A shard without a lease is expected when it opens again. A lease that
 * seems to have expired may have been renewed, and then the shard does not open again. */
static void scan_read_page(struct esi_scan *scan, int32_t shard)
{
    struct esi_entities *service = scan->backlog->service;
    struct shard *s = &scan->shards[shard];
    const int64_t lease = service->shards[shard].number;
    es_term reply = es_none(), page;
    if (es_is_none(s->cursor)) {
        s->cursor = es_keep(ES_TUPLE(s->due_ms, ""));
        s->due_ms = ESI_NEVER;
    }
    if (!lease) {
        shard_end_pass(s);
        return;
    }
    const es_literal query =
        ES_TUPLE(due, shard, lease, es_tuple_get(s->cursor, 0), es_tuple_get(s->cursor, 1), PAGE_ROWS);
    es_err error = ES_EBUSY;
    if (esi_shard_is_held(service, shard, lease))
        error = es_try_call(esi_writer_of(service, shard), query, ES_INFINITY, &reply);
    if (error == ES_OK && es_match(reply, ES_TUPLE(es_am_ok, &page)))
        scan_on_page(scan, shard, page);
    else if (error == ES_OK &&
             es_is(reply, not_migrated)) /* that holds for each shard that has opened so far */
        scan_reset(scan);
    else
        s->resume_ms = scan->backlog->now_ms + ESI_RETRY_MIN_MS;
    es_drop(reply);
}

static int64_t shard_next_page_ms(const struct shard *s, int64_t now_ms, int64_t wall_ms)
{
    if (!es_is_none(s->cursor))
        return s->resume_ms;
    if (s->due_ms == ESI_NEVER)
        return ESI_NEVER;
    return MAX(now_ms + MIN(s->due_ms - wall_ms, CLOCK_CHECK_MS), s->resume_ms);
}

/* The shards take turns. */
int64_t esi_scan_run(struct esi_scan *scan)
{
    const int32_t shard_count = scan->backlog->service->shard_count;
    const int64_t now_ms = scan->backlog->now_ms, wall_ms = es_wall_ms();
    int64_t next_ms = ESI_NEVER;
    if (esi_backlog_is_congested(scan->backlog))
        return ESI_NEVER;
    for (int32_t i = 0; i < shard_count; i++) {
        const int32_t shard = (scan->turn + i) % shard_count;
        const int64_t page_ms = shard_next_page_ms(&scan->shards[shard], now_ms, wall_ms);
        if (page_ms <= now_ms) {
            scan->turn = (shard + 1) % shard_count;
            scan_read_page(scan, shard);
            return now_ms;
        }
        next_ms = MIN(next_ms, page_ms);
    }
    return next_ms;
}
