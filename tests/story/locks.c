/* locks.c - to whom an es_mutex goes, and whom it tells of a holder that ended. */
#include <engset.h>
#include "ending.h"
#include "quiet.h"

ES_ATOMS(r);

static es_mutex locks[2];
static char ran[16]; /* a letter for each process that had the lock */

static void notes_under_the_lock(char *letter)
{
    EXPECT(es_mutex_lock(&locks[0]) == ES_OK);
    ran[strlen(ran)] = *letter;
    EXPECT(es_mutex_unlock(&locks[0]) == ES_OK);
}

SHORT_STORY(a_lock_goes_to_the_longest_waiter_whichever_waiter_ends)
{
    static char letters[] = "abcd";
    static const char *const orders[] = {"bcd", "acd", "abd"};
    for (int ends = 0; ends < 3; ends++) {
        es_pid pids[4];
        EXPECT(es_mutex_lock(&locks[0]) == ES_OK);
        for (int i = 0; i < 4; i++) {
            if (i == 3)
                es_send_exit(pids[ends], r);
            let_all_run();
            pids[i] = es_spawn(notes_under_the_lock, &letters[i]);
            let_all_run();
        }
        EXPECT(es_mutex_unlock(&locks[0]) == ES_OK);
        let_all_run();
        EXPECT(strcmp(ran, orders[ends]) == 0);
        memset(ran, 0, sizeof ran);
    }
}

static void leaves_one_of_two_locked(void)
{
    EXPECT(es_mutex_lock(&locks[0]) == ES_OK && es_mutex_unlock(&locks[1]) == ES_EINVAL);
    EXPECT(es_mutex_lock(&locks[1]) == ES_OK && es_mutex_unlock(&locks[0]) == ES_OK);
}

SHORT_STORY(of_two_locks_only_the_one_that_was_held_at_the_end_tells_of_it_once)
{
    EXPECT_END("normal", leaves_one_of_two_locked);
    for (int i = 0; i < 4; i++) {
        EXPECT(es_mutex_lock(&locks[i % 2]) == (i == 1 ? ES_ECLOSED : ES_OK));
        EXPECT(es_mutex_unlock(&locks[i % 2]) == ES_OK);
    }
}

SHORT_STORY(a_waiter_that_ends_as_it_gets_the_lock_has_not_touched_the_data)
{
    EXPECT(es_mutex_lock(&locks[0]) == ES_OK);
    es_pid p = es_spawn(notes_under_the_lock, (char *)"a");
    let_all_run();
    es_send_exit(p, r);
    EXPECT(es_mutex_unlock(&locks[0]) == ES_OK);
    EXPECT(es_mutex_lock(&locks[0]) == ES_OK && es_mutex_unlock(&locks[0]) == ES_OK);
    EXPECT(ran[0] == '\0');
}

static void locks_and_ends(void *unused)
{
    (void)unused;
    es_must(es_mutex_lock(&locks[0]));
}

CASE(a_thread_gets_the_errors_of_a_lock_as_a_process_does, 1, "")
{
    assert_int_equal(es_run_simulated(1, locks_and_ends, NULL, NULL, NULL), 0);
    assert_int_equal(es_mutex_unlock(&locks[0]), ES_EINVAL);
    assert_int_equal(es_mutex_lock(&locks[0]), ES_ECLOSED);
    assert_int_equal(es_mutex_lock(&locks[0]), ES_EDEADLK);
    assert_int_equal(es_mutex_unlock(&locks[0]), ES_OK);
    assert_int_equal(es_mutex_lock(&locks[0]), ES_OK);
    assert_int_equal(es_mutex_unlock(&locks[0]), ES_OK);
}

static _Atomic(bool) is_held;

/* Holds the lock until the test's thread waits for it. */
static void holds_until_one_waits(es_term unlocks)
{
    es_must(es_mutex_lock(&locks[0]));
    is_held = true;
    while (!__atomic_load_n(&locks[0].waiters, __ATOMIC_RELAXED))
        es_sleep(1);
    if (es_match(unlocks, 1))
        es_mutex_unlock(&locks[0]);
}

CASE(a_thread_that_waits_gets_the_lock_from_a_process_that_unlocks_or_ends, 1, "")
{
    assert_int_equal(es_node_start(&(es_options){.schedulers = 1}), ES_OK);
    for (int unlocks = 0; unlocks < 2; unlocks++) {
        is_held = false;
        es_spawn(holds_until_one_waits, unlocks);
        while (!is_held)
            es_sleep(1);
        assert_int_equal(es_mutex_lock(&locks[0]), unlocks ? ES_OK : ES_ECLOSED);
        assert_int_equal(es_mutex_unlock(&locks[0]), ES_OK);
    }
    assert_int_equal(es_node_stop(ES_INFINITY), ES_OK);
}

int main(void)
{
    setenv("ES_REPORTS", "0", 1); /* the places in reports take long to find */
    be_quiet();
    return run_all_tests(NULL, NULL);
}
