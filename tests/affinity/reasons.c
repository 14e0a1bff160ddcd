/* reasons.c - proves that a process has its thread to itself for each reason, and for no other (RES-11). */
#include <ctype.h>
#include <locale.h>
#include <spawn.h>
#include <stdio.h>
#include "../boundary/plain.h"
#include <sys/prctl.h>
#include <sys/wait.h>
#include "affinity.h"

enum { CROWD = 12 };

static library_call_function *call;

static void expect_a_thread_each(void (*function)(void))
{
    const struct crowd crowd = crowd_start(CROWD, function);
    EXPECT_DEDICATED(CROWD);
    crowd_finish(crowd);
    EXPECT_DEDICATED(0);
}

/* ---- the reasons ---- */

SERIAL_STORY(a_pinned_process_has_its_thread_to_itself)
{
    expect_a_thread_each(waits_pinned);
}

static void waits_in_blocking(void)
{
    ES_BLOCKING {
        waits_with_own_thread();
    }
}

NODE_STORY(es_blocking_needs_no_spare_thread, .schedulers = 1, .spare_thread_limit = 1)
{
    expect_a_thread_each(waits_in_blocking);
}

static void waits_with_lock(void)
{
    pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&mutex);
    waits_with_own_thread();
    pthread_mutex_unlock(&mutex);
}

PTHREAD_STORY(the_holder_of_a_lock_has_its_thread_to_itself)
{
    expect_a_thread_each(waits_with_lock);
}

static pthread_mutex_t recursive = PTHREAD_RECURSIVE_MUTEX_INITIALIZER_NP;

static es_next toggles_lock(void *state __attribute__((unused)), es_term text __attribute__((unused)))
{
    static bool is_locked;
    is_locked = !is_locked;
    EXPECT_INT(is_locked ? pthread_mutex_lock(&recursive) : pthread_mutex_unlock(&recursive), 0);
    return ES_CONTINUE;
}

static void reacts(void)
{
    es_react(toggles_lock, NULL);
}

PTHREAD_STORY(a_lock_that_is_held_between_two_handlers_excludes_other_processes)
{
    const es_pid pid = start_waiting(reacts);
    es_send(pid, go);
    EXPECT_DEDICATED(1);
    EXPECT_INT(pthread_mutex_trylock(&recursive), EBUSY);
    es_send(pid, go);
    EXPECT_DEDICATED(0);
    EXPECT_INT(pthread_mutex_trylock(&recursive), 0);
    pthread_mutex_unlock(&recursive);
}

/* Takes the lock at {lock, From}, releases it at {unlock, From}, and keeps it at any other message. */
static es_next obeys(void *state __attribute__((unused)), es_term order)
{
    es_pid from;
    if (es_match(order, ES_TUPLE("lock", &from)))
        EXPECT_INT(pthread_mutex_lock(&recursive), 0);
    else if (es_match(order, ES_TUPLE("unlock", &from)))
        EXPECT_INT(pthread_mutex_unlock(&recursive), 0);
    else
        EXPECT(es_match(order, ES_TUPLE(ES_ANY, &from)));
    es_send(from, es_am_ok);
    return ES_CONTINUE;
}

static void reacts_to_orders(void)
{
    es_react(obeys, NULL);
}

static void order_and_wait(es_pid pid, const char *order)
{
    es_send(pid, ES_TUPLE(order, es_self()));
    EXPECT(got(es_am_ok));
    REPEAT_UNTIL(is_waiting(pid), es_sleep(1));
}

PTHREAD_STORY(the_holder_of_a_lock_keeps_its_thread_at_each_further_wait)
{
    const es_pid pid = start_waiting(reacts_to_orders);
    for (int round = 0; round < 2; round++) {
        order_and_wait(pid, "lock");
        for (int wait = 0; wait < 3; wait++) {
            order_and_wait(pid, "keep");
            EXPECT_DEDICATED(1);
            EXPECT_INT(pthread_mutex_trylock(&recursive), EBUSY);
        }
        order_and_wait(pid, "unlock");
        EXPECT_DEDICATED(0);
    }
}

static void waits_with_errno(void)
{
    EXPECT(plain_errno_pointer_is_right(waits_with_own_thread));
}

SERIAL_STORY(a_process_with_the_address_of_errno_has_its_thread_to_itself)
{
    expect_a_thread_each(waits_with_errno);
}

static void waits_below_library(void)
{
    EXPECT(call((long)es_self().id, waits_for_go));
}

SERIAL_STORY(a_callback_of_a_library_with_thread_state_has_its_thread_to_itself)
{
    static const char *const variants[] = {"errno", "key", "global_dynamic", "initial_exec"};
    for (size_t i = 0; i < COUNT_OF(variants); i++) {
        void *library = library_open(variants[i]);
        call = library_function(library);
        expect_a_thread_each(waits_below_library);
        dlclose(library);
    }
}

/* ---- no reason ---- */

static void expect_no_thread_each(void (*function)(void))
{
    const struct crowd crowd = crowd_start(rounds(100000), function);
    EXPECT_INT(node_info().dedicated_threads, 0);
    crowd_finish(crowd);
}

static void waits_below_stateless_library(void)
{
    call = library_function(library_open("stack"));
    expect_no_thread_each(waits_below_library);
}

SERIAL_STORY(a_callback_of_a_stateless_library_takes_no_thread)
{
    waits_below_stateless_library();
}

SERIAL_STORY(it_takes_none_either_while_each_wait_unwinds)
{
    void *library = library_open("initial_exec");
    library_function(library);
    waits_below_stateless_library();
    dlclose(library);
}

static void returns_from_library_and_waits(void)
{
    EXPECT(call(1, returns));
    waits_for_go();
}

SERIAL_STORY(a_library_that_has_returned_takes_no_thread)
{
    static const char *const variants[] = {"errno", "key", "initial_exec"};
    for (size_t i = 0; i < COUNT_OF(variants); i++) {
        void *library = library_open(variants[i]);
        call = library_function(library);
        expect_no_thread_each(returns_from_library_and_waits);
        dlclose(library);
    }
}

/* ---- ctype.h ---- */

static void waits_between_digits(void)
{
    const unsigned short **volatile cell = __ctype_b_loc();
    waits_for_go();
    EXPECT((*cell)['7'] & _ISdigit);
}

SERIAL_STORY(isdigit_around_a_wait_takes_no_thread)
{
    expect_no_thread_each(waits_between_digits);
}

static locale_t other_locale;

static void uses_locale_on_big_stack(void *locale)
{
    uselocale(locale);
}

static void changes_its_locale(void)
{
    const unsigned short **volatile classes = __ctype_b_loc();
    const int32_t **volatile lower = __ctype_tolower_loc();
    const unsigned short *before = *classes;
    uselocale(other_locale);
    waits_for_go();
    EXPECT(*classes == other_locale->__ctype_b);
    EXPECT(*lower == other_locale->__ctype_tolower);
    EXPECT_INT(es_on_big_stack(1 << 20, uses_locale_on_big_stack, LC_GLOBAL_LOCALE), ES_OK);
    EXPECT(*classes == before);
}

/* The pinned processes take the caller's thread, and later give it another. */
static void migrates(void)
{
    crowd_finish(crowd_start(2, waits_pinned));
}

PTHREAD_STORY(the_tables_of_ctype_follow_the_locale_of_each_process_and_the_global_one)
{
    const unsigned short **volatile classes = __ctype_b_loc();
    const unsigned short *before = *classes;
    other_locale = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
    EXPECT(other_locale->__ctype_b != before);
    const struct crowd crowd = crowd_start(2, changes_its_locale);
    EXPECT(*classes == before);
    crowd_finish(crowd);

    migrates();
    setlocale(LC_CTYPE, "C.UTF-8");
    EXPECT(*classes == other_locale->__ctype_b);
    for (int i = 0; i < 4; i++) {
        const unsigned short **(*volatile locate)(void) = __ctype_b_loc;
        migrates();
        EXPECT(*locate() == other_locale->__ctype_b);
    }
    setlocale(LC_CTYPE, "C");
    freelocale(other_locale);
}

/* ---- kills ---- */

SERIAL_STORY(a_process_that_keeps_its_thread_can_be_inspected_and_killed)
{
    void (*const functions[])(void) = {waits_pinned, waits_in_blocking, waits_with_errno};
    for (size_t i = 0; i < COUNT_OF(functions); i++) {
        crowd_kill(crowd_start(CROWD, functions[i]));
        EXPECT_DEDICATED(0);
    }
}

static _Atomic(pid_t) locking_thread;

static void mutex_destroy(void *mutex)
{
    EXPECT_INT(gettid(), locking_thread);
    EXPECT_INT(pthread_mutex_unlock(mutex), 0);
}

static void owns_lock_and_waits(void)
{
    locking_thread = gettid();
    pthread_mutex_lock(&recursive);
    EXPECT_INT(es_own(&recursive, mutex_destroy), ES_OK);
    waits_for_go();
}

PTHREAD_STORY(a_holder_that_is_killed_runs_its_destructors_on_its_thread_which_then_exits)
{
    crowd_kill(crowd_start(1, owns_lock_and_waits));
    REPEAT_UNTIL(tgkill(getpid(), locking_thread, 0) != 0, es_sleep(1));
}

NODE_STORY(the_threads_exit_when_they_are_no_longer_needed, .schedulers = 2)
{
    crowd_finish(crowd_start(CROWD, waits_pinned));
    REPEAT_UNTIL(node_info().threads <= 4, es_sleep(10));
}

static pid_t child, forking_thread;

/* The child sleeps until its parent thread exits, or until a kill. */
static void forks_pinned(void)
{
    es_pin();
    child = fork();
    if (child == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        pause();
        _exit(0);
    }
    forking_thread = gettid();
    waits_for_go();
}

static void spawns_pinned(void)
{
    char name[] = "sleep", seconds[] = "1000";
    es_pin();
    if (posix_spawnp(&child, name, NULL, NULL, (char *[]){name, seconds, NULL}, environ) != 0)
        _exit(1); /* the caller would kill another pid */
    forking_thread = gettid();
    waits_for_go();
}

/* There are more parents than spare threads that stay anyway. */
static void expect_parent_thread_to_stay(void (*starts_child)(void))
{
    enum { PARENTS = 5 };
    struct crowd parents[PARENTS];
    pid_t children[PARENTS], threads[PARENTS];
    for (int i = 0; i < PARENTS; i++) {
        parents[i] = crowd_start(1, starts_child);
        children[i] = child;
        threads[i] = forking_thread;
    }
    const struct crowd others = crowd_start(CROWD, waits_pinned);
    for (int i = 0; i < PARENTS; i++)
        crowd_finish(parents[i]);
    crowd_finish(others);
    REPEAT_UNTIL(node_info().threads <= PARENTS + 1, es_sleep(10));
    for (int i = 0; i < PARENTS; i++) {
        EXPECT_INT(tgkill(getpid(), threads[i], 0), 0);
        EXPECT_INT(waitpid(children[i], NULL, WNOHANG), 0);
        kill(children[i], SIGKILL);
        EXPECT_INT(waitpid(children[i], NULL, 0), children[i]);
    }
}

SERIAL_STORY(but_a_thread_that_has_forked_stays)
{
    expect_parent_thread_to_stay(forks_pinned);
}

PTHREAD_STORY(so_does_one_that_has_called_posix_spawn)
{
    expect_parent_thread_to_stay(spawns_pinned);
}

static void reaps_a_child_pinned(void)
{
    es_pin();
    const pid_t pid = fork();
    if (pid == 0)
        _exit(0);
    EXPECT_INT(waitpid(pid, NULL, 0), pid);
    waits_for_go();
}

static void play_without_filter(void (*body)(void))
{
    if (prctl(PR_GET_SECCOMP, 0, 0, 0, 0) != 0)
        skip_since("under a system call filter the runtime does not ask for children");
    play_with_pthreads(body);
}

STORY_WITH(it_exits_when_its_children_are_gone, 1, "", play_without_filter)
{
    crowd_finish(crowd_start(CROWD, reaps_a_child_pinned));
    REPEAT_UNTIL(node_info().threads <= 3, es_sleep(10));
}

/* ---- streams. This test is the last: after it each wait of the program unwinds its stack ---- */

static ssize_t cookie_write(void *cookie __attribute__((unused)), const char *bytes __attribute__((unused)),
                            size_t size)
{
    waits_with_own_thread();
    return (ssize_t)size;
}

static void waits_in_stream(void)
{
    FILE *stream = fopencookie(NULL, "w", (cookie_io_functions_t){.write = cookie_write});
    fputc('x', stream);
    fflush(stream);
    fclose(stream);
}

PTHREAD_STORY(a_callback_of_a_stream_has_its_thread_to_itself)
{
    expect_a_thread_each(waits_in_stream);
}
