/* engset/simulate.h - runs a program in a simulated world, with injected faults. A seed decides all events.
 *
 * One thread runs all processes. The seed alone decides which process runs next and for how long, the clock,
 * and the injected faults: the same seed repeats the same run. A race that occurs once a month in production
 * appears here within some hundred seeds:
 *
 *     int main(void)
 *     {
 *         return es_simulate(first, NULL,
 *                            &(es_simulation){.faults = ES_FAULTS_ALL, .holds = no_call_is_lost});
 *     }
 *
 *     engset test --seeds 1000 ./program         finds a seed that fails, and the few faults that cause the
 *                                                failure
 *     engset test --replay 417 ./program         repeats the run of a seed, and reports its events
 *
 * A run has two phases. In the first, faults are injected. In the second there are none, and the program must
 * settle. Source: FoundationDB's simulation (Zhou and others, 2021), swarm testing (Groce and others, 2012),
 * PCT (Burckhardt and others, 2010). */
#ifndef ENGSET_SIMULATE_H
#define ENGSET_SIMULATE_H

#include <engset/proc.h>

ES_BEGIN_DECLS

/* The kinds of faults. Each seed leaves out some of the requested kinds, and chooses the frequency of the
 * others (swarm testing). */
typedef enum es_fault {
    ES_FAULT_HAND_OVER = 1 << 0, /* a process yields to others at a call of the runtime */
    ES_FAULT_WAKE = 1 << 1,      /* a waiting process wakes up without a cause; it must continue to wait */
    ES_FAULT_KILL = 1 << 2,      /* a process is killed */
    /* a process crashes at a call: it ends with {signal, sigsegv, <<"simulated">>} */
    ES_FAULT_CRASH = 1 << 3,
    ES_FAULT_FREEZE = 1 << 4,        /* a process does not run for up to a second */
    ES_FAULT_NO_MEMORY = 1 << 5,     /* an allocation fails */
    ES_FAULT_NO_DESCRIPTOR = 1 << 6, /* no descriptor is left (EMFILE) */
    ES_FAULT_REFUSE = 1 << 7,        /* a connection is refused */
    ES_FAULT_CUT = 1 << 8,           /* a connection is reset */
    ES_FAULT_HALF_CLOSE = 1 << 9,    /* the other side of a connection has closed its direction */
    ES_FAULT_DELAY = 1 << 10,        /* bytes arrive late */
    ES_FAULT_SHORT_IO = 1 << 11,     /* a read or a write transfers only a part */
    ES_FAULT_DISK = 1 << 12,         /* the disk fails, or is full */
    ES_FAULT_PARTITION = 1 << 13, /* the network between two machines of a cluster fails for some seconds */
    /* a machine of a cluster loses its power, and starts again; not the first one */
    ES_FAULT_POWER = 1 << 14,
    ES_FAULTS_NONE = 0,
    /* Faults that must not change the result of a program. */
    ES_FAULTS_ORDER = ES_FAULT_HAND_OVER | ES_FAULT_WAKE | ES_FAULT_FREEZE,
    ES_FAULTS_PROCESSES = ES_FAULT_KILL | ES_FAULT_CRASH | ES_FAULT_NO_MEMORY,
    ES_FAULTS_OUTSIDE = ES_FAULT_NO_DESCRIPTOR | ES_FAULT_REFUSE | ES_FAULT_CUT | ES_FAULT_HALF_CLOSE |
                        ES_FAULT_DELAY | ES_FAULT_SHORT_IO | ES_FAULT_DISK,
    ES_FAULTS_CLUSTER = ES_FAULT_PARTITION | ES_FAULT_POWER,
    ES_FAULTS_ALL = ES_FAULTS_ORDER | ES_FAULTS_PROCESSES | ES_FAULTS_OUTSIDE | ES_FAULTS_CLUSTER
} es_fault;

/* How a simulation runs. All fields 0: no faults, seed 1. */
typedef struct es_simulation {
    uint64_t seed;   /* 0: 1. ES_SIM=SEED in the environment overrides it */
    uint32_t faults; /* ES_FAULT_..., or-ed */
    /* Faults are injected when this time has passed since the start. Before it there are none. */
    int64_t faults_from_ms;
    int64_t faults_ms; /* for how long faults are injected; 0: 10,000; ES_INFINITY: to the end */
    int64_t settle_ms; /* how long the program may then take to settle; 0: 600,000; ES_INFINITY: no limit */
    /* The run fails if it has not ended after this number of turns of processes; 0: 10,000,000. */
    int64_t turns_most;
    /* An invariant, which is checked after each turn of a process until the first process has ended; if it
     * returns false, the run fails. It gets the argument of the first process. It is not called in a process:
     * it examines the program's C data, and must not call Engset. NULL: no invariant. */
    bool (*holds)(void *argument);
    /* Called in the second phase after each turn, as `holds`: returns whether the program has settled. The
     * node then ends with status 0. NULL: the program has settled when the first process has ended. */
    bool (*settled)(void *argument);
    const es_options *options; /* as for es_run(); may be NULL */
    /* If not NULL, a hash of all events is written there. The same program and seed give the same hash. */
    uint64_t *trace;
    ESI_RESERVED(128);
} es_simulation;

/* Runs a node in a simulated world, with `first(argument)` as its first process. No fault ends or stops that
 * process. `how` may be NULL. Returns 0 if the run succeeds. Returns 1 if `holds` returned false, if the
 * program did not settle, if all processes wait forever, or if the first process ended because a supervisor
 * gave up, or with a reason other than `normal` or `shutdown`. It then prints the cause to stderr; with
 * ES_SIM_TRACE=1 it prints the injected faults too.
 *
 * Environment variables, as `engset test` sets them:
 *   ES_SIM=SEED       the seed. With it, es_run() also simulates, in a program that does not call
 *                     es_simulate()
 *   ES_SIM_FAULTS     replaces `faults`: "all", "none", or kinds: "kill,cut"
 *   ES_SIM_STRIKES    injects only these faults: "kill@3,cut@17", each kind with the number of its
 *                     opportunity; empty: none
 *   ES_SIM_TRACE      1: prints each injected fault to stderr; 2: also each turn, message, spawn and end
 *   ES_SIM_REPORT     a descriptor for `engset test`
 *
 * Returns 70, and prints the cause, if a node runs or cannot start, or if an option or a variable is invalid.
 * Call from: a thread that is not a process. */
ES_API int es_simulate(void (*first)(void *), void *argument, const es_simulation *how);

/* Runs a cluster of `machines` simulated machines (1 to 16), each a node in an OS process of its own, so that
 * each has its own static variables. On each machine `first(shared)` is the first process;
 * es_simulated_machine() tells it which one. `shared` is memory of `shared_bytes` bytes, zeroed at first,
 * that all machines have in common: for `holds` and `settled`, which get it as their argument, and which see
 * what all machines wrote there.
 *
 * One machine runs at a time, under one seed and one clock. Machine N has the address 10.0.0.(N + 1), and
 * reaches the others over a simulated network. ES_FAULT_PARTITION and ES_FAULT_POWER are faults of clusters;
 * the other faults happen on each machine.
 *
 * The run ends when the first process of machine 0 has ended, or when `settled` returns true on a machine.
 * The other machines end with it. Returns 0 if no machine failed: see es_simulate(). In ES_SIM_STRIKES a
 * fault of another machine than 0 has that machine's number in front: "2:kill@3". Call from: as
 * es_simulate(). */
ES_API int es_simulate_cluster(int machines, void (*first)(void *shared), size_t shared_bytes,
                               const es_simulation *how);

/* Returns the number of the simulated machine on which the caller runs: 0 to `machines` - 1. 0 if there is no
 * cluster. Any thread. */
ES_API int es_simulated_machine(void);

/* For libengset-sql. The first returns whether the caller is in a simulated world. The second runs `cleanup`
 * at the end of that world, and is called at most once in each. Process only. */
ES_API bool esi_is_simulated(void);
ES_API void esi_simulation_at_end(void (*cleanup)(void));

/* Excludes a process from faults: none kills, crashes or freezes it, or makes its allocations fail. Use it
 * for a process that supervises a test, or that represents the world outside the program; es_self() for the
 * caller. At most 256 processes a run. Has no effect outside a simulation, or if the caller is not a process.
 */
ES_API void es_simulate_spare(es_pid process);

ES_END_DECLS

#endif
