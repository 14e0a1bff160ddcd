/* library_callers.c - what a guarded program does about the libraries that its processes call. */
#include <engset.h>
#include <unistd.h>
#include "bounds.h"
#include "expect.h"
#include "library.h"

/* ---- es_contain() ---- */

static _Atomic(int) warning_count;

static es_err counts_warnings(const es_log_event *event, void *state)
{
    (void)state;
    warning_count += strstr(event->message, "the library imports pthread_mutex_lock()") != NULL;
    return ES_OK;
}

REAL_STORY(es_contain_warns_once_about_a_library_with_locks, 1, "")
{
    locking_lock();
    EXPECT_INT(es_log_add_handler("test", ES_LOG_NOTICE, counts_warnings, NULL), ES_OK);
    for (int i = 0; i < 2; i++)
        EXPECT_INT(es_contain("libguarded_locking.so"), ES_OK);
    EXPECT_INT(es_log_remove_handler("test"), ES_OK);
    EXPECT_INT(warning_count, 1);
}

/* ---- the node stops ---- */

static int gate[2];
static void *volatile block;
static _Atomic(bool) is_blocked, has_allocated;

static void allocates_after_a_blocked_call(void)
{
    library_insist(gate[0], &is_blocked);
    block = malloc(1);
    free(block);
    has_allocated = true;
}

static void strand_a_process(void)
{
    const es_pid pid = es_spawn_opt(ES_WITH(.counts_malloc = true), allocates_after_a_blocked_call);
    REPEAT_UNTIL(is_blocked, es_sleep(1));
    es_send_exit(pid, es_am_kill);
    EXPECT_GONE(pid);
}

/* Its thread stays for good, so this test comes last. */
TEST(a_stranded_process_may_allocate_after_its_node_has_stopped)
{
    assert_int_equal(pipe(gate), 0);
    play_real(strand_a_process);
    close(gate[1]);
    for (int ms = 0; !has_allocated && ms < STORY_PATIENCE_MS; ms++)
        usleep(1000);
    assert_true(has_allocated);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
