/* upgrade/canary/routing_table.h - which process of a service gets a conversation, and how each of the two
 * has answered.
 *
 * Each proxy has one table. The table of the proxy that splits the traffic is *open*: a caller of this node
 * looks its conversation up there, and calls the service's process directly (proc/call/shortcut.h). A call
 * goes through the proxy's process if it begins a conversation, or if the proxy may still have an earlier
 * message of the caller.
 *
 * The functions with a table are for its proxy alone, outside the runtime. */
#ifndef UPGRADE_CANARY_ROUTING_TABLE_H
#define UPGRADE_CANARY_ROUTING_TABLE_H

#include <engset/release.h>
#include "upgrade/trial/verdict.h"

enum esi_side { ESI_OLD, ESI_NEW, ESI_SIDES };
enum { ESI_CONVERSATIONS_TICK_MS = 100 };

struct esi_side_counts {
    int64_t calls, errors, timeouts;
    int64_t times[ESI_TIME_CLASSES]; /* a sample of the calls, scaled to all of them */
    int64_t conversations, unanswered;
};

struct esi_routing_table;
struct esi_client;

/* Makes a table in the memory of the calling process, and opens it. It reads `key`, `at_random` and
 * `idle_ms`. */
struct esi_routing_table *esi_routing_table_open(const es_release_proxy *options);

/* From now on all calls go through the proxy's process. The end of the proxy closes the table, too. */
void esi_routing_table_close(struct esi_routing_table *table);

/* ---- the open table; any process, outside the runtime ---- */

/* Sets the share of new conversations for ESI_NEW, in per cent. */
void esi_routing_table_set_share(int share);

/* Copies the counts of a side. All are 0 if no table is open. */
void esi_routing_table_read(enum esi_side side, struct esi_side_counts *out);

/* ---- the two sides ---- */

/* ES_NO_PID: the side has no process. */
es_pid esi_routing_table_pid(const struct esi_routing_table *table, enum esi_side side);
void esi_routing_table_set_pid(struct esi_routing_table *table, enum esi_side side, es_pid pid);

/* The side's process has ended, and its conversations with it. */
void esi_routing_table_side_ended(struct esi_routing_table *table, enum esi_side side);

/* All conversations end, and all messages go to `side` from now on. */
void esi_routing_table_set_only(struct esi_routing_table *table, enum esi_side side);

/* ---- clients ---- */

/* Returns the entry of a caller. The proxy monitors the caller from its first call on. */
struct esi_client *esi_routing_table_caller(struct esi_routing_table *table, es_pid pid);
int64_t esi_routing_table_callers(const struct esi_routing_table *table);

/* Forgets the caller `pid` if `monitor` is its monitor. False: it is not. */
bool esi_routing_table_caller_ended(struct esi_routing_table *table, es_pid pid, es_ref monitor);

/* Returns the side for a message, which begins a conversation or goes on with one. `caller` may be NULL. A
 * message without caller or key stays with the old version until the last step. */
enum esi_side esi_routing_table_side_of(struct esi_routing_table *table, struct esi_client *caller,
                                        es_term request);

/* Ends the conversations that have been silent for too long. Call it ESI_CONVERSATIONS_TICK_MS after the last
 * time. */
void esi_routing_table_tick(struct esi_routing_table *table);

/* ---- calls through the proxy's process ---- */

void esi_routing_table_add_unanswered(struct esi_routing_table *table, enum esi_side side, int more);
void esi_routing_table_timed_out(struct esi_routing_table *table, enum esi_side side);
void esi_routing_table_answered(struct esi_routing_table *table, enum esi_side side, es_term answer,
                                bool is_refused, int64_t time_ns);

#endif
