/* bench/bench.h - what the benchmarks of engset-bench have in common. What each counts: method.md. */
#ifndef BENCH_BENCH_H
#define BENCH_BENCH_H

#include <engset.h>
#include <stdio.h>

/* A benchmark: does `count` operations in the calling process and gives its figure: nanoseconds per
 * operation, bytes, or what its row in engset_bench.c says. Ends the process when a result is wrong. */
typedef double benchmark(int64_t count);

/* Waiting in a function, as a thread would; and without a stack, as es_react() does. */
benchmark ring100k, ring100k_react, count8, call, call_react;                            /* messages.c */
benchmark spawn_seq, spawn, crash_restart, exit_restart, fault_restart, monitor_restart; /* processes.c */
benchmark skynet, big, broadcast;                                                        /* crowd.c */
benchmark selective10k, selective10k_ref, selective0_ref;                                /* selective.c */
benchmark timers, wakeup_p99, idle;                                                      /* clock.c */
benchmark memory, memory_react, memory_burst, memory_hibernated, first_message, first_message_react,
    memory10m_react;                  /* memory.c */
benchmark parallel, parallel_chatty;  /* parallel.c */
benchmark echo;                       /* echo.c */
benchmark terms_encode, terms_decode; /* terms.c */
benchmark far_send, far_call, tcp_call, far_echo, far_binaries, tcp_binaries, far_links, far_node,
    isolated_send, isolated_write, ei_messages, ei_node; /* cluster.c */
benchmark server_call, server_cast, server_memory, statem_functions, statem_handler, family_restart500,
    family_restart30k, family_100k, family_1m; /* behaviours.c */

benchmark rendezvous, channel_call, commstime, choice8, give5, contract_call; /* channels.c */

benchmark table_lookup, table_lookup_bin, table_lookup_1m, table_overwrite, table_insert, table_insert_bin,
    table_select_front, table_scan, table_scan_ordered, table_select_all, table_memory,
    table_memory_bin; /* tables.c */

benchmark shape_pairs, shape_pipeline, shape_farm, shape_phases, shape_channels, shape_par; /* shapes.c */
benchmark flow_feed, flow_split;

benchmark stream_scatter, stream_lanes; /* streams.c */
benchmark barber_shop;                  /* savina/barber.c */

benchmark late_200us, late_50ms, late_50ms_preempt; /* lateness.c */

/* As work(), compiled with engset-preempt. preempted_work.c. */
void preempted_work(int64_t iterations);

/* The name of the benchmark that runs. */
const char *benchmark_name(void);

/* Does it run with --style react? */
bool benchmark_is_react(void);

/* Sorts `values`, and returns the one below which `percent` of them lie. clock.c. */
double percentile(int64_t *values, int64_t count, int percent);

benchmark savina_pingpong, savina_ring, savina_count, savina_chameneos;            /* savina/micro.c */
benchmark savina_dictionary, savina_philosophers, savina_logmap, savina_bank;      /* savina/concurrency.c */
benchmark savina_radix, savina_bitonic, savina_sieve, savina_tree, radix_channels; /* savina/parallelism.c */

/* Steps of a work that nobody can shorten. */
void work(int64_t iterations);

/* How many steps of work() take 1 ms, by work_calibrate(). */
extern int64_t work_per_ms;
void work_calibrate(void);

/* Memory of the OS process, with its page tables. memory.c. */
int64_t resident_bytes(void);

/* A second figure of the same run, which becomes a row of its own. */
void also(const char *name, const char *unit, double figure);

/* Nanoseconds per operation from `start_ns` until now. */
static inline double since(int64_t start_ns, int64_t count)
{
    return (double)(es_now_ns() - start_ns) / (double)count;
}

#define expect(holds) ((holds) ? (void)0 : wrong(#holds, __FILE__, __LINE__))

/* The figure of a run that went wrong is worth nothing: there is none. */
static inline ES_NORETURN void wrong(const char *expected, const char *file, int line)
{
    fprintf(stderr, "%s:%d: expected %s\n", file, line, expected);
    es_halt(1);
}

#endif
