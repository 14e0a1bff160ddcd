/* machines.c - proves how the machines of a simulated cluster start and end, and how their connections do. */
#include <arpa/inet.h>
#include <engset/port.h>
#include <engset/simulate.h>
#include <errno.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include "case.h"
#include "quiet.h"
#include "platform/os.h"
#include "rounds.h"

/* A machine is an OS process of its own: its status tells the test. */
#define CHECK(condition)                                                    \
    do {                                                                    \
        if (!(condition)) {                                                 \
            fprintf(stderr, "%s:%d: %s\n", __FILE__, __LINE__, #condition); \
            _exit(9);                                                       \
        }                                                                   \
    } while (0)

/* What the machines note for the test. */
static struct {
    int64_t numbers[16];
    int starts[16];
} * seen;

static int run(int machines, void (*first)(void *), es_simulation how)
{
    memset(seen, 0, sizeof *seen);
    return es_simulate_cluster(machines, first, 8192, &how);
}

static int64_t now_ms(void)
{
    return es_now_ns() / 1000000;
}

/* ------------------------------------------------------------ starts and ends */

static void draws(void *shared)
{
    int me = es_simulated_machine();
    CHECK(((char *)shared)[me] == 0 && ((char *)shared)[8191 - me] == 0);
    ((char *)shared)[me] = ((char *)shared)[8191 - me] = 1;
    seen->numbers[me] = (int64_t)(es_random() >> 1);
    seen->starts[me]++;
    if (me == 0)
        es_sleep(10);
}

TEST(test_a_cluster_has_1_to_16_machines_each_with_its_own_random_numbers)
{
    assert_int_equal(es_simulated_machine(), 0);
    assert_int_equal(run(0, draws, (es_simulation){0}), 70);
    assert_int_equal(es_simulate_cluster(1, draws, 8192, NULL), 0);
    assert_int_equal(run(16, draws, (es_simulation){0}), 0);
    for (int i = 0; i < 16; i++) {
        assert_int_equal(seen->starts[i], 1);
        for (int k = 0; k < i; k++)
            assert_true(seen->numbers[i] != seen->numbers[k]);
    }
}

TEST(test_the_end_of_another_child_of_the_program_does_not_end_the_run)
{
    pid_t child = fork();
    if (child == 0)
        _exit(5);
    assert_int_equal(waitid(P_PID, (id_t)child, &(siginfo_t){0}, WEXITED | WNOWAIT), 0);
    assert_int_equal(run(2, draws, (es_simulation){0}), 0);
    assert_int_equal(seen->starts[1], 1);
    assert_int_equal(waitpid(-1, NULL, WNOHANG), -1); /* no machine is left either */
}

static void takes_turns(void *shared)
{
    (void)shared;
    for (int i = 0; i < 15; i++) {
        es_sleep(1);
        seen->numbers[0] = seen->numbers[0] * 2 + es_simulated_machine();
    }
}

TEST(test_the_seed_of_the_environment_also_orders_the_machines)
{
    assert_int_equal(run(2, takes_turns, (es_simulation){.seed = 16}), 0);
    int64_t order = seen->numbers[0];
    setenv("ES_SIM", "0x10", 1);
    int status = run(2, takes_turns, (es_simulation){.seed = 5});
    unsetenv("ES_SIM");
    assert_int_equal(status, 0);
    assert_int_equal(seen->numbers[0], order);
}

static void ticks(void *shared)
{
    (void)shared;
    seen->starts[es_simulated_machine()]++;
    for (;;)
        es_sleep(1000);
}

static bool is_machine_1(void *shared)
{
    (void)shared;
    return es_simulated_machine() == 1;
}

TEST(test_a_run_ends_when_any_machine_finds_it_settled)
{
    assert_int_equal(run(2, ticks, (es_simulation){.settled = is_machine_1, .settle_ms = 5000}), 0);
}

static void notes_its_starts(void *shared)
{
    int me = es_simulated_machine();
    (void)shared;
    seen->numbers[me] = now_ms();
    if (++seen->starts[me] > 1)
        return;
    for (int i = 0; i < 20; i++)
        es_sleep(1000);
}

TEST(test_a_machine_without_power_starts_again_later_and_the_first_never_loses_it)
{
    char number[16], report[256] = "";
    int file = memfd_create("report", 0);
    assert_int_equal(ftruncate(file, 4096), 0);
    snprintf(number, sizeof number, "%d", file);
    setenv("ES_SIM_REPORT", number, 1);
    setenv("ES_SIM_STRIKES", "power@3,2:power@3", 1);
    uint64_t trace = 0;
    int status = run(3, notes_its_starts, (es_simulation){.trace = &trace});
    unsetenv("ES_SIM_STRIKES");
    unsetenv("ES_SIM_REPORT");
    assert_int_equal(status, 0);
    assert_true(seen->starts[0] == 1 && seen->starts[1] == 1 && seen->starts[2] == 2);
    assert_in_range(seen->numbers[2] - seen->numbers[0], 1000, 13000);
    char expected[64];
    snprintf(expected, sizeof expected, "inject 2:power@3\nend 0 trace %016llx\n", (unsigned long long)trace);
    assert_true(pread(file, report, sizeof report - 1, 0) > 0);
    assert_string_equal(report, expected);
    close(file);
}

/* ------------------------------------------------------------ connections */

static es_address address_of(const char *text)
{
    es_address address;
    CHECK(es_address_parse(text, &address) == ES_OK);
    return address;
}

static int connect_to(const char *text)
{
    es_address address = address_of(text);
    return (int)es_connect(&address, ES_INFINITY);
}

/* Returns the end of a connection from machine 0 to machine 1. */
static int connection(void)
{
    if (es_simulated_machine() == 0) {
        es_sleep(1);
        return connect_to("10.0.0.2:80");
    }
    es_address here = address_of("0.0.0.0:80");
    return (int)es_accept((int)es_listen(&here, NULL), NULL, ES_INFINITY);
}

static void run_with_3_seeds(void (*first)(void *))
{
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or(3); seed++)
        assert_int_equal(run(2, first, (es_simulation){.seed = seed}), 0);
}

static void compares_addresses(void *shared)
{
    struct sockaddr_in own = {0}, peer = {0};
    int fd = connection(), me = es_simulated_machine();
    (void)shared;
    CHECK(esi_os_getsockname(fd, (struct sockaddr *)&own, &(socklen_t){sizeof own}) == 0);
    CHECK(esi_os_getpeername(fd, (struct sockaddr *)&peer, &(socklen_t){sizeof peer}) == 0);
    CHECK(ntohl(own.sin_addr.s_addr) == (me ? 0x0a000002 : 0x0a000001));
    CHECK(ntohl(peer.sin_addr.s_addr) == (me ? 0x0a000001 : 0x0a000002));
    CHECK(ntohs(me ? own.sin_port : peer.sin_port) == 80);
    es_sleep(100);
    if (me == 1)
        es_sleep(1000);
    CHECK(me == 1 || (connect_to("10.0.0.2:81") < 0 && *es_errno() == ECONNREFUSED));
    CHECK(me == 1 || (connect_to("10.0.0.3:80") < 0 && *es_errno() == ENETUNREACH));
    CHECK(me == 1 || (connect_to("10.0.0.0:80") < 0 && *es_errno() == ENETUNREACH));
    CHECK(me == 1 || (connect_to("127.0.0.1:80") < 0 && *es_errno() == ECONNREFUSED));
}

TEST(test_each_machine_has_its_own_address_and_its_own_loopback)
{
    run_with_3_seeds(compares_addresses);
}

static void answers_after_the_end(void *shared)
{
    char bytes[9];
    int fd = connection();
    (void)shared;
    if (es_simulated_machine() == 0)
        CHECK(es_write(fd, "ask", 3, ES_INFINITY) == 3 && es_shutdown(fd, SHUT_WR) == ES_OK);
    CHECK(es_read_exactly(fd, bytes, 3, ES_INFINITY) == 3 && es_read(fd, bytes, 1, ES_INFINITY) == 0);
    if (es_simulated_machine() == 0)
        return;
    es_sleep(100);
    CHECK(es_write(fd, "yes", 3, ES_INFINITY) == 3);
    es_close(fd);
    es_sleep(1000);
}

TEST(test_each_direction_between_two_machines_ends_by_itself)
{
    run_with_3_seeds(answers_after_the_end);
}

static void closes_without_reading(void *shared)
{
    char byte;
    int fd = connection();
    (void)shared;
    if (es_simulated_machine() == 0) {
        CHECK(es_write(fd, "a", 1, ES_INFINITY) == 1);
        CHECK(es_read(fd, &byte, 1, ES_INFINITY) < 0 && *es_errno() == ECONNRESET);
        return;
    }
    es_sleep(100);
    es_close(fd);
    es_sleep(1000);
}

TEST(test_a_close_with_unread_bytes_is_a_reset_on_the_other_machine)
{
    run_with_3_seeds(closes_without_reading);
}

static void writes_until_it_is_full(void *shared)
{
    static char bytes[256 << 10];
    int fd = connection();
    (void)shared;
    if (es_simulated_machine() == 1) {
        for (int i = 0; i < 2; i++) {
            es_sleep(1000);
            CHECK(es_read(fd, bytes, 100, ES_INFINITY) == 100);
        }
        es_sleep(5000);
        return;
    }
    CHECK(esi_os_write(fd, bytes, sizeof bytes) > 0);
    es_sleep(500);
    CHECK(esi_os_write(fd, bytes, sizeof bytes) < 0);
    for (int i = 0; i < 2; i++) {
        es_sleep(1000);
        CHECK(esi_os_write(fd, bytes, sizeof bytes) == 100);
    }
}

TEST(test_a_writer_gets_as_much_room_as_the_other_machine_has_read)
{
    run_with_3_seeds(writes_until_it_is_full);
}

static void outlives_its_peer(void *shared)
{
    char byte;
    int fd = connection();
    (void)shared;
    if (es_simulated_machine() == 1) {
        es_sleep(100);
        return;
    }
    CHECK(es_read(fd, &byte, 1, ES_INFINITY) == 0 || *es_errno() == EPIPE);
    int64_t before_ms = now_ms();
    CHECK(connect_to("10.0.0.2:80") < 0 && *es_errno() == ETIMEDOUT);
    CHECK((now_ms() - before_ms) / 1000 == 1 + 2 + 4 + 8 + 16 + 32);
}

TEST(test_a_machine_that_has_ended_closes_its_connections_and_answers_no_more)
{
    run_with_3_seeds(outlives_its_peer);
}

static void writes_through_a_partition(void *shared)
{
    char bytes[4];
    int fd = connection();
    (void)shared;
    es_sleep(100);
    for (int i = 0; i < 10; i++)
        es_sleep(1);
    int64_t before_ms = now_ms();
    CHECK(es_write(fd, "ab", 2, ES_INFINITY) == 2 && es_write(fd, "cd", 2, ES_INFINITY) == 2);
    CHECK(es_read_exactly(fd, bytes, 4, ES_INFINITY) == 4 && memcmp(bytes, "abcd", 4) == 0);
    seen->numbers[es_simulated_machine()] = now_ms() - before_ms;
    es_sleep(40000);
}

TEST(test_a_partition_holds_bytes_back_for_up_to_30_seconds_and_loses_none)
{
    setenv("ES_SIM_STRIKES", "partition@1,partition@2,partition@3,partition@4,partition@5,partition@6", 1);
    int status = run(2, writes_through_a_partition, (es_simulation){.faults_from_ms = 50});
    unsetenv("ES_SIM_STRIKES");
    assert_int_equal(status, 0);
    assert_in_range(seen->numbers[0], 900, 30300);
    assert_in_range(seen->numbers[1], 900, 30300);
}

int main(void)
{
    be_quiet();
    seen = mmap(NULL, sizeof *seen, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (seen == MAP_FAILED)
        return 1;
    return run_all_tests(NULL, NULL);
}
