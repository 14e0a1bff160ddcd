/* poll_spin.c - proves when a scheduler reads the poller before it sleeps, and that it misses no wake-up. */
#include "proc/schedule/poll_spin.h"

#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/timerfd.h>
#include <unistd.h>
#include <engset/receive.h>
#include <engset/stream.h>
#include "base/random.h"
#include "case.h"
#include "proc/schedule/quiet.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/worker.h"

enum { US = 1000, WORK_NS = 5 * US, EVENTS = 100000 };

static struct esi_poll_spin spin;
static uint64_t now_ns;

static int set_up(void **state)
{
    (void)state;
    spin = (struct esi_poll_spin){0};
    now_ns = 0;
    return 0;
}

/* The scheduler works, and then waits. Returns whether it has spun. */
static bool wait_for(uint64_t wait_ns, int event_count)
{
    const bool spins = spin.is_on;
    const uint64_t since_ns = now_ns + WORK_NS;
    now_ns = since_ns + wait_ns;
    esi_poll_spin_note(&spin, event_count, since_ns, now_ns);
    return spins;
}

/* Returns the percentage of the waits that have spun, where each one brings one event. */
static int percent_spun(uint64_t with_sleep_ns, uint64_t with_spin_ns)
{
    int spun = 0;
    for (int i = 0; i < EVENTS; i++)
        spun += wait_for(spin.is_on ? with_spin_ns : with_sleep_ns, 1);
    return spun / (EVENTS / 100);
}

FIXTURE(set_up, NULL)

TEST(test_a_scheduler_spins_where_that_makes_the_events_come_sooner)
{
    assert_in_range(percent_spun(30 * US, 25 * US), 95, 99);
}

TEST(test_it_seldom_spins_for_a_sender_with_a_pace_of_its_own)
{
    assert_in_range(percent_spun(30 * US, 30 * US), 1, 2);
}

TEST(test_it_follows_a_change_of_the_traffic)
{
    percent_spun(60 * US, 40 * US);
    assert_in_range(percent_spun(10 * US, 10 * US), 1, 4);
    assert_in_range(percent_spun(60 * US, 40 * US), 90, 99);
}

TEST(test_it_seldom_spins_for_events_at_random_times)
{
    struct esi_random random;
    esi_random_seed(&random, 1);
    int spun = 0;
    for (int i = 0; i < EVENTS; i++) {
        uint64_t wait_ns = 0; /* 15 us on average */
        while (esi_random_below(&random, 16))
            wait_ns += US;
        spun += wait_for(wait_ns, 1);
    }
    assert_in_range(spun, 0, EVENTS / 10);
}

TEST(test_smaller_groups_of_the_same_events_are_no_gain)
{
    int spun = 0;
    for (int i = 0; i < EVENTS; i++)
        spun += spin.is_on ? wait_for(WORK_NS, 5) : wait_for(9 * WORK_NS, 25);
    assert_in_range(spun, 0, EVENTS / 10);
}

TEST(test_it_never_spins_for_events_that_come_late)
{
    for (int i = 0; i < EVENTS; i++)
        assert_false(wait_for(i % 10 ? 10 * US : ESI_POLL_SPIN_NS, 1));
}

TEST(test_it_spins_in_vain_four_times_at_most)
{
    for (int i = 0; i < ESI_POLL_ROUND_EVENTS; i++)
        wait_for(30 * US, 1);
    int spun = 0;
    for (int i = 0; i < 100; i++)
        spun += wait_for(US, 0);
    assert_int_equal(spun, 4);
}

/* ---- a node with one scheduler ---- */

static uint32_t polls;

static void run(void (*first)(void *))
{
    esi_trim_every_ns = 0; /* its timer would make up for a lost wake-up */
    assert_int_equal(es_run(first, NULL, &(es_options){.schedulers = 1}), 0);
}

/* With one scheduler no wait is noted, so this lasts. A process may touch its scheduler only in the runtime:
 * outside it, the watchdog may give the scheduler to another thread at any time. */
static void switch_spin_on(void)
{
    esi_enter();
    esi_node.schedulers[0].poll_spin.is_on = true;
    esi_leave();
}

static int noted[2]; /* events, without and with a second core */

static void waits_for_a_timer_descriptor(void *unused)
{
    (void)unused;
    const int fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
    for (int may_spin = 0; may_spin <= 1; may_spin++) {
        esi_enter();
        esi_node.may_spin = may_spin;
        esi_leave();
        for (int i = 0; i < (may_spin ? 200 : 5) && !noted[may_spin]; i++) {
            timerfd_settime(fd, 0, &(struct itimerspec){.it_value.tv_nsec = 2000000}, NULL);
            es_wait_fd(fd, POLLIN, ES_INFINITY);
            esi_enter();
            noted[may_spin] = esi_node.schedulers[0].poll_spin.events;
            esi_leave();
        }
    }
    close(fd);
}

FIXTURE(NULL, NULL)

TEST(test_events_are_noted_only_on_a_node_with_several_cores)
{
    run(waits_for_a_timer_descriptor);
    assert_int_equal(noted[0], 0);
    assert_int_equal(noted[1], 1);
}

/* A wait without spinning reads the poller once or twice, and a read takes more than 20 ns. */
enum { POLLS_LEAST = 4, POLLS_MOST = ESI_POLL_SPIN_NS / 20 };

static void sleeps_with_spin(void *unused)
{
    (void)unused;
    switch_spin_on();
    for (int i = 0; i < 200 && polls < POLLS_LEAST; i++) {
        const uint32_t before = esi_node.polls;
        es_sleep(20);
        polls = esi_node.polls - before;
    }
}

TEST(test_a_spin_ends_long_before_a_timer_is_due)
{
    run(sleeps_with_spin);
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

static void asks_with_spin(void *unused)
{
    pthread_t thread;
    int64_t number;
    sleeper = es_self();
    switch_spin_on();
    if (pthread_create(&thread, NULL, answers_from_a_thread, unused) != 0)
        return;
    for (int i = 0; i < ROUNDS; i++) {
        const int64_t start_ns = es_now_ns();
        sem_post(&is_asked);
        es_receive {
            es_case(&number)
                answers += es_now_ns() - start_ns < PATIENCE_MS / 2 * INT64_C(1000000);
            es_after(answers == i ? PATIENCE_MS : 0) {
            }
        }
    }
    pthread_join(thread, NULL);
}

TEST(test_a_spinning_scheduler_misses_no_message_of_a_thread)
{
    assert_int_equal(sem_init(&is_asked, 0, 0), 0);
    run(asks_with_spin);
    assert_int_equal(answers, ROUNDS);
    sem_destroy(&is_asked);
}
