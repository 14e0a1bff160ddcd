/* notify.c - proves es_notify_fd(), and POLLPRI. */
#include <fcntl.h>
#include <poll.h>
#include <sys/timerfd.h>
#include <unistd.h>
#include "expect.h"
#include "leftovers.h"
#include "platform/poller.h"
#include "port/edge.h"
#include "proc/node/hooks.h"
#include "streams.h"

enum { TAG = 7, HIGH_FD = 50 }; /* no file that the watchdog opens gets that number */

#define got_ready(fd, events, tag) got(ES_TUPLE(es_am_fd_ready, (fd), (events), (tag)))

static int pair[2];

static void pair_open(void)
{
    EXPECT_INT(es_stream_pair(pair), ES_OK);
}

static void byte_write(int fd)
{
    EXPECT_INT(es_write(fd, "x", 1, soon()), 1);
}

static void byte_read(int fd)
{
    char byte;
    EXPECT_INT(es_read(fd, &byte, 1, soon()), 1);
}

static void request(int fd, int events, int64_t tag)
{
    EXPECT_INT(es_notify_fd(fd, events, tag), ES_OK);
}

static int requests_of(int fd)
{
    return esi_descriptor_find(fd)->waiter_count;
}

/* ---- one message ---- */

STORY(a_datagram_causes_one_message_for_each_request, "")
{
    es_address at;
    const int fd = open_any(&at);
    request(fd, POLLIN, INT64_MIN);
    EXPECT(is_quiet());
    EXPECT_INT(es_sendto(fd, "x", 1, &at, soon()), 1);
    EXPECT(got_ready(fd, POLLIN, INT64_MIN));
    EXPECT_INT(requests_of(fd), 0);
    EXPECT_INT(es_sendto(fd, "x", 1, &at, soon()), 1);
    EXPECT(is_quiet());
    request(fd, POLLIN, TAG);
    EXPECT(there_is(ES_TUPLE(es_am_fd_ready, fd, POLLIN, TAG)));
    EXPECT(is_quiet());
}

STORY(each_of_two_descriptors_has_its_own_request, "")
{
    pair_open();
    request(pair[0], POLLIN, 0);
    request(pair[1], POLLIN, 1);
    byte_write(pair[0]);
    EXPECT(got_ready(pair[1], POLLIN, 1));
    EXPECT(is_quiet());
    byte_write(pair[1]);
    EXPECT(got_ready(pair[0], POLLIN, 0));
}

STORY(a_request_for_two_directions_reports_the_one_that_is_ready, "")
{
    static char much[1 << 16];
    pair_open();
    while (es_write(pair[0], much, sizeof much, 0) > 0) {
    }
    request(pair[0], POLLIN | POLLOUT, TAG);
    EXPECT(is_quiet());
    byte_write(pair[1]);
    EXPECT(got_ready(pair[0], POLLIN, TAG));
    byte_read(pair[0]);
    request(pair[0], POLLIN | POLLOUT, TAG);
    while (es_read(pair[1], much, sizeof much, 0) > 0) {
    }
    EXPECT(got_ready(pair[0], POLLOUT, TAG));
}

STORY(a_hang_up_is_reported_without_being_requested, "")
{
    int ends[2];
    EXPECT_INT(es_pipe(ends), ES_OK);
    request(ends[0], POLLPRI, TAG);
    es_close(ends[1]);
    EXPECT(got_ready(ends[0], POLLHUP, TAG));
}

REAL_STORY(a_timerfd_and_a_file_that_the_poller_rejects_are_reported, 1, "")
{
    const int timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
    const int zero = open("/dev/zero", O_RDONLY | O_CLOEXEC);
    request(timer, POLLIN, TAG);
    EXPECT_INT(timerfd_settime(timer, 0, &(struct itimerspec){.it_value.tv_nsec = 1}, NULL), 0);
    EXPECT(got_ready(timer, POLLIN, TAG));
    request(zero, POLLIN, TAG);
    EXPECT(got_ready(zero, POLLIN, TAG));
    EXPECT_INT(es_notify_fd(zero, POLLPRI, TAG), ES_EINVAL);
    EXPECT_INT(requests_of(zero), 0);
    close(timer);
    close(zero);
}

STORY(an_error_leaves_no_request, "")
{
    pair_open();
    request(pair[0], POLLIN, TAG);
    EXPECT_INT(es_notify_fd(pair[0], POLLIN | POLLRDHUP, TAG), ES_EINVAL);
    EXPECT(detail_says("POLLPRI"));
    EXPECT_INT(requests_of(pair[0]), 0);
    EXPECT_INT(es_notify_fd(-1, POLLIN, TAG), ES_EINVAL);
    EXPECT_INT(es_notify_fd(12345, POLLIN, TAG), ES_ECLOSED);
    EXPECT(detail_says("notify_fd"));
    EXPECT(is_quiet());
}

/* ---- replacing and cancelling ---- */

STORY(a_further_call_replaces_or_cancels_the_request, "")
{
    pair_open();
    request(pair[0], POLLIN, 1);
    request(pair[0], POLLIN, 2);
    request(pair[1], POLLIN, 3);
    request(pair[1], 0, 0);
    request(pair[1], 0, 0);
    byte_write(pair[0]);
    byte_write(pair[1]);
    EXPECT(got_ready(pair[0], POLLIN, 2));
    EXPECT(is_quiet());
}

/* The other scheduler sends the signal at any moment. */
STORY(a_request_that_is_replaced_during_its_event_causes_no_second_message, "")
{
    pair_open();
    for (int i = 0; i < 100; i++) {
        request(pair[0], POLLIN, 1);
        byte_write(pair[1]);
        for (volatile int spin = 0; spin < i * 1000; spin++) {
        }
        byte_read(pair[0]);
        request(pair[0], POLLIN, 2);
        there_is(ES_TUPLE(es_am_fd_ready, pair[0], POLLIN, 1));
        byte_write(pair[1]);
        EXPECT(got_ready(pair[0], POLLIN, 2));
        byte_read(pair[0]);
        EXPECT(!there_is(ES_ANY));
    }
}

/* ---- other processes ---- */

/* Passes the message on to its parent. */
static void requester(es_term parent)
{
    request(pair[0], POLLIN, TAG);
    es_hibernate();
    es_term event;
    es_receive
        es_case(&event)
            es_send(parent, ES_TUPLE(es_self(), event));
}

static es_pid requester_start(void)
{
    const es_pid pid = es_spawn(requester, es_self());
    es_info info;
    while (es_process_info(pid, &info) && info.state != ES_STATE_HIBERNATED && info.state != ES_STATE_WAITING)
        es_yield();
    return pid;
}

#define got_from(pid, events) got(ES_TUPLE((pid), ES_TUPLE(es_am_fd_ready, pair[0], (events), TAG)))

STORY(two_hibernating_processes_both_get_the_message, "")
{
    pair_open();
    const es_pid first = requester_start();
    const es_pid second = requester_start();
    byte_write(pair[1]);
    EXPECT(got_from(first, POLLIN));
    EXPECT(got_from(second, POLLIN));
}

/* As the poller does for an event of an earlier file with this number. */
static void event_fake(int fd)
{
    esi_enter();
    esi_descriptor_hooks.ready((void *)(intptr_t)fd, ESI_POLL_IN);
    esi_leave();
}

STORY(a_request_keeps_waiting_after_an_event_that_is_no_longer_true, "")
{
    pair_open();
    request(pair[0], POLLIN, TAG);
    event_fake(pair[0]);
    EXPECT(is_quiet());
    byte_write(pair[1]);
    EXPECT(got_ready(pair[0], POLLIN, TAG));
}

STORY(a_stream_that_the_poller_watches_for_its_reader_is_reported_too, "")
{
    pair_open();
    EXPECT_INT(esi_edge_watch(esi_descriptor_find(pair[0])), ES_OK);
    request(pair[0], POLLIN, TAG);
    EXPECT(is_quiet());
    byte_write(pair[1]);
    EXPECT(got_ready(pair[0], POLLIN, TAG));
}

STORY(a_request_stays_with_its_process_when_the_descriptor_is_given_away, "")
{
    pair_open();
    const es_pid owner = es_spawn(waits);
    request(pair[0], POLLIN, TAG);
    EXPECT_INT(es_fd_give(pair[0], owner), ES_OK);
    EXPECT(is_quiet());
    es_send_exit(owner, es_am_kill);
    EXPECT(got_ready(pair[0], POLLNVAL, TAG));
}

static void request_as_destructor(void *unused)
{
    (void)unused;
    request(pair[1], POLLIN, TAG);
}

static void requests_and_exits(es_term has_event)
{
    EXPECT_INT(es_own(pair, request_as_destructor), ES_OK);
    request(pair[0], POLLIN, TAG);
    if (es_match(has_event, true))
        event_fake(pair[0]);
}

/* The signal of the first request arrives during the second. */
static void request_replace_after_event(void)
{
    request(pair[0], POLLIN, 1);
    event_fake(pair[0]);
    request(pair[0], POLLIN, 2);
    EXPECT(!there_is(ES_ANY));
    request(pair[0], 0, 0);
}

static void requesters_end(void)
{
    pair_open();
    request_replace_after_event();
    const es_pid killed = requester_start();
    es_send_exit(killed, es_am_kill);
    wait_for_end(killed);
    wait_for_end(es_spawn(requests_and_exits, false));
    wait_for_end(es_spawn(requests_and_exits, true));
    EXPECT_INT(requests_of(pair[0]), 0);
    EXPECT_INT(requests_of(pair[1]), 0);
    es_close(pair[0]);
    es_close(pair[1]);
}

STORY(a_request_ends_with_its_process, "")
{
    EXPECT_LEAVES_NOTHING(requesters_end);
    EXPECT_INT(waiters_now(), 0);
}

static void fills_its_mailbox(es_term parent)
{
    request(pair[0], POLLIN, 1);
    es_receive
        es_case(ES_TUPLE(es_am_fd_ready, pair[0], POLLIN, 1))
            request(pair[0], POLLIN, 2);
    es_send(parent, got_ready(pair[0], POLLIN, 2));
}

STORY(a_full_mailbox_gets_the_message, "")
{
    pair_open();
    const es_pid pid = es_spawn_opt(ES_WITH(.message_limit = 1), fills_its_mailbox, es_self());
    until_it_waits(pid);
    es_send(pid, go);
    byte_write(pair[1]);
    EXPECT(got(true));
}

/* ---- closes ---- */

STORY(a_close_causes_one_message, "")
{
    pair_open();
    const es_pid pid = requester_start();
    request(pair[0], POLLIN, TAG);
    es_close(pair[0]);
    EXPECT(got_ready(pair[0], POLLNVAL, TAG));
    EXPECT(got_from(pid, POLLNVAL));
    EXPECT(is_quiet());
}

/* Opens pair[0] under a high number, and without an owner. */
static void pair_open_high(void)
{
    pair_open();
    const int low = pair[0];
    pair[0] = fcntl(low, F_DUPFD_CLOEXEC, HIGH_FD);
    es_close(low);
}

static void play_with_plain_closes(void (*body)(void))
{
    if (ESI_TSAN)
        skip_since("ThreadSanitizer defines close() in the program, so the runtime does not see it");
    play_real(body);
}

STORY_WITH(a_plain_close_is_reported_and_the_next_file_with_the_number_is_not, 1, "", play_with_plain_closes)
{
    pair_open_high();
    const es_pid pid = requester_start();
    const int zero = open("/dev/zero", O_RDONLY | O_CLOEXEC);
    close(pair[0]);
    EXPECT_INT(fcntl(zero, F_DUPFD_CLOEXEC, pair[0]), pair[0]);
    EXPECT(got_from(pid, POLLNVAL));
    close(pair[0]);
    close(zero);
}

REAL_STORY(the_tag_reveals_a_message_about_an_earlier_file_with_the_number, 1, "")
{
    pair_open_high();
    const int fd = pair[0];
    EXPECT_INT(es_own_fd(fd), ES_OK);
    request(fd, POLLIN, 1);
    byte_write(pair[1]);
    EXPECT(stays_there(ES_TUPLE(es_am_fd_ready, fd, POLLIN, 1)));
    es_close(fd);
    pair_open_high();
    EXPECT_INT(pair[0], fd);
    request(fd, POLLIN, 2);
    EXPECT(there_is(ES_TUPLE(es_am_fd_ready, fd, POLLIN, 1)));
    EXPECT(is_quiet());
    byte_write(pair[1]);
    EXPECT(got_ready(fd, POLLIN, 2));
    close(fd);
}

/* ---- POLLPRI ---- */

static void waits_for_urgent(es_term argument)
{
    es_pid parent;
    int fd = -1;
    bool is_list = false;
    EXPECT(es_match(argument, ES_TUPLE(&parent, &fd, &is_list)));
    struct pollfd entry = {.fd = fd, .events = POLLPRI};
    if (is_list)
        EXPECT_INT(es_wait_fds(&entry, 1, soon()), 1);
    else
        entry.revents = (short)es_wait_fd(fd, POLLPRI, soon());
    es_send(parent, ES_TUPLE(is_list, (int)entry.revents));
}

static void urgent_await_in_three_ways(int fd)
{
    until_it_waits(es_spawn(waits_for_urgent, ES_TUPLE(es_self(), fd, false)));
    until_it_waits(es_spawn(waits_for_urgent, ES_TUPLE(es_self(), fd, true)));
    request(fd, POLLPRI, TAG);
}

static void urgent_expect_in_three_ways(int fd)
{
    EXPECT(got(ES_TUPLE(false, POLLPRI)));
    EXPECT(got(ES_TUPLE(true, POLLPRI)));
    EXPECT(got_ready(fd, POLLPRI, TAG));
}

REAL_STORY(urgent_data_are_reported_and_other_data_are_not, 1, "")
{
    connect_pair(pair);
    urgent_await_in_three_ways(pair[0]);
    byte_write(pair[1]);
    EXPECT(is_quiet());
    EXPECT_INT(send(pair[1], "!", 1, MSG_OOB), 1);
    urgent_expect_in_three_ways(pair[0]);
}

static void poller_report_urgent(int fd)
{
    esi_enter();
    esi_descriptor_hooks.ready((void *)(intptr_t)fd, ESI_POLL_URGENT | ESI_POLL_STAYS);
    esi_leave();
}

/* As for a file in /proc, whose change only the poller sees. A real one needs privileges. */
STORY(an_urgent_event_that_the_poller_has_consumed_is_reported, "")
{
    pair_open();
    urgent_await_in_three_ways(pair[0]);
    poller_report_urgent(pair[0]);
    urgent_expect_in_three_ways(pair[0]);
}

REAL_STORY(an_urgent_event_does_not_change_the_error_for_a_closed_descriptor, 1, "")
{
    pair_open();
    const int fd = fcntl(pair[0], F_DUPFD_CLOEXEC, HIGH_FD);
    const es_pid waiter = es_spawn(waits_for_urgent, ES_TUPLE(es_self(), fd, false));
    until_it_waits(waiter);
    EXPECT_INT(es_suspend(waiter), ES_OK);
    poller_report_urgent(fd);
    close(fd);
    EXPECT_INT(es_resume(waiter), ES_OK);
    int result = 0;
    EXPECT(got(ES_TUPLE(false, &result)));
    EXPECT_INT(result, ES_ECLOSED);
}

static void change_after_timeout(int fd)
{
    EXPECT_INT(es_wait_fd(fd, POLLPRI, in_ms(1)), ES_ETIMEOUT);
    poller_report_urgent(fd);
}

/* Unlike /proc/self/mounts, this file does not change while other tests run. */
static int proc_file_open(void)
{
    const int fd = open("/proc/sys/kernel/domainname", O_RDONLY | O_CLOEXEC);
    EXPECT_INT(es_own_fd(fd), ES_OK);
    return fd;
}

REAL_STORY(a_change_in_proc_after_a_timeout_is_reported_once_by_the_next_wait, 1, "")
{
    const int fd = proc_file_open();
    change_after_timeout(fd);
    EXPECT_INT(es_wait_fd(fd, POLLPRI, 0), POLLPRI);
    change_after_timeout(fd);
    struct pollfd entry = {.fd = fd, .events = POLLPRI};
    EXPECT_INT(es_wait_fds(&entry, 1, 0), 1);
    EXPECT_INT(entry.revents, POLLPRI);
    change_after_timeout(fd);
    request(fd, POLLPRI, TAG);
    EXPECT(got_ready(fd, POLLPRI, TAG));
    urgent_await_in_three_ways(fd);
    poller_report_urgent(fd);
    urgent_expect_in_three_ways(fd);
    EXPECT_INT(es_wait_fd(fd, POLLPRI, in_ms(1)), ES_ETIMEOUT);
    es_close(fd);
}

REAL_STORY(a_change_in_proc_outlasts_a_waiter_that_is_killed_before_it_runs, 1, "")
{
    const int fd = proc_file_open();
    const es_pid waiter = es_spawn(waits_for_urgent, ES_TUPLE(es_self(), fd, false));
    until_it_waits(waiter);
    EXPECT_INT(es_suspend(waiter), ES_OK);
    poller_report_urgent(fd);
    const es_ref monitor = es_monitor(waiter);
    es_send_exit(waiter, es_am_kill);
    EXPECT(got_down(monitor, waiter, es_am_killed));
    EXPECT_INT(es_wait_fd(fd, POLLPRI, 0), POLLPRI);
    es_close(fd);
}

REAL_STORY(a_missed_event_is_not_reported_for_a_socket_or_for_a_later_file, 1, "")
{
    connect_pair(pair);
    change_after_timeout(pair[0]);
    EXPECT_INT(es_wait_fd(pair[0], POLLPRI, in_ms(1)), ES_ETIMEOUT);
    const int first = proc_file_open();
    const int fd = fcntl(first, F_DUPFD_CLOEXEC, HIGH_FD);
    EXPECT_INT(es_own_fd(fd), ES_OK);
    change_after_timeout(fd);
    es_close(fd);
    EXPECT_INT(fcntl(first, F_DUPFD_CLOEXEC, HIGH_FD), fd);
    EXPECT_INT(es_wait_fd(fd, POLLPRI, in_ms(1)), ES_ETIMEOUT);
    close(fd);
    es_close(first);
}

/* Each wait asks the poller again, so an event that wakes a process in vain would repeat without end. */
static void expect_few_events(int events)
{
    EXPECT_INT(esi_edge_watch(esi_descriptor_find(pair[0])), ES_OK);
    const uint32_t before = esi_descriptor_find(pair[0])->edges[ESI_IN];
    request(pair[0], events, TAG);
    EXPECT_INT(es_wait_fd(pair[0], events, in_ms(50)), ES_ETIMEOUT);
    EXPECT(esi_descriptor_find(pair[0])->edges[ESI_IN] - before < 10);
}

REAL_STORY(a_lasting_event_that_was_not_requested_does_not_keep_the_node_busy, 1, "")
{
    connect_pair(pair);
    EXPECT_INT(es_shutdown(pair[1], SHUT_WR), ES_OK);
    expect_few_events(POLLPRI);
    connect_pair(pair);
    EXPECT_INT(send(pair[1], "!", 1, MSG_OOB), 1);
    expect_few_events(POLLIN);
}
