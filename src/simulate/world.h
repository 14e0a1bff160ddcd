/* simulate/world.h - the state of the current simulated world: its plan of faults, its order, and the
 * program's options. There is one world at a time. */
#ifndef SIMULATE_WORLD_H
#define SIMULATE_WORLD_H

#include <engset/simulate.h>
#include "proc/schedule/rules.h"
#include "simulate/order.h"
#include "simulate/plan.h"

enum { ESI_FROZEN_MOST = 64, ESI_SPARED_MOST = 256 };

struct esi_world {
    struct esi_plan plan;
    struct esi_order order;
    es_simulation how; /* the program's options, with defaults in place of zeros */
    uint64_t seed;     /* as the program or ES_SIM gave it: on the machines of a cluster how.seed differs */
    void *argument;
    uint64_t faults_from_ns, faults_until_ns, settle_until_ns; /* ESI_NO_DEADLINE: never */
    int64_t turns;
    int64_t checked_at_turn; /* the last check for cycles of waiting processes */
    uint64_t checked_at_ns;
    int64_t real_start_ms, list_after_ms; /* ES_SIM_LIST_MS; 0: never */
    struct {
        struct esi_process *process; /* runnable, in no queue */
        uint64_t until_ns;
    } frozen[ESI_FROZEN_MOST];
    int frozen_count;
    uint64_t spared[ESI_SPARED_MOST]; /* ids of processes into which no faults are injected */
    int spared_count;
    uint32_t queued_at_pick; /* length of the run queue when the running process was chosen */
    uint32_t calls;          /* calls of the runtime since then */
    bool has_begun;          /* the first process has started */
    bool is_over;            /* the node is ending, and no more faults are injected */
    /* The program's invariant was checked after the end of the first process; it did not hold then. */
    bool was_last_looked_at, is_broken_at_the_end;
    int trace_level; /* 0: no trace */
};
extern struct esi_world esi_world;

/* The functions that schedule the processes of the world (turns.c). */
extern const struct esi_rules esi_world_rules;

/* Starts the world. The periods for faults and for settling count from the current time. */
void esi_world_begin(void);

/* Checks the program's invariant once more, after the first process has ended. Returns whether it held; the
 * first call checks it, and later ones have the same result. Not while a process runs. */
bool esi_world_holds_at_the_end(void);

/* Counts an opportunity for a fault. True: the caller injects it. The fault is reported and traced if that
 * was asked for. */
bool esi_world_injections(enum esi_injection kind);

/* As esi_world_injections(), for an allocation. True: the allocation fails. */
bool esi_world_fails_allocation(void);

#endif
