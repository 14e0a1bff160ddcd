/* census.c - takes one sample. A process with a name is an owner by itself; the others count by function. */
#include "observe/doctor/growth/census.h"

#include <engset/table.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/param.h>
#include "base/pool_malloc.h"
#include "link/timer_sample.h"
#include "observe/descriptors.h"
#include "platform/clock.h"
#include "proc/node/status.h"
#include "proc/process/charge.h"
#include "proc/process/fd_claim.h"
#include "proc/process/table.h"
#include "proc/schedule/current.h"
#include "term/atom.h"
#include "term/atom_hook.h"

enum {
    SINCE_BITS = 20, /* the unit of esi_process.since, about a millisecond */
    IDLE_MS = 1000,
    TIMEOUT_MS = 300000, /* sessions often idle for minutes by design */
    TICK_MS = 1000,      /* timers as short as this pile up only if they multiply */
    DUE_MS = 45000,      /* longer timers are worth cancelling */
    ENTRIES_MIN = 16,    /* a smaller table gets no account */
    TABLES_SPARE = 64,
    POLLED_MAX = 1000
};

/* ---- processes ---- */

struct reading {
    uint64_t id, function, parent, alarm_ns;
    int64_t memory_bytes, reductions, monitors;
    uint64_t since;
    bool has_name, has_timers, is_watched, is_waiting, is_calling, is_of_library;
};

/* Reads whole words without synchronisation, and follows no pointer among them. */
__attribute__((noinline, no_sanitize("thread"))) static void
process_read(const volatile struct esi_process *p, struct reading *out)
{
    const uint8_t state = p->state;
    out->id = p->id;
    out->function = (uintptr_t)p->function;
    out->parent = p->parent;
    out->alarm_ns = p->alarm_is_set ? p->timeout.node.deadline_ns : UINT64_MAX;
    out->memory_bytes = p->memory_bytes;
    out->reductions = p->reductions;
    out->monitors = p->monitors;
    out->since = p->since;
    out->has_name = p->name != 0;
    out->has_timers = p->flags >= ESI_FLAG_TIMERS;
    out->is_watched = p->links || p->monitored_by;
    out->is_waiting = state != ES_STATE_RUNNING && state != ES_STATE_RUNNABLE;
    out->is_calling = p->call || p->waits_for;
    out->is_of_library = p->origin & ESI_ORIGIN_MARKED;
}

/* False: the process has ended, or `id` is 0. */
static bool process_find(uint64_t id, struct reading *out)
{
    const struct esi_process *p = esi_process_slot(id);
    if (!id || !p)
        return false;
    process_read(p, out);
    return out->id == id;
}

static struct esi_owner process_group(const struct reading *process)
{
    return (struct esi_owner){ESI_OWNER_FUNCTION, process->function};
}

static struct esi_owner process_owner(const struct reading *process)
{
    return process->has_name ? (struct esi_owner){ESI_OWNER_PROCESS, process->id} : process_group(process);
}

static int64_t process_idle_ms(const struct reading *process, uint64_t now_ns)
{
    return (int64_t)((now_ns >> SINCE_BITS) - process->since);
}

static bool process_is_abandoned(const struct reading *process, uint64_t now_ns)
{
    if (!process->is_waiting || process->is_calling)
        return false;
    const bool ticks = process->alarm_ns <= now_ns + TICK_MS * ESI_NS_PER_MS;
    if (ticks)
        return !process->is_watched && process->parent && esi_process_has_ended(process->parent);
    const int64_t idle_ms = process_idle_ms(process, now_ns);
    if (idle_ms < IDLE_MS || process->alarm_ns <= now_ns + TIMEOUT_MS * ESI_NS_PER_MS)
        return false;
    return !process->has_timers || !esi_charged_bytes(process->id, ESI_CHARGE_TIMERS);
}

static void census_count_processes(struct esi_ledger *ledger)
{
    const uint64_t now_ns = esi_clock_now_ns();
    int64_t bytes = 0;
    uint64_t cursor = 0;
    for (const struct esi_process *p; (p = esi_table_next(&cursor));) {
        struct reading process;
        process_read(p, &process);
        const struct esi_owner group = process_group(&process), owner = process_owner(&process);
        bytes += process.memory_bytes;
        esi_ledger_add(ledger, ESI_LEAK_PROCESSES, group, process.id, 1);
        if (process_is_abandoned(&process, now_ns)) {
            esi_ledger_add(ledger, ESI_FIGURE_ABANDONED, group, process.id, 1);
            if (ledger->sample == ESI_TREND_LAST)
                esi_ledger_add(ledger, ESI_FIGURE_RECENCY, group, process.id, (int64_t)process.since);
        }
        if (process.is_calling)
            esi_ledger_add(ledger, ESI_FIGURE_CALLERS, group, process.id, 1);
        if (process.monitors)
            esi_ledger_add(ledger, ESI_LEAK_MONITORS, owner, process.id, process.monitors);
        if (!process.is_of_library)
            esi_ledger_add(ledger, ESI_FIGURE_REDUCTIONS, owner, process.id, process.reductions);
    }
    /* The two overlap: only processes count long binaries, and only the pool counts messages on their way. */
    const int64_t malloc_bytes = (int64_t)esi_pool_malloc_bytes(esi_node_pool());
    const int64_t pool_bytes = (int64_t)esi_pool_stats(esi_node_pool()).used_bytes;
    esi_ledger_add(ledger, ESI_FIGURE_KNOWN_BYTES, ESI_NODE_OWNER, 0, bytes + pool_bytes);
    esi_ledger_add(ledger, ESI_FIGURE_PROCESS_BYTES, ESI_NODE_OWNER, 0, bytes);
    esi_ledger_add(ledger, ESI_FIGURE_CHUNK_BYTES, ESI_NODE_OWNER, 0, pool_bytes - malloc_bytes);
}

/* ---- timers and tables ---- */

static void census_count_timer(void *ledger, const struct esi_timer_sample *timer)
{
    struct reading process;
    const bool has_owner = process_find(timer->starter, &process) || process_find(timer->receiver, &process);
    const struct esi_owner owner = has_owner ? process_owner(&process) : ESI_NODE_OWNER;
    esi_ledger_add(ledger, ESI_LEAK_TIMERS, owner, has_owner ? process.id : 0, timer->weight);
    if (timer->left_ms > TICK_MS && timer->left_ms <= DUE_MS)
        esi_ledger_add(ledger, ESI_FIGURE_DUE, owner, 0, timer->weight);
}

static void census_count_tables(struct esi_ledger *ledger)
{
    const int64_t capacity = es_tables(NULL, 0) + TABLES_SPARE;
    es_table_info *tables = malloc((size_t)capacity * sizeof *tables);
    if (!tables) {
        ledger->lacks_memory = true;
        return;
    }
    const int64_t count = es_tables(tables, capacity);
    for (const es_table_info *table = tables; table < tables + MIN(count, capacity); table++) {
        struct reading process;
        if (!process_find(table->owner.id, &process))
            continue;
        esi_ledger_add(ledger, ESI_LEAK_TABLES, process_owner(&process), process.id, 1);
        esi_ledger_add(ledger, ESI_FIGURE_KNOWN_BYTES, ESI_NODE_OWNER, 0, table->memory_bytes);
        esi_ledger_add(ledger, ESI_FIGURE_TABLE_BYTES, ESI_NODE_OWNER, 0, table->memory_bytes);
        if (table->size >= ENTRIES_MIN)
            esi_ledger_add(ledger, ESI_LEAK_ENTRIES, (struct esi_owner){ESI_OWNER_TABLE, table->table.w},
                           process.id, table->size);
    }
    free(tables);
}

/* ---- atoms ---- */

/* Of the process that has made the newest atom, or 0. A reader may get a pair that does not match. */
static _Atomic(uint64_t) maker_id, maker_function;

static void maker_record(void)
{
    const struct esi_process *self = esi_current_process();
    maker_id = self ? self->id : 0;
    maker_function = self ? (uintptr_t)self->function : 0;
}

__attribute__((constructor(150))) static void maker_register(void)
{
    esi_atom_made_hook = maker_record;
}

static void census_count_atoms(struct esi_ledger *ledger)
{
    const struct esi_owner maker = {ESI_OWNER_FUNCTION, maker_function};
    esi_ledger_add(ledger, ESI_LEAK_ATOMS, ESI_NODE_OWNER, 0, esi_atom_count());
    if (maker.value)
        esi_ledger_add(ledger, ESI_FIGURE_ATOM_MAKER, maker, maker_id, 1);
}

/* ---- descriptors ---- */

static void census_count_descriptors(struct esi_ledger *ledger)
{
    int64_t unowned = esi_descriptors_count();
    for (int fd = 0; (fd = esi_fd_next_claimed(fd)) >= 0; fd++) {
        struct reading process;
        unowned--;
        if (!process_find(esi_fd_owner(fd), &process))
            continue;
        esi_ledger_add(ledger, ESI_LEAK_DESCRIPTORS, process_owner(&process), process.id, 1);
        esi_ledger_add(ledger, ESI_FIGURE_CLAIMS, process_group(&process), process.id, 1);
    }
    esi_ledger_add(ledger, ESI_LEAK_DESCRIPTORS, ESI_NODE_OWNER, 0, unowned);
}

int esi_census_closed_percent(uint64_t function)
{
    int polled = 0, closed = 0;
    for (int fd = 0; polled < POLLED_MAX && (fd = esi_fd_next_claimed(fd)) >= 0; fd++) {
        struct reading process;
        if (!process_find(esi_fd_owner(fd), &process) || process.function != function)
            continue;
        struct pollfd entry = {.fd = fd, .events = POLLRDHUP};
        const int ready = poll(&entry, 1, 0);
        if (ready == 1 && (entry.revents & (POLLRDHUP | POLLHUP)))
            closed++;
        polled++;
    }
    return polled ? 100 * closed / polled : 0;
}

int esi_census_descriptor(uint64_t process)
{
    /* The kernel gives out the lowest free number. The highest ones may be in use for a moment only. */
    int fd = (int)(esi_descriptors_count() * 9 / 10);
    while (fd >= 0 && esi_fd_owner(fd) != process)
        fd--;
    return fd;
}

void esi_census_take(struct esi_ledger *ledger)
{
    census_count_atoms(ledger);
    census_count_processes(ledger);
    esi_timers_sample(census_count_timer, ledger);
    census_count_tables(ledger);
    census_count_descriptors(ledger);
}
