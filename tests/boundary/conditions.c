/* conditions.c - proves that a process may wait in libc for a neighbour that is bound to its thread. */
#include <semaphore.h>
#include <sys/eventfd.h>
#include "boundary.h"
#include "library.h"
#include "plain.h"

/* A waiter looks again after a second. If it needs that in many rounds, the story's patience ends. */
enum { ROUND_COUNT = 100, RACE_COUNT = 10000 };

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t condition = PTHREAD_COND_INITIALIZER;
static int token_count; /* guarded by the mutex */
static sem_t semaphore;
static int event_fd;

static void (*taking)(void), (*giving)(void);

static void stays_bound(void)
{
    EXPECT(plain_errno_pointer_is_right(waits_for_go));
}

static void gives(void)
{
    stays_bound();
    giving();
}

static void takes(void)
{
    for (int i = 0; i < ROUND_COUNT; i++) {
        es_send(start_waiting(gives), go);
        taking();
    }
}

static void expect_passed(void (*take)(void), void (*give)(void))
{
    taking = take;
    giving = give;
    EXPECT(ends_with(takes, es_am_normal));
}

/* ---- condition variables ---- */

static void condition_take(void)
{
    pthread_mutex_lock(&mutex);
    while (token_count == 0)
        EXPECT(pthread_cond_wait(&condition, &mutex) == 0);
    token_count--;
    pthread_mutex_unlock(&mutex);
}

static void condition_give(void)
{
    pthread_mutex_lock(&mutex);
    token_count++;
    pthread_cond_signal(&condition);
    pthread_mutex_unlock(&mutex);
}

PTHREAD_STORY(a_bound_neighbour_signals_a_condition_variable)
{
    expect_passed(condition_take, condition_give);
}

static _Atomic(int) waiter_count;

static void counts_and_takes(void)
{
    waiter_count++;
    condition_take();
}

static void broadcasts(void)
{
    for (int i = 0; i < ROUND_COUNT; i++) {
        waiter_count = 0;
        start_waiting(stays_bound);
        es_par {
            es_branch(counts_and_takes);
            es_branch(counts_and_takes);
            EXPECT_SOON(waiter_count == 2);
            pthread_mutex_lock(&mutex);
            token_count = 2;
            pthread_cond_broadcast(&condition);
            pthread_mutex_unlock(&mutex);
        }
    }
}

PTHREAD_STORY(a_broadcast_wakes_each_waiter)
{
    EXPECT(ends_with(broadcasts, es_am_normal));
}

static _Atomic(int) request_count;

static void *gives_on_request(void *unused)
{
    for (int i = 1; i <= RACE_COUNT; i++) {
        event_await(&request_count, i);
        condition_give();
    }
    return unused;
}

/* The thread wants the mutex already when the wait releases it. Only the delay shows a lost signal. */
static void requests_and_takes(void)
{
    enum { LOST_MS = 1000, LOST_MAX = 5 };
    int lost_count = 0;
    pthread_mutex_lock(&mutex);
    for (int i = 0; i < RACE_COUNT && lost_count < LOST_MAX; i++) {
        const int64_t lost_ns = es_deadline_in_ms(LOST_MS);
        event_post(&request_count);
        while (token_count == 0)
            pthread_cond_wait(&condition, &mutex);
        token_count--;
        if (es_now_ns() >= lost_ns)
            lost_count++;
    }
    pthread_mutex_unlock(&mutex);
    EXPECT(lost_count < LOST_MAX);
}

PTHREAD_STORY(a_signal_of_a_thread_at_the_start_of_the_wait_is_not_lost)
{
    pthread_t thread;
    EXPECT(pthread_create(&thread, NULL, gives_on_request, NULL) == 0);
    start_waiting(stays_bound);
    requests_and_takes();
    request_count = RACE_COUNT; /* the thread ends after a failure, too */
    event_post(&request_count);
    pthread_join(thread, NULL);
}

/* ---- other waits ---- */

static void semaphore_take(void)
{
    EXPECT(sem_wait(&semaphore) == 0);
}

static void semaphore_give(void)
{
    EXPECT(sem_post(&semaphore) == 0);
}

PTHREAD_STORY(a_bound_neighbour_posts_a_semaphore)
{
    sem_init(&semaphore, 0, 0);
    expect_passed(semaphore_take, semaphore_give);
}

static struct timespec time_soon(void)
{
    enum { NS_PER_S = 1000000000, SOON_NS = 5000000 };
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    const long sum_ns = now.tv_nsec + SOON_NS;
    return (struct timespec){now.tv_sec + sum_ns / NS_PER_S, sum_ns % NS_PER_S};
}

PTHREAD_STORY(a_timed_wait_beside_a_bound_neighbour_reports_its_timeout)
{
    start_waiting(stays_bound);
    struct timespec end = time_soon();
    int error = 0;
    pthread_mutex_lock(&mutex);
    while (error == 0)
        error = pthread_cond_timedwait(&condition, &mutex, &end);
    EXPECT(error == ETIMEDOUT);
    EXPECT(pthread_mutex_trylock(&mutex) == EBUSY);
    pthread_mutex_unlock(&mutex);

    sem_init(&semaphore, 0, 0);
    end = time_soon();
    EXPECT(sem_timedwait(&semaphore, &end) == -1);
    EXPECT(errno == ETIMEDOUT);
}

static void descriptor_take(void)
{
    uint64_t word;
    ES_BLOCKING {
        EXPECT(read(event_fd, &word, sizeof word) == sizeof word);
    }
}

static void descriptor_give(void)
{
    EXPECT(eventfd_write(event_fd, 1) == 0);
}

SERIAL_STORY(a_bound_neighbour_ends_a_read_in_a_blocking_section)
{
    event_fd = eventfd(0, EFD_CLOEXEC);
    expect_passed(descriptor_take, descriptor_give);
    close(event_fd);
}

static void callback_take(void)
{
    library_call(condition_take);
}

PTHREAD_STORY(a_callback_of_an_interpreter_waits_for_a_bound_neighbour)
{
    expect_passed(callback_take, condition_give);
}
