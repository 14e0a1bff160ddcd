/* ask.c - es_ask(), which drops the answer, and the report about a process that keeps its answers. */
#include <engset/request.h>
#include <engset/task.h>
#include <pthread.h>
#include "as_written.h"
#include "quiet.h"
#include "story.h"
#include "proc/call/held.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/schedule.h"
#include "substring.h"

ES_ATOMS(add, crash, silent, all, boom, ask, a_server, a_name, nobody);

static void server(void)
{
    es_term from;
    int64_t n, total = 0;
    es_ref ref = es_make_ref();
    for (;;)
        es_receive {
            es_case_call(from, ES_TUPLE(add, &n))
                es_reply_to(from, ES_TUPLE(es_am_ok, total += n));
            es_case_call(from, all)
                es_reply_to(from, ES_TUPLE(-7, 7, 0.5, true, all, es_self(), ref));
            es_case_call(from, crash)
                es_exit(boom);
            es_case_call(from, silent) {
            }
        }
}

static int64_t own_memory(void)
{
    es_info info = {0};
    es_yield(); /* the node updates this figure when the process leaves its core */
    EXPECT(es_process_info(es_self(), &info));
    return info.memory_bytes;
}

/* ---- asking ---- */

STORY(a_process_that_asks_gets_the_values_and_holds_no_answer, "")
{
    int64_t total = 0, before = own_memory();
    es_pid p = es_spawn(server);
    for (int64_t i = 1; i <= 100; i++) {
        es_ask(p, ES_TUPLE(add, i), STORY_PATIENCE_MS, ES_TUPLE(es_am_ok, &total));
        EXPECT(total == i * (i + 1) / 2);
    }
    EXPECT(own_memory() == before);
}

STORY(all_that_is_a_copy_can_be_asked_for, "")
{
    int small = 0;
    unsigned natural = 0;
    double half = 0;
    bool is_so = false;
    es_atom word = nobody;
    es_pid pid = ES_NO_PID, p = es_spawn(server);
    es_ref ref = {0};
    es_ask(p, all, STORY_PATIENCE_MS, ES_TUPLE(&small, &natural, &half, &is_so, &word, &pid, &ref));
    EXPECT(small == -7 && natural == 7 && half == 0.5 && is_so);
    EXPECT(es_atom_equal(word, all) && es_pid_equal(pid, p) && ref.id != 0);
}

static void asks_for_another_answer(es_term to)
{
    es_ask(to, ES_TUPLE(add, 5), STORY_PATIENCE_MS, ES_TUPLE(es_am_ok, 6));
    EXPECT(!"it came back");
}

static void asks_the_dead(void)
{
    es_ask(dead_pid(), all, STORY_PATIENCE_MS, ES_ANY);
    EXPECT(!"it came back");
}

STORY(an_answer_that_does_not_match_ends_the_caller, "")
{
    es_ref ref;
    es_pid caller = es_spawn_monitor(&ref, asks_for_another_answer, es_spawn(server));
    EXPECT(got_down(ref, caller, ES_TUPLE(es_am_badmatch, ES_TUPLE(es_am_ok, 5))));
    caller = es_spawn_monitor(&ref, asks_the_dead);
    EXPECT(got_down(ref, caller, es_am_noproc));
}

STORY(trying_to_ask_gives_the_failure_back, "")
{
    int64_t n = 0, before = own_memory();
    es_pid p = es_spawn(server);
    EXPECT(es_try_ask(p, ES_TUPLE(add, 1), STORY_PATIENCE_MS, ES_TUPLE(es_am_ok, &n)) == ES_OK && n == 1);
    EXPECT(es_try_ask(p, ES_TUPLE(add, 1), STORY_PATIENCE_MS, &n) == ES_EPROTO);
    EXPECT(strstr(es_last_detail(), ": {ok,2}") != NULL);
    EXPECT(es_try_ask(p, silent, 5, ES_ANY) == ES_ETIMEOUT);
    EXPECT(es_try_ask(p, crash, STORY_PATIENCE_MS, ES_ANY) == ES_ECLOSED);
    EXPECT(es_try_ask(nobody, all, STORY_PATIENCE_MS, ES_ANY) == ES_ECLOSED);
    EXPECT(strcmp(es_last_detail(), "call: nobody: no such process, or it has exited") == 0);
    EXPECT(own_memory() - before < 1000); /* the text of es_last_detail() */
}

/* ---- patterns that would outlive the answer ---- */

static void asks_for_a_part(es_term to)
{
    es_term part;
    es_literal pattern = ES_TUPLE(es_am_ok, &part);
    es_ask(to, ES_TUPLE(add, 1), STORY_PATIENCE_MS, pattern);
    EXPECT(!"it came back");
}

STORY(a_part_of_the_answer_is_refused_before_the_request_is_sent, "")
{
    es_ref ref;
    es_term part;
    es_bin bytes;
    int64_t total = 0;
    es_pid p = es_spawn(server), caller = es_spawn_monitor(&ref, asks_for_a_part, p);
    EXPECT(got_down(ref, caller, ES_TUPLE(es_am_badarg, ask)));
    const es_literal patterns[] = {ES_T(&part), ES_TUPLE(1, ES_LIST(2, &bytes)), ES_CONS(1, &part),
                                   ES_MAP(ask, &bytes, all, 1)};
    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++)
        EXPECT(es_try_ask(p, ES_TUPLE(add, 1), STORY_PATIENCE_MS, patterns[i]) == ES_EINVAL);
    es_term real = es_keep(ES_TUPLE(es_am_ok, 7)); /* a term is compared, not bound */
    EXPECT(es_try_ask(p, ES_TUPLE(add, 7), STORY_PATIENCE_MS, real) == ES_OK);
    es_ask(p, ES_TUPLE(add, 0), STORY_PATIENCE_MS, ES_TUPLE(es_am_ok, &total));
    EXPECT(total == 7);
}

/* ---- from a thread that is no process ---- */

static struct {
    es_pid to;
    es_err ok, other;
    int64_t total;
    _Atomic(bool) is_done;
} outside;

static void *asks_from_outside(void *unused)
{
    outside.ok =
        es_try_ask(outside.to, ES_TUPLE(add, 2), STORY_PATIENCE_MS, ES_TUPLE(es_am_ok, &outside.total));
    outside.other = es_try_ask(outside.to, ES_TUPLE(add, 2), STORY_PATIENCE_MS, es_am_ok);
    atomic_store(&outside.is_done, true);
    return unused;
}

REAL_STORY(a_thread_that_is_no_process_may_try_to_ask, 1, "")
{
    pthread_t thread;
    outside.to = es_spawn(server);
    atomic_store(&outside.is_done, false);
    if (!EXPECT(pthread_create(&thread, NULL, asks_from_outside, NULL) == 0))
        return;
    while (!atomic_load(&outside.is_done))
        es_sleep(1);
    pthread_join(thread, NULL);
    EXPECT(outside.ok == ES_OK && outside.total == 2 && outside.other == ES_EPROTO);
}

/* ---- answers that are not dropped ---- */

static char said[8192];
static _Atomic int said_count;

static void keep_report(const char *text, size_t length)
{
    if (memmem(text, length, "[E0120]", 7)) /* a thread has waited a second for a core */
        return;
    snprintf(said, sizeof said, "%.*s\n", (int)length, text);
    atomic_fetch_add(&said_count, 1);
}

/* Runs `body` to its end and returns the number of reports. */
static int reports_of(void (*body)(es_term), es_pid server)
{
    es_ref ref;
    said[0] = '\0';
    atomic_store(&said_count, 0);
    esi_report_set_sink(keep_report);
    es_pid p = es_spawn_monitor(&ref, body, server);
    EXPECT(got_down(ref, p, ES_ANY));
    esi_report_set_sink(quiet_report);
    return atomic_load(&said_count);
}

static __attribute__((AS_WRITTEN)) void forgets_all_answers(es_term to)
{
    for (int i = 0; i < 2 * ESI_HELD_MANY; i++)
        EXPECT(es_is_tuple(es_call(to, ES_TUPLE(add, 1), STORY_PATIENCE_MS)));
}

static void drops_all_answers(es_term to)
{
    for (int i = 0; i < ESI_HELD_MANY + 10; i++)
        es_drop(es_call(to, ES_TUPLE(add, 1), STORY_PATIENCE_MS));
}

REAL_STORY(a_process_that_forgets_its_answers_is_told_once_where, 1, "")
{
    es_pid p = es_spawn(server);
    EXPECT(reports_of(forgets_all_answers, p) == 1);
    EXPECT(text_has(said, "warning[E0122]: process <0."));
    EXPECT(text_has(said, " (forgets_all_answers) holds 10000 replies that it did not drop\n"));
    EXPECT(text_has(said, "\n  at              forgets_all_answers+0x"));
    EXPECT(text_has(said, "\n  hint            es_ask() drops the reply itself"));
    EXPECT(reports_of(drops_all_answers, p) == 0);
}

/* Between these two calls the next answer is one too many. */
static void has_many_answers(void)
{
    struct esi_process *self = esi_enter();
    self->answers_held += ESI_HELD_MANY - 1;
    esi_leave();
}

static void has_few_answers(void)
{
    struct esi_process *self = esi_enter();
    self->answers_held -= ESI_HELD_MANY - 1;
    esi_leave();
}

static __attribute__((AS_WRITTEN)) void tries_to_call(es_term to)
{
    es_term answer;
    has_many_answers();
    EXPECT(es_try_call(to, ES_TUPLE(add, 1), STORY_PATIENCE_MS, &answer) == ES_OK);
    has_few_answers();
}

static __attribute__((AS_WRITTEN)) void takes_a_response(es_term to)
{
    es_term answer;
    has_many_answers();
    EXPECT(es_receive_response(es_send_request(to, ES_TUPLE(add, 1)), STORY_PATIENCE_MS, &answer) == ES_OK);
    has_few_answers();
}

static es_term makes_a_tuple(es_term n)
{
    return es_keep(ES_TUPLE(es_am_ok, n));
}

static __attribute__((AS_WRITTEN)) void awaits_a_task(es_term to)
{
    (void)to;
    has_many_answers();
    EXPECT(es_is_tuple(es_task_await(es_task_async(makes_a_tuple, 1), STORY_PATIENCE_MS)));
    has_few_answers();
    __asm__ volatile("" ::: "memory"); /* the call does not become a jump */
}

REAL_STORY(an_answer_counts_however_it_was_asked_for, 1, "")
{
    es_pid p = es_spawn(server);
    EXPECT(reports_of(tries_to_call, p) == 1 && text_has(said, "\n  at              tries_to_call+0x"));
    EXPECT(reports_of(takes_a_response, p) == 1 && text_has(said, "\n  at              takes_a_response+0x"));
    EXPECT(reports_of(awaits_a_task, p) == 1 && text_has(said, "\n  at              awaits_a_task+0x"));
}

/* ---- reports that name the called process ---- */

static void calls_a_free_name(es_term unused)
{
    (void)unused;
    es_drop(es_call(nobody, all, STORY_PATIENCE_MS));
}

static void calls_a_server_that_crashes(es_term to)
{
    es_drop(es_call(to, crash, STORY_PATIENCE_MS));
}

static void calls_a_server_that_is_silent(es_term to)
{
    es_drop(es_call(to, silent, 5));
}

static void calls_itself(es_term unused)
{
    (void)unused;
    es_drop(es_call(es_self(), all, STORY_PATIENCE_MS));
}

static es_term is_never_done(es_term unused)
{
    waits();
    return unused;
}

static void awaits_a_task_in_vain(es_term unused)
{
    (void)unused;
    es_drop(es_task_await(es_task_async(is_never_done, 1), 5));
}

static void fails_otherwise_meanwhile(void *unused)
{
    es_term out;
    (void)unused;
    EXPECT(es_try_call(a_name, all, STORY_PATIENCE_MS, &out) == ES_ECLOSED);
}

static void fails_again_at_its_end(es_term unused)
{
    es_defer(fails_otherwise_meanwhile, NULL);
    calls_a_free_name(unused);
}

REAL_STORY(the_report_of_a_failed_call_names_the_process_that_was_called, 1, "")
{
    es_pid p = es_spawn(server);
    EXPECT(es_register(a_server, p) == ES_OK);
    setenv("ES_REPORTS", "all", 1);
    esi_report_configure();
    EXPECT(reports_of(calls_a_free_name, p) == 1 && text_has(said, " exited: noproc\n"));
    EXPECT(text_has(said, "\n  detail          call: nobody: no such process, or it has exited\n"));
    EXPECT(reports_of(fails_again_at_its_end, p) == 1 && text_has(said, "  call: nobody: no such process"));
    EXPECT(reports_of(calls_itself, p) == 1 && text_has(said, " exited: calling_self\n") &&
           text_has(said, " is the caller itself\n"));
    EXPECT(reports_of(calls_a_server_that_is_silent, p) == 1 && text_has(said, " exited: timeout\n"));
    EXPECT(text_has(said, "\n  detail          call: a_server <0.") &&
           text_has(said, ">: no answer in time\n"));
    EXPECT(reports_of(asks_for_another_answer, p) == 1 && text_has(said, " crashed: {badmatch,{ok,5}}\n"));
    EXPECT(text_has(said, "\n  detail          ask: the pattern does not match the reply from a_server <0."));
    EXPECT(reports_of(awaits_a_task_in_vain, p) == 1 && text_has(said, " exited: timeout\n"));
    EXPECT(text_has(said, "\n  detail          task: it has no result yet\n"));
    EXPECT(reports_of(calls_a_server_that_crashes, p) == 2 &&
           text_has(said, "> exited before it replied: boom\n"));
    unsetenv("ES_REPORTS");
    esi_report_configure();
}

static void keep_line(int level, const char *line, size_t length)
{
    (void)level;
    keep_report(line, length);
}

static void calls_no_process(void *unused)
{
    (void)unused;
    es_drop(es_call(nobody, all, STORY_PATIENCE_MS));
}

TEST(the_line_about_the_first_processs_end_names_the_process_that_was_called)
{
    esi_log_set_sink(keep_line);
    int status = es_run(calls_no_process, NULL, &(es_options){.schedulers = 2});
    esi_log_set_sink(quiet_line);
    assert_int_equal(status, 1);
    assert_true(
        text_has(said, "and the node with it: noproc (call: nobody: no such process, or it has exited)\n"));
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
