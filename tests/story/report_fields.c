/* report_fields.c - each field of a crash report, and how a report waits for the decision of a supervisor. */
#include <assert.h>
#include <engset.h>
#include "ending.h"
#include "quiet.h"
#include "proc/schedule/schedule.h"

typedef struct {
    int32_t number;
} parcel;
ES_STRUCT(parcel, number);

ES_ATOMS(r, a_name, ping, pong);

static char said[8192];
static int reports;

static void keep(const char *text, size_t length)
{
    if (strstr(text, "E0120") && !strstr(text, "a_name <0.7.0>"))
        return; /* the watchdog's own report, on a busy machine */
    snprintf(said, sizeof said, "%.*s\n", (int)length, text);
    reports++;
}

/* One world, in which fewer reports are made than are admitted in a second. */
static void play_reported(void (*body)(void))
{
    unsetenv("ES_REPORTS");
    setenv("ES_LOG", "text", 1);
    esi_report_configure();
    esi_report_set_sink(keep);
    reports = 0;
    play_simulated(body, 1);
}

#define REPORTED(name) STORY_WITH(name, 1, "", play_reported)

/* Expects that the last report has the field `key`, whose whole value is formatted as by printf. */
#define EXPECT_FIELD(key, ...)                                     \
    do {                                                           \
        char value[200], line[256];                                \
        snprintf(value, sizeof value, __VA_ARGS__);                \
        snprintf(line, sizeof line, "\n  %-15s %s\n", key, value); \
        EXPECT_IN(said, line);                                     \
    } while (0)
#define EXPECT_NO_FIELD(key) EXPECT(!strstr(said, "\n  " key))

struct pid_text {
    char text[40];
};

static struct pid_text text_of(es_pid pid)
{
    struct pid_text out;
    es_print(out.text, sizeof out.text, es_lend(pid));
    return out;
}

static void crashes_when_told(void)
{
    EXPECT(got(go));
    es_sleep(-2);
}

static void crash(es_pid pid)
{
    let_all_run();
    es_send(pid, go);
    let_all_run();
}

/* ---- the heading and the messages ---- */

REPORTED(the_heading_has_name_pid_label_and_reason)
{
    char heading[200];
    es_pid p = es_spawn_opt(ES_WITH(.name = "a_name", .label = "a label"), crashes_when_told);
    crash(p);
    snprintf(heading, sizeof heading, "error[E0101]: process a_name %s (a label) crashed: {badarg,sleep}\n",
             text_of(p).text);
    EXPECT_IN(said, heading);
    EXPECT_NO_FIELD("next message");
    EXPECT_NO_FIELD("ancestors");
    EXPECT_NO_FIELD("first call");
}

static void crash_with_messages(void (*function)(void), int count)
{
    es_pid p = es_spawn(function);
    for (int i = 1; i <= count; i++)
        es_send(p, ES_TUPLE(ping, i));
    crash(p);
}

REPORTED(a_report_shows_the_first_three_messages_that_wait)
{
    crash_with_messages(crashes_when_told, 1);
    EXPECT_FIELD("next message", "{ping,1}");
    EXPECT_NO_FIELD("waiting");
    crash_with_messages(crashes_when_told, 2);
    EXPECT_FIELD("next message", "{ping,1} (2 waiting)");
    EXPECT_FIELD("waiting", "{ping,1}, {ping,2}");
    crash_with_messages(crashes_when_told, 3);
    EXPECT_FIELD("waiting", "{ping,1}, {ping,2}, {ping,3}");
    crash_with_messages(crashes_when_told, 4);
    EXPECT_FIELD("next message", "{ping,1} (4 waiting)");
    EXPECT_FIELD("waiting", "{ping,1}, {ping,2}, {ping,3}, ...");
}

static es_next crashes_at_once(void *state, es_term message)
{
    (void)state, (void)message;
    es_sleep(-2);
    return ES_STOP;
}

static void reacts_when_told(void)
{
    EXPECT(got(go));
    es_react(crashes_at_once, NULL);
}

REPORTED(a_report_shows_the_message_in_hand_apart_from_those_that_wait)
{
    crash_with_messages(reacts_when_told, 1);
    EXPECT_FIELD("while handling", "{ping,1}");
    EXPECT_NO_FIELD("waiting");
    crash_with_messages(reacts_when_told, 2);
    EXPECT_FIELD("while handling", "{ping,1}");
    EXPECT_FIELD("waiting", "{ping,2}");
}

static void set_flag(uint32_t flag)
{
    atomic_fetch_or(&esi_enter()->flags, flag);
    esi_leave();
}

static void crashes_with_secrets(void)
{
    set_flag(ESI_FLAG_SENSITIVE);
    crashes_when_told();
}

REPORTED(a_report_shows_no_message_of_a_sensitive_process)
{
    crash_with_messages(crashes_with_secrets, 2);
    EXPECT_FIELD("waiting", "(private), (private)");
    EXPECT(!strstr(said, "{ping"));
}

static void gives_itself_and_crashes(void)
{
    es_give(es_self(), es_new(parcel));
    es_sleep(1);
    es_sleep(-2);
}

REPORTED(a_report_shows_a_struct_by_its_type)
{
    EXPECT_END("{badarg,sleep}", gives_itself_and_crashes);
    EXPECT_FIELD("next message", "parcel");
}

static void crashes_with_metadata(void)
{
    EXPECT(es_log_metadata("user", "ann") == ES_OK && es_log_metadata("order", "7") == ES_OK);
    crashes_when_told();
}

REPORTED(a_report_shows_the_metadata_of_the_process)
{
    crash(es_spawn(crashes_with_metadata));
    EXPECT_FIELD("metadata", "user=ann order=7");
}

/* ---- the processes that are told ---- */

REPORTED(a_report_counts_links_and_monitors_and_names_three_processes)
{
    struct pid_text self = text_of(es_self());
    EXPECT(es_register(a_name, es_self()) == ES_OK);
    es_trap_exit(true);
    es_pid p = es_spawn_link(crashes_when_told);
    es_monitor(p);
    crash(p);
    EXPECT_FIELD("told", "1 link, 1 monitor: a_name %s, a_name %s", self.text, self.text);
    EXPECT(es_unregister(a_name) == ES_OK);
    p = es_spawn(crashes_when_told);
    for (int i = 0; i < 4; i++)
        es_monitor(p);
    crash(p);
    EXPECT_FIELD("told", "4 monitors: %s, %s, %s", self.text, self.text, self.text);
}

/* ---- hints and details ---- */

static void (*volatile free_it)(void *) = es_free;
static es_err (*volatile give_it)(es_pid, void *) = es_give;

static void frees(parcel *memory)
{
    free_it(memory);
}

static void frees_its_gift(void)
{
    parcel *gift = es_new(parcel);
    give_it(es_self(), gift);
    free_it(gift);
}

static void asks_for_a_ping(void)
{
    es_ask(a_name, ping, ES_INFINITY, ping);
}

static void fails_an_assertion(void)
{
    esi_assert_failed("n > 0", "some/folder/file.c", 41, "divide");
}

REPORTED(each_misuse_has_its_hint)
{
    crash(es_spawn(crashes_when_told));
    EXPECT_FIELD("hint", "an argument is invalid: see the function in the manual");
    wait_for_end(es_spawn(frees, es_new(parcel)));
    EXPECT_FIELD("hint", "the memory is lent, belongs to another process, or was given away with es_give()");
    wait_for_end(es_spawn(frees_its_gift));
    EXPECT_IN(said, "crashed: {use_after_give,");
    EXPECT_FIELD("hint", "the receiver owns it after es_give(): copy what you need first");
    es_pid p = es_spawn_opt(ES_WITH(.message_limit = 1), waits);
    es_send(p, ping);
    es_send(p, ping);
    let_all_run();
    EXPECT_IN(said, "crashed: message_limit\n");
    EXPECT_IN(said, "it got messages faster than it handles them");
    EXPECT(reports == 4);
}

REPORTED(an_answer_that_does_not_match_is_reported_with_the_server)
{
    es_term from;
    EXPECT(es_register(a_name, es_self()) == ES_OK);
    es_spawn(asks_for_a_ping);
    es_receive {
        es_case_call(from, ping)
            es_reply_to(from, pong);
    }
    let_all_run();
    EXPECT_IN(said, "crashed: {badmatch,pong}\n");
    EXPECT_FIELD("detail", "ask: the pattern does not match the reply from a_name");
    EXPECT_IN(said, "es_ask() got a reply that its pattern does not match");
}

static void aborts(void)
{
    abort();
}

REPORTED(a_failed_assertion_is_reported_and_the_next_abort_has_none)
{
    wait_for_end(es_spawn(fails_an_assertion));
    EXPECT_FIELD("assertion", "file.c:41: divide: assertion `n > 0' failed");
    EXPECT_NO_FIELD("touched");
    wait_for_end(es_spawn(aborts));
    EXPECT(reports == 2);
    EXPECT_NO_FIELD("assertion");
}

/* ---- a supervisor's decision ---- */

/* Makes the caller a process whose decisions reports wait for, and returns a child that has crashed. */
static es_pid crashed_child(void)
{
    set_flag(ESI_FLAG_DECIDES);
    es_trap_exit(true);
    es_pid child = es_spawn_link(crashes_when_told);
    crash(child);
    return child;
}

static bool decide(es_pid child, const char *decision, bool is_done)
{
    esi_enter();
    bool is_held = esi_report_decide(child.id, decision, is_done);
    esi_leave();
    return is_held;
}

REPORTED(a_report_waits_for_the_last_decision_about_its_own_process)
{
    es_pid first = crashed_child(), second = crashed_child();
    EXPECT(decide(second, "waits before the restart", false) && reports == 0);
    EXPECT(decide(second, "restarted", true) && reports == 1);
    EXPECT_IN(said, text_of(second).text);
    EXPECT_FIELD("decision", "restarted");
    EXPECT(!strstr(said, "waits before") && !decide(second, "again", true) && esi_report_is_held());
    EXPECT(decide(first, "given up", true) && reports == 2 && !esi_report_is_held());
    EXPECT_FIELD("decision", "given up");
}

static uint64_t write_overdue(uint64_t now_ns)
{
    esi_enter();
    uint64_t next_ns = esi_report_overdue(now_ns);
    esi_leave();
    return next_ns;
}

REPORTED(each_report_waits_one_second_and_the_earliest_is_due_next)
{
    es_pid decided = crashed_child();
    uint64_t before_ns = (uint64_t)es_now_ns();
    crashed_child();
    uint64_t after_ns = (uint64_t)es_now_ns();
    es_sleep(100);
    crashed_child();
    EXPECT(decide(decided, "restarted", true));
    crashed_child();
    uint64_t due_ns = write_overdue(0);
    EXPECT(due_ns >= before_ns + 1000000000 && due_ns <= after_ns + 1000000000);
    EXPECT(write_overdue(due_ns - 1) == due_ns && reports == 1);
    EXPECT(write_overdue(due_ns) > due_ns && reports == 2);
    EXPECT_NO_FIELD("decision");
    EXPECT(write_overdue(UINT64_MAX) == UINT64_MAX && reports == 4);
}

static void supervises_until_told(void)
{
    crashed_child();
    exits_when_told();
}

REPORTED(the_end_of_a_supervisor_writes_the_reports_that_wait_for_it_alone)
{
    es_pid own = crashed_child(), supervisor = es_spawn(supervises_until_told);
    es_sleep(10);
    EXPECT(reports == 0);
    tell_to_exit(supervisor, es_am_normal);
    let_all_run();
    EXPECT(reports == 1 && decide(own, "restarted", true));
}

REPORTED(a_report_that_finds_no_place_to_wait_is_written_at_once)
{
    for (int i = 0; i < 17; i++)
        crashed_child();
    EXPECT(reports == 1);
    write_overdue(UINT64_MAX);
    EXPECT(reports == 17);
}

REPORTED(only_the_report_of_a_linked_child_waits)
{
    set_flag(ESI_FLAG_DECIDES);
    crash(es_spawn(crashes_when_told));
    EXPECT(reports == 1 && !esi_report_is_held());
}

static void supervises(void)
{
    decide(crashed_child(), "restarted", true);
}

REPORTED(the_report_of_a_supervised_process_names_its_function_and_ancestors)
{
    EXPECT(es_register(a_name, es_self()) == ES_OK);
    es_pid supervisor = es_spawn_opt(ES_WITH(.label = "a label"), supervises);
    wait_for_end(supervisor);
    EXPECT_IN(said, "\n  first call      crashes_when_told");
    EXPECT_FIELD("ancestors", "%s (a label), a_name %s", text_of(supervisor).text, text_of(es_self()).text);
}

REPORTED(the_exit_of_a_supervised_process_is_reported_unless_it_is_orderly)
{
    set_flag(ESI_FLAG_DECIDES);
    es_trap_exit(true);
    es_spawn_link(exits, es_am_shutdown);
    es_spawn_link(exits, ES_TUPLE(es_am_shutdown, r));
    es_send_exit(es_spawn_link(waits), r);
    let_all_run();
    EXPECT(!esi_report_is_held());
    es_pid child = es_spawn_link(exits, ES_TUPLE(es_am_signal, r));
    let_all_run();
    EXPECT(decide(child, "restarted", true) && reports == 1);
    EXPECT_IN(said, " exited: {signal,r}\n");
}

/* ---- the watchdog's reports ---- */

REPORTED(the_report_of_a_long_run_says_what_moved_and_what_stands_still)
{
    struct esi_long_run run = {.id = 7, .name = a_name.w, .ran_ms = 100, .pc = (uintptr_t)aborts};
    esi_enter();
    esi_report_long_run(&run);
    EXPECT_IN(said, "warning[E0120]: process a_name <0.7.0> ran 100 ms");
    EXPECT_IN(said, "\n  at              aborts");
    EXPECT_IN(said, "the simulated world and its clock stall");
    EXPECT_NO_FIELD("moved");
    run.moved_count = 1;
    run.spare_count = 2;
    esi_report_long_run(&run);
    EXPECT_FIELD("moved", "1 process to a spare thread (2 in use)");
    esi_leave();
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
