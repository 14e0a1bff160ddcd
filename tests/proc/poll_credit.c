/* poll_credit.c - proves when a scheduler reads the poller before it sleeps, and that it misses no wake-up. */
#include "proc/schedule/poll_credit.h"

#include <pthread.h>
#include <semaphore.h>
#include <engset/receive.h>
#include "case.h"
#include "proc/schedule/worker.h"

enum { PROMPT_NS = 20000, LATE_NS = 200000 };

static int after_prompt_events(int credit, int count)
{
    for (int i = 0; i < count; i++)
        credit = esi_poll_credit_after(credit, 1, PROMPT_NS);
    return credit;
}

static void test_a_scheduler_spins_after_32_prompt_events(void **state)
{
    (void)state;
    assert_false(esi_poll_credit_allows_spin(after_prompt_events(0, 31)));
    assert_true(esi_poll_credit_allows_spin(after_prompt_events(0, 32)));
}

static void test_it_spins_in_vain_four_times_at_most(void **state)
{
    (void)state;
    for (int event_count = 0; event_count <= 1; event_count++) { /* soon without an event, or late */
        int credit = after_prompt_events(0, 100000), spins = 0;
        for (; esi_poll_credit_allows_spin(credit) && spins < 100; spins++)
            credit = esi_poll_credit_after(credit, event_count, event_count ? LATE_NS : PROMPT_NS);
        assert_int_equal(spins, 4);
    }
}

static void test_it_never_spins_if_one_event_in_twenty_is_late(void **state)
{
    (void)state;
    for (int i = 0, credit = 0; i < 1000; i++) {
        credit = after_prompt_events(credit, 19);
        assert_false(esi_poll_credit_allows_spin(credit));
        credit = esi_poll_credit_after(credit, 1, LATE_NS);
    }
}

/* ---- a node with one scheduler ---- */

static uint32_t polls;

static void run(void (*first)(void *))
{
    assert_int_equal(es_run(first, NULL, &(es_options){.schedulers = 1}), 0);
}

static void give_credit(void)
{
    esi_node.may_spin = true;
    esi_node.schedulers[0].poll_credit = ESI_POLL_CREDIT_MOST;
}

/* A wait without spinning reads the poller once or twice, and a read takes more than 20 ns. */
enum { POLLS_LEAST = 4, POLLS_MOST = ESI_POLL_PROMPT_NS / 20 };

static void sleeps_with_credit(void *unused)
{
    (void)unused;
    for (int i = 0; i < 200 && polls < POLLS_LEAST; i++) {
        const uint32_t before = esi_node.polls;
        give_credit();
        es_sleep(20);
        polls = esi_node.polls - before;
    }
}

static void test_a_spin_ends_long_before_a_timer_is_due(void **state)
{
    (void)state;
    run(sleeps_with_credit);
    assert_in_range(polls, POLLS_LEAST, POLLS_MOST);
}

enum { ROUNDS = 2000, PATIENCE_MS = 20000 };

static es_pid sleeper;
static sem_t is_asked;
static int answers;

static void *answers_from_a_thread(void *unused)
{
    for (int i = 0; i < ROUNDS; i++) {
        while (sem_wait(&is_asked) != 0) {
        }
        es_send(sleeper, i);
    }
    return unused;
}

static void asks_with_credit(void *unused)
{
    pthread_t thread;
    int64_t number;
    sleeper = es_self();
    if (pthread_create(&thread, NULL, answers_from_a_thread, unused) != 0)
        return;
    for (int i = 0; i < ROUNDS; i++) {
        const int64_t start_ns = es_now_ns();
        give_credit();
        sem_post(&is_asked);
        es_receive {
            es_case(&number)
                answers += es_now_ns() - start_ns < PATIENCE_MS * INT64_C(1000000);
            es_after(answers == i ? PATIENCE_MS : 0) {
            }
        }
    }
    pthread_join(thread, NULL);
}

static void test_a_spinning_scheduler_misses_no_message_of_a_thread(void **state)
{
    (void)state;
    assert_int_equal(sem_init(&is_asked, 0, 0), 0);
    run(asks_with_credit);
    assert_int_equal(answers, ROUNDS);
    sem_destroy(&is_asked);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_scheduler_spins_after_32_prompt_events),
        cmocka_unit_test(test_it_spins_in_vain_four_times_at_most),
        cmocka_unit_test(test_it_never_spins_if_one_event_in_twenty_is_late),
        cmocka_unit_test(test_a_spin_ends_long_before_a_timer_is_due),
        cmocka_unit_test(test_a_spinning_scheduler_misses_no_message_of_a_thread),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
