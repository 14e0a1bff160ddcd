/* check_triggers.c - decides when a node checks for cycles by itself, and logs each proved one once.
 *
 * The checks take their memory from realloc(). Fault injection counts the calls of esi_realloc(), and which
 * allocation of the program fails must not depend on them. */
#include "deadlock/check_triggers.h"

#include <stdlib.h>
#include "base/log.h"
#include "deadlock/build_graph.h"
#include "platform/clock.h"
#include "proc/node/hooks.h"
#include "proc/process/cycle.h"
#include "proc/process/handler.h"

enum {
    CYCLES_A_SECOND = 20,
    /* A large node pauses longer between two searches of all processes. */
    PAUSE_A_PROCESS_NS = 4000,
    PAUSE_AN_EDGE_NS = 20000,
    FEW_PROCESSES = 100,
    SEARCHED_MAX = 10000 /* with more processes, no full search precedes the timeout of a call */
};

static const struct esi_search new_cycles = {
    .graph.resize = realloc, .only_new = true, .cycles_max = CYCLES_A_SECOND + 1};

static struct esi_log_limit log_limit;

/* A call or a start counts for a cycle even if it has a timeout. */
static bool cycle_may_end(const struct esi_cycle *cycle)
{
    for (uint32_t i = 0; i < cycle->shown; i++) {
        const enum esi_wait_kind kind = cycle->waits[i].awaited.kind;
        if (kind == ESI_WAIT_CALL || kind == ESI_WAIT_START)
            return true;
    }
    return cycle->shown < cycle->length;
}

/* A late HTTP handler is spared because its wait may end. This one will not, and its kill frees the others. */
static void cycles_abandon_handlers(const struct esi_cycle *cycles)
{
    for (const struct esi_cycle *cycle = cycles; cycle; cycle = cycle->next) {
        if (cycle_may_end(cycle))
            continue;
        for (uint32_t i = 0; i < cycle->shown; i++)
            esi_handler_abandon(cycle->waits[i].process.id);
    }
}

static void watch_log(struct esi_cycle **cycles)
{
    uint64_t suppressed;
    cycles_abandon_handlers(*cycles);
    const struct esi_cycle *cycle = *cycles;
    for (; cycle && esi_log_limit_admits(&log_limit, CYCLES_A_SECOND, &suppressed); cycle = cycle->next)
        esi_describe_cycle(NULL, cycle, true);
    if (cycle)
        esi_log_limited(1, ESI_LOG_ERROR, "deadlock: more than %d cycles in a second; the others are omitted",
                        CYCLES_A_SECOND);
    esi_cycles_free(cycles);
}

void esi_deadlock_check(void)
{
    struct esi_search search = new_cycles;
    struct esi_cycle *cycles = NULL;
    esi_search_all(&search, &cycles);
    watch_log(&cycles);
}

/* ---- the periodic check of a real node, one step in each tick of the watchdog ---- */

static struct periodic {
    struct esi_search search;
    bool is_searching;
    bool has_run;        /* a process has run since the last search began */
    uint64_t due_ns;     /* 0: no search is planned */
    uint64_t edge_count; /* of the last search */
} periodic;

static void periodic_step(void)
{
    if (!periodic.is_searching) {
        periodic.search = new_cycles;
        periodic.has_run = false;
    }
    periodic.is_searching = esi_search_step(&periodic.search);
    if (periodic.is_searching)
        return;
    struct esi_cycle *cycles = NULL;
    periodic.due_ns = 0;
    periodic.edge_count = periodic.search.graph.edge_count;
    esi_search_finish(&periodic.search, &cycles);
    watch_log(&cycles);
}

static uint64_t watch_tick(uint64_t now_ns, bool has_run)
{
    if (periodic.due_ns && now_ns >= periodic.due_ns)
        periodic_step();
    periodic.has_run |= has_run;
    if (!periodic.due_ns && periodic.has_run)
        periodic.due_ns = now_ns + ESI_NS_PER_S + (uint64_t)esi_table_count() * PAUSE_A_PROCESS_NS +
                          periodic.edge_count * PAUSE_AN_EDGE_NS;
    return periodic.due_ns ? periodic.due_ns : ESI_NO_DEADLINE;
}

/* ---- a call that may time out ---- */

static _Atomic(uint64_t) alarm_may_search_ns;

/* A search of all processes delays timers, so it is limited to a small node and to a small share of the
 * time. */
static bool alarm_may_search_all(void)
{
    const uint64_t count = (uint64_t)esi_table_count(), now_ns = esi_clock_now_ns();
    if (count > SEARCHED_MAX || (count > FEW_PROCESSES && now_ns < alarm_may_search_ns))
        return false;
    alarm_may_search_ns = now_ns + count * PAUSE_AN_EDGE_NS;
    return true;
}

static void watch_before_alarm(struct esi_process *p, struct esi_cycle **cycles)
{
    const uint64_t id = esi_process_pid(p).id;
    if (!esi_waits_may_call(id))
        return;
    struct esi_search search = new_cycles;
    if (esi_search_follow(&search, id))
        esi_search_finish(&search, cycles);
    else if (alarm_may_search_all())
        esi_search_all(&search, cycles);
}

/* ---- the node ---- */

/* The watchdog and the workers have ended. */
static void watch_reset(void)
{
    esi_graph_fini(&periodic.search.graph);
    periodic = (struct periodic){0};
    alarm_may_search_ns = 0;
    log_limit.window = 0;
}

void esi_deadlock_watch_register(void)
{
    static struct esi_node_hooks hooks = {.without_processes = watch_reset};
    esi_node_hooks_add(&hooks);
    esi_cycle_hooks = (struct esi_cycle_hooks){watch_tick, watch_before_alarm, watch_log};
}
