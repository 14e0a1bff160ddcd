/* tests/swarm/plan.h - what a seed decides. The plan is made before the nodes are forked, and is constant in
 * them. */
#ifndef TESTS_SWARM_PLAN_H
#define TESTS_SWARM_PLAN_H

#include "swarm.h"

enum { FEATURES_MAX = 128, WORKERS_MAX = 16 };

struct plan {
    unsigned long seed;
    int node_count, scheduler_count, worker_count;
    int feature_count;
    const struct swarm_feature *features[FEATURES_MAX];
    bool has_fault[SWARM_FAULT_COUNT];
    /* The mean number of steps between two such events; 0: never. */
    int kill_period, crash_period, suspend_period, disconnect_period;
    bool has_proxy;     /* the nodes connect through proxy.c */
    bool spreads;       /* ES_SPREAD=1: related processes do not stay on one scheduler */
    bool counts_memory; /* ES_POOL=malloc: without the pool's caches, the memory in use is known exactly */
};

extern struct plan plan;

/* Sets `plan`. Only features that match the wildcard `pattern` take part. Returns false if there is none. */
bool plan_make(unsigned long seed, int node_count, const char *pattern);

void plan_print(void);

#endif
