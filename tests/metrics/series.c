/* series.c - the program's metrics, as es_metrics_text() shows them. They outlive the node of each test. */
#include <engset.h>
#include <math.h>
#include <pthread.h>
#include "expect.h"
#include "metrics/cells.h"
#include "metrics/registry.h"
#include "rounds.h"
#include "upgrade/canary/series.h"

ES_ATOMS(started);

ES_COUNTER(unused_total, "Never used.");
ES_COUNTER(orders_total, "Orders\\\n.", "country", "state");
ES_GAUGE(depth, "Depth.");
ES_HISTOGRAM(wait_seconds, (-1, 0.1, 2), "Time.", "queue");
ES_COUNTER(raced_total, "Raced.", "number");
ES_GAUGE(raced, "Raced.");
ES_HISTOGRAM(killed, (1), "Killed.");
ES_COUNTER(users_total, "Users.", "user");

static double value_in(const char *text, const char *series)
{
    char start[300];
    snprintf(start, sizeof start, "\n%s ", series);
    const char *line = strstr(text, start);
    return line ? strtod(line + strlen(start), NULL) : -1;
}

/* -1: there is no such series. */
static int64_t count_of(const char *series)
{
    char *text = es_metrics_text();
    const double value = value_in(text, series);
    es_free(text);
    return (int64_t)value;
}

static void expect_lines(const char *lines)
{
    const char *text = es_metrics_text();
    if (!strstr(text, lines))
        EXPECT_TEXT(text, lines);
}

REAL_STORY(each_type_has_the_text_of_prometheus, 1, "")
{
    es_counter_add(orders_total("no", "paid"), 2);
    es_counter_add(orders_total("no", "paid"), 0.5);
    es_counter_add(orders_total("nop", "aid"), 9007199254740991.0);
    es_gauge_add(depth(), 100);
    es_gauge_set(depth(), 1);
    es_gauge_add(depth(), -3);
    es_histogram_observe(wait_seconds("a"), 0);
    es_histogram_observe(wait_seconds("a"), 2);
    es_histogram_observe(wait_seconds("a"), 2.5);
    expect_lines("\nunused_total 0\n");
    expect_lines("# HELP orders_total Orders\\\\_.\n# TYPE orders_total counter\n"
                 "orders_total{country=\"no\",state=\"paid\"} 2.5\n"
                 "orders_total{country=\"nop\",state=\"aid\"} 9007199254740991\n");
    expect_lines("# TYPE depth gauge\ndepth -2\n");
    expect_lines("# TYPE wait_seconds histogram\n"
                 "wait_seconds_bucket{queue=\"a\",le=\"-1\"} 0\n"
                 "wait_seconds_bucket{queue=\"a\",le=\"0.1\"} 1\n"
                 "wait_seconds_bucket{queue=\"a\",le=\"2\"} 2\n"
                 "wait_seconds_bucket{queue=\"a\",le=\"+Inf\"} 3\n"
                 "wait_seconds_sum{queue=\"a\"} 4.5\n"
                 "wait_seconds_count{queue=\"a\"} 3\n");
}

REAL_STORY(values_that_are_shown_alike_are_one_series, 1, "")
{
    es_counter_add(orders_total("\"} 1\n\\é\xff", NULL), 1);
    es_counter_add(orders_total("\"} 1\x1b\\é\xe2\x80\x8f", ""), 1);
    EXPECT_INT(count_of("orders_total{country=\"\\\"} 1_\\\\é_\",state=\"\"}"), 2);
    char cut[200], whole[200];
    snprintf(cut, sizeof cut, "%0127dé", 0);
    snprintf(whole, sizeof whole, "%0127d", 0);
    EXPECT(orders_total(cut, "") == orders_total(whole, ""));
    snprintf(cut, sizeof cut, "%0127dx", 0);
    EXPECT(orders_total(cut, "") != orders_total(whole, ""));
}

REAL_STORY(an_invalid_number_is_dropped_and_counted, 1, "")
{
    const int64_t before = count_of("engset_metric_dropped_total");
    es_gauge_set(depth(), 4);
    es_counter_add(unused_total(), -1);
    es_counter_add(unused_total(), NAN);
    es_counter_add(unused_total(), INFINITY);
    es_gauge_set(depth(), NAN);
    es_gauge_add(depth(), INFINITY);
    es_histogram_observe(wait_seconds("b"), NAN);
    EXPECT_INT(count_of("engset_metric_dropped_total"), before + 6);
    expect_lines("\nunused_total 0\n");
    expect_lines("\ndepth 4\n");
    expect_lines("\nwait_seconds_count{queue=\"b\"} 0\n");
}

REAL_STORY(a_declaration_that_would_break_a_scrape_is_refused, 1, "")
{
    static const double bounds[] = {2, 2};
    struct esi_metric wrong[] = {
        {.name = "engset_mine"},
        {.name = "a$"},
        {.name = "a", .texts = {"", "a-b"}},
        {.name = "a", .texts = {"", "1"}},
        {.name = "a", .texts = {"", "__name__"}},
        {.name = "a", .texts = {"", "b", "b"}},
        {.name = "depth"},
        {.name = "killed_bucket"},
        {.name = "killed_count"},
        {.name = "killed_sum"},
        {.name = "users_total", .texts = {"", "name"}},
        {NULL, "a", ESI_METRIC_HISTOGRAM, bounds, 2, .texts = {""}},
        {NULL, "a", ESI_METRIC_HISTOGRAM, bounds, 1, .texts = {"", "le"}},
        {NULL, "killed", ESI_METRIC_HISTOGRAM, bounds, 1, .texts = {""}},
    };
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        const int64_t before = count_of("engset_metric_dropped_total");
        es_histogram_observe(esi_metric_series(&wrong[i], (const char *[]){"", ""}), 1);
        EXPECT_INT(count_of("engset_metric_dropped_total"), before + 1);
    }
}

enum { RACERS = 4, NUMBERS = 10 };

/* Returns the thread's array of cells. */
static void *racer_run(void *unused)
{
    (void)unused;
    for (long i = 0, count = NUMBERS * rounds(100000); i < count; i++) {
        const char number[] = {(char)('0' + i % NUMBERS), '\0'};
        es_counter_add(raced_total(number), 1);
        es_gauge_add(raced(), 1);
    }
    return (void *)(uintptr_t)esi_cells;
}

REAL_STORY(threads_lose_no_update_and_pass_their_cells_on, 1, "")
{
    pthread_t threads[RACERS];
    void *arrays[2];
    for (int i = 0; i < RACERS; i++)
        pthread_create(&threads[i], NULL, racer_run, NULL);
    EXPECT(count_of("raced") >= 0);
    for (int i = 0; i < RACERS; i++)
        pthread_join(threads[i], NULL);
    for (int i = 0; i < 2; i++) {
        pthread_create(&threads[i], NULL, racer_run, NULL);
        pthread_join(threads[i], &arrays[i]);
    }
    EXPECT(arrays[0] == arrays[1]);
    EXPECT_INT(count_of("raced_total{number=\"7\"}"), rounds(100000) * (RACERS + 2));
    EXPECT_INT(count_of("raced"), rounds(100000) * (RACERS + 2) * NUMBERS);
}

static void victim_main(es_term arguments)
{
    es_pid parent;
    int reads;
    if (!es_match(arguments, ES_TUPLE(&parent, &reads)))
        return;
    es_histogram_observe(killed(), 2);
    es_send(parent, started);
    es_yield();
    for (;;) {
        es_histogram_observe(killed(), 2);
        if (reads)
            es_free(es_metrics_text());
    }
}

REAL_STORY(a_kill_leaves_no_half_update, 1, "")
{
    for (long i = rounds(1000); i > 0; i--) {
        es_ref monitor;
        const es_pid victim =
            es_spawn_opt(&(es_spawn_options){.monitor = &monitor}, victim_main, ES_TUPLE(es_self(), i % 2));
        es_receive
            es_case(started)
                es_send_exit(victim, es_am_kill);
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY)) {
            }
    }
    while (count_of("engset_stranded_processes") > 0)
        es_yield();
    EXPECT(count_of("killed_count") >= rounds(1000));
    EXPECT_INT(count_of("killed_sum"), 2 * count_of("killed_count"));
}

REAL_STORY(a_scheduler_is_busy_while_it_computes_and_not_while_it_sleeps, 1, "")
{
    const char *busy = "engset_schedulers_busy_seconds_total";
    const double before = value_in(es_metrics_text(), busy);
    for (const int64_t end_ns = es_deadline_in_ms(50); es_now_ns() < end_ns;)
        es_yield();
    EXPECT(value_in(es_metrics_text(), busy) > before);
    for (;;) { /* a loaded machine needs more rounds */
        const char *text = es_metrics_text();
        if (value_in(text, busy) < value_in(text, "engset_uptime_seconds") / 2)
            break;
        es_sleep(200);
    }
}

static void canary_count(int version)
{
    char name[ESI_METRIC_TEXT_MAX];
    snprintf(name, sizeof name, "%d", version);
    const struct esi_canary_series series = esi_canary_series_get(name);
    es_counter_add(series.calls[0], 1);
    es_histogram_observe(series.seconds, 100);
}

static int64_t canary_calls_of(int version)
{
    char series[ESI_METRIC_TEXT_MAX];
    snprintf(series, sizeof series, "canary_calls_total{version=\"%d\",outcome=\"ok\"}", version);
    return count_of(series);
}

static void scraper_main(void)
{
    for (;;)
        es_free(es_metrics_text());
}

/* A histogram with one series for each version would overflow at 500. */
REAL_STORY(canaries_keep_the_series_of_the_last_versions, 1, "")
{
    enum { GOOD = 1, FIRST = 2, LAST = 1000, SERIES_OF_VERSION = 14 };
    const es_pid scraper = es_spawn(scraper_main);
    canary_count(GOOD);
    const int64_t before = esi_series_count;
    for (int version = FIRST; version <= LAST; version++) {
        canary_count(GOOD);
        canary_count(version);
        if (version > LAST - ESI_CANARY_VERSIONS_KEPT) /* a reuse leaves its neighbours alone */
            EXPECT_INT(canary_calls_of(version - 2), 1);
        es_yield();
    }
    es_send_exit(scraper, es_am_kill);
    EXPECT_INT(esi_series_count - before, (ESI_CANARY_VERSIONS_KEPT - 1) * SERIES_OF_VERSION);
    EXPECT_INT(canary_calls_of(GOOD), LAST);
    EXPECT_INT(canary_calls_of(LAST - 3), -1);
    EXPECT_INT(canary_calls_of(LAST), 1);
    EXPECT_INT(count_of("canary_call_seconds_count{version=\"1000\"}"), 1);
    EXPECT_INT(count_of("canary_call_seconds_sum{version=\"1000\"}"), 100);
}

/* The last test: it uses up the series. */
REAL_STORY(beyond_a_limit_new_values_share_a_series, 1, "")
{
    char text[20];
    for (int i = 0; i < ESI_FAMILY_SERIES_MAX + 9; i++) {
        snprintf(text, sizeof text, "%d", i);
        es_counter_add(users_total(text), 1);
    }
    es_counter_add(users_total("4998"), 1);
    es_counter_add(orders_total("new", ""), 1);
    const char *all = es_metrics_text();
    EXPECT_INT((int)value_in(all, "users_total{user=\"4998\"}"), 2);
    EXPECT_INT((int)value_in(all, "users_total{user=\"(overflow)\"}"), 10);
    EXPECT_INT((int)value_in(all, "engset_metric_overflows_total"), 10);
    EXPECT_INT((int)value_in(all, "orders_total{country=\"new\",state=\"\"}"), 1);

    for (int i = 0; i < ESI_SERIES_MAX; i++) {
        const char name[] = {(char)('p' + i % 4), '\0'};
        snprintf(text, sizeof text, "%d", i);
        esi_metric_series(&(struct esi_metric){.name = name, .texts = {"", "n"}}, (const char *[]){text});
    }
    es_histogram_observe(wait_seconds("late"), 1);
    all = es_metrics_text();
    EXPECT_INT((int)value_in(all, "engset_metric_series"), ESI_SERIES_MAX);
    EXPECT_INT((int)value_in(all, "wait_seconds_count{queue=\"(overflow)\"}"), 1);
    void *shared = wait_seconds("later");
    EXPECT(esi_metric_reuse(&esi_metric_of_wait_seconds, shared, (const char *[]){"reused"}) == shared);
    EXPECT_INT(count_of("wait_seconds_count{queue=\"(overflow)\"}"), 1);
    struct esi_family *family;
    EXPECT(esi_family_get(&(struct esi_metric){.name = "late"}, &family) != NULL);
}
