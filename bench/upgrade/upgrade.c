/* upgrade.c - what does an upgrade cost? scripts/bench-upgrade makes the release folder, which is the first argument.
 * With a second one the question is whether upgrades leave memory behind. */
#include <engset.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

ES_ATOMS(service, direct, handed_on, cells, ping, bump, done);

enum { CALLS = 10000, TURNS = 301, ROUNDS = 1000 };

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

static double call_ns(es_atom name)
{
    const int64_t begun_ns = es_now_ns();
    for (int i = 0; i < CALLS; i++)
        es_ask(name, ping, ES_INFINITY, ES_ANY);
    return ms_since(begun_ns) * 1e6 / CALLS;
}

static int compare(const void *a, const void *b)
{
    return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

static double median(double values[static TURNS])
{
    qsort(values, TURNS, sizeof *values, compare);
    return values[TURNS / 2];
}

static void hands_on(es_term to)
{
    must(DO(
        UPGRADE, .version = "2", .accepted_losses = "top/handed_on",
        .proxy = {.service = "handed_on", .step_ms = 1, .step_calls = 1, .at_random = true, .idle_ms = 1}));
    es_send(to, done);
}

static void stays_in_a_step(es_term to)
{
    (void)!DO(UPGRADE, .version = "3", .accepted_losses = "top/service",
              .proxy = {.service = "service", .step_ms = ES_INFINITY});
    es_send(to, done);
}

static void visits(void)
{
    es_ask(handed_on, ping, ES_INFINITY, ES_ANY);
}

/* Three services with the same code: one has never had a proxy, one has one now, and one has had one. They are called
 * in turns, and each ratio is that of one turn, so a change of the machine's speed meets all three. */
static void measure_proxy(void)
{
    static double proxied[TURNS], after[TURNS];
    es_spawn_link(hands_on, es_self());
    for (bool is_over = false; !is_over;)
        es_receive {
            es_case(done)
                is_over = true;
            es_after(1)
                es_spawn(visits);
        }
    const es_pid before = es_whereis(service);
    es_spawn_link(stays_in_a_step, es_self());
    while (es_pid_equal(es_whereis(service), before))
        es_sleep(1);
    for (int i = 0; i < TURNS; i++) {
        const double proxied_ns = call_ns(service);
        const double direct_ns = call_ns(direct);
        const double after_ns = call_ns(handed_on);
        proxied[i] = direct_ns / proxied_ns;
        after[i] = direct_ns / after_ns;
    }
    printf("| a call while a proxy has the name: ratio to a direct call | %.2f |\n", median(proxied));
    printf("| a call after the proxy has released the name: ratio to a direct call | %.2f |\n",
           median(after));
    must(DO(ROLLBACK));
    es_receive
        es_case(done)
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
    printf("| from a bad version's fifth crash to a reply from the known good version, ms | %.2f |\n",
           ms_since(begun_ns));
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
    const long new_bytes = (long)mallinfo2().uordblks - (long)bytes;
    printf("| %d upgrades under load: growth in mappings | %d |\n", ROUNDS, count_mappings() - mappings);
    printf("| %d upgrades under load: growth in `malloc()` bytes | %ld |\n", ROUNDS, new_bytes);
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
        printf("| %d processes switch versions and convert their states, ms | %.1f |\n", count,
               ms_since(begun_ns));
        must(DO(UPGRADE, .version = "1"));
    }
}

ES_MAIN(args)
{
    static es_release_options release = {.version = "1", .trial_ms = ES_INFINITY};
    release.folder = args.count >= 2 ? args.values[1] : NULL;
    es_log_set_level(ES_LOG_CRITICAL);
    must(es_release_open(&release));
    must(es_application_start("bench", ES_START_TEMPORARY, ES_INFINITY, NULL));
    if (args.count > 2) {
        measure_growth();
        return;
    }
    measure_proxy();
    measure_going_back();
    measure_crowd();
}
