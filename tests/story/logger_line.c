/* logger_line.c - log lines: their text, their levels, and the last ones of a program. */
#include <dirent.h>
#include "logger.h"
#include "os_process.h"
#include "procfs.h"

ES_ATOMS(worker_name);

STORY(a_line_names_the_process_the_level_and_the_message, "")
{
    open_file(ES_LOG_NOTICE, ES_LOG_TEXT);
    EXPECT(es_register(worker_name, es_self()) == ES_OK);
    es_log(ES_LOG_WARNING, "trunk %d is full", 7);
    es_log_with(ES_LOG_ALERT, ES_LOG_FIELDS({"peer", "a b"}, {"port", "5060"}), "lost");
    written();
    EXPECT(has(" WRN worker_name <0.1."));
    EXPECT(has("> trunk 7 is full\n"));
    EXPECT(has(" ALR worker_name "));
    EXPECT(has(" lost peer=\"a b\" port=5060\n"));
    close_file();
}

STORY(what_is_below_the_level_is_not_made, "")
{
    int made = 0;
    open_file(ES_LOG_DEBUG, ES_LOG_TEXT);
    es_log(ES_LOG_INFO, "%d", ++made);
    EXPECT(made == 0 && !es_log_is_on(ES_LOG_INFO));
    EXPECT(es_log_set_level(ES_LOG_DEBUG) == ES_LOG_NOTICE);
    es_log(ES_LOG_DEBUG, "detail %d", ++made);
    EXPECT(es_log_set_level(ES_LOG_NONE) == ES_LOG_DEBUG);
    es_log(ES_LOG_EMERGENCY, "%d", ++made);
    EXPECT(es_log_set_level(ES_LOG_NOTICE) == ES_LOG_NONE);
    EXPECT(made == 1);
    written();
    EXPECT(has("> detail 1\n") && times("\n") == 1);
    close_file();
}

STORY(a_handler_gets_its_level_and_worse, "")
{
    open_file(ES_LOG_ERROR, ES_LOG_TEXT);
    es_log(ES_LOG_WARNING, "not for it");
    es_log(ES_LOG_ERROR, "for it");
    es_log(ES_LOG_CRITICAL, "for it, too");
    written();
    EXPECT(times("\n") == 2 && times("for it") == 2);
    close_file();
}

STORY(a_process_says_things_of_itself_in_each_line, "")
{
    char big[600];
    memset(big, 'x', sizeof big - 1);
    big[sizeof big - 1] = '\0';
    open_file(ES_LOG_NOTICE, ES_LOG_JSON);
    es_label("line %d", 3);
    EXPECT(es_log_metadata("call", "17") == ES_OK);
    EXPECT(es_log_metadata("peer", "\"x\"") == ES_OK);
    EXPECT(es_log_metadata("", "x") == ES_EINVAL);
    EXPECT(es_log_metadata("big", big) == ES_ELIMIT);
    es_log_with(ES_LOG_NOTICE, ES_LOG_FIELDS({"port", "1"}), "one");
    EXPECT(es_log_metadata("call", "18") == ES_OK);
    EXPECT(es_log_metadata("peer", NULL) == ES_OK);
    EXPECT(es_log_metadata("never", NULL) == ES_OK);
    es_log(ES_LOG_NOTICE, "two");
    written();
    EXPECT(has("\"label\":\"line 3\",\"file\":"));
    EXPECT(has("\"msg\":\"one\",\"port\":\"1\",\"call\":\"17\",\"peer\":\"\\\"x\\\"\"}\n"));
    EXPECT(has("\"msg\":\"two\",\"call\":\"18\"}\n"));
    close_file();
}

static es_term task_logs(es_term name)
{
    es_atom atom;
    if (es_get_atom(name, &atom))
        es_log(ES_LOG_NOTICE, "%s", es_atom_text(atom));
    EXPECT(es_log_metadata("call", "changed") == ES_OK);
    return es_none();
}

STORY(a_task_starts_with_a_copy_of_the_log_fields_of_its_owner, "")
{
    open_file(ES_LOG_NOTICE, ES_LOG_JSON);
    es_drop(es_task_await(es_task_async(task_logs, es_am_false), ES_INFINITY));
    EXPECT(es_log_metadata("call", "17") == ES_OK);
    EXPECT(es_log_metadata("peer", "") == ES_OK);
    es_drop(es_task_await(es_task_async_nolink(task_logs, es_am_true), ES_INFINITY));
    es_drop(es_task_each(ES_LIST(es_am_ok), task_logs, ES_TASKS(.timeout_ms = ES_INFINITY)));
    es_log(ES_LOG_NOTICE, "owner");
    written();
    EXPECT(has("\"msg\":\"false\"}\n"));
    EXPECT(has("\"msg\":\"true\",\"call\":\"17\",\"peer\":\"\"}\n"));
    EXPECT(has("\"msg\":\"ok\",\"call\":\"17\",\"peer\":\"\"}\n"));
    EXPECT(has("\"msg\":\"owner\",\"call\":\"17\",\"peer\":\"\"}\n"));
    close_file();
}

STORY(a_value_takes_the_room_of_the_one_before, "")
{
    char value[400];
    memset(value, 'x', sizeof value);
    value[sizeof value - 1] = '\0';
    EXPECT(es_log_metadata("long", value) == ES_OK);
    EXPECT(es_log_metadata("long", value) == ES_OK);
}

TEST(test_any_thread_may_speak)
{
    story_notes.failures = 0;
    open_file(ES_LOG_NOTICE, ES_LOG_TEXT);
    assert_int_equal(es_log_metadata("key", "value"), ES_ENOPROC);
    es_log(ES_LOG_NOTICE, "without a node");
    written();
    assert_non_null(strstr(content, " NTC without a node\n"));
    close_file();
    assert_int_equal(story_notes.failures, 0);
}

TEST(test_a_message_that_is_too_long_is_cut_and_fields_that_do_not_fit_are_left_out)
{
    static char big[10000];
    memset(big, 'm', sizeof big - 1);
    story_notes.failures = 0;
    open_file(ES_LOG_NOTICE, ES_LOG_JSON);
    es_log_with(ES_LOG_NOTICE, ES_LOG_FIELDS({"a", big}, {"b", big}, {"c", big}, {"d", big}, {"e", "short"}),
                "%s", big);
    written();
    assert_true(strlen(content) > 6000 && strlen(content) < 9000);
    assert_string_equal(content + strlen(content) - 3, "\"}\n");
    close_file();
    assert_int_equal(story_notes.failures, 0);
}

/* ------------------------------------------------------------ the same simulated world, twice */

static void speaks(void)
{
    open_file(ES_LOG_NOTICE, ES_LOG_JSON);
    es_pid pids[3];
    for (int i = 0; i < 3; i++)
        pids[i] = es_spawn(exits_when_told);
    for (int i = 0; i < 3; i++) {
        es_log_with(ES_LOG_NOTICE, ES_LOG_FIELDS({"k", "v"}), "telling %d", i);
        tell_to_exit(pids[i], es_am_normal);
        es_sleep(7);
    }
    written();
    EXPECT(has("\"ts\":\"2026-01-01T00:00:01."));
    EXPECT(times("telling") == 3);
    for (char *at = content; (at = strstr(at, "<0.1."));
         at++) /* the process's number grows from world to world */
        memset(at, '-', strcspn(at, ">"));
    close_file();
}

/* A thread that was joined stays in /proc for a moment, with the kernel's flag for one that exits. */
static bool is_running(pid_t tid)
{
    enum { EXITING = 4 };
    const struct procfs_stat about = procfs_stat_of(tid);
    return about.state && !(about.flags & EXITING);
}

static int threads_now(void)
{
    int count = 0;
    DIR *threads = opendir("/proc/self/task");
    for (pid_t tid; (tid = procfs_next_id(threads));)
        count += is_running(tid);
    assert_true(count > 0);
    return count;
}

TEST(test_in_a_simulated_world_the_same_lines_come_at_the_same_times_without_a_thread)
{
    static char first[sizeof content];
    play_simulated(speaks, 1);
    memcpy(first, content, sizeof first);
    int before = threads_now();
    play_simulated(speaks, 1);
    assert_int_equal(threads_now(), before);
    assert_string_equal(first, content);
}

/* ------------------------------------------------------------ lines at the end of a program */

/* Runs `body` in a child process, and reads its stderr until it ends. */
static void told_by_child(void (*body)(void))
{
    const pid_t child = os_process_capture(content, sizeof content);
    if (child == 0) {
        dup2(open("/dev/null", O_WRONLY | O_CLOEXEC), STDOUT_FILENO); /* cmocka's last lines */
        (void)es_log_add_descriptor("again", ES_LOG_DEBUG, ES_LOG_TEXT, STDERR_FILENO);
        body();
        _exit(99);
    }
    os_process_wait(child);
}

static void exits_normally(void)
{
    for (int i = 0; i < 100; i++)
        es_log(ES_LOG_NOTICE, "line %d", i);
    exit(0);
}

static void halts(void)
{
    for (int i = 0; i < 100; i++)
        es_log(ES_LOG_NOTICE, "line %d", i);
    es_halt(0);
}

static void aborts(void)
{
    for (int i = 0; i < 100; i++)
        es_log(ES_LOG_NOTICE, "line %d", i);
    setenv("ES_DUMP", "0", 1);
    (void)es_node_start(NULL);
    *(volatile int *)NULL = 1;
}

TEST(test_what_was_said_is_written_when_the_program_ends)
{
    void (*const ends[])(void) = {exits_normally, halts, aborts};
    for (int i = 0; i < 3; i++) {
        told_by_child(ends[i]);
        assert_int_equal(times("NTC line "), 100);
        assert_non_null(strstr(content, "line 99\n"));
    }
}

int main(void)
{
    es_log_remove_handler("default");
    return run_all_tests(NULL, NULL);
}
