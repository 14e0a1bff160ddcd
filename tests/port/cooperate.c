/* cooperate.c - proves which libraries es_cooperate() takes, and in which thread they wait and go on. */
#include <dlfcn.h>
#include "asker.h"
#include "proc/fault/module_kind.h"
#include "proc/schedule/schedule.h"

/* ---- names ---- */

static void expect_refused(const char *name, es_err error, const char *words)
{
    assert_int_equal(es_cooperate(name), error);
    assert_true(detail_says(words));
}

TEST(test_what_cannot_cooperate_is_refused_with_the_cause)
{
    expect_refused(NULL, ES_EINVAL, "1 to 47 bytes");
    expect_refused("", ES_EINVAL, "1 to 47 bytes");
    expect_refused("libwaiting", ES_ENOTFOUND, "ldd(1)");
    expect_refused("libc", ES_EINVAL, "ES_BLOCKING");
    assert_non_null(dlopen("libssl.so.3", RTLD_NOW));
    expect_refused("libssl.so.3", ES_EINVAL, "OpenSSL");
    expect_refused("libcrypto", ES_EINVAL, "OpenSSL");
    assert_int_equal(es_cooperate("libwaiting_plain.so"), ES_OK);
    assert_true(esi_library_has_name("libldap-2.5.so.0", "libldap"));
    assert_false(esi_library_has_name("libcurl-gnutls.so.4", "libcurl"));
}

LIBRARY_STORY(a_named_library_waits_and_another_one_blocks)
{
    expect_it_waits(LIB.ask);
    expect_it_waits(LIB.ask_fortified);
    expect_it_blocks(library_unnamed()->ask);
}

static _Atomic(bool) has_others_run;

static void notes_that_it_runs(void)
{
    has_others_run = true;
}

/* Without a turn for others it would take the watchdog to let them run, and a second thread. */
LIBRARY_STORY(calls_that_never_have_to_wait_let_other_processes_run)
{
    char byte;
    pair_open();
    pair_answer();
    has_others_run = false;
    es_spawn(notes_that_it_runs);
    for (int i = 0; i < ESI_BUDGET / 5; i++)
        EXPECT(LIB.recv(pair[0], &byte, 1, MSG_PEEK) == 1);
    EXPECT(has_others_run);
}

/* ---- locks ---- */

static int asks_under_a_mutex(int fd)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&lock);
    EXPECT(pthread_mutex_trylock(&lock) == EBUSY);
    const int code = LIB.ask(fd);
    pthread_mutex_unlock(&lock);
    return code;
}

static int asks_under_the_second_of_two_locks(int fd)
{
    static pthread_rwlock_t first = PTHREAD_RWLOCK_INITIALIZER, second = PTHREAD_RWLOCK_INITIALIZER;
    pthread_rwlock_rdlock(&first);
    pthread_rwlock_wrlock(&second);
    pthread_rwlock_unlock(&first);
    const int code = LIB.ask(fd);
    pthread_rwlock_unlock(&second);
    return code;
}

static void asks_at_first_use(void)
{
    EXPECT(LIB.ask(pair[0]) == 0);
}

static int asks_once(int fd)
{
    (void)fd;
    pthread_once_t once = PTHREAD_ONCE_INIT;
    return pthread_once(&once, asks_at_first_use);
}

static int asks_under_the_mutex_of_another_library(int fd)
{
    return library_unnamed()->relay_under_lock(LIB.ask, fd);
}

static int asks_under_the_stream_lock_of_another_library(int fd)
{
    return library_unnamed()->relay_under_stream_lock(LIB.ask, fd);
}

static int asks_under_a_stream_lock(int fd)
{
    flockfile(stdin);
    EXPECT(ftrylockfile(stdin) == 0);
    funlockfile(stdin);
    const int code = LIB.ask(fd);
    funlockfile(stdin);
    return code;
}

static pthread_mutex_t robust_lock;

static void *locks_and_ends(void *lock)
{
    pthread_mutex_lock(lock);
    return NULL;
}

static void robust_lock_abandon(void)
{
    pthread_mutexattr_t attributes;
    pthread_t thread;
    pthread_mutexattr_init(&attributes);
    pthread_mutexattr_setrobust(&attributes, PTHREAD_MUTEX_ROBUST);
    pthread_mutex_init(&robust_lock, &attributes);
    EXPECT(pthread_create(&thread, NULL, locks_and_ends, &robust_lock) == 0);
    EXPECT(pthread_join(thread, NULL) == 0);
}

static int asks_under_a_mutex_whose_owner_has_ended(int fd)
{
    EXPECT(pthread_mutex_lock(&robust_lock) == EOWNERDEAD);
    pthread_mutex_consistent(&robust_lock);
    const int code = LIB.ask(fd);
    pthread_mutex_unlock(&robust_lock);
    return code;
}

static int asks_after_a_lock(int fd)
{
    flockfile(stdin);
    funlockfile(stdin);
    pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&lock);
    EXPECT(pthread_mutex_trylock(&lock) == EBUSY);
    pthread_mutex_unlock(&lock);
    return LIB.ask(fd);
}

LIBRARY_STORY(a_wait_blocks_the_thread_only_while_the_process_holds_a_lock)
{
    expect_it_blocks(LIB.ask_under_lock);
    if (!ESI_TSAN) { /* it defines these functions in the program, which then does not import them */
        expect_it_blocks(asks_under_a_mutex);
        expect_it_blocks(asks_under_the_second_of_two_locks);
        expect_it_blocks(asks_once);
        robust_lock_abandon();
        expect_it_blocks(asks_under_a_mutex_whose_owner_has_ended);
    }
    expect_it_blocks(asks_under_the_mutex_of_another_library);
    expect_it_blocks(asks_under_the_stream_lock_of_another_library);
    expect_it_blocks(asks_under_a_stream_lock);
    expect_it_waits(asks_after_a_lock);
}

static int asks_in_a_block(int fd)
{
    ES_BLOCKING {
        return LIB.ask(fd);
    }
}

LIBRARY_STORY(a_wait_in_a_blocking_section_blocks_its_thread)
{
    expect_it_blocks(asks_in_a_block);
}

enum { CALLERS = 8, CALLS = 10 };

static void asks_often_under_the_lock(void)
{
    for (int i = 0; i < CALLS; i++)
        EXPECT(LIB.ask_under_lock(pair[0]) == 0);
}

REAL_STORY(a_library_that_waits_under_its_own_mutex_finishes_all_its_calls, 1, "")
{
    es_pid callers[CALLERS];
    pair_open();
    for (int i = 0; i < CALLERS; i++)
        callers[i] = es_spawn(asks_often_under_the_lock);
    for (int i = 0; i < CALLERS * CALLS; i++) {
        es_sleep(1); /* the backend is slow */
        pair_answer();
    }
    for (int i = 0; i < CALLERS; i++)
        wait_for_end(callers[i]);
}

/* ---- shared threads ---- */

#define SHARING_STORY(name) STORY_WITH(name, 1, "", play_past_limit)

/* The asker and this process share a thread. This process then blocks it, until the asker has returned or waits
 * for that thread. */
static void block_the_thread_of_an_asker(int (*function)(int fd))
{
    KEEP_THREAD();
    asker_prepare(function);
    socket_limit(pair[0], SO_RCVTIMEO, 100);
    const es_pid pid = es_spawn(asks);
    while (!has_begun)
        es_yield();
    const struct esi_worker *worker = esi_worker_self();
    while (!has_returned && !atomic_load(&worker->pinned_count))
        usleep(1000);
    wait_for_end(pid);
    EXPECT(answer == EAGAIN);
}

/* On a loaded machine the watchdog may have parted the two before. */
static bool asker_moves(int (*function)(int fd))
{
    int own_thread;
    do {
        own_thread = gettid();
        block_the_thread_of_an_asker(function);
    } while (thread_before != own_thread);
    return thread_after != thread_before;
}

SHARING_STORY(beside_a_blocked_neighbour_a_timeout_is_in_the_errno_that_the_library_reads)
{
    EXPECT(!asker_moves(LIB.ask));
}

SHARING_STORY(a_library_with_thread_local_variables_stays_in_its_thread)
{
    expect_it_waits(library_local()->ask);
    EXPECT(!asker_moves(library_local()->ask));
}

static int asks_through_another_library(int fd)
{
    return library_unnamed()->relay(LIB.ask, fd);
}

SHARING_STORY(a_library_below_one_that_is_not_named_stays_in_its_thread)
{
    expect_it_waits(asks_through_another_library);
    EXPECT(!asker_moves(asks_through_another_library));
}

static void *asks_in_a_thread(void *unused)
{
    answer = LIB.ask(pair[0]);
    return unused;
}

LIBRARY_STORY(a_thread_outside_the_runtime_blocks)
{
    pthread_t thread;
    asker_prepare(NULL);
    socket_limit(pair[0], SO_RCVTIMEO, 5);
    EXPECT(pthread_create(&thread, NULL, asks_in_a_thread, NULL) == 0);
    EXPECT(pthread_join(thread, NULL) == 0);
    EXPECT(answer == EAGAIN);
}

SIMULATED_STORY(in_a_simulated_world_the_library_blocks_and_the_clock_stands_still, "")
{
    const int64_t before_ns = es_now_ns();
    EXPECT(LIB.usleep(2000) == 0);
    EXPECT(es_now_ns() - before_ns < 1000000);
}

int main(void)
{
    return run_all_tests(name_libraries, NULL);
}
