/* simulate.c - es_simulate(), and es_run() with ES_SIM in the environment. */
#include <engset/simulate.h>

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "base/fail.h"
#include "platform/clock.h"
#include "platform/sim/cluster.h"
#include "proc/schedule/enter.h"
#include "proc/node/hooks.h"
#include "proc/node/node.h"
#include "proc/schedule/schedule.h"
#include "simulate/result.h"
#include "simulate/trace.h"
#include "simulate/world.h"

enum { MISUSED = 70, FAULTS_MS = 10000, SETTLE_MS = 600000, TURNS_MOST = 10000000 };

/* ------------------------------------------------------------ options and environment */

static es_err simulate_refuse(const char *variable, const char *text, const char *expected)
{
    fprintf(stderr, "engset: simulate: %s is \"%s\": expected %s\n", variable, text, expected);
    return ES_EINVAL;
}

static es_err read_seed(uint64_t *seed)
{
    const char *text = getenv("ES_SIM");
    if (!text || !*text)
        return ES_OK;
    char *end;
    errno = 0;
    *seed = strtoull(text, &end, 0);
    return errno || *end ? simulate_refuse("ES_SIM", text, "a number, the seed") : ES_OK;
}

/* Each machine of a cluster has a seed of its own. */
static uint64_t seed_of_machine(uint64_t seed)
{
    return esi_sim_machine() > 0 ? seed + (uint64_t)esi_sim_machine() * UINT64_C(0x9e3779b97f4a7c15) : seed;
}

static es_err read_plan(struct esi_world *world)
{
    uint32_t kinds = world->how.faults;
    const char *text = getenv("ES_SIM_FAULTS"), *injected = getenv("ES_SIM_STRIKES");
    if (text && esi_plan_kinds(text, &kinds) != ES_OK)
        return simulate_refuse("ES_SIM_FAULTS", text, "\"all\", \"none\", or kinds such as \"kill,cut\"");
    esi_plan_init(&world->plan, world->how.seed, kinds);
    if (injected &&
        esi_plan_list(&world->plan, injected, esi_sim_machine() < 0 ? 0 : esi_sim_machine()) != ES_OK)
        return simulate_refuse("ES_SIM_STRIKES", injected, "faults such as \"kill@3,cut@17\"");
    return ES_OK;
}

static int simulate_number_from(const char *variable, int otherwise)
{
    const char *text = getenv(variable);
    return text && *text ? atoi(text) : otherwise;
}

static es_err simulate_read_wishes(struct esi_world *world, const es_simulation *how, void *argument)
{
    *world = (struct esi_world){.argument = argument};
    if (how)
        world->how = *how;
    es_simulation *mine = &world->how;
    mine->faults_ms = mine->faults_ms ? mine->faults_ms : FAULTS_MS;
    mine->settle_ms = mine->settle_ms ? mine->settle_ms : SETTLE_MS;
    mine->turns_most = mine->turns_most ? mine->turns_most : TURNS_MOST;
    mine->seed = mine->seed ? mine->seed : 1;
    if (mine->faults_from_ms < 0 || (mine->faults_ms < 0 && mine->faults_ms != ES_INFINITY) ||
        (mine->settle_ms < 0 && mine->settle_ms != ES_INFINITY) || mine->turns_most < 0 ||
        mine->faults & ~(uint32_t)ES_FAULTS_ALL) {
        fputs("engset: simulate: a negative time or count, or faults that there are not\n", stderr);
        return ES_EINVAL;
    }
    es_err error = read_seed(&mine->seed);
    world->seed = mine->seed;
    mine->seed = seed_of_machine(mine->seed);
    if (error == ES_OK)
        error = read_plan(world);
    esi_order_init(&world->order, mine->seed);
    world->list_after_ms = simulate_number_from("ES_SIM_LIST_MS", 0);
    world->trace_level = simulate_number_from("ES_SIM_TRACE", 0);
    return error;
}

/* ------------------------------------------------------------ the run */

struct beginning {
    void (*first)(void *);
    void *argument;
};

/* Runs in the first process. Faults can be injected from now on. */
static void simulate_begin(void *given)
{
    struct beginning beginning = *(struct beginning *)given;
    esi_enter()->function = (void (*)(void))beginning.first; /* reports show this function's name */
    esi_world_begin();
    esi_leave();
    beginning.first(beginning.argument);
}

int es_simulate(void (*first)(void *), void *argument, const es_simulation *how)
{
    if (esi_rules == &esi_world_rules || atomic_load(&esi_node.state) != ESI_NODE_DOWN) {
        fputs("engset: simulate: a node runs already in this OS process\n", stderr);
        return MISUSED;
    }
    if (simulate_read_wishes(&esi_world, how, argument) != ES_OK) {
        esi_plan_fini(&esi_world.plan);
        return MISUSED;
    }
    uint64_t trace = 0;
    esi_result_open();
    esi_rules = &esi_world_rules;
    esi_injection_plan = esi_world_injections;
    bool may_lack_memory = esi_world.plan.listed || esi_world.plan.rates[ESI_INJECTION_NO_MEMORY];
    if (may_lack_memory)
        esi_fail_by(esi_world_fails_allocation);
    const int events_fd = simulate_number_from("ES_SIM_EVENTS", -1);
    const bool is_traced = esi_world.trace_level >= 2 || events_fd >= 0;
    if (is_traced)
        esi_trace_start(esi_world.trace_level >= 2, events_fd);
    int status = es_run_simulated(esi_world.how.seed, simulate_begin, &(struct beginning){first, argument},
                                  esi_world.how.options, &trace);
    if (!esi_world_holds_at_the_end() && status == 0) /* checks it if no process has run since */
        status = 1;
    esi_rules = NULL;
    if (is_traced)
        esi_trace_stop();
    esi_injection_plan = NULL;
    if (may_lack_memory)
        esi_fail_by(NULL);
    esi_plan_fini(&esi_world.plan);
    if (esi_world.how.trace)
        *esi_world.how.trace = trace;
    if (esi_sim_machine() < 0) /* a cluster has one end */
        esi_result_tell("end %d trace %016llx\n", status, (unsigned long long)trace);
    esi_result_close();
    return status;
}

void es_simulate_spare(es_pid process)
{
    if (!esi_enter())
        return;
    if (esi_rules == &esi_world_rules && esi_world.spared_count < ESI_SPARED_MOST && !process.node)
        esi_world.spared[esi_world.spared_count++] = process.id;
    esi_leave();
}

/* ------------------------------------------------------------ es_run() */

static int simulate_run(void (*first)(void *), void *argument, const es_options *options)
{
    uint64_t trace = 0;
    int status = es_simulate(
        first, argument,
        &(es_simulation){
            .options = options, .trace = &trace, .settle_ms = ES_INFINITY, .turns_most = INT64_MAX});
    fprintf(stderr, "engset: simulated with seed %s, trace %016llx\n", getenv("ES_SIM"),
            (unsigned long long)trace);
    return status;
}

__attribute__((constructor(150))) static void simulate_register(void)
{
    esi_simulate_hook = simulate_run;
}
