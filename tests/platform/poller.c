/* tests/platform/poller.c - events, deadlines and interrupts of the poller. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <unistd.h>
#include <errno.h>
#include <signal.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>

#include "base/fail.h"
#include "case.h"
#include "platform/clock.h"
#include "platform/platform.h"
#include "platform/poller.h"

static struct esi_poller *poller;
static int ends[2]; /* of a pipe: read, write */
static struct esi_poll_event events[8];
static char tag_in, tag_out;

static int open_all(void **state)
{
    (void)state;
    return esi_poller_open(&poller) == ES_OK && pipe2(ends, O_CLOEXEC | O_NONBLOCK) == 0 ? 0 : -1;
}

static int close_all(void **state)
{
    (void)state;
    esi_poller_close(&poller);
    close(ends[0]);
    close(ends[1]);
    return 0;
}

static int look(void)
{
    return esi_poller_wait(poller, 0, events, 8);
}

static void test_an_interest_gives_one_event(void **state)
{
    (void)state;
    assert_int_equal(esi_poller_add(poller, ends[0], ESI_POLL_IN, &tag_in), ES_OK);
    assert_int_equal(look(), 0);
    assert_int_equal(write(ends[1], "ab", 2), 2);
    assert_int_equal(esi_poller_wait(poller, ESI_NO_DEADLINE, events, 8), 1);
    assert_ptr_equal(events[0].tag, &tag_in);
    assert_int_equal(events[0].ready, ESI_POLL_IN);
    assert_int_equal(look(), 0);
    assert_int_equal(esi_poller_modify(poller, ends[0], ESI_POLL_IN, &tag_out), ES_OK);
    assert_int_equal(look(), 1);
    assert_ptr_equal(events[0].tag, &tag_out);
}

static void test_no_interest_gives_no_event(void **state)
{
    (void)state;
    assert_int_equal(esi_poller_add(poller, ends[1], 0, &tag_out), ES_OK);
    assert_int_equal(look(), 0);
    assert_int_equal(esi_poller_modify(poller, ends[1], ESI_POLL_OUT, &tag_out), ES_OK);
    assert_int_equal(look(), 1);
    assert_int_equal(events[0].ready, ESI_POLL_OUT);
    assert_int_equal(esi_poller_modify(poller, ends[1], ESI_POLL_OUT, &tag_out), ES_OK);
    esi_poller_remove(poller, ends[1]);
    assert_int_equal(look(), 0);
    esi_poller_remove(poller, ends[1]);
}

static void test_the_end_of_the_other_side_is_an_event(void **state)
{
    (void)state;
    assert_int_equal(esi_poller_add(poller, ends[0], ESI_POLL_IN, &tag_in), ES_OK);
    close(ends[1]);
    assert_int_equal(look(), 1);
    assert_true(events[0].ready & ESI_POLL_HANGUP);
    ends[1] = dup(ends[0]);
}

static void test_what_cannot_be_watched_is_refused(void **state)
{
    (void)state;
    int file = open("/proc/self/exe", O_RDONLY | O_CLOEXEC);
    assert_int_equal(esi_poller_add(poller, ends[0], ESI_POLL_IN, &tag_in), ES_OK);
    assert_int_equal(esi_poller_add(poller, ends[0], ESI_POLL_IN, &tag_in), ES_EEXIST);
    assert_int_equal(esi_poller_modify(poller, ends[1], ESI_POLL_OUT, &tag_out), ES_ENOTFOUND);
    assert_int_equal(esi_poller_add(poller, -1, ESI_POLL_IN, &tag_in), ES_EINVAL);
    assert_int_equal(esi_poller_add(poller, file, ESI_POLL_IN, &tag_in), ES_EINVAL);
    close(file);
}

static void test_a_wait_ends_at_its_deadline_and_not_before(void **state)
{
    (void)state;
    uint64_t deadline = esi_clock_now_ns() + 1500000;
    assert_int_equal(esi_poller_wait(poller, deadline, events, 8), 0);
    assert_true(esi_clock_now_ns() >= deadline);
    assert_int_equal(esi_poller_wait(poller, deadline, events, 8), 0);
}

static void test_an_interrupt_before_the_wait_ends_it_once(void **state)
{
    (void)state;
    esi_poller_interrupt(poller);
    esi_poller_interrupt(poller);
    assert_int_equal(esi_poller_wait(poller, ESI_NO_DEADLINE, events, 8), 0);
    uint64_t deadline = esi_clock_now_ns() + ESI_NS_PER_MS;
    assert_int_equal(esi_poller_wait(poller, deadline, events, 8), 0);
    assert_true(esi_clock_now_ns() >= deadline);
}

static _Atomic long asked;
static long answered;

static void *interrupt_many(void *rounds)
{
    for (long i = 0; i < *(long *)rounds; i++) {
        /* relaxed: shown by the interrupt's release. */
        atomic_fetch_add_explicit(&asked, 1, memory_order_relaxed);
        esi_poller_interrupt(poller);
    }
    return NULL;
}

static void test_no_interrupt_is_lost(void **state)
{
    (void)state;
    long rounds = 50000;
    pthread_t threads[2];
    answered = 0;
    for (int i = 0; i < 2; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, interrupt_many, &rounds), 0);
    while (answered < 2 * rounds) { /* hangs if an interrupt is lost */
        esi_poller_wait(poller, ESI_NO_DEADLINE, events, 8);
        answered += atomic_exchange_explicit(&asked, 0, memory_order_relaxed); /* relaxed: as above */
    }
    for (int i = 0; i < 2; i++)
        pthread_join(threads[i], NULL);
    assert_int_equal(answered, 2 * rounds);
}

static void test_in_the_simulated_world_no_thread_waits(void **state)
{
    (void)state;
    esi_platform_sim_start(1);
    assert_int_equal(esi_poller_wait(poller, ESI_NO_DEADLINE, events, 8), 0);
    esi_platform_sim_stop();
}

static void test_a_poller_that_finds_no_memory_is_not_there(void **state)
{
    (void)state;
    struct esi_poller *none = NULL;
    esi_fail_after(1);
    assert_int_equal(esi_poller_open(&none), ES_ENOMEM);
    assert_true(esi_fail_stop());
    assert_null(none);
    esi_poller_close(&none);
}

static void test_a_sooner_alarm_rings_though_a_later_one_was_set(void **state)
{
    (void)state;
    uint64_t now = esi_clock_now_ns();
    struct pollfd look = {.fd = esi_poller_descriptor(poller), .events = POLLIN};
    assert_int_equal(esi_poller_set_alarm(poller, now + 3600 * ESI_NS_PER_S), ES_OK);
    assert_int_equal(poll(&look, 1, 0), 0);
    assert_int_equal(esi_poller_set_alarm(poller, now + ESI_NS_PER_MS), ES_OK);
    assert_int_equal(poll(&look, 1, 20000), 1);
}

static void test_a_writer_without_a_reader_has_an_error(void **state)
{
    (void)state;
    assert_int_equal(esi_poller_add(poller, ends[1], ESI_POLL_OUT, &tag_out), ES_OK);
    close(ends[0]);
    assert_int_equal(look(), 1);
    assert_true(events[0].ready & ESI_POLL_ERROR);
    ends[0] = dup(ends[1]);
}

static void test_an_edge_comes_for_each_new_thing_and_an_end_stays(void **state)
{
    (void)state;
    int pair[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair), 0);
    assert_int_equal(esi_poller_add(poller, pair[0], ESI_POLL_EDGE, &tag_in), ES_OK);
    assert_int_equal(look(), 1);
    assert_int_equal(events[0].ready, ESI_POLL_OUT);
    assert_int_equal(look(), 0);
    assert_int_equal(write(pair[1], "a", 1), 1);
    assert_int_equal(look(), 1);
    assert_int_equal(events[0].ready, ESI_POLL_IN | ESI_POLL_OUT);
    assert_int_equal(shutdown(pair[1], SHUT_WR), 0);
    assert_int_equal(look(), 1);
    assert_int_equal(events[0].ready, ESI_POLL_IN | ESI_POLL_OUT | ESI_POLL_STAYS);
    assert_int_equal(esi_poller_modify(poller, pair[0], ESI_POLL_IN, &tag_in), ES_OK);
    assert_int_equal(look(), 1);
    assert_int_equal(events[0].ready, ESI_POLL_IN | ESI_POLL_STAYS);
    close(pair[0]);
    close(pair[1]);
}

static void test_an_alarm_that_is_past_rings_each_time_and_is_no_event(void **state)
{
    (void)state;
    struct pollfd ready = {.fd = esi_poller_descriptor(poller), .events = POLLIN};
    for (uint64_t deadline_ns = 0; deadline_ns < 3; deadline_ns++) {
        assert_int_equal(esi_poller_set_alarm(poller, deadline_ns), ES_OK);
        assert_int_equal(poll(&ready, 1, 20000), 1);
        assert_int_equal(look(), 0);
    }
}

static void test_a_later_alarm_does_not_replace_a_sooner_one(void **state)
{
    (void)state;
    struct pollfd ready = {.fd = esi_poller_descriptor(poller), .events = POLLIN};
    uint64_t soon_ns = esi_clock_now_ns() + 20 * ESI_NS_PER_MS;
    assert_int_equal(esi_poller_set_alarm(poller, soon_ns), ES_OK);
    assert_int_equal(esi_poller_set_alarm(poller, soon_ns + 3600 * ESI_NS_PER_S), ES_OK);
    if (esi_clock_now_ns() < soon_ns) /* an alarm that is past may be replaced */
        assert_int_equal(poll(&ready, 1, 20000), 1);
}

static int open_among_the_first_hundred(void)
{
    int count = 0;
    for (int fd = 0; fd < 100; fd++)
        count += fcntl(fd, F_GETFD) >= 0;
    return count;
}

static void test_a_closed_poller_leaves_no_descriptor(void **state)
{
    (void)state;
    struct esi_poller *other;
    int before = open_among_the_first_hundred();
    assert_int_equal(esi_poller_open(&other), ES_OK);
    assert_int_equal(esi_poller_set_alarm(other, 1), ES_OK);
    assert_int_equal(esi_poller_set_alarm(other, 2), ES_OK);
    assert_int_equal(fcntl(esi_poller_descriptor(other), F_GETFD), FD_CLOEXEC);
    esi_poller_close(&other);
    assert_null(other);
    assert_int_equal(open_among_the_first_hundred(), before);
}

struct refused_wait {
    int refusal; /* the errno with which the kernel, or a sandbox, answers epoll_pwait2 */
    bool has_filter, is_in_time;
};

/* A thread of its own, because it keeps the filter. */
static void *wait_without_epoll_pwait2(void *argument)
{
    struct refused_wait *wait = argument;
    struct sock_filter rules[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_epoll_pwait2, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | (unsigned)wait->refusal),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog filter = {sizeof rules / sizeof *rules, rules};
    struct esi_poller *other;
    wait->has_filter = prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
                       prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0;
    if (!wait->has_filter || esi_poller_open(&other) != ES_OK)
        return NULL;
    uint64_t deadline_ns = esi_clock_now_ns() + 1900000;
    wait->is_in_time =
        esi_poller_wait(other, deadline_ns, events, 8) == 0 && esi_clock_now_ns() >= deadline_ns;
    esi_poller_close(&other);
    return NULL;
}

static void test_without_epoll_pwait2_a_wait_does_not_end_early_either(void **state)
{
    (void)state;
    for (int i = 0; i < 2; i++) {
        struct refused_wait wait = {.refusal = i ? EPERM : ENOSYS};
        pthread_t thread;
        assert_int_equal(pthread_create(&thread, NULL, wait_without_epoll_pwait2, &wait), 0);
        assert_int_equal(pthread_join(thread, NULL), 0);
        if (!wait.has_filter)
            skip_since("no seccomp filter can be installed here");
        assert_true(wait.is_in_time);
    }
}

static void test_a_simulated_world_also_watches_real_descriptors(void **state)
{
    (void)state;
    esi_platform_sim_start(1);
    es_err error = esi_poller_add(poller, ends[1], ESI_POLL_OUT, &tag_out);
    int count = look();
    esi_platform_sim_stop();
    assert_int_equal(error, ES_OK);
    assert_int_equal(count, 1);
}

int main(void)
{
#define WITH_PIPE(test) cmocka_unit_test_setup_teardown(test, open_all, close_all)
    const struct CMUnitTest tests[] = {
        WITH_PIPE(test_an_interest_gives_one_event),
        WITH_PIPE(test_no_interest_gives_no_event),
        WITH_PIPE(test_the_end_of_the_other_side_is_an_event),
        WITH_PIPE(test_what_cannot_be_watched_is_refused),
        WITH_PIPE(test_a_wait_ends_at_its_deadline_and_not_before),
        WITH_PIPE(test_a_sooner_alarm_rings_though_a_later_one_was_set),
        WITH_PIPE(test_an_interrupt_before_the_wait_ends_it_once),
        WITH_PIPE(test_no_interrupt_is_lost),
        WITH_PIPE(test_in_the_simulated_world_no_thread_waits),
        WITH_PIPE(test_a_poller_that_finds_no_memory_is_not_there),
        WITH_PIPE(test_a_writer_without_a_reader_has_an_error),
        WITH_PIPE(test_an_edge_comes_for_each_new_thing_and_an_end_stays),
        WITH_PIPE(test_an_alarm_that_is_past_rings_each_time_and_is_no_event),
        WITH_PIPE(test_a_later_alarm_does_not_replace_a_sooner_one),
        WITH_PIPE(test_a_closed_poller_leaves_no_descriptor),
        WITH_PIPE(test_without_epoll_pwait2_a_wait_does_not_end_early_either),
        WITH_PIPE(test_a_simulated_world_also_watches_real_descriptors),
    };
    return cmocka_run_group_tests_name("platform/poller", tests, NULL, NULL);
}
