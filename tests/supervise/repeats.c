/* repeats.c - a text log only counts the repeated failures of a child with a backoff, and hides nothing
 * else. */
#include <engset.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include "bounds.h"
#include "expect.h"
#include "proc/fault/report.h"
#include "proc/node/counters.h"
#include "substring.h"

enum { RETRY_MS = 2000, MINUTE_MS = 60000, FULL = 5 };

ES_ATOMS(a, tick, absent, jammed);

enum fault { NO_FAULT, ABSENT, ABSENT_ELSEWHERE, JAMMED, MUTE, ABSENT_IN_INIT, REJECTED_IN_INIT, KILLED };

/* A child's argument is its index here. */
static struct {
    enum fault fault;
    int failures;
    es_pid pid;
} sensors[2];

static es_answer sensor_init(int64_t *index, es_term args)
{
    EXPECT(es_get_int64(args, index));
    const enum fault fault = sensors[*index].fault;
    sensors[*index].pid = es_self();
    sensors[*index].failures += fault != NO_FAULT;
    if (fault == ABSENT_IN_INIT)
        es_exit(absent);
    if (fault == REJECTED_IN_INIT)
        return es_stop(es_am_shutdown);
    if (fault != NO_FAULT)
        es_send(es_self(), tick);
    return es_ok();
}

static void stays_mute(void)
{
    es_sleep(RETRY_MS / 2);
}

/* The two errors have one reason. */
static es_answer sensor_info(int64_t *index, es_term message)
{
    (void)message;
    const enum fault fault = sensors[*index].fault;
    if (fault == ABSENT)
        es_must(es_file_open("/nonexistent/sensor", O_RDONLY, 0));
    if (fault == ABSENT_ELSEWHERE)
        es_must(es_file_open("/nonexistent/broker", O_RDONLY, 0));
    if (fault == JAMMED)
        es_exit(jammed);
    if (fault == MUTE)
        es_drop(es_call(es_spawn(stays_mute), tick, 0));
    es_send_exit(es_self(), es_am_kill);
    return es_noreply();
}

ES_SERVER(sensor, int64_t, .init = sensor_init, .info = sensor_info);

static es_err sensor_start(es_term args, es_started *out)
{
    return es_try_start(ES_WITH(.link = true), &sensor, args, &out->pid, &out->info);
}

#define BACKOFF .backoff = {.first_ms = RETRY_MS, .max_ms = RETRY_MS}

ES_SUPERVISOR(root, .intensity = 100,
              ES_CHILDREN({.id = "a", .behaviour = &sensor, .args = "0", BACKOFF},
                          {.id = "b", .behaviour = &sensor, .args = "1", BACKOFF}));
ES_SUPERVISOR(by_function, .intensity = 100, .strategy = ES_ONE_FOR_ALL,
              ES_CHILDREN({.id = "a", .start = sensor_start, .args = "0", BACKOFF}));
ES_SUPERVISOR(hasty, .intensity = 10, ES_CHILDREN({.id = "a", .behaviour = &sensor, .args = "0"}));

/* ---- the logs ---- */

static int text_log, json_log, handled_reports, handled_counts;

static es_err handler_count(const es_log_event *event, void *unused)
{
    (void)unused;
    handled_reports += strcmp(event->code, "E0101") == 0;
    handled_counts += strstr(event->message, "more time") != NULL;
    return ES_OK;
}

/* The result is valid until the next call. */
static const char *log_read(int log)
{
    static char content[1 << 20];
    EXPECT_INT(es_log_flush(ES_INFINITY), ES_OK);
    const ssize_t length = pread(log, content, sizeof content - 1, 0);
    content[length > 0 ? length : 0] = '\0';
    return content;
}

static int text_times(const char *part)
{
    return text_count(log_read(text_log), part);
}

/* Adds up the numbers in the lines "child a failed N more times". */
static int text_counted(const char *child)
{
    char start[40];
    int sum = 0;
    snprintf(start, sizeof start, "child %s failed ", child);
    for (const char *at = log_read(text_log); (at = strstr(at, start)); at++)
        sum += (int)strtol(at + strlen(start), NULL, 10);
    return sum;
}

static es_pid supervisor_open(const es_behaviour *supervisor)
{
    es_trap_exit(true);
    esi_report_configure();
    memset(sensors, 0, sizeof sensors);
    text_log = memfd_create("text", 0);
    (void)es_log_remove_handler("default");
    EXPECT_INT(es_log_add_descriptor("text", ES_LOG_NOTICE, ES_LOG_TEXT, text_log), ES_OK);
    return es_start_link(supervisor, es_am_undefined);
}

static void supervisor_stop(es_pid supervisor, es_atom reason)
{
    es_send_exit(supervisor, reason);
    wait_for_end(supervisor);
    es_sleep(1);
}

static void text_close(void)
{
    EXPECT_INT(es_log_remove_handler("text"), ES_OK);
    close(text_log);
}

/* Kills a running child, whose next starts have `fault`. */
static void sensor_break(int index, enum fault fault)
{
    sensors[index].fault = fault;
    es_send_exit(sensors[index].pid, es_am_kill);
}

/* Returns between two retries. */
static void sensor_await(int index, int failures)
{
    while (sensors[index].failures < failures)
        es_sleep(RETRY_MS / 4);
    es_sleep(1);
}

static void play_once(void (*body)(void))
{
    play_simulated(body, 1);
}

#define ONE_WORLD(name) STORY_WITH(name, 1, "", play_once)

/* ---- the tests ---- */

ONE_WORLD(an_absent_sensor_costs_less_than_1_mb_per_day)
{
    enum { RETRIES_PER_DAY = 24 * 60 * MINUTE_MS / RETRY_MS };
    struct stat log;
    const es_pid supervisor = supervisor_open(&root);
    sensor_break(0, ABSENT);
    sensor_await(0, RETRIES_PER_DAY);
    EXPECT_INT(text_times("error[E0101]"), FULL);
    EXPECT_COMPARE(text_times("more times in 3"), >=, 24 * 60 / 6);
    supervisor_stop(supervisor, es_am_shutdown);
    EXPECT_INT(FULL + text_counted("a"), RETRIES_PER_DAY);
    EXPECT_INT(fstat(text_log, &log), 0);
    EXPECT_COMPARE(log.st_size, <, 1000000);
    text_close();
}

SIMULATED_STORY(json_and_handlers_get_each_failure_and_no_count, "")
{
    const es_pid supervisor = supervisor_open(&root);
    json_log = memfd_create("json", 0);
    handled_reports = handled_counts = 0;
    const int64_t errors_before = (int64_t)esi_counters.log_errors;
    EXPECT_INT(es_log_add_descriptor("json", ES_LOG_NOTICE, ES_LOG_JSON, json_log), ES_OK);
    EXPECT_INT(es_log_add_handler("own", ES_LOG_NOTICE, handler_count, NULL), ES_OK);
    sensor_break(0, ABSENT);
    sensor_break(1, ABSENT_IN_INIT);
    sensor_await(0, 20);
    supervisor_stop(supervisor, es_am_shutdown);
    EXPECT_INT(text_count(log_read(json_log), "E0101"), 40);
    EXPECT_INT(text_count(log_read(json_log), "could not be restarted"), 20);
    EXPECT_INT(text_count(log_read(json_log), "more time") + text_count(log_read(json_log), "keeps failing"),
               0);
    EXPECT_INT(handled_reports, 40);
    EXPECT_INT(handled_counts, 0);
    EXPECT_INT((int64_t)esi_counters.log_errors - errors_before, 40);
    /* The two children fail at the same moments. */
    EXPECT_INT(text_times("error[E0101]"), 2 * FULL);
    EXPECT_INT(text_times("child b could not be restarted"), FULL);
    EXPECT_INT(text_times("keeps failing"), 2);
    EXPECT_INT(text_counted("a"), 20 - FULL);
    EXPECT_INT(text_counted("b"), 20 - FULL);
    EXPECT_INT(es_log_remove_handler("json"), ES_OK);
    EXPECT_INT(es_log_remove_handler("own"), ES_OK);
    close(json_log);
    text_close();
}

SIMULATED_STORY(timeouts_of_calls_to_different_pids_are_one_failure, "")
{
    const es_pid supervisor = supervisor_open(&root);
    sensor_break(0, MUTE);
    sensor_await(0, 20);
    supervisor_stop(supervisor, es_am_shutdown);
    EXPECT_INT(text_counted("a"), 20 - FULL);
    text_close();
}

SIMULATED_STORY(another_reason_or_call_site_is_reported_after_the_count, "")
{
    static const enum fault faults[] = {ABSENT, ABSENT_ELSEWHERE, JAMMED, KILLED, REJECTED_IN_INIT};
    const es_pid supervisor = supervisor_open(&root);
    sensor_break(0, faults[0]);
    for (int i = 0; i < 5; i++) {
        sensors[0].fault = faults[i];
        sensor_await(0, 8 * i + 1);
        EXPECT_INT(text_counted("a"), 3 * i);
        sensor_await(0, 8 * i + 8);
    }
    EXPECT_INT(text_times("error[E0101]"), 3 * FULL);
    EXPECT_INT(text_times("child a ended: killed"), 1 + FULL);
    EXPECT_INT(text_times("child a could not be restarted: shutdown"), FULL);
    char pid[40], line[120];
    es_print(pid, sizeof pid, es_lend(supervisor));
    snprintf(line, sizeof line, " ERR %s supervisor root: child a failed 3 more times in 6 s: jammed\n", pid);
    EXPECT_INT(text_times(line), 1);
    supervisor_stop(supervisor, es_am_kill);
    EXPECT_INT(text_times("child a failed 3 more times in 6 s: shutdown\n"), 1);
    text_close();
}

SIMULATED_STORY(another_child_with_the_same_failure_is_reported, "")
{
    const es_pid supervisor = supervisor_open(&root);
    sensor_break(0, ABSENT);
    sensor_await(0, 10);
    sensor_break(1, ABSENT);
    sensor_await(1, 1);
    EXPECT_INT(text_times("error[E0101]"), FULL + 1);
    supervisor_stop(supervisor, es_am_shutdown);
    text_close();
}

SIMULATED_STORY(the_recovery_is_logged_and_the_next_outage_is_reported, "")
{
    const es_pid supervisor = supervisor_open(&root);
    for (int outage = 1; outage <= 2; outage++) {
        sensor_break(0, ABSENT);
        sensor_await(0, 10 * outage);
        sensors[0].fault = NO_FAULT;
        es_sleep(MINUTE_MS);
        EXPECT_INT(text_times("child a has recovered"), outage - 1);
        es_sleep(MINUTE_MS);
        EXPECT_INT(text_times("child a has recovered"), outage);
        EXPECT_INT(text_times("error[E0101]"), FULL * outage);
        EXPECT_INT(text_counted("a"), (10 - FULL) * outage);
    }
    supervisor_stop(supervisor, es_am_shutdown);
    text_close();
}

SIMULATED_STORY(the_count_of_a_deleted_child_is_logged_and_no_timer_remains, "")
{
    const es_pid supervisor = supervisor_open(&root);
    const int64_t timers = es_timer_count();
    sensor_break(0, ABSENT);
    sensor_await(0, 10);
    EXPECT_INT(es_terminate_child(supervisor, a), ES_OK);
    EXPECT_INT(es_delete_child(supervisor, a), ES_OK);
    es_sleep(6 * MINUTE_MS);
    EXPECT_INT(text_counted("a"), 10 - FULL);
    EXPECT_INT(text_times("has recovered"), 0);
    EXPECT_INT(es_timer_count(), timers);
    supervisor_stop(supervisor, es_am_shutdown);
    text_close();
}

SIMULATED_STORY(a_start_function_under_one_for_all_is_folded_too, "")
{
    const es_pid supervisor = supervisor_open(&by_function);
    sensor_break(0, ABSENT_IN_INIT);
    sensor_await(0, 10);
    supervisor_stop(supervisor, es_am_shutdown);
    EXPECT_INT(text_times("error[E0101]"), FULL);
    EXPECT_INT(text_counted("a"), 10 - FULL);
    text_close();
}

SIMULATED_STORY(a_child_without_a_backoff_is_not_folded, "")
{
    const es_pid supervisor = supervisor_open(&hasty);
    sensor_break(0, JAMMED);
    wait_for_end(supervisor);
    EXPECT_INT(text_times("error[E0101]"), 10);
    text_close();
}
