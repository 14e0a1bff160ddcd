/* kills.c - proves that a kill waits for a safe point, and what remains if none comes. */
#include <locale.h>
#include "boundary.h"
#include "bounds.h"
#include "expect.h"
#include "library.h"
#include "needs.h"

/* The second is the documented number of stacks. */
enum { KILL_COUNT = 5, ABANDONED_MAX = 1024, PATTERN = 0x5eed };

static void (*_Atomic step)(void); /* what the victim does under its lock, or in its callback */
static _Atomic(int) has_begun, is_inside, is_signalled;
static pthread_mutex_t outer = PTHREAD_MUTEX_INITIALIZER, inner = PTHREAD_MUTEX_INITIALIZER;

static void play_with_interrupts(void (*body)(void))
{
    if (ESI_TSAN)
        skip_since("ThreadSanitizer delays signals, and defines the functions of pthreads in the program");
    play_real(body);
}
#define INTERRUPT_STORY(name, ids) STORY_WITH(name, 1, ids, play_with_interrupts)

static void computes(void)
{
    for (volatile int i = 0; i < 100000; i++)
        continue;
}

static void computes_forever(void)
{
    for (;;)
        computes();
}

static void sends(void)
{
    for (int i = 0; i < 100; i++)
        es_send(es_self(), message);
}

static void yields(void)
{
    for (int i = 0; i < 10; i++)
        es_yield();
}

static void yields_forever(void)
{
    for (;;)
        es_yield();
}

static void critical_section(void)
{
    is_inside = true;
    has_begun = true;
    step();
    is_inside = false;
}

static void kill_in(void (*victim)(void), void (*its_step)(void))
{
    step = its_step;
    has_begun = is_signalled = false;
    es_ref monitor;
    const es_pid pid = es_spawn_monitor(&monitor, victim);
    REPEAT_UNTIL(has_begun, es_yield());
    es_send_exit(pid, exit_);
    es_send(pid, go);
    is_signalled = true;
    EXPECT(got_down(monitor, pid, exit_));
    EXPECT_SOON(node_info().stranded == 0);
}

/* ---- safe points ---- */

/* Nearly all of its time is under the lock. */
static void loops_under_locks(void)
{
    for (;;) {
        pthread_mutex_lock(&outer);
        pthread_mutex_lock(&inner);
        critical_section();
        pthread_mutex_unlock(&inner);
        pthread_mutex_unlock(&outer);
    }
}

static void expect_unlocked(pthread_mutex_t *mutex)
{
    if (EXPECT_INT(pthread_mutex_trylock(mutex), 0))
        pthread_mutex_unlock(mutex);
}

INTERRUPT_STORY(a_kill_takes_effect_at_the_last_unlock, "CRH-17")
{
    for (int i = 0; i < KILL_COUNT && !story_notes.failures; i++) {
        kill_in(loops_under_locks, computes);
        expect_unlocked(&outer);
    }
}

static void loops_around_a_lock(void)
{
    for (has_begun = true;;) {
        pthread_mutex_lock(&outer);
        pthread_mutex_unlock(&outer);
    }
}

INTERRUPT_STORY(no_kill_lands_between_a_lock_and_its_count, "CRH-17")
{
    for (int i = 0; i < 10 * KILL_COUNT && !story_notes.failures; i++) {
        kill_in(loops_around_a_lock, NULL);
        expect_unlocked(&outer);
    }
}

static void computes_between_callbacks(void)
{
    for (;;) {
        library_call(critical_section);
        computes();
    }
}

INTERRUPT_STORY(an_interrupt_lets_a_callback_return, "CRH-17")
{
    for (int i = 0; i < 2 * KILL_COUNT; i++) {
        kill_in(computes_between_callbacks, computes);
        EXPECT(!is_inside);
    }
}

static void sends_between_callbacks(void)
{
    for (;;) {
        library_call(critical_section);
        es_send(es_self(), message);
    }
}

STORY(a_callback_that_was_preempted_returns, "CRH-17")
{
    for (int i = 0; i < 2 * KILL_COUNT; i++) {
        kill_in(sends_between_callbacks, i % 2 ? sends : yields);
        EXPECT(!is_inside);
    }
}

static void loops_in_a_locking_library(void)
{
    for (;;)
        library_call_locked(critical_section);
}

INTERRUPT_STORY(an_overdue_kill_prefers_the_unlock_of_a_library, "")
{
    kill_in(loops_in_a_locking_library, computes);
    EXPECT(library_is_unlocked());
}

/* ---- no safe point ---- */

static void is_called_back(void)
{
    library_call(critical_section);
}

static void yields_until_the_signal(void)
{
    while (!is_signalled)
        es_yield();
    es_yield();
}

static void exits_after_a_callback(void)
{
    is_called_back();
    es_exit(es_am_normal);
}

STORY(a_deferred_kill_is_not_lost_when_the_process_exits_by_itself, "CRH-17")
{
    kill_in(is_called_back, yields_until_the_signal);
    kill_in(exits_after_a_callback, yields_until_the_signal);
}

static void receives_after_the_signal(void)
{
    yields_until_the_signal();
    EXPECT(!got(go));
}

STORY(a_deferred_kill_terminates_a_receive_before_any_message, "LNK-32 LNK-36")
{
    kill_in(is_called_back, receives_after_the_signal);
    EXPECT(is_inside);
}

STORY(a_callback_that_yields_forever_is_terminated, "CRH-17")
{
    kill_in(is_called_back, yields_forever);
}

static _Atomic(int) step_count;

static void counts_forever(void)
{
    for (;; step_count++)
        es_yield();
}

static void kills_a_callback_and_runs_beside_it(void)
{
    step = counts_forever;
    es_ref monitor;
    const es_pid pid = es_spawn_monitor(&monitor, is_called_back);
    REPEAT_UNTIL(step_count > 0, es_yield());
    es_send_exit(pid, exit_);
    const int before = step_count;
    REPEAT_UNTIL(step_count > before, es_yield());
    EXPECT(es_process_info(pid, &(es_info){0}));
    EXPECT(got_down(monitor, pid, exit_));
}

TEST(a_deferred_kill_does_not_stall_a_node_in_a_foreign_loop)
{
    story_begin(kills_a_callback_and_runs_beside_it);
    assert_int_equal(es_node_start(&(es_options){.is_driven = true}), ES_OK);
    es_spawn(story_first, (void *)NULL);
    while (!story_notes.is_told)
        es_loop_step(0);
    es_node_stop(STORY_PATIENCE_MS);
    story_check(0, "driven node", 0);
}

static void holds_a_lock(void)
{
    static pthread_mutex_t lost = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&lost);
    critical_section();
}

static void holds_another_lock(void)
{
    static pthread_mutex_t lost = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&lost);
    critical_section();
}

INTERRUPT_STORY(an_endless_loop_is_interrupted_after_the_grace_period, "PRC-26 CRH-17")
{
    kill_in(holds_a_lock, computes_forever);
    kill_in(is_called_back, computes_forever);
    kill_in(holds_another_lock, yields_forever);
}

/* ---- what remains ---- */

static locale_t library_locale;

static void has_a_library_locale(void)
{
    library_call_in_locale(library_locale, critical_section);
}

static void has_the_global_locale(void)
{
    EXPECT(uselocale((locale_t)0) == LC_GLOBAL_LOCALE);
}

/* A simulated world has one thread, which cannot retire. */
STORY(no_process_inherits_the_locale_of_a_killed_one, "")
{
    library_locale = newlocale(LC_ALL_MASK, "C", (locale_t)0);
    kill_in(has_a_library_locale, waits);
    EXPECT(ends_with(has_the_global_locale, es_am_normal));
    freelocale(library_locale);
}

static volatile int *_Atomic published;
static void (*_Atomic ending)(void);

/* AddressSanitizer might keep the variable outside the stack. */
static __attribute__((no_sanitize("address"))) void publishes_a_variable(void)
{
    volatile int variable = PATTERN;
    published = &variable;
    ending();
    published = NULL;
}

static void exits_normally(void)
{
    es_exit(es_am_normal);
}

static void aborts(void)
{
    abort();
}

static void waits_for_a_kill(void)
{
    es_spawn_link(exits, ES_T(exit_));
    waits();
}

static void overwrites_its_stack(void)
{
    volatile char bytes[8 << 10];
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = 0;
}

static volatile int *stack_abandon(void (*how)(void))
{
    step = publishes_a_variable;
    ending = how;
    EXPECT(ends_with(is_called_back, ES_ANY));
    EXPECT(ends_with(overwrites_its_stack, es_am_normal));
    return published;
}

STORY(a_stack_that_is_abandoned_below_a_library_stays_intact, "CRH-18")
{
    void (*const endings[])(void) = {exits_normally, aborts, faults, waits_for_a_kill};
    for (size_t i = 0; i < COUNT_OF(endings); i++)
        EXPECT_INT(*stack_abandon(endings[i]), PATTERN);
}

static void play_with_many_stacks(void (*body)(void))
{
    if (ESI_TSAN)
        skip_since("ThreadSanitizer needs too much memory for a thousand stacks");
    need_address_space();
    play_simulated(body, 1);
}

STORY_WITH(beyond_the_limit_abandoned_stacks_are_reused, 1, "CRH-18", play_with_many_stacks)
{
    const volatile int *first = stack_abandon(exits_normally);
    int count = 1;
    while (count < 2 * ABANDONED_MAX && stack_abandon(exits_normally) != first)
        count++;
    EXPECT_COMPARE(count, >, ABANDONED_MAX);
    EXPECT_COMPARE(count, <, 2 * ABANDONED_MAX);
}
