/* tests/swarm/features/channels.c - channels, es_alt, es_par and barriers. */
#include "../swarm.h"

/* ------------------------ channels: values arrive in order until their producer is killed */

enum { PRODUCERS = 2, VALUES_MAX = 30 };

static void producer_main(es_chan_out(int) out)
{
    for (int value = 0; es_chan_send(out, value) == ES_OK; value++)
        if (swarm_one_in(4))
            swarm_jitter();
}

static void channels_step(void)
{
    es_chan(int) channels[PRODUCERS];
    es_pid producers[PRODUCERS];
    int expected[PRODUCERS] = {0};
    int value = 0;
    for (int i = 0; i < PRODUCERS; i++) {
        channels[i] = es_chan_new(int, swarm_below(3));
        producers[i] = es_spawn_link(producer_main, es_out(channels[i]));
    }
    for (int left = swarm_below(VALUES_MAX); left > 0; left--) {
        int chosen = 0;
        es_alt {
            es_alt_recv(es_in(channels[0]), &value) chosen = 0;
            es_alt_recv(es_in(channels[1]), &value) chosen = 1;
        }
        CHECK_INT("CHN-02 CHN-04", value, ==, expected[chosen]);
        expected[chosen]++;
    }
    swarm_jitter();
    for (int i = 0; i < PRODUCERS; i++) {
        const struct swarm_victim victim = swarm_kill(producers[i]);
        for (; es_chan_recv(es_in(channels[i]), &value) == ES_OK; expected[i]++)
            CHECK_INT("CHN-09", value, ==, expected[i]);
        const es_term reason = es_chan_reason(es_in(channels[i]));
        CHECK_REASON("CHN-08", victim, reason);
        es_drop(reason);
        es_chan_close(es_in(channels[i]));
        swarm_await_exit(victim);
    }
}
SWARM_FEATURE(channels);

/* ------------------------ par: branches use their starter's stack, in phases that a barrier separates */

enum { BRANCHES = 3, PHASES = 3 };

struct phases {
    es_barrier barrier;
    atomic_int arrivals;
};

static void phases_main(struct phases *phases)
{
    for (int phase = 1; phase <= PHASES; phase++) {
        swarm_jitter();
        phases->arrivals++;
        es_barrier_sync(phases->barrier);
    }
}

static void par_step(void)
{
    struct phases phases = {.barrier = es_barrier_new()};
    es_par_barrier(phases.barrier)
    {
        for (int i = 0; i < BRANCHES; i++)
            es_branch(phases_main, &phases);
    }
    CHECK_INT("par.h", phases.arrivals, ==, BRANCHES * PHASES);
    CHECK_OK("par.h", es_barrier_resign(phases.barrier));
}
SWARM_FEATURE(par);

/* ------------------------ par_failure: the crash of a branch terminates nested branches too */

static void failing_main(void)
{
    swarm_jitter();
    es_exit(es_am_failed);
}

static void nested_main(void)
{
    es_par {
        es_branch(swarm_idle);
        es_branch(swarm_jitter);
    }
}

static void par_failure_step(void)
{
    es_term reason = es_none();
    es_try_par(&reason)
    {
        es_branch(nested_main);
        es_branch(failing_main);
    }
    CHECK_MATCH("CHN-10", reason, es_am_failed);
}
SWARM_FEATURE(par_failure);
