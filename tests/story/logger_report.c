/* logger_report.c - one report for each crash of a process, with the decision of its supervisor. */
#include "logger.h"
#include "proc/fault/report.h"

ES_ATOMS(crash, quit, secret, late, boss, up, bad_luck, stuck, unheard);

typedef struct {
    int64_t nothing;
} worker;

static _Atomic(bool) is_stuck; /* the next start waits for a message */

static es_answer worker_init(worker *self, es_term args)
{
    (void)self, (void)args;
    es_label("worker");
    es_log_metadata("call", "17");
    if (atomic_load(&is_stuck)) {
        (void)es_send(boss, ES_TUPLE(stuck, es_self()));
        es_receive
            es_case(go) {
            }
    }
    (void)es_send(boss, ES_TUPLE(up, es_self()));
    return es_ok();
}

static es_answer worker_cast(worker *self, es_term message)
{
    (void)self;
    if (es_is(message, late)) { /* until other messages wait behind this one */
        es_receive
            es_case(go) {
            }
    }
    if (es_is(message, quit))
        es_exit(ES_TUPLE(bad_luck, 7));
    if (es_is(message, secret))
        es_sensitive(true);
    if (es_is(message, crash))
        *(volatile int *)NULL = 1;
    return es_noreply();
}

ES_SERVER(worker_server, worker, .init = worker_init, .cast = worker_cast);
ES_SUPERVISOR(one_for_one, .intensity = 3, .period_s = 5,
              ES_CHILDREN({.id = "w", ES_START(worker_server, .name = "worker_name")}));
ES_SUPERVISOR(no_restarts, .intensity = ES_NO_RESTARTS,
              ES_CHILDREN({.id = "w", ES_START(worker_server, .name = "worker_name")}));
ES_SUPERVISOR(temporary, ES_CHILDREN({.id = "w", ES_START(worker_server), .restart = ES_TEMPORARY}));
ES_SUPERVISOR(backs_off,
              ES_CHILDREN({.id = "w", ES_START(worker_server), .backoff = {.first_ms = 200, .max_ms = 200}}));
ES_SUPERVISOR(all, .strategy = ES_ONE_FOR_ALL, .intensity = 2,
              ES_CHILDREN({.id = "w", ES_START(worker_server), .restart = ES_TEMPORARY},
                          {.id = "v", ES_START(worker_server)}));

static es_pid next_up(void)
{
    es_pid pid = ES_NO_PID;
    es_receive {
        es_case(ES_TUPLE(up, &pid)) {
        }
        es_after(STORY_PATIENCE_MS)
            EXPECT(!"a worker comes up");
    }
    return pid;
}

/* Starts a supervisor. `out_child` is its first child, or child number `nth`. */
static es_pid supervisor_with_child(const es_behaviour *supervisor, int nth, es_pid *out_child)
{
    esi_report_configure();
    es_trap_exit(true);
    (void)!es_register(boss, es_self()); /* the name may be registered already */
    open_file(ES_LOG_NOTICE, ES_LOG_TEXT);
    atomic_store(&is_stuck, false);
    es_pid pid = es_start_link(supervisor, es_am_undefined);
    for (int i = 0; i <= nth; i++)
        *out_child = next_up();
    return pid;
}

static void end_supervisor(es_pid supervisor)
{
    es_send_exit(supervisor, es_am_shutdown);
    wait_for_end(supervisor);
    close_file();
}

/* A report waits up to a second for the end of the restart. On a machine that stood still, it may come
 * before that. */
static bool says_restarted(const char *after, const char *being)
{
    return has(after) || (!esi_node.is_sim && has(being));
}

STORY(one_report_a_crash_names_the_process_the_cause_and_the_decision, "SYS-10")
{
    es_pid child, supervisor = supervisor_with_child(&one_for_one, 0, &child);
    es_cast(child, late);
    es_cast(child, crash);
    es_cast(child, unheard);
    es_cast(child, unheard);
    es_send(child, go);
    next_up();
    EXPECT(comes("decision"));
    EXPECT(times("crashed") == 1 && times("E0101") == 1 && times("ended") == 0);
    EXPECT(has("error[E0101]: process worker_name <0."));
    EXPECT(has("(worker) crashed: {signal,sigsegv,"));
    EXPECT(has("\n  while handling  {'$gen_cast',crash} (2 waiting)\n"));
    EXPECT(has("\n  waiting         {'$gen_cast',unheard}, {'$gen_cast',unheard}\n"));
    EXPECT(has("\n  metadata        call=17\n"));
    EXPECT(has("\n  first call      worker_server_main"));
    EXPECT(has("\n  ancestors       <0.") && has(", boss <0.1."));
    EXPECT(has("\n  told            1 link: <0."));
    EXPECT(says_restarted("\n  decision        one_for_one: restarted after ",
                          "\n  decision        one_for_one: is being restarted (1 of 3 "));
    EXPECT(says_restarted(" ms (1 of 3 restarts within 5 s)\n", " (1 of 3 restarts within 5 s)\n"));
    end_supervisor(supervisor);
}

STORY(an_exit_for_a_reason_of_its_own_is_reported_in_the_same_way, "SYS-10")
{
    es_pid child, supervisor = supervisor_with_child(&no_restarts, 0, &child);
    es_cast(child, quit);
    EXPECT(comes("decision"));
    EXPECT(has("(worker) exited: {bad_luck,7}\n"));
    EXPECT(has("no_restarts: given up: it would be more than 0 restarts within 5 s; the supervisor exits\n"));
    EXPECT(got_exit(supervisor, es_am_shutdown));
    EXPECT(times("E0101") == 1 && times("ended") == 0);
    end_supervisor(supervisor);
}

STORY(what_is_private_is_not_printed, "SYS-10")
{
    es_pid child, supervisor = supervisor_with_child(&one_for_one, 0, &child);
    es_cast(child, secret);
    es_cast(child, late);
    es_cast(child, crash);
    es_cast(child, ES_TUPLE(unheard, 1));
    es_send(child, go);
    EXPECT(comes("decision"));
    EXPECT(has("while handling  (private)\n"));
    EXPECT(has("waiting         (private)\n"));
    EXPECT(times("unheard") == 0);
    end_supervisor(supervisor);
}

STORY(the_decision_says_why_a_child_stays_away, "")
{
    es_pid child, supervisor = supervisor_with_child(&temporary, 0, &child);
    es_cast(child, crash);
    EXPECT(comes("decision        temporary: is not restarted, as it is temporary\n"));
    end_supervisor(supervisor);
    supervisor = supervisor_with_child(&backs_off, 0, &child);
    es_cast(child, crash);
    EXPECT(comes("decision        backs_off: is restarted in 200 ms (attempt 1 in a row)\n"));
    end_supervisor(supervisor);
    supervisor = supervisor_with_child(&all, 1, &child);
    es_cast(child, crash);
    EXPECT(comes("decision        all: "));
    EXPECT(
        says_restarted("all: restarted with all others after ", "all: is being restarted with all others"));
    end_supervisor(supervisor);
}

STORY(a_restart_that_lasts_does_not_keep_the_report, "")
{
    es_pid child, waits_there = ES_NO_PID, supervisor = supervisor_with_child(&one_for_one, 0, &child);
    atomic_store(&is_stuck, true);
    es_cast(child, crash);
    es_receive
        es_case(ES_TUPLE(stuck, &waits_there)) {
        }
    for (int i = 0; i < STORY_PATIENCE_MS && !strstr(written(), "decision"); i++) {
        es_sleep(10);
        es_log(ES_LOG_NOTICE,
               "another line"); /* in a simulated world, the node looks for late reports here */
    }
    EXPECT(has("decision        one_for_one: is being restarted (1 of 3 restarts within 5 s)\n"));
    es_send(waits_there, go);
    next_up();
    end_supervisor(supervisor);
}

STORY(a_supervisor_that_ends_first_does_not_keep_the_report, "")
{
    es_pid child, waits_there = ES_NO_PID, supervisor = supervisor_with_child(&one_for_one, 0, &child);
    es_pid second = ES_NO_PID;
    static const es_child_spec spec = {.id = "second", ES_START(worker_server)};
    EXPECT(es_add_child(supervisor, &spec, &second, NULL) == ES_OK);
    next_up();
    atomic_store(&is_stuck, true);
    es_cast(child, crash); /* the supervisor starts the child again, and waits */
    es_receive
        es_case(ES_TUPLE(stuck, &waits_there)) {
        }
    es_cast(second, quit); /* the supervisor has not yet handled this exit */
    wait_for_end(second);
    es_send_exit(supervisor, es_am_kill);
    EXPECT(got_exit(supervisor, es_am_killed));
    EXPECT(comes("exited: {bad_luck,7}"));
    EXPECT(times("E0101") == 2 && times("decision") == 1);
    atomic_store(&is_stuck, false);
    close_file();
}

static void killed_child(void)
{
    es_pid child, supervisor = supervisor_with_child(&one_for_one, 0, &child);
    es_send_exit(child, es_am_kill);
    next_up();
    EXPECT(comes(
        "supervisor one_for_one: child w ended: killed; is being restarted (1 of 3 restarts within 5 s)\n"));
    EXPECT(times("E0101") == 0);
    end_supervisor(supervisor);
}

CASE(what_has_no_report_has_a_line, 1, "")
{
    play(killed_child);
}

static void crashes_unreported(void)
{
    es_pid child, supervisor = supervisor_with_child(&one_for_one, 0, &child);
    setenv("ES_REPORTS", "0", 1);
    esi_report_configure();
    es_cast(child, quit);
    next_up();
    EXPECT(comes("child w ended: {bad_luck,7}; is being restarted (1 of 3 restarts within 5 s)\n"));
    EXPECT(times("E0101") == 0);
    unsetenv("ES_REPORTS");
    end_supervisor(supervisor);
}

CASE(with_reports_off_a_line_is_left, 1, "")
{
    play(crashes_unreported);
    esi_report_configure();
}

STORY(progress_is_logged_at_the_level_info, "")
{
    es_pid child;
    es_log_set_level(ES_LOG_INFO);
    esi_report_configure();
    es_trap_exit(true);
    EXPECT(es_register(boss, es_self()) == ES_OK);
    open_file(ES_LOG_DEBUG, ES_LOG_TEXT);
    es_pid supervisor = es_start_link(&one_for_one, es_am_undefined);
    child = next_up();
    EXPECT(!es_pid_is_none(child));
    EXPECT(comes(" INF <0."));
    EXPECT(has("supervisor one_for_one: child w started as <0."));
    es_log_set_level(ES_LOG_NOTICE);
    end_supervisor(supervisor);
}

int main(void)
{
    es_log_remove_handler("default");
    return run_all_tests(NULL, NULL);
}
