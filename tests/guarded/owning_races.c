/* owning_races.c - the lists of a process with .owns_allocations stay whole beside other threads, kills and fork(). */
#include <engset.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/wait.h>
#include "bounds.h"
#include "descriptors.h"
#include "owning_story.h"

enum { BATCH = 2000 };

static void *blocks[BATCH];
static _Atomic(bool) is_running, must_stop;

/* ---- another thread changes the list ---- */

static void *thread_resizes(void *unused)
{
    for (is_running = true; !must_stop;)
        blocks[0] = realloc(blocks[0], 1);
    free(blocks[0]);
    return unused;
}

static void beside_a_thread(void (*function)(void))
{
    pthread_t thread;
    is_running = must_stop = false;
    blocks[0] = malloc(1);
    EXPECT_INT(pthread_create(&thread, NULL, thread_resizes, NULL), 0);
    REPEAT_UNTIL(is_running, es_sleep(1));
    function();
    must_stop = true;
    pthread_join(thread, NULL);
}

/* Both threads add and remove at the end of the list. A block that drops out of it is not released. */
static void allocates(void)
{
    for (int i = 1; i < BATCH; i++) {
        for (int round = 0; round < 25; round++)
            free(blocks[i] = malloc(1));
        blocks[i] = malloc(1);
    }
}

static void allocates_beside_a_thread(void)
{
    beside_a_thread(allocates);
}

REAL_STORY(a_thread_may_resize_a_block_while_its_owner_allocates, 1, "")
{
    int kept_count = 0;
    run(allocates_beside_a_thread);
    for (int i = BATCH / 2; i < BATCH; i++)
        kept_count += !is_released(blocks[i]);
    EXPECT_INT(kept_count, 0);
}

/* ---- fork() ---- */

static void forks(void)
{
    blocks[1] = malloc(1);
    for (int i = 0; i < 30 && !story_notes.failures; i++) {
        int status = 0;
        const pid_t child = fork();
        if (child == 0) {
            alarm((unsigned)(patience_ms() / 1000));
            free(blocks[1]);
            _exit(0);
        }
        while (waitpid(child, &status, 0) < 0 && errno == EINTR)
            continue;
        EXPECT_INT(status, 0);
    }
}

static void forks_beside_a_thread(void)
{
    beside_a_thread(forks);
}

REAL_STORY(a_child_of_fork_may_free_a_block_whose_list_was_locked, 1, "")
{
    run(forks_beside_a_thread);
}

/* ---- kills ---- */

static void kill_at_random_points(void (*function)(void))
{
    for (int i = 0; i < 20; i++) {
        is_running = false;
        const es_pid pid = start(function);
        REPEAT_UNTIL(is_running, es_sleep(1));
        es_send_exit(pid, es_am_kill);
        if (!EXPECT_GONE(pid))
            return;
    }
}

static void opens_for_ever(void)
{
    for (;; is_running = true)
        close(open("/dev/null", O_RDONLY));
}

REAL_STORY(no_kill_comes_between_an_open_and_its_owner, 1, "")
{
    const int before = descriptors_open();
    kill_at_random_points(opens_for_ever);
    REPEAT_UNTIL(descriptors_open() <= before, es_sleep(1)); /* a stranded process ends late */
}

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static void opens_under_a_lock(void)
{
    pthread_mutex_lock(&mutex);
    for (is_running = true; !must_stop;)
        close(open("/dev/null", O_RDONLY));
    pthread_mutex_unlock(&mutex);
    es_sleep(ES_INFINITY);
}

REAL_STORY(an_open_under_a_lock_does_not_deliver_a_kill, 1, "")
{
    is_running = must_stop = false;
    const es_pid pid = start(opens_under_a_lock);
    REPEAT_UNTIL(is_running, es_sleep(1));
    const int64_t grace_end_ns = es_deadline_in_ms(1000);
    es_send_exit(pid, es_am_kill);
    es_sleep(200); /* the watchdog signals it after 10 ms. If it comes later, this proves less. */
    must_stop = true;
    EXPECT_GONE(pid);
    if (es_now_ns() >= grace_end_ns) /* the machine has stalled, and the kill no longer had to wait */
        return;
    EXPECT_INT(pthread_mutex_trylock(&mutex), 0);
    pthread_mutex_unlock(&mutex);
}

static void allocates_for_ever(void)
{
    for (void *block = malloc(1);; is_running = true)
        block = realloc(block, 1);
}

REAL_STORY(no_kill_leaves_a_list_locked, 1, "")
{
    kill_at_random_points(allocates_for_ever);
}

/* ---- the node stops ---- */

static int gate[2];
static _Atomic(bool) has_allocated;

static void allocates_after_a_blocked_call(void)
{
    unnamed_insist(gate[0], &is_running);
    free(blocks[0] = malloc(1));
    has_allocated = true;
}

static void strand_an_owner(void)
{
    is_running = false;
    const es_pid pid = start(allocates_after_a_blocked_call);
    REPEAT_UNTIL(is_running, es_sleep(1));
    es_send_exit(pid, es_am_kill);
    EXPECT_GONE(pid);
}

/* Its thread stays for good, so this test comes last. */
TEST(a_stranded_owner_may_allocate_after_its_node_has_stopped)
{
    assert_int_equal(pipe(gate), 0);
    play_real(strand_an_owner);
    close(gate[1]);
    for (int ms = 0; !has_allocated && ms < STORY_PATIENCE_MS; ms++)
        usleep(1000);
    assert_true(has_allocated);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
