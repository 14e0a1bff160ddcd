/* tests/swarm/plan.c - derives a plan from a seed.
 *
 * Each seed omits features and faults, because a rare interleaving of a few is more likely when they run
 * alone. Each choice is a hash of the seed and a name, so a new feature leaves the other choices of a seed
 * unchanged. */
#include "plan.h"
#include <assert.h>
#include <fnmatch.h>
#include <stdlib.h>
#include "random.h"

enum { LOCAL_RARITY = 4 }; /* a cluster uses the features of one node this many times less often */

struct plan plan;

static const struct swarm_feature *features[FEATURES_MAX];
static int feature_count;

void swarm_feature_add(const struct swarm_feature *feature)
{
    assert(feature_count < FEATURES_MAX);
    features[feature_count++] = feature;
}

static int plan_choose(const char *name, size_t bound)
{
    uint64_t hash = random_mix(plan.seed);
    for (; *name; name++)
        hash = random_mix(hash + (unsigned char)*name);
    return (int)(hash % bound);
}

/* Seed 1 takes the first value of each list. Those omit nothing, so even a run of one seed is broad. */
static int plan_one_of(const char *name, const int *values, size_t count)
{
    return plan.seed == 1 ? values[0] : values[plan_choose(name, count)];
}

#define ONE_OF(name, ...) plan_one_of(name, (int[]){__VA_ARGS__}, sizeof((int[]){__VA_ARGS__}) / sizeof(int))

static void plan_add_features(const char *pattern, bool needs_cluster, int percent)
{
    for (int i = 0; i < feature_count; i++) {
        const struct swarm_feature *feature = features[i];
        if (feature->needs_cluster != needs_cluster || fnmatch(pattern, feature->name, FNM_EXTMATCH) != 0)
            continue;
        if (plan_choose(feature->name, 100) < percent)
            plan.features[plan.feature_count++] = feature;
    }
}

static void plan_choose_features(const char *pattern)
{
    /* The share of features grows until it includes one. */
    const int percent_max = 100 * LOCAL_RARITY;
    int percent = ONE_OF("features", 100, 10, 10, 20, 20, 20, 40, 40);
    for (; plan.feature_count == 0 && percent <= percent_max; percent += 10) {
        if (plan.node_count > 1) {
            plan_add_features(pattern, true, 2 * percent);
            plan_add_features(pattern, false, percent / LOCAL_RARITY);
        } else {
            plan_add_features(pattern, false, percent);
        }
    }
}

static void plan_choose_faults(void)
{
    plan.has_fault[SWARM_KILL] = ONE_OF("kill", true, true, false);
    plan.has_fault[SWARM_SIGNAL] = ONE_OF("signal", true, false);
    plan.has_fault[SWARM_EXIT] = true;
    plan.has_fault[SWARM_SEGFAULT] = ONE_OF("segfault", true, false);
    plan.has_fault[SWARM_ABORT] = ONE_OF("abort", true, false);
    plan.kill_period = ONE_OF("kill period", 10, 3, 30, 0);
    plan.crash_period = ONE_OF("crash period", 30, 10, 0);
    plan.suspend_period = ONE_OF("suspend period", 10, 0, 0);
    if (plan.node_count > 1) {
        plan.disconnect_period = ONE_OF("disconnect period", 30, 5, 2, 0);
        plan.has_proxy = ONE_OF("proxy", true, false, false);
    }
}

bool plan_make(unsigned long seed, int node_count, const char *pattern)
{
    const char *schedulers = getenv("ES_SCHEDULERS");
    plan = (struct plan){.seed = seed, .node_count = node_count};
    plan.scheduler_count = schedulers ? atoi(schedulers) : ONE_OF("schedulers", 4, 1, 2, 16);
    plan.worker_count = ONE_OF("workers", 8, 2, 4, WORKERS_MAX);
    plan.counts_memory = ONE_OF("memory", false, true);
    plan.spreads = ONE_OF("spread", true, true, false);
    plan_choose_faults();
    plan_choose_features(pattern);
    return plan.feature_count > 0;
}

void plan_print(void)
{
    printf("  %d schedulers, %d workers%s\n", plan.scheduler_count, plan.worker_count,
           plan.has_proxy ? ", proxy" : "");
    printf("  steps per kill %d, crash %d, suspend %d, disconnect %d\n", plan.kill_period, plan.crash_period,
           plan.suspend_period, plan.disconnect_period);
    printf("  features:");
    for (int i = 0; i < plan.feature_count; i++)
        printf(" %s", plan.features[i]->name);
    printf("\n");
}
