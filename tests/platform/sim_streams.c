/* sim_streams.c - proves that pipes and connections of a simulated machine, and waiting for them, behave as
 * those of Linux. */
#include "simulated.h"
#include "base/fail.h"
#include "platform/poller.h"

static struct esi_poller *poller;
static struct esi_poll_event events[4];
static char much[256 << 10];
static int ends[2];

static int start(void **state)
{
    return esi_poller_open(&poller) == ES_OK ? machine_start(state) : -1;
}

static int stop(void **state)
{
    esi_poller_close(&poller);
    return machine_stop(state);
}

static void connect_ends(void)
{
    int listener = listening("127.0.0.1", 80, 1);
    ends[0] = socket_for("127.0.0.1", SOCK_STREAM);
    assert_works(connect_at(ends[0], "127.0.0.1", 80));
    ends[1] = esi_os_accept4(listener, NULL, NULL, 0);
    assert_works(esi_os_close(listener));
}

static int ready_of(int fd)
{
    struct pollfd one = {.fd = fd, .events = POLLIN | POLLOUT};
    all_happens();
    int count = esi_os_poll(&one, 1, 0);
    assert_int_equal(count, one.revents != 0);
    return one.revents;
}

/* Returns the one event of the poller, or 0. */
static uint32_t event(void)
{
    all_happens();
    int count = esi_poller_wait(poller, 0, events, 4);
    assert_in_range(count, 0, 1);
    return count ? events[0].ready : 0;
}

static int lowest_free(void)
{
    int fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
    close(fd);
    return fd;
}

/* ---------------------------------------------------------------- pipes */

FIXTURE(start, stop)

TEST(test_each_end_of_a_pipe_has_one_direction)
{
    assert_works(esi_os_pipe2(ends, O_NONBLOCK | O_CLOEXEC));
    assert_int_equal(esi_os_flags(ends[0]), O_RDONLY | O_NONBLOCK);
    assert_int_equal(esi_os_flags(ends[1]), O_WRONLY | O_NONBLOCK);
    assert_fails(esi_os_write(ends[0], "a", 1), EBADF);
    assert_fails(esi_os_read(ends[1], much, 1), EBADF);
    assert_fails(esi_os_read(ends[0], much, 1), EAGAIN);
    assert_int_equal(esi_os_read(ends[0], much, 0), 0);
    assert_int_equal(ready_of(ends[0]), 0);
    assert_int_equal(ready_of(ends[1]), POLLOUT);
}

TEST(test_a_pipe_holds_64_kib_and_takes_4096_bytes_whole_or_not_at_all)
{
    assert_works(esi_os_pipe2(ends, 0));
    assert_int_equal(esi_os_write(ends[1], much, sizeof much), 64 << 10);
    assert_int_equal(esi_os_write(ends[1], much, 0), 0);
    assert_int_equal(esi_os_read(ends[0], much, 4095), 4095);
    assert_int_equal(ready_of(ends[1]), 0);
    assert_fails(esi_os_write(ends[1], much, 4096), EAGAIN);
    assert_int_equal(esi_os_write(ends[1], much, 4097), 4095);
    assert_int_equal(esi_os_read(ends[0], much, 4096), 4096);
    assert_int_equal(ready_of(ends[1]), POLLOUT);
    inject(ESI_INJECTION_SHORT_IO, 1);
    assert_int_equal(esi_os_write(ends[1], much, 4096), 4096);
}

TEST(test_a_pipe_ends_with_the_last_number_of_its_writer)
{
    assert_works(esi_os_pipe2(ends, 0));
    int again = esi_os_duplicate(ends[1]);
    assert_works(esi_os_close(ends[1]));
    assert_int_equal(esi_os_write(again, "a", 1), 1);
    assert_int_equal(ready_of(ends[0]), POLLIN);
    assert_works(esi_os_close(again));
    assert_int_equal(ready_of(ends[0]), POLLIN | POLLHUP);
    assert_int_equal(esi_os_read(ends[0], much, 9), 1);
    assert_int_equal(esi_os_read(ends[0], much, 9), 0);
}

TEST(test_a_writer_that_waits_learns_that_the_reader_is_gone)
{
    assert_works(esi_os_pipe2(ends, 0));
    assert_true(esi_os_write(ends[1], much, sizeof much) > 0);
    assert_int_equal(esi_poller_add(poller, ends[1], ESI_POLL_OUT, NULL), ES_OK);
    assert_int_equal(event(), 0);
    assert_works(esi_os_close(ends[0]));
    assert_int_equal(event(), ESI_POLL_OUT | ESI_POLL_ERROR);
    assert_int_equal(ready_of(ends[1]), POLLOUT | POLLERR);
    assert_fails(esi_os_write(ends[1], "a", 1), EPIPE);
}

TEST(test_pieces_are_written_in_their_order_as_far_as_there_is_room)
{
    struct iovec pieces[] = {{"ab", 2}, {"", 0}, {"cde", 3}, {much, sizeof much}};
    assert_works(esi_os_pipe2(ends, 0));
    assert_int_equal(esi_os_writev(ends[1], pieces, 3), 5);
    assert_int_equal(esi_os_writev(ends[1], pieces, 4), (64 << 10) - 5);
    assert_int_equal(esi_os_read(ends[0], much, 10), 10);
    assert_memory_equal(much, "abcdeabcde", 10);
}

static int make_two(int which)
{
    return which ? esi_os_socketpair(AF_UNIX, SOCK_STREAM, 0, ends) : esi_os_pipe2(ends, 0);
}

TEST(test_two_ends_that_cannot_be_made_leave_no_descriptor)
{
    int before = lowest_free();
    for (int which = 0; which < 2; which++) {
        for (int number = 1; number <= 2; number++) {
            inject(ESI_INJECTION_NO_DESCRIPTOR, number);
            assert_fails(make_two(which), EMFILE);
            assert_int_equal(lowest_free(), before);
        }
        for (uint64_t n = 1;; n++) {
            esi_fail_after(n);
            int result = make_two(which);
            if (!esi_fail_stop())
                break;
            assert_int_equal(result, -1);
            assert_int_equal(lowest_free(), before);
        }
        assert_works(esi_os_close(ends[0]));
        assert_works(esi_os_close(ends[1]));
    }
}

TEST(test_the_end_of_the_machine_closes_all_of_its_descriptors)
{
    machine_stop(state);
    int before = lowest_free(), last = -1;
    machine_start(state);
    for (int i = 0; i < 140; i++) {
        last = socket_for("127.0.0.1", SOCK_DGRAM);
        assert_int_equal(option_of(last, SO_TYPE), SOCK_DGRAM);
    }
    machine_stop(state);
    assert_int_equal(lowest_free(), before);
    assert_fails(fcntl(last, F_GETFD), EBADF);
    machine_start(state);
}

/* ---------------------------------------------------------------- connections */

TEST(test_a_pair_in_records_gives_one_write_to_each_read)
{
    assert_works(esi_os_socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends));
    for (int i = 0; i < 2; i++) {
        assert_int_equal(esi_os_write(ends[i], "abc", 3), 3);
        assert_int_equal(esi_os_write(ends[i], "", 0), 0);
        assert_int_equal(esi_os_write(ends[i], "de", 2), 2);
        assert_int_equal(esi_os_recv(ends[!i], much, 9, MSG_PEEK), 3);
        assert_int_equal(esi_os_read(ends[!i], much, 2), 2);
        assert_int_equal(esi_os_read(ends[!i], much, 9), 0);
        assert_int_equal(esi_os_read(ends[!i], much, 9), 2);
        assert_memory_equal(much, "de", 2);
        assert_fails(esi_os_read(ends[!i], much, 9), EAGAIN);
    }
}

TEST(test_a_unix_socket_knows_at_once_that_its_peer_is_closed)
{
    assert_works(make_two(1));
    assert_int_equal(esi_os_write(ends[0], "ab", 2), 2);
    assert_works(esi_os_close(ends[0]));
    assert_int_equal(ready_of(ends[1]), POLLIN | POLLOUT | POLLHUP);
    assert_fails(esi_os_write(ends[1], "a", 1), EPIPE);
    assert_int_equal(esi_os_recv(ends[1], much, 9, MSG_PEEK), 2);
    assert_int_equal(esi_os_read(ends[1], much, 9), 2);
    assert_int_equal(esi_os_read(ends[1], much, 9), 0);
}

TEST(test_a_shutdown_ends_only_the_directions_that_it_names)
{
    for (int how = SHUT_RD; how <= SHUT_RDWR; how++) {
        connect_ends();
        assert_works(esi_os_shutdown(ends[0], how));
        assert_int_equal(ready_of(ends[0]),
                         POLLOUT | (how != SHUT_WR ? POLLIN : 0) | (how == SHUT_RDWR ? POLLHUP : 0));
        assert_int_equal(esi_os_read(ends[0], much, 1), how == SHUT_WR ? -1 : 0);
        assert_int_equal(esi_os_read(ends[1], much, 1), how == SHUT_RD ? -1 : 0);
        assert_int_equal(esi_os_write(ends[0], "a", 1), how == SHUT_RD ? 1 : -1);
    }
}

TEST(test_a_socket_has_a_peer_until_both_directions_have_ended)
{
    struct address a = {.length = sizeof a.in6};
    connect_ends();
    assert_works(esi_os_shutdown(ends[0], SHUT_WR));
    all_happens();
    assert_works(esi_os_getpeername(ends[0], &a.any, &a.length));
    assert_works(esi_os_getpeername(ends[1], &a.any, &a.length));
    assert_works(esi_os_shutdown(ends[1], SHUT_WR));
    assert_fails(esi_os_getpeername(ends[1], &a.any, &a.length), ENOTCONN);
}

TEST(test_only_a_linger_of_no_time_makes_a_close_a_reset)
{
    static const struct linger lingers[] = {{1, 0}, {0, 0}, {1, 5}};
    for (int i = 0; i < 3; i++) {
        connect_ends();
        assert_works(esi_os_setsockopt(ends[0], SOL_SOCKET, SO_LINGER, &lingers[i], sizeof *lingers));
        assert_works(esi_os_close(ends[0]));
        assert_int_equal(ready_of(ends[1]), POLLIN | POLLOUT | (i == 0 ? POLLERR | POLLHUP : 0));
        assert_int_equal(option_of(ends[1], SO_ERROR), i == 0 ? ECONNRESET : 0);
        assert_int_equal(option_of(ends[1], SO_ERROR), 0);
    }
}

TEST(test_faults_of_the_network_spare_pipes_and_unix_sockets)
{
    static const enum esi_injection kinds[] = {ESI_INJECTION_CUT, ESI_INJECTION_HALF_CLOSE,
                                               ESI_INJECTION_DELAY};
    for (int i = 0; i < 6; i++) {
        assert_works(make_two(i % 2));
        inject(kinds[i / 2], 1);
        assert_int_equal(esi_os_write(ends[1], "a", 1), 1);
        assert_int_equal(esi_os_read(ends[0], much, 9), 1);
        assert_fails(esi_os_read(ends[0], much, 9), EAGAIN);
    }
}

TEST(test_a_delay_lasts_from_a_millisecond_to_a_second)
{
    uint64_t longest_ms = 0;
    connect_ends();
    for (int i = 0; i < 30; i++) {
        uint64_t before_ns = esi_clock_now_ns();
        inject(ESI_INJECTION_DELAY, 1);
        assert_int_equal(esi_os_write(ends[0], "a", 1), 1);
        all_happens();
        uint64_t took_ms = (esi_clock_now_ns() - before_ns) / ESI_NS_PER_MS;
        assert_in_range(took_ms, 1, 1010);
        longest_ms = took_ms > longest_ms ? took_ms : longest_ms;
    }
    assert_true(longest_ms > 500);
}

TEST(test_the_trace_depends_on_the_bytes_that_are_sent)
{
    uint64_t hashes[2];
    for (int i = 0; i < 2; i++) {
        machine_stop(state);
        machine_start(state);
        assert_works(make_two(0));
        assert_int_equal(esi_os_write(ends[1], i ? "ab" : "ac", 2), 2);
        hashes[i] = esi_sim_trace_hash();
    }
    assert_true(hashes[0] != hashes[1]);
}

/* ---------------------------------------------------------------- waiting */

TEST(test_poll_tells_only_what_is_asked_and_counts_the_descriptors)
{
    int listener = listening("127.0.0.1", 81, 1), real = open("/dev/null", O_RDONLY | O_CLOEXEC);
    assert_works(make_two(1));
    assert_int_equal(esi_os_write(ends[0], "a", 1), 1);
    struct pollfd all[] = {
        {ends[0], POLLIN, -1}, {ends[1], POLLIN, 0}, {real, POLLIN, 0}, {listener, POLLIN, 0}};
    assert_int_equal(esi_os_poll(all, 4, 0), 2);
    assert_true(all[0].revents == 0 && all[1].revents == POLLIN && all[2].revents == POLLIN);
    assert_works(connect_at(socket_for("127.0.0.1", SOCK_STREAM), "127.0.0.1", 81));
    assert_int_equal(ready_of(listener), POLLIN);
    assert_true(esi_os_accept4(listener, NULL, NULL, 0) >= 0);
    assert_int_equal(ready_of(listener), 0);
    close(real);
}

TEST(test_an_interest_gives_one_event_until_it_is_set_again)
{
    assert_works(make_two(1));
    assert_int_equal(esi_poller_modify(poller, ends[0], ESI_POLL_IN, NULL), ES_ENOTFOUND);
    assert_int_equal(esi_poller_add(poller, ends[0], ESI_POLL_IN, NULL), ES_OK);
    assert_int_equal(esi_poller_add(poller, ends[0], ESI_POLL_IN, NULL), ES_EEXIST);
    assert_int_equal(event(), 0);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(esi_os_write(ends[1], "a", 1), 1);
        assert_int_equal(event(), i == 0 ? ESI_POLL_IN : 0);
    }
    assert_works(esi_os_shutdown(ends[1], SHUT_WR));
    assert_int_equal(esi_poller_modify(poller, ends[0], ESI_POLL_IN, much), ES_OK);
    assert_int_equal(event(), ESI_POLL_IN | ESI_POLL_STAYS);
    assert_ptr_equal(events[0].tag, much);
}

TEST(test_no_event_comes_for_what_was_removed_closed_or_read_meanwhile)
{
    assert_works(make_two(1));
    assert_int_equal(esi_poller_add(poller, ends[0], ESI_POLL_OUT, NULL), ES_OK);
    esi_poller_remove(poller, ends[0]);
    assert_int_equal(event(), 0);
    assert_int_equal(esi_poller_add(poller, ends[0], ESI_POLL_IN, NULL), ES_OK);
    assert_int_equal(esi_os_write(ends[1], "a", 1), 1);
    assert_int_equal(esi_os_read(ends[0], much, 1), 1);
    assert_int_equal(event(), 0);
    assert_int_equal(esi_os_write(ends[1], "a", 1), 1);
    assert_works(esi_os_close(ends[0]));
    assert_int_equal(event(), 0);
}

TEST(test_events_that_find_no_room_come_with_the_next_wait)
{
    for (int i = 0; i < 3; i++) {
        assert_works(make_two(0));
        assert_int_equal(esi_poller_add(poller, ends[1], ESI_POLL_OUT, NULL), ES_OK);
    }
    assert_int_equal(esi_poller_wait(poller, 0, events, 2), 2);
    assert_int_equal(esi_poller_wait(poller, 0, events, 2), 1);
    int file = esi_os_open("/tmp/engset-only-in-the-simulation", O_RDWR | O_CREAT, 0600);
    assert_int_equal(esi_poller_add(poller, file, ESI_POLL_IN, NULL), ES_EINVAL);
    assert_int_equal(ready_of(file), POLLIN | POLLOUT);
}
