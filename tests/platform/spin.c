/* spin.c - proves that a spin lock has one holder at a time, also with more threads than cores. */
#include "platform/spin.h"

#include <sched.h>
#include "case.h"

enum { THREADS = 8, ROUNDS = 50000 };

static struct esi_spin lock;
static volatile long count;

static void *counts(void *unused)
{
    (void)unused;
    for (int i = 0; i < ROUNDS; i++) {
        esi_spin_lock(&lock);
        long before = count;
        if (i % 1000 == 0)
            sched_yield(); /* the others meet a holder that does not run */
        count = before + 1;
        esi_spin_unlock(&lock);
    }
    return NULL;
}

TEST(test_threads_that_count_under_the_lock_lose_nothing)
{
    pthread_t threads[THREADS];
    esi_spin_init(&lock);
    for (int i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, counts, NULL), 0);
    for (int i = 0; i < THREADS; i++)
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    assert_int_equal(count, THREADS * ROUNDS);
}

TEST(test_a_held_lock_is_not_taken)
{
    esi_spin_init(&lock);
    assert_true(esi_spin_try(&lock));
    assert_false(esi_spin_try(&lock));
    esi_spin_unlock(&lock);
    assert_true(esi_spin_try(&lock));
    esi_spin_unlock(&lock);
}
