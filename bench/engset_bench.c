/* engset_bench.c - how fast is Engset? The benchmarks that method.md defines; scripts/bench.sh puts them
 * beside the peers.
 *
 *     engset-bench --list [--style direct|react]                        the names, or with --list-more those on demand
 *     engset-bench [--json] [--cores N] [--quick] [--style direct|react] [NAME...]
 *     engset-bench --only NAME ...                                      that one, in this OS process
 *
 * Without NAME: all of them. Each runs in an OS process of its own, so that none finds the memory of another
 * warm. */
#include "bench.h"
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>

static const char NS[] = "ns_per_op", BYTES[] = "bytes";

/* The guarded build does fewer operations where they would take too much memory or time. */
#ifdef ES_GUARDED
#define IMPL        "guarded"
#define IDLE_STACKS 400000
#define FAULTS      10000
#else
#define IMPL        "engset"
#define IDLE_STACKS 1000000
#define FAULTS      200000
#endif

/* A shape has one row for each amount of work. */
/* clang-format off */
#define SHAPE_ROWS(shape)                                     \
    {#shape "_0.3us", 640000, 32000, shape, NULL, NS, false}, \
    {#shape "_1us", 320000, 16000, shape, NULL, NS, false},   \
    {#shape "_3us", 96000, 4800, shape, NULL, NS, false},     \
    {#shape "_10us", 32000, 1600, shape, NULL, NS, false},    \
    {#shape "_40us", 8000, 400, shape, NULL, NS, false}
#define FLOW_ROWS(flow)                                    \
    {#flow "_0.1us", 1280000, 64000, flow, NULL, NS, true}, \
    {#flow "_0.3us", 640000, 32000, flow, NULL, NS, true},  \
    {#flow "_1us", 320000, 16000, flow, NULL, NS, true}
/* clang-format on */

static const struct {
    const char *name;
    int64_t count, quick_count;
    benchmark *direct, *react; /* NULL: there is none */
    const char *unit;
    bool is_on_demand; /* takes too much to be run with the others */
} benchmarks[] = {
    {"savina_pingpong", 800000, 40000, savina_pingpong, savina_pingpong, NS, false},
    {"savina_ring", 2000000, 100000, savina_ring, savina_ring, NS, false},
    {"savina_count", 3000000, 150000, savina_count, savina_count, NS, false},
    {"savina_chameneos", 400000, 20000, savina_chameneos, savina_chameneos, NS, false},
    {"savina_dictionary", 400000, 20000, savina_dictionary, savina_dictionary, NS, false},
    {"savina_philosophers", 200000, 10000, savina_philosophers, savina_philosophers, NS, false},
    {"savina_logmap", 500000, 250000, savina_logmap, savina_logmap, NS, false},
    {"savina_bank", 200000, 10000, savina_bank, savina_bank, NS, false},
    {"savina_radix", 100000, 5000, savina_radix, savina_radix, NS, false},
    {"savina_bitonic", 4096, 256, savina_bitonic, savina_bitonic, NS, false},
    {"savina_sieve", 100000, 100000, savina_sieve, savina_sieve, NS, false},
    {"savina_tree", 200000, 10000, savina_tree, savina_tree, NS, false},
    {"radix_channels", 100000, 5000, radix_channels, NULL, NS, false},
    {"stream_scatter", 6000000, 300000, stream_scatter, NULL, NS, false},
    {"stream_lanes", 1200000, 60000, stream_lanes, NULL, NS, false},
    {"barber", 5000, 250, barber_shop, NULL, NS, false},
    {"ring100k", 5000000, 250000, ring100k, ring100k_react, NS, false},
    {"count8", 10000000, 500000, count8, NULL, NS, false},
    {"spawn_seq", 1000000, 50000, spawn_seq, NULL, NS, false},
    {"spawn", 1000000, 50000, spawn, NULL, NS, false},
    {"skynet", 1000000, 100000, skynet, NULL, NS, false},
    {"big", 2000000, 100000, big, NULL, NS, false},
    {"broadcast", 2000000, 100000, broadcast, NULL, NS, false},
    {"call", 500000, 25000, call, call_react, NS, false},
    {"selective10k", 20000, 1000, selective10k, NULL, NS, false},
    {"selective10k_ref", 500000, 25000, selective10k_ref, NULL, NS, false},
    {"selective0_ref", 500000, 25000, selective0_ref, NULL, NS, false},
    {"rendezvous", 2000000, 100000, rendezvous, NULL, NS, false},
    {"channel_call", 2000000, 100000, channel_call, NULL, NS, false},
    {"contract_call", 2000000, 100000, contract_call, NULL, NS, false},
    {"commstime", 1000000, 50000, commstime, NULL, NS, false},
    {"choice8", 2000000, 100000, choice8, NULL, NS, false},
    {"give5", 500000, 25000, give5, NULL, NS, false},
    {"timers", 1000000, 50000, timers, NULL, NS, false},
    {"memory", IDLE_STACKS, 50000, memory, memory_react, BYTES, false},
    {"memory_hibernated", IDLE_STACKS, 50000, memory_hibernated, NULL, BYTES, false},
    {"memory_burst", 400000, 20000, memory_burst, NULL, BYTES, true},
    {"memory10m", 10000000, 500000, NULL, memory10m_react, BYTES, true},
    {"first_message", 1000000, 50000, first_message, first_message_react, NS, false},
    {"parallel", 1000, 200, parallel, NULL, NS, false},
    {"parallel_chatty", 1000000, 50000, parallel_chatty, NULL, NS, false},
    SHAPE_ROWS(shape_pairs),
    SHAPE_ROWS(shape_pipeline),
    SHAPE_ROWS(shape_farm),
    SHAPE_ROWS(shape_phases),
    SHAPE_ROWS(shape_channels),
    SHAPE_ROWS(shape_par),
    FLOW_ROWS(flow_feed),
    FLOW_ROWS(flow_split),
    {"crash_restart", 200000, 10000, crash_restart, NULL, NS, false},
    {"fault_restart", FAULTS, 10000, fault_restart, NULL, NS, false},
    {"exit_restart", 200000, 10000, exit_restart, NULL, NS, false},
    {"monitor_restart", 200000, 10000, monitor_restart, NULL, NS, false},
    {"echo", 200000, 10000, echo, NULL, NS, false},
    {"terms_encode", 1000000, 50000, terms_encode, NULL, NS, false},
    {"terms_decode", 1000000, 50000, terms_decode, NULL, NS, false},
    {"table_lookup", 4000000, 200000, table_lookup, NULL, NS, false},
    {"table_lookup_bin", 4000000, 200000, table_lookup_bin, NULL, NS, false},
    {"table_lookup_1m", 1000000, 50000, table_lookup_1m, NULL, NS, false},
    {"table_overwrite", 4000000, 200000, table_overwrite, NULL, NS, false},
    {"table_insert", 1000000, 50000, table_insert, NULL, NS, false},
    {"table_insert_bin", 1000000, 50000, table_insert_bin, NULL, NS, false},
    {"table_select_front", 1000000, 50000, table_select_front, NULL, NS, false},
    {"table_scan", 1000000, 50000, table_scan, NULL, NS, false},
    {"table_scan_ordered", 1000000, 50000, table_scan_ordered, NULL, NS, false},
    {"table_select_all", 1000000, 50000, table_select_all, NULL, NS, false},
    {"table_memory", 1000000, 50000, table_memory, NULL, BYTES, false},
    {"table_memory_bin", 1000000, 50000, table_memory_bin, NULL, BYTES, false},
    {"far_send", 2000000, 100000, far_send, NULL, NS, false},
#ifdef HAS_EI
    {"ei_send", 500000, 25000, ei_messages, NULL, NS, false},
    {"ei_node", 1, 1, ei_node, NULL, NS, true}, /* its other node */
#endif
    {"far_call", 20000, 1000, far_call, NULL, NS, false},
    {"tcp_call", 20000, 1000, tcp_call, NULL, NS, false},
    {"far_echo", 1000000, 50000, far_echo, NULL, NS, false},
    {"far_binaries", 5000, 250, far_binaries, NULL, NS, false},
    {"tcp_binaries", 5000, 250, tcp_binaries, NULL, NS, false},
    {"far_links", 100000, 5000, far_links, NULL, NS, false},
    {"isolated_send", 2000000, 100000, isolated_send, NULL, NS, false},
    {"isolated_write", 500000, 50000, isolated_write, NULL, NS, false},
    {"far_node", 1, 1, far_node, NULL, NS, true}, /* the other node of these */
    {"wakeup_p99", 2000, 500, wakeup_p99, NULL, NS, false},
    {"late_200us", 400, 20, late_200us, NULL, NS, false},
    {"late_50ms", 400, 20, late_50ms, NULL, NS, false},
    {"late_50ms_preempt", 400, 20, late_50ms_preempt, NULL, NS, false},
    {"idle", 5000, 250, idle, NULL, "cores_used", false},
    {"server_call", 500000, 25000, server_call, NULL, NS, false},
    {"server_cast", 5000000, 250000, server_cast, NULL, NS, false},
    {"server_memory", 1000000, 50000, server_memory, NULL, BYTES, false},
    {"statem_functions", 2000000, 100000, statem_functions, NULL, NS, false},
    {"statem_handler", 2000000, 100000, statem_handler, NULL, NS, false},
    {"family_restart500", 150000, 7500, family_restart500, NULL, NS, false},
    {"family_restart30k", 30000, 1500, family_restart30k, NULL, NS, false},
    {"family_100k", 100000, 5000, family_100k, NULL, NS, false},
    {"family_1m", 1000000, 50000, family_1m, NULL, NS, false},
};
enum { BENCHMARK_COUNT = sizeof benchmarks / sizeof benchmarks[0] };

static struct {
    int which, cores;
    bool is_quick, is_react, has_style, is_json, lists, lists_more;
    bool is_named[BENCHMARK_COUNT];
    int named;
} asked = {.which = -1, .cores = 1};

/* The benchmark in the style that was asked for, or NULL. */
static benchmark *styled(int which)
{
    return asked.is_react ? benchmarks[which].react : benchmarks[which].direct;
}

static void list(bool is_on_demand)
{
    for (int i = 0; i < BENCHMARK_COUNT; i++)
        if (benchmarks[i].is_on_demand == is_on_demand && (!asked.has_style || styled(i)))
            puts(benchmarks[i].name);
}

bool benchmark_is_react(void)
{
    return asked.is_react;
}

const char *benchmark_name(void)
{
    return benchmarks[asked.which].name;
}

static int64_t operations(void)
{
    return asked.is_quick ? benchmarks[asked.which].quick_count : benchmarks[asked.which].count;
}

void also(const char *name, const char *unit, double figure)
{
    const char *style = asked.is_react ? "react" : "direct";
    if (!asked.is_json) {
        printf("%-18s %-7s %12.*f %s\n", name, style, figure < 1 ? 6 : 2, figure, unit);
        return;
    }
    printf("{\"bench\":\"%s\",\"impl\":\"%s\",\"version\":\"%d.%d.%d\",\"cores\":%d,\"style\":\"%s\","
           "\"ops\":%lld,",
           name, IMPL, ES_VERSION_MAJOR, ES_VERSION_MINOR, ES_VERSION_PATCH, asked.cores, style,
           (long long)operations());
    if (work_per_ms)
        printf("\"iterations\":%lld,", (long long)work_per_ms);
    printf("\"%s\":%.*f}\n", unit, figure < 1 ? 6 : 2, figure);
}

static double processor_ns(void)
{
    struct timespec used;
    expect(clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used) == 0);
    return (double)used.tv_sec * 1e9 + (double)used.tv_nsec;
}

/* Some benchmarks have a second figure NAME_cpu: the processor time of this OS process for an operation. */
static void also_processor_time(const char *name, double used_ns)
{
    static const char *const names[] = {"echo", "far_send", "far_call", "commstime", "choice8"};
    char row[32];
    snprintf(row, sizeof row, "%s_cpu", name);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(name, names[i]) == 0)
            also(row, NS, used_ns / (double)operations());
}

static void first(void *unused)
{
    (void)unused;
    benchmark *run = styled(asked.which);
    const double before_ns = processor_ns(), figure = run(operations());
    also(benchmarks[asked.which].name, benchmarks[asked.which].unit, figure);
    also_processor_time(benchmarks[asked.which].name, processor_ns() - before_ns);
    fflush(stdout);
    /* A million processes need not be ended one by one. */
    es_halt(0);
}

static int usage(const char *wrong)
{
    fprintf(stderr,
            "engset-bench: %s; known: --list, --list-more, --json, --cores N, --quick, --style direct|react, "
            "--only NAME, "
            "and NAMEs (see --list)\n",
            wrong);
    return 2;
}

static int find(const char *name)
{
    for (int i = 0; i < BENCHMARK_COUNT; i++)
        if (strcmp(benchmarks[i].name, name) == 0)
            return i;
    return -1;
}

/* Options that are followed by a value. False: not understood. */
static bool take_value(const char *option, const char *value)
{
    if (strcmp(option, "--only") == 0) {
        asked.which = find(value);
        return asked.which >= 0;
    }
    if (strcmp(option, "--cores") == 0) {
        asked.cores = atoi(value);
        return asked.cores > 0;
    }
    asked.is_react = strcmp(value, "react") == 0;
    asked.has_style = true;
    return strcmp(option, "--style") == 0 && (asked.is_react || strcmp(value, "direct") == 0);
}

/* A benchmark without options in front. */
static bool take_name(const char *name)
{
    int which = find(name);
    if (which < 0)
        return false;
    asked.is_named[which] = true;
    asked.named++;
    return true;
}

/* Runs one in an OS process of its own. */
static int run_apart(const char *name, const char *style)
{
    char cores[16];
    snprintf(cores, sizeof cores, "%d", asked.cores);
    const char *words[10] = {"engset-bench", "--only", name, "--cores", cores, "--style", style};
    int count = 7;
    if (asked.is_json)
        words[count++] = "--json";
    if (asked.is_quick)
        words[count++] = "--quick";
    extern char **environ;
    pid_t child;
    int status = 1;
    if (posix_spawn(&child, "/proc/self/exe", NULL, NULL, (char **)(uintptr_t)words, environ) != 0 ||
        waitpid(child, &status, 0) < 0 || status != 0) {
        fprintf(stderr, "engset-bench: %s (%s) failed\n", name, style);
        return 1;
    }
    return 0;
}

static int run_named(void)
{
    int failed = 0;
    for (int i = 0; i < BENCHMARK_COUNT; i++) {
        if (asked.named ? !asked.is_named[i] : benchmarks[i].is_on_demand)
            continue;
        if (benchmarks[i].direct && (!asked.has_style || !asked.is_react))
            failed |= run_apart(benchmarks[i].name, "direct");
        if (benchmarks[i].react && (!asked.has_style || asked.is_react))
            failed |= run_apart(benchmarks[i].name, "react");
    }
    return failed;
}

int main(int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--list") == 0)
            asked.lists = true;
        else if (strcmp(argv[i], "--list-more") == 0)
            asked.lists_more = true;
        else if (strcmp(argv[i], "--json") == 0)
            asked.is_json = true;
        else if (strcmp(argv[i], "--quick") == 0)
            asked.is_quick = true;
        else if (argv[i][0] != '-' && take_name(argv[i]))
            continue;
        else if (argv[i][0] != '-' || i + 1 == argc || !take_value(argv[i], argv[i + 1]))
            return usage(argv[i]);
        else
            i++;
    }
    if (asked.lists || asked.lists_more) {
        list(asked.lists_more);
        return 0;
    }
    if (asked.which < 0)
        return run_named();
    if (!asked.has_style && !benchmarks[asked.which].direct)
        asked.is_react = true;
    if (!styled(asked.which))
        return 0;
    /* The first reports of crashes would be most of what a short run measures. */
    setenv("ES_REPORTS", "0", 0);
    setenv("ES_LOG_LEVEL", "error", 0);
    es_run(first, NULL, &(es_options){.schedulers = asked.cores});
    return 1; /* first() does not come back, unless it failed */
}
