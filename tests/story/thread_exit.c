/* thread_exit.c - pthread_exit() in a process ends the process, as a return does, and the thread goes on
 * to serve other processes. */
#include <dlfcn.h>
#include <pthread.h>
#include <threads.h>
#include <engset.h>
#include "last_run.h"
#include "platform/sanitize.h"
#include "story.h"

static _Atomic(int) notes; /* one digit for each handler that ran, in their order */

static void note(void *digit)
{
    notes = notes * 10 + (int)(intptr_t)digit;
}

static void *const one = (void *)1, *const two = (void *)2, *const three = (void *)3, *const four = (void *)4;

/* ---- links and monitors ---- */

static void exits_its_thread(void)
{
    pthread_exit(one);
}

static void exits_its_thread_as_c_does(void)
{
    thrd_exit(7);
}

static void exits_while_pinned(void)
{
    es_pin();
    pthread_exit(NULL);
}

static es_next exits_at_a_message(void *unused, es_term message)
{
    (void)unused, (void)message;
    pthread_exit(NULL);
}

static void exits_without_a_stack(void)
{
    es_send(es_self(), go);
    es_react(exits_at_a_message, NULL);
}

static void exits_on_a_big_stack(void)
{
    es_on_big_stack(1 << 20, es_pthread_exit, NULL);
}

static void is_told(void (*body)(void))
{
    es_ref ref;
    es_pid pid = es_spawn_opt(ES_WITH(.monitor = &ref, .link = true), body);
    EXPECT(got_down(ref, pid, es_am_normal));
    EXPECT(got_exit(pid, es_am_normal));
}

STORY(links_and_monitors_are_told_of_pthread_exit, "")
{
    es_trap_exit(true);
    for (int i = 0; i < 10; i++) { /* more processes than threads */
        is_told(exits_its_thread);
        is_told(exits_its_thread_as_c_does);
        is_told(exits_while_pinned);
        is_told(exits_without_a_stack);
        is_told(exits_on_a_big_stack);
    }
}

/* ---- handlers ---- */

static void leaves_two_blocks(void)
{
    es_defer(note, four);
    pthread_cleanup_push(note, three);
    es_defer(note, two);
    pthread_cleanup_push(note, one);
    es_yield(); /* the process may change its thread here */
    pthread_exit(NULL);
    pthread_cleanup_pop(0);
    pthread_cleanup_pop(0);
}

static void comes_to_the_end_of_its_blocks(void)
{
    pthread_cleanup_push(note, three);
    pthread_cleanup_push(note, two);
    es_yield();
    pthread_cleanup_pop(1);
    pthread_cleanup_pop(0);
}

static void sleeps(void *unused)
{
    (void)unused;
    es_sleep(1);
}

static void waits_in_a_handler(void)
{
    pthread_cleanup_push(note, two);
    pthread_cleanup_push(sleeps, NULL);
    pthread_exit(NULL);
    pthread_cleanup_pop(0);
    pthread_cleanup_pop(0);
}

static void exits_by_itself(void)
{
    es_defer(note, two);
    pthread_cleanup_push(note, one);
    es_exit(go);
    pthread_cleanup_pop(0);
}

static int notes_of(void (*body)(void), es_atom reason)
{
    es_ref ref;
    notes = 0;
    es_pid pid = es_spawn_monitor(&ref, body);
    EXPECT(got_down(ref, pid, reason));
    return notes;
}

STORY(handlers_run_at_pthread_exit_from_the_inside, "")
{
    EXPECT(notes_of(leaves_two_blocks, es_am_normal) == 1234);
    EXPECT(notes_of(comes_to_the_end_of_its_blocks, es_am_normal) == 2);
    EXPECT(notes_of(waits_in_a_handler, es_am_normal) == 2);
    EXPECT(notes_of(exits_by_itself, go) == 2);
}

/* ---- outside of a process's own code ---- */

static void *ends_a_thread(void *unused)
{
    pthread_cleanup_push(note, two);
    pthread_cleanup_push(note, one);
    pthread_exit(three);
    pthread_cleanup_pop(0);
    pthread_cleanup_pop(0);
    return unused;
}

TEST(test_a_thread_that_is_no_process_exits_as_usual)
{
    pthread_t thread;
    void *result;
    notes = 0;
    assert_int_equal(pthread_create(&thread, NULL, ends_a_thread, NULL), 0);
    assert_int_equal(pthread_join(thread, &result), 0);
    assert_ptr_equal(result, three);
    assert_int_equal(notes, 12);
}

static void first_exits_its_thread(void *unused)
{
    (void)unused;
    pthread_exit(NULL);
}

TEST(test_the_node_ends_in_order_with_its_first_process)
{
    assert_int_equal(es_run(first_exits_its_thread, NULL, &(es_options){.schedulers = 2}), 0);
}

/* This is how a library ends a thread that does not include engset.h. */
static void has_its_thread_ended(void)
{
    void (*ends_thread)(void *) = (void (*)(void *))dlsym(RTLD_DEFAULT, "pthread_exit");
    ends_thread(NULL);
}

TEST(test_a_library_that_exits_a_processs_thread_ends_the_node)
{
    if (ESI_ASAN || ESI_TSAN)
        skip_since("the sanitizers do not know the stack behind the jump");
    end_by(has_its_thread_ended);
    assert_node_ended_by(SIGABRT, "cause: pthread_exit() in a process");
    assert_has(outcome.dump, "label crasher");
}

static _Atomic(bool) is_spinning;

static void *spins_until_cancelled(void *unused)
{
    pthread_cleanup_push(note, one);
    pthread_setcanceltype(PTHREAD_CANCEL_ASYNCHRONOUS, NULL);
    for (is_spinning = true; is_spinning;)
        continue;
    pthread_cleanup_pop(0);
    return unused;
}

/* The compiler expects no exception in that loop. */
TEST(test_a_handler_runs_when_a_plain_thread_is_cancelled_anywhere)
{
    pthread_t thread;
    if (ESI_ASAN || ESI_TSAN)
        skip_since("the sanitizers do not support asynchronous cancellation");
    notes = 0;
    assert_int_equal(pthread_create(&thread, NULL, spins_until_cancelled, NULL), 0);
    while (!is_spinning)
        sched_yield();
    assert_int_equal(pthread_cancel(thread), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(notes, 1);
}

#ifdef __EXCEPTIONS
static void *exits_between_cleanups(void *unused)
{
    pthread_cleanup_push(note, three);
    es_defer(note, two);
    pthread_cleanup_push(note, one);
    pthread_exit(NULL);
    pthread_cleanup_pop(0);
    pthread_cleanup_pop(0);
    return unused;
}

TEST(test_a_plain_thread_runs_each_cleanup_of_a_frame_once)
{
    pthread_t thread;
    notes = 0;
    assert_int_equal(pthread_create(&thread, NULL, exits_between_cleanups, NULL), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(notes, 123);
}
#endif

int main(void)
{
    return run_all_tests(make_folder, remove_folder);
}
