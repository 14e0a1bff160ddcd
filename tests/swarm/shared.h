/* tests/swarm/shared.h - the memory that the OS processes of one seed share with the runner. */
#ifndef TESTS_SWARM_SHARED_H
#define TESTS_SWARM_SHARED_H

#include "swarm.h"

/* A node that makes no progress for this long hangs. No other time limit fails a test. */
enum { HANG_MS = 60000 };

struct counters {
    atomic_long steps, kills, crashes, cuts;
};

struct shared {
    int node_port, proxy_port;
    atomic_int arrivals;     /* at all barriers so far */
    atomic_int steady_nodes; /* nodes whose memory has stopped growing */
    atomic_bool is_cutting;  /* a wave is running, so the proxy may cut connections */
    atomic_bool has_failed;
    char failure[2000]; /* written by the thread that has set has_failed */
    struct counters counters;
};

extern struct shared *shared;

/* relaxed: see random.c. */
#define COUNT(counter) atomic_fetch_add_explicit(&shared->counters.counter, 1, memory_order_relaxed)

/* Waits until all nodes have called it equally often. For one process of each node. */
void shared_barrier(void);

#endif
