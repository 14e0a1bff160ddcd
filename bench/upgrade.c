/* upgrade.c - what does an upgrade cost? scripts/bench-upgrade makes the release folder, which is the argument. */
#include <engset.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

ES_ATOMS(service, cells, ping, bump, done);

enum { CALLS = 200000, ROUNDS = 1000 };

static void must(es_err error)
{
    if (error == ES_OK)
        return;
    fprintf(stderr, "upgrade: %s\n", es_last_detail());
    es_halt(1);
}
#define DO(verb_, ...) \
    es_release_do(&(es_release_command){.verb = ES_RELEASE_##verb_, .again = true, __VA_ARGS__})

static double ms_since(int64_t begun_ns)
{
    return (double)(es_now_ns() - begun_ns) / 1e6;
}

/* The best of five. */
static double call_ns(void)
{
    double best = 1e18;
    for (int round = 0; round < 5; round++) {
        const int64_t begun_ns = es_now_ns();
        for (int i = 0; i < CALLS; i++)
            es_ask(service, ping, ES_INFINITY, ES_ANY);
        const double time_ns = ms_since(begun_ns) * 1e6 / CALLS;
        best = time_ns < best ? time_ns : best;
    }
    return best;
}

static void upgrades_by_proxy(es_term to)
{
    must(DO(UPGRADE, .version = "2", .timeout_ms = 1,
            .proxy = {.service = "service",
                      .steps = (const int[]){100, 0},
                      .step_ms = 3000,
                      .step_calls = 1,
                      .at_random = true,
                      .idle_ms = 1}));
    es_send(to, done);
}

static void measure_proxy(void)
{
    const double direct_ns = call_ns();
    const es_pid before = es_whereis(service);
    es_spawn_link(upgrades_by_proxy, es_self());
    while (es_pid_equal(es_whereis(service), before))
        es_sleep(1);
    const double proxied_ns = call_ns();
    for (bool is_over = false; !is_over;)
        es_receive {
            es_case(done)
                is_over = true;
            es_after(200)
                es_ask(service, ping, ES_INFINITY, ES_ANY);
        }
    const double after_ns = call_ns();
    printf(
        "a call: direct %.0f ns, through the proxy %.0f ns (%.2f x), by name afterwards %.0f ns (%.2f x)\n",
        direct_ns, proxied_ns, proxied_ns / direct_ns, after_ns, after_ns / direct_ns);
    must(DO(UPGRADE, .version = "1"));
}

static void measure_going_back(void)
{
    must(DO(UPGRADE, .version = "3"));
    int64_t begun_ns = 0;
    for (int crashes = 0; crashes < 5;) {
        const es_pid pid = es_whereis(service);
        begun_ns = es_now_ns();
        crashes += !es_pid_is_none(pid) && es_try_ask(pid, bump, ES_INFINITY, ES_ANY) == ES_ECLOSED;
        while (crashes < 5 && es_pid_equal(es_whereis(service), pid))
            es_yield();
    }
    while (es_try_ask(service, ping, ES_INFINITY, 1) != ES_OK)
        es_yield();
    printf("from the fifth crash to an answer of the known good version: %.2f ms\n", ms_since(begun_ns));
}

static void keeps_busy(void)
{
    for (;; es_sleep(1))
        es_ask(service, ping, ES_INFINITY, ES_ANY);
}

static int count_mappings(void)
{
    int count = 0;
    FILE *maps = fopen("/proc/self/maps", "r");
    for (int c; maps && (c = fgetc(maps)) != EOF;)
        count += c == '\n';
    if (maps)
        (void)fclose(maps); /* it was only read */
    return count;
}

/* Each upgrade loads one version and unloads the other. */
static void change_often(int times)
{
    for (int i = 0; i < times; i++) {
        must(DO(UPGRADE, .version = i % 2 ? "1" : "2"));
        must(DO(PROMOTE));
        while (DO(PURGE) == ES_EBUSY)
            es_sleep(1);
    }
}

static void measure_growth(void)
{
    const es_pid load = es_spawn(keeps_busy);
    change_often(50);
    const int mappings = count_mappings();
    const size_t bytes = mallinfo2().uordblks;
    change_often(ROUNDS);
    printf("%d upgrades under load: %d mappings before, %d after; %zu KB of malloc() before, %zu KB after\n",
           ROUNDS, mappings, count_mappings(), bytes / 1024, mallinfo2().uordblks / 1024);
    es_send_exit(load, es_am_kill);
}

static void measure_crowd(void)
{
    es_pid pid;
    must(DO(LOAD, .version = "2"));
    for (int count = 0, wanted = 1000; wanted <= 100000; wanted *= 10) {
        for (; count < wanted; count++)
            must(es_start_child(cells, 0, &pid, NULL));
        const int64_t begun_ns = es_now_ns();
        must(DO(UPGRADE, .version = "2"));
        printf("%d processes change over, each with a conversion: %.1f ms\n", count, ms_since(begun_ns));
        must(DO(UPGRADE, .version = "1"));
    }
}

ES_MAIN(args)
{
    static es_release_options release = {.version = "1", .trial_ms = ES_INFINITY};
    release.folder = args.count == 2 ? args.values[1] : NULL;
    es_log_set_level(ES_LOG_CRITICAL);
    must(es_release_open(&release));
    must(es_application_start("bench", ES_START_TEMPORARY, ES_INFINITY, NULL));
    measure_proxy();
    measure_going_back();
    measure_growth();
    measure_crowd();
}
