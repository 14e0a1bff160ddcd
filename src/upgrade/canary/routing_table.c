/* routing_table.c - the table that assigns each conversation to the old process or the canary, and the fast
 * path by which local callers bypass the proxy.
 *
 * `lock` guards `open_table`, and the tables with their clients. It is taken in the runtime, so that its
 * holder cannot be killed, and no other lock is taken under it.
 *
 * I1  Only the proxy changes `pids`, `only`, the map and a client's `side`. It reads them without the lock.
 * I2  A caller uses a table only while it is open. The proxy closes it before its memory is freed.
 * I3  The entry of a caller stays until the caller has ended, or the table is closed.
 * I4  While a caller `may_skip`, the proxy has none of its messages. The proxy works in order, so that holds
 *     when it has answered a call of the caller, and until the caller sends it something again.
 * I5  `unanswered` of a side counts the calls that the proxy has passed on, and the clients that are
 *     `calling`. */
#include "base/fnv.h"
#include "proc/process/own.h"
#include "upgrade/canary/routing_table.h"
#include "base/assert.h"

#include <engset/link.h>
#include <string.h>
#include "base/map.h"
#include "behaviour/reply_watch.h"
#include "behaviour/retry.h"
#include "platform/clock.h"
#include "platform/spin.h"
#include "proc/call/shortcut.h"
#include "proc/node/hooks.h"
#include "proc/schedule/active_time.h"
#include "proc/schedule/schedule.h"

enum { PERCENT_MAX = 100, NO_SIDE = -1 };
/* Two reads of the clock take a third of a call's time. So after TIMED_ALL calls of a side, one of
 * 2^SAMPLE_BITS is timed. */
enum { TIMED_ALL = 1000, SAMPLE_BITS = 4 };

/* A caller, or a key. A caller is kept until it ends: it may have the proxy's pid. */
struct esi_client {
    struct esi_map_node in_map;
    struct esi_list in_active; /* while it has a side */
    int side;
    int64_t last_tick;
    es_ref monitor; /* id 0: it is a key */
    int calling;    /* the side that it is calling directly, or NO_SIDE */
    bool may_skip;
    bool has_timed_out; /* only the proxy sees a late answer, so all its calls go there from now on */
};

struct esi_routing_table {
    uint64_t proxy;
    es_release_proxy options;
    es_pid pids[ESI_SIDES];
    int only; /* a side, or NO_SIDE */
    int share;
    int64_t callers, ticks;
    uint64_t random_state; /* chooses the calls that are timed */
    struct esi_map clients;
    struct esi_list active[ESI_SIDES]; /* the client that has been silent longest comes first */
    struct esi_side_counts of[ESI_SIDES];
};

static struct esi_spin lock;
static struct esi_routing_table *open_table;

static void conversations_lock(void)
{
    esi_enter();
    esi_spin_lock(&lock);
}

static void conversations_unlock(void)
{
    esi_spin_unlock(&lock);
    esi_leave();
}

static bool conversations_is_owner(const struct esi_routing_table *table)
{
    return table->proxy == es_self().id;
}

/* ---- opening and closing ---- */

/* With the lock held. */
static void conversations_set_open(struct esi_routing_table *table)
{
    open_table = table;
    atomic_store_explicit(&esi_shortcut_hooks.proxy, table ? table->proxy : 0, memory_order_relaxed);
}

void esi_routing_table_close(struct esi_routing_table *table)
{
    conversations_lock();
    if (open_table == table)
        conversations_set_open(NULL);
    conversations_unlock();
}

static void conversations_proxy_ends(void *table)
{
    esi_routing_table_close(table);
}

struct esi_routing_table *esi_routing_table_open(const es_release_proxy *options)
{
    struct esi_routing_table *table = es_alloc(sizeof *table);
    table->proxy = es_self().id;
    table->options = *options;
    table->only = NO_SIDE;
    esi_list_init(&table->active[ESI_OLD]);
    esi_list_init(&table->active[ESI_NEW]);
    ESI_RETRY(esi_own_private(table, conversations_proxy_ends));
    /* relaxed: a caller that may skip has had an answer of the proxy, which orders this before its sends. */
    atomic_fetch_or_explicit(&esi_process_slot(table->proxy)->flags, ESI_FLAG_PROXY, memory_order_relaxed);
    conversations_lock();
    conversations_set_open(table);
    conversations_unlock();
    return table;
}

void esi_routing_table_set_share(int share)
{
    esi_assert((unsigned)share <= PERCENT_MAX);
    conversations_lock();
    if (open_table)
        open_table->share = share;
    conversations_unlock();
}

void esi_routing_table_read(enum esi_side side, struct esi_side_counts *out)
{
    conversations_lock();
    *out = open_table ? open_table->of[side] : (struct esi_side_counts){0};
    conversations_unlock();
}

/* ---- clients ---- */

static uint64_t hash_bytes(const void *data, size_t size)
{
    const uint64_t hash = esi_fnv(data, size);
    return hash ^ hash >> 32;
}

static struct esi_key key_of_caller(es_pid pid)
{
    return (struct esi_key){pid.id, (uint64_t)pid.node << 32 | pid.creation};
}

static __attribute__((noinline)) uint64_t hash_printed(es_term term)
{
    char text[256];
    es_print(text, sizeof text, term);
    return hash_bytes(text, strlen(text));
}

/* The key depends on the term alone, so all nodes give it to the same version. */
static struct esi_key key_of_term(es_term term)
{
    int64_t number;
    es_bin bytes;
    if (es_get_int64(term, &number))
        return (struct esi_key){(uint64_t)number, UINT64_MAX - 1};
    return (struct esi_key){
        es_get_bin(term, &bytes) ? hash_bytes(bytes.data, bytes.size) : hash_printed(term), UINT64_MAX};
}

/* None: the request has no key. */
static es_term key_in(const struct esi_routing_table *table, es_term request)
{
    return table->options.key > 0 ? es_tuple_get(request, (size_t)table->options.key - 1) : es_none();
}

static struct esi_client *client_find(const struct esi_routing_table *table, struct esi_key key)
{
    struct esi_map_node *node = esi_map_find(&table->clients, key);
    return node ? ESI_CONTAINER_OF(node, struct esi_client, in_map) : NULL;
}

static struct esi_client *client_of(struct esi_routing_table *table, struct esi_key key)
{
    struct esi_client *client = client_find(table, key);
    if (!client) {
        esi_assert(conversations_is_owner(table)); /* I1 */
        client = es_alloc(sizeof *client);
        client->side = client->calling = NO_SIDE;
        conversations_lock();
        (void)esi_map_insert(&table->clients, &client->in_map, key);
        conversations_unlock();
    }
    return client;
}

/* With the lock held. */
static void client_leave_side(struct esi_routing_table *table, struct esi_client *client)
{
    if (client->side == NO_SIDE)
        return;
    esi_assert(table->of[client->side].conversations > 0);
    table->of[client->side].conversations--;
    esi_list_remove(&client->in_active);
    client->side = NO_SIDE;
}

/* With the lock held. `client` has a side. */
static void client_touch(struct esi_routing_table *table, struct esi_client *client)
{
    esi_check(client->side != NO_SIDE);
    if (client->last_tick == table->ticks)
        return;
    client->last_tick = table->ticks;
    esi_list_remove(&client->in_active);
    esi_list_push_back(&table->active[client->side], &client->in_active);
}

struct esi_client *esi_routing_table_caller(struct esi_routing_table *table, es_pid pid)
{
    struct esi_client *client = client_of(table, key_of_caller(pid));
    if (!client->monitor.id) {
        client->monitor = es_monitor(pid);
        table->callers++;
    }
    return client;
}

int64_t esi_routing_table_callers(const struct esi_routing_table *table)
{
    return table->callers;
}

bool esi_routing_table_caller_ended(struct esi_routing_table *table, es_pid pid, es_ref monitor)
{
    struct esi_client *caller = client_find(table, key_of_caller(pid));
    if (!caller || !es_ref_equal(caller->monitor, monitor))
        return false;
    esi_assert(conversations_is_owner(table)); /* I1 */
    esi_assert(table->callers > 0);
    table->callers--;
    conversations_lock();
    if (caller->calling != NO_SIDE)
        table->of[caller->calling].unanswered--;
    client_leave_side(table, caller);
    esi_map_remove(&table->clients, &caller->in_map);
    conversations_unlock();
    es_free(caller);
    return true;
}

/* Ends the conversations of a side that have been silent since `tick` or longer. */
static void conversations_end(struct esi_routing_table *table, enum esi_side side, int64_t tick)
{
    esi_assert(conversations_is_owner(table)); /* I1 */
    for (;;) {
        conversations_lock();
        struct esi_client *client =
            esi_list_is_empty(&table->active[side])
                ? NULL
                : ESI_CONTAINER_OF(table->active[side].next, struct esi_client, in_active);
        const bool ends = client && client->last_tick <= tick, is_key = ends && !client->monitor.id;
        if (ends)
            client_leave_side(table, client);
        if (is_key)
            esi_map_remove(&table->clients, &client->in_map);
        conversations_unlock();
        if (!ends)
            return;
        if (is_key)
            es_free(client);
    }
}

/* A client's last message came at some time before the tick after its `last_tick`. */
void esi_routing_table_tick(struct esi_routing_table *table)
{
    const int64_t idle_ticks = (table->options.idle_ms - 1) / ESI_CONVERSATIONS_TICK_MS + 1;
    conversations_lock();
    table->ticks++;
    conversations_unlock();
    conversations_end(table, ESI_OLD, table->ticks - 1 - idle_ticks);
    conversations_end(table, ESI_NEW, table->ticks - 1 - idle_ticks);
}

/* ---- the two sides ---- */

es_pid esi_routing_table_pid(const struct esi_routing_table *table, enum esi_side side)
{
    return table->pids[side];
}

void esi_routing_table_set_pid(struct esi_routing_table *table, enum esi_side side, es_pid pid)
{
    esi_assert(conversations_is_owner(table)); /* I1 */
    conversations_lock();
    table->pids[side] = pid;
    conversations_unlock();
}

void esi_routing_table_side_ended(struct esi_routing_table *table, enum esi_side side)
{
    esi_routing_table_set_pid(table, side, ES_NO_PID);
    conversations_end(table, side, INT64_MAX);
}

void esi_routing_table_set_only(struct esi_routing_table *table, enum esi_side side)
{
    conversations_lock();
    table->only = (int)side;
    conversations_unlock();
    conversations_end(table, ESI_OLD, INT64_MAX);
    conversations_end(table, ESI_NEW, INT64_MAX);
}

/* A caller may learn of the end of the side's process before the proxy does, and call again. The inbox is
 * closed before any process is notified. relaxed: that answer orders the close before this read. */
static bool side_runs(const struct esi_routing_table *table, int side)
{
    const uint64_t id = table->pids[side].id;
    struct esi_process *p = id ? esi_process_slot(id) : NULL;
    return p && atomic_load_explicit(&p->inbox, memory_order_relaxed) != ESI_INBOX_CLOSED &&
           esi_process_is(p, id);
}

/* With the lock held. While the new process restarts, the old one takes its share. */
static enum esi_side side_for(const struct esi_routing_table *table, uint64_t chance)
{
    return chance % PERCENT_MAX < (uint64_t)table->share && side_runs(table, ESI_NEW) ? ESI_NEW : ESI_OLD;
}

enum esi_side esi_routing_table_side_of(struct esi_routing_table *table, struct esi_client *caller,
                                        es_term request)
{
    if (table->only != NO_SIDE)
        return (enum esi_side)table->only;
    const es_term key = key_in(table, request);
    struct esi_client *client = es_is_none(key) ? caller : client_of(table, key_of_term(key));
    uint64_t chance = PERCENT_MAX - 1;
    if (client && table->options.at_random)
        chance = es_random();
    else if (client)
        chance = hash_bytes(&client->in_map.key, sizeof(struct esi_key));
    conversations_lock();
    if (client && client->side == ESI_NEW && !side_runs(table, ESI_NEW))
        client_leave_side(table, client);
    const enum esi_side side =
        client && client->side != NO_SIDE ? (enum esi_side)client->side : side_for(table, chance);
    if (client && client->side == NO_SIDE) {
        client->side = (int)side;
        client->last_tick = table->ticks;
        esi_list_push_back(&table->active[side], &client->in_active);
        table->of[side].conversations++;
    } else if (client) {
        client_touch(table, client);
    }
    conversations_unlock();
    return side;
}

/* ---- calls ---- */

/* With the lock held. The time stands for `weight` calls, which may be 0. */
static void counts_add(struct esi_side_counts *counts, es_term answer, bool is_refused, int64_t time_ns,
                       int64_t weight)
{
    counts->calls++;
    counts->errors += is_refused || esi_reply_is_error(answer);
    if (weight)
        counts->times[esi_verdict_class_of(time_ns)] += weight;
}

void esi_routing_table_add_unanswered(struct esi_routing_table *table, enum esi_side side, int more)
{
    conversations_lock();
    table->of[side].unanswered += more;
    esi_check(table->of[side].unanswered >= 0); /* I5 */
    conversations_unlock();
}

void esi_routing_table_timed_out(struct esi_routing_table *table, enum esi_side side)
{
    conversations_lock();
    table->of[side].timeouts++;
    conversations_unlock();
}

void esi_routing_table_answered(struct esi_routing_table *table, enum esi_side side, es_term answer,
                                bool is_refused, int64_t time_ns)
{
    conversations_lock();
    counts_add(&table->of[side], answer, is_refused, time_ns, 1);
    conversations_unlock();
}

/* ---- in the caller's process: proc/call/shortcut.h ---- */

/* With the lock held. NULL: that proxy has no open table. */
static struct esi_routing_table *shortcut_table(const struct esi_shortcut *shortcut)
{
    return open_table && open_table->proxy == shortcut->proxy ? open_table : NULL;
}

/* With the lock held. NO_SIDE: the proxy decides. */
static int shortcut_side(struct esi_routing_table *table, struct esi_client *caller, es_term request)
{
    esi_check(table == open_table);    /* I2 */
    esi_check(!caller->has_timed_out); /* I4 */
    if (table->only != NO_SIDE)
        return table->only;
    const es_term key = key_in(table, request);
    struct esi_client *client = es_is_none(key) ? caller : client_find(table, key_of_term(key));
    if (!client || client->side == NO_SIDE)
        return NO_SIDE;
    client_touch(table, client);
    return client->side;
}

/* With the lock held. Returns for how many calls the time of this one stands; 0: it is not timed. The choice
 * is random, since the work of a service may repeat with any period. */
static int64_t shortcut_weight(struct esi_routing_table *table, int side)
{
    if (table->of[side].calls < TIMED_ALL)
        return 1;
    table->random_state =
        table->random_state * 6364136223846793005u + 1442695040888963407u; /* Knuth's MMIX */
    const bool is_sampled = table->random_state >> (64 - SAMPLE_BITS) == 0;
    return is_sampled ? 1 << SAMPLE_BITS : 0;
}

static void shortcut_begin(struct esi_process *self, es_term request, struct esi_shortcut *shortcut)
{
    esi_spin_lock(&lock);
    struct esi_routing_table *table = shortcut_table(shortcut);
    struct esi_client *caller = table ? client_find(table, key_of_caller(esi_process_pid(self))) : NULL;
    const int side = caller && caller->may_skip ? shortcut_side(table, caller, request) : NO_SIDE;
    if (caller)
        caller->may_skip = false; /* until the answer */
    if (side != NO_SIDE && side_runs(table, side) && table->pids[side].id != self->id) {
        caller->calling = side;
        table->of[side].unanswered++;
        shortcut->server = table->pids[side].id;
        shortcut->weight = shortcut_weight(table, side);
    }
    shortcut->client = caller;
    esi_spin_unlock(&lock);
    if (shortcut->weight)
        shortcut->begun_ns = esi_active_now_ns();
}

/* With the lock held. A call without an answer in time counts with its timeout, which is a lower bound. */
static void shortcut_count(struct esi_side_counts *counts, const struct esi_shortcut *shortcut,
                           const struct esi_call *call, es_err result, int64_t time_ns)
{
    esi_check(counts->unanswered > 0); /* I5 */
    counts->unanswered--;
    if (call->is_answered)
        counts_add(counts, call->answer, call->is_down, time_ns, shortcut->weight);
    else if (result == ES_ETIMEOUT)
        counts_add(counts, es_nil(), false, shortcut->timeout_ms * ESI_NS_PER_MS, 1);
}

static void shortcut_end(struct esi_process *self, const struct esi_shortcut *shortcut,
                         const struct esi_call *call, es_err result)
{
    const int64_t time_ns = shortcut->weight ? esi_active_now_ns() - shortcut->begun_ns : 0;
    const es_err counted = result == ES_ETIMEOUT && esi_pause_is_recent() ? ES_OK : result;
    esi_spin_lock(&lock);
    struct esi_routing_table *table = shortcut_table(shortcut);
    struct esi_client *caller = !table             ? NULL
                                : shortcut->client ? shortcut->client /* I3 */
                                                   : client_find(table, key_of_caller(esi_process_pid(self)));
    esi_check(!caller || caller == client_find(table, key_of_caller(esi_process_pid(self)))); /* I3 */
    if (caller && caller->calling != NO_SIDE)
        shortcut_count(&table->of[caller->calling], shortcut, call, counted, time_ns);
    if (caller) {
        caller->calling = NO_SIDE;
        caller->has_timed_out |= result == ES_ETIMEOUT;
        caller->may_skip = call->is_answered && !caller->has_timed_out;
    }
    esi_spin_unlock(&lock);
}

static void shortcut_sends(struct esi_process *self)
{
    esi_spin_lock(&lock);
    struct esi_client *caller =
        open_table ? client_find(open_table, key_of_caller(esi_process_pid(self))) : NULL;
    if (caller)
        caller->may_skip = false;
    esi_spin_unlock(&lock);
}

/* A node may end without the destructors of its processes. */
static void conversations_node_ends(void)
{
    conversations_set_open(NULL);
}

__attribute__((constructor(150))) static void conversations_register(void)
{
    static struct esi_node_hooks hooks = {.without_processes = conversations_node_ends};
    esi_node_hooks_add(&hooks);
    esi_spin_init(&lock);
    esi_shortcut_hooks.begin = shortcut_begin;
    esi_shortcut_hooks.end = shortcut_end;
    esi_shortcut_hooks.sends = shortcut_sends;
}
