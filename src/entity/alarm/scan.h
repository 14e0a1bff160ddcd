/* entity/alarm/scan.h - finds the due records of the shards that this node holds, and adds them to the backlog.
 *
 * It keeps one time for each shard, and nothing for each alarm. When that time has come it makes a pass: it reads the
 * shard's records in pages, in the order of their times, up to the first one that is not due.
 * Call from: the process of alarms.h. */
#ifndef ENTITY_ALARM_SCAN_H
#define ENTITY_ALARM_SCAN_H

#include "entity/outbox/backlog.h"

struct esi_scan;

/* The process owns the result, as by es_alloc(). */
struct esi_scan *esi_scan_new(struct esi_backlog *backlog);

/* A record of `shard` may be due from this time of es_wall_ms() on. */
void esi_scan_expect(struct esi_scan *scan, int32_t shard, int64_t due_ms);

/* Reads one page, if one is needed. Returns when to call it again, by the backlog's clock, or ESI_NEVER. */
int64_t esi_scan_run(struct esi_scan *scan);

#endif
