/* tests/swarm/fault.c - kills and crashes processes, and checks how they exit. */
#include "fault.h"
#include <stdlib.h>
#include "plan.h"
#include "shared.h"

ES_ATOMS(injected_signal, injected_exit);

enum { STRANDED_AFTER_NS = 1000 * 1000 * 1000 };

static char armed_key;
static atomic_long signal_count; /* injected segfaults and aborts of this node */

/* Returns one of the seed's faults, from `first` on. */
static enum swarm_fault fault_choose(enum swarm_fault first)
{
    for (;;) {
        const enum swarm_fault fault = first + swarm_below(SWARM_FAULT_COUNT - first);
        if (plan.has_fault[fault])
            return fault;
    }
}

static _Noreturn void fault_crash(enum swarm_fault fault)
{
    static int *volatile null;
    COUNT(crashes);
    if (fault == SWARM_EXIT)
        es_exit(injected_exit);
    atomic_fetch_add_explicit(&signal_count, 1, memory_order_relaxed);
    if (fault == SWARM_SEGFAULT)
        *null = 1;
    abort();
}

static bool fault_has_reason(enum swarm_fault fault, es_term reason)
{
    switch (fault) {
    case SWARM_KILL:
        return es_is(reason, es_am_killed);
    case SWARM_SIGNAL:
        return es_is(reason, injected_signal);
    case SWARM_EXIT:
        return es_is(reason, injected_exit);
    case SWARM_SEGFAULT:
        return es_match(reason, ES_TUPLE(es_am_signal, es_am_sigsegv, ES_ANY));
    default:
        return es_match(reason, ES_TUPLE(es_am_signal, es_am_sigabrt, ES_ANY));
    }
}

bool fault_is_injected(es_term reason)
{
    for (enum swarm_fault fault = 0; fault < SWARM_FAULT_COUNT; fault++)
        if (fault_has_reason(fault, reason))
            return true;
    return false;
}

void fault_check_crash_count(void)
{
    es_node_info node;
    es_node_info_get(&node);
    CHECK_INT("only injected crashes", node.crashes, <=, signal_count);
}

void fault_arm(void)
{
    CHECK_OK("memory.h", es_set_specific(&armed_key, &armed_key));
}

void swarm_jitter(void)
{
    if (es_get_specific(&armed_key) && swarm_one_in(2))
        fault_crash(fault_choose(SWARM_EXIT));
    if (swarm_one_in(3))
        swarm_compute();
    if (swarm_one_in(3))
        es_yield();
    if (swarm_one_in(50))
        es_sleep(1);
}

/* ------------------------ victims */

static struct swarm_victim fault_inject(es_pid pid, enum swarm_fault fault)
{
    const struct swarm_victim victim = {pid, fault, es_now_ns()};
    if (fault == SWARM_KILL || fault == SWARM_SIGNAL) {
        COUNT(kills);
        CHECK_OK("LNK-15", es_send_exit(pid, fault == SWARM_KILL ? es_am_kill : injected_signal));
    } else {
        CHECK_OK("SIG-07", es_send(pid, ES_TUPLE(es_am_crash, (int)fault)));
    }
    return victim;
}

struct swarm_victim swarm_terminate(es_pid pid)
{
    return fault_inject(pid, fault_choose(SWARM_KILL));
}

struct swarm_victim swarm_kill(es_pid pid)
{
    return fault_inject(pid, SWARM_KILL);
}

void swarm_crash_if_requested(es_term message)
{
    int fault;
    if (es_match(message, ES_TUPLE(es_am_crash, &fault)))
        fault_crash(fault);
}

static void fault_await_request(int64_t timeout_ms)
{
    int fault;
    es_receive {
        es_case(ES_TUPLE(es_am_crash, &fault))
            fault_crash(fault);
        es_after(timeout_ms)
            return;
    }
}

void swarm_crash_point(void)
{
    es_yield();
    fault_await_request(0);
}

void swarm_idle(void)
{
    for (;;)
        fault_await_request(ES_INFINITY);
}

bool swarm_explains(struct swarm_victim victim, es_term reason)
{
    return fault_has_reason(victim.fault, reason);
}

void swarm_await_exit(struct swarm_victim victim)
{
    es_term reason;
    es_receive {
        es_case(ES_TUPLE(es_am_EXIT, victim.pid, &reason))
            CHECK_REASON("LNK-03", victim, reason);
    }
}

bool swarm_is_overdue(struct swarm_victim victim)
{
    return es_now_ns() - victim.since_ns >= STRANDED_AFTER_NS;
}
