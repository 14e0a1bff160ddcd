/* logger_first.c - the first use of the log in a program, before any line was written. Each test runs in an OS
 * process of its own. */
#include <engset.h>
#include <fcntl.h>
#include "os_process.h"

static void ensure(bool holds, const char *what)
{
    if (!holds)
        dprintf(STDERR_FILENO, "%s\n", what);
}
#define ENSURE(condition) ensure((condition), #condition)

static int evaluated;

static int argument(void)
{
    return ++evaluated;
}

static void logs_below_the_level(void)
{
    errno = 0;
    ENSURE(!es_log_is_on(ES_LOG_DEBUG));
    es_log(ES_LOG_INFO, "%d", argument());
    ENSURE(evaluated == 0);
    ENSURE(errno == 0);
}

static void sets_the_level(void)
{
    setenv("ES_LOG_LEVEL", "error", 1);
    ENSURE(es_log_set_level(ES_LOG_INFO) == ES_LOG_ERROR);
    ENSURE(es_log_set_level(ES_LOG_INFO) == ES_LOG_INFO);
}

/* The lines of the parent wait in a pipe that no process reads. */
static void waits_for_its_own_lines(void)
{
    int ends[2];
    char said[200];
    ENSURE(pipe2(ends, O_CLOEXEC) == 0 && es_log_remove_handler("default") == ES_OK);
    ENSURE(es_log_add_descriptor("pipe", ES_LOG_NOTICE, ES_LOG_TEXT, ends[1]) == ES_OK);
    for (int i = 0; i < 2000; i++)
        es_log(ES_LOG_NOTICE, "%0100d", i);
    pid_t child = fork();
    if (child == 0) {
        ENSURE(es_log_flush(100) == ES_OK);
        _exit(0);
    }
    ENSURE(waitpid(child, NULL, 0) == child);
    for (size_t got = 0; got < sizeof said;) { /* the handler may have written less until now */
        ssize_t more = read(ends[0], said + got, sizeof said - got);
        ENSURE(more > 0);
        got += (size_t)more;
    }
    _exit(0);
}

static void runs_well(void (*body)(void))
{
    char said[1000];
    int status = run_os_process(body, said, sizeof said);
    assert_string_equal(said, "");
    assert_int_equal(status, 0);
}

TEST(test_a_first_event_below_the_level_has_no_effect)
{
    runs_well(logs_below_the_level);
}

TEST(test_the_level_before_the_first_line_is_that_of_the_environment)
{
    runs_well(sets_the_level);
}

TEST(test_a_forked_child_does_not_wait_for_the_lines_of_its_parent)
{
    runs_well(waits_for_its_own_lines);
}

int main(void)
{
    unsetenv("ES_LOG_LEVEL");
    return run_all_tests(NULL, NULL);
}
