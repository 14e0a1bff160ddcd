/* crowd.c - proves src/port/listen.c and pause.c under load: without free descriptors, and with tens of
 * thousands of connections. */
#include <arpa/inet.h>
#include <fcntl.h>
#include <malloc.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include "base/log.h"
#include "platform/sanitize.h"
#include "port/pause.h"
#include "proc/schedule/schedule.h"
#include "bounds.h"
#include "leftovers.h"
#include "quiet_watchdog.h"
#include "streams.h"
#include "test_clock.h"

ES_ATOMS(served, accepted);

/* ---- counts calls of accept4() ---- */

static _Atomic(int) accepts;

int accept4(int fd, struct sockaddr *address, socklen_t *length, int flags)
{
    atomic_fetch_add(&accepts, 1);
    return (int)syscall(SYS_accept4, fd, address, length, flags);
}

/* ---- counts log lines ---- */

static _Atomic(int) lines_of_lack;

static void count_lines(int level, const char *line, size_t length)
{
    (void)level, (void)length;
    if (strstr(line, "no descriptors left"))
        atomic_fetch_add(&lines_of_lack, 1);
}

/* ---------------------------------------------------------------- a server */

/* Echoes at a descriptor that it was given. */
static void echoes(es_term argument)
{
    char buffer[64];
    int64_t count;
    int fd = -1;
    EXPECT(es_match(argument, &fd));
    es_receive
        es_case(served) {
        }
    while ((count = es_read(fd, buffer, sizeof buffer, ES_INFINITY)) > 0)
        if (es_write(fd, buffer, (size_t)count, ES_INFINITY) < 0)
            break;
}

/* Accepts connections at {Parent, Listener, Count}, and tells the parent when `Count` have come. */
static void serves(es_term argument)
{
    es_pid parent;
    int listener = -1, wanted = 0, count = 0;
    int64_t fd;
    EXPECT(es_match(argument, ES_TUPLE(&parent, &listener, &wanted)));
    while ((fd = es_accept(listener, NULL, ES_INFINITY)) >= 0) {
        es_pid pid = es_spawn(echoes, ES_T(fd));
        EXPECT(es_fd_give((int)fd, pid) == ES_OK);
        es_send(pid, served);
        if (++count % wanted == 0)
            es_send(parent, ES_TUPLE(accepted, count));
    }
    EXPECT(fd == ES_ECLOSED);
}

/* ---------------------------------------------------------------- no descriptors left */

enum { FREE = 4, CLIENTS = 12 };

static int64_t read_client(int fd, char *buffer, size_t size)
{
    return es_wait_fd(fd, POLLIN, in_ms(20000)) < 0 ? -1 : recv(fd, buffer, size, MSG_DONTWAIT);
}

static bool is_served(int fd)
{
    char buffer[8] = "";
    return send(fd, "ping", 4, MSG_NOSIGNAL) == 4 && read_client(fd, buffer, sizeof buffer) == 4 &&
           memcmp(buffer, "ping", 4) == 0;
}

/* The clients open their sockets before descriptors become scarce. Connecting needs no descriptor. */
static void few_descriptors(int clients[CLIENTS], struct rlimit *before)
{
    for (int i = 0; i < CLIENTS; i++)
        EXPECT((clients[i] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) >= 0);
    int lowest = open("/dev/null", O_RDONLY | O_CLOEXEC);
    close(lowest);
    getrlimit(RLIMIT_NOFILE, before);
    struct rlimit few = *before;
    few.rlim_cur = (rlim_t)lowest + FREE;
    EXPECT(setrlimit(RLIMIT_NOFILE, &few) == 0);
}

static void connect_client(int fd, const es_address *at)
{
    EXPECT(connect(fd, (const struct sockaddr *)&at->storage, at->length) == 0);
}

/* Returns when `server` is in a pause whose time does not run out. */
static void stop_clock_in_a_pause(es_pid server)
{
    test_clock_ns = es_now_ns();
    accepts = 0;
    esi_enter();
    esi_pause_closed();
    esi_leave();
    while (!accepts)
        es_yield();
    until_it_waits(server);
}

REAL_STORY(a_listener_without_descriptors_pauses_and_recovers_and_the_others_are_served, 1, "RES-04")
{
    es_address at;
    int clients[CLIENTS], listener = listen_any(&at);
    struct rlimit before;
    char byte;
    esi_log_set_sink(count_lines);
    es_pid server = es_spawn(serves, ES_TUPLE(es_self(), listener, FREE));
    until_it_waits(server);
    few_descriptors(clients, &before);
    int64_t begun_ns = es_now_ns();
    for (int i = 0; i < CLIENTS - 2; i++)
        connect_client(clients[i], &at);
    EXPECT(got(ES_TUPLE(accepted, FREE)));
    for (int i = 0; i < FREE; i++)
        EXPECT(is_served(clients[i]));
    /* Clients that waited during a pause get an end of file. */
    for (int i = FREE; i < CLIENTS - 2; i++)
        EXPECT(read_client(clients[i], &byte, 1) <= 0);
    /* A pause without events makes few calls of accept4(). */
    const int64_t quiet_ns = es_now_ns();
    atomic_store(&accepts, 0);
    do
        es_sleep(350);
    while (!accepts);
    const int calls = accepts;
    EXPECT(calls <= 16 * (es_now_ns() - quiet_ns) / (350 * ESI_NS_PER_MS));
    for (int i = 0; i < FREE; i++)
        EXPECT(is_served(clients[i]));
    /* A connection ends. The next client gets its descriptor, and does not wait for the end of the pause. */
    stop_clock_in_a_pause(server);
    connect_client(clients[CLIENTS - 2], &at);
    EXPECT(shutdown(clients[0], SHUT_RDWR) == 0);
    EXPECT(is_served(clients[CLIENTS - 2]));
    EXPECT(setrlimit(RLIMIT_NOFILE, &before) == 0);
    test_clock_ns = 0;
    EXPECT(atomic_load(&lines_of_lack) >= 1);
    EXPECT(atomic_load(&lines_of_lack) <= 2 + (es_now_ns() - begun_ns) / INT64_C(1000000000));
    connect_client(clients[CLIENTS - 1], &at);
    EXPECT(is_served(clients[CLIENTS - 1]));
    EXPECT(es_close(listener) == ES_OK);
    wait_for_end(server);
    for (int i = 0; i < CLIENTS; i++)
        close(clients[i]);
    esi_log_set_sink(NULL);
}

/* ---------------------------------------------------------------- thousands of connections */

enum {
    CROWD = 50000,
    CROWD_SHORT = 5000,
    CROWD_SANITIZED = 2000,
    ROUNDS = 12,
    OTHERS = 200,
    PORTS_AN_ADDRESS = 20000
};

/* The number of connections that this machine allows. Prints the reason if it is less than wanted. */
static int crowd_size(void)
{
    const int wanted = rounds(CROWD) == CROWD ? CROWD : CROWD_SHORT;
    struct rlimit limit, more;
    getrlimit(RLIMIT_NOFILE, &limit);
    more.rlim_cur = (rlim_t)wanted + OTHERS;
    more.rlim_max = limit.rlim_max > more.rlim_cur ? limit.rlim_max : more.rlim_cur;
    if (setrlimit(RLIMIT_NOFILE, &more) != 0) { /* only root may raise the hard limit */
        limit.rlim_cur = limit.rlim_max;
        setrlimit(RLIMIT_NOFILE, &limit);
    }
    getrlimit(RLIMIT_NOFILE, &limit);
    if (ESI_ASAN || ESI_TSAN) {
        print_message("a sanitizer: %d connections instead of %d\n", CROWD_SANITIZED, wanted);
        return CROWD_SANITIZED;
    }
    if (limit.rlim_cur >= more.rlim_cur)
        return wanted;
    print_message("RLIMIT_NOFILE cannot be raised above %llu: as many connections instead of %d\n",
                  (unsigned long long)limit.rlim_cur, wanted);
    return (int)limit.rlim_cur - OTHERS;
}

/* The clients run in another OS process, so that only one end of each connection counts here. That process
 * gets a port, connects `count` times to it, reports, and closes all connections when it ends. */
static int commands[2], answers[2];

static void connect_all(int count, uint16_t port)
{
    for (int i = 0; i < count; i++) {
        struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = port};
        to.sin_addr.s_addr = htonl(INADDR_LOOPBACK + (uint32_t)(i / PORTS_AN_ADDRESS));
        int fd = socket(AF_INET, SOCK_STREAM, 0);
        if (fd < 0 || connect(fd, (struct sockaddr *)&to, sizeof to) != 0) {
            perror("the crowd cannot connect");
            _exit(1);
        }
    }
}

static void be_the_peers(int count)
{
    uint16_t port;
    close(commands[1]);
    close(answers[0]);
    while (read(commands[0], &port, sizeof port) == sizeof port) {
        pid_t child = fork();
        char go;
        if (child == 0) {
            connect_all(count, port);
            if (write(answers[1], "c", 1) != 1 || read(commands[0], &go, 1) != 1)
                _exit(1);
            _exit(0);
        }
        int status = 1;
        waitpid(child, &status, 0);
        if (status != 0)
            break;
    }
    _exit(0);
}

static int64_t resident_kb(void)
{
    char line[128];
    int64_t kb = -1;
    FILE *file = fopen("/proc/self/status", "r");
    while (fgets(line, sizeof line, file))
        if (sscanf(line, "VmRSS: %ld", &kb) == 1)
            break;
    fclose(file);
    return kb;
}

static int crowd;

static int64_t processes_now(void)
{
    es_node_info info;
    es_node_info_get(&info);
    return info.processes;
}

static void one_crowd(void)
{
    es_address any = parsed("0.0.0.0:0"), at;
    char word;
    int listener = (int)es_listen(&any, NULL);
    EXPECT(listener >= 0);
    EXPECT(es_local_address(listener, &at) == ES_OK);
    es_pid server = es_spawn(serves, ES_TUPLE(es_self(), listener, crowd));
    uint16_t port;
    memcpy(&port, &((struct sockaddr_in *)(void *)&at.storage)->sin_port, sizeof port);
    EXPECT(write(commands[1], &port, sizeof port) == sizeof port);
    EXPECT(got_within(ES_TUPLE(accepted, crowd), 100000));
    EXPECT(es_wait_fd(answers[0], POLLIN, in_ms(20000)) > 0);
    EXPECT(read(answers[0], &word, 1) == 1);
    EXPECT(descriptors_open() >= crowd);
    EXPECT(write(commands[1], "g", 1) == 1);
    EXPECT(es_close(listener) == ES_OK);
    wait_for_end(server);
    int64_t deadline_ns = in_ms(100000);
    while (processes_now() > 1 && es_now_ns() < deadline_ns)
        es_sleep(1);
    EXPECT(processes_now() == 1);
}

static void stack_user(es_pid *starter)
{
    volatile char room[12 << 10];
    for (size_t i = 0; i < sizeof room; i += 1024)
        room[i] = 1;
    es_send(*starter, es_am_ok);
    es_receive
        es_case(es_am_stop) {
        }
}

/* Uses as many stacks as the node keeps warm, each as deeply as the test does. Otherwise the memory would
 * depend on which stacks serve next. */
static void use_all_stacks(void)
{
    enum { STACKS = 1024 + 2 * 64 + 64 };
    static es_pid pid[STACKS];
    static es_pid starter;
    starter = es_self();
    for (int i = 0; i < STACKS; i++)
        pid[i] = es_spawn(stack_user, &starter);
    for (int i = 0; i < STACKS; i++)
        EXPECT(got(es_am_ok));
    for (int i = 0; i < STACKS; i++)
        es_send(pid[i], es_am_stop);
    for (int i = 0; i < STACKS; i++)
        wait_for_end(pid[i]);
}

/* The first two rounds fill what the node keeps for later: pools, records of descriptors, and the stacks
 * of threads. One of the next rounds must use no more memory than the larger of these two. A leak would
 * use more in every round. */
static void the_crowd_story(void)
{
    const struct leftovers before = leftovers_baseline();
    int64_t first = 0, least = INT64_MAX;
    use_all_stacks();
    for (int i = 0; i < ROUNDS && (i < 3 || least > first + first / 100); i++) {
        one_crowd();
        EXPECT_NO_LEFTOVERS(before);
        malloc_trim(0);
        int64_t kb = resident_kb();
        print_message("%d connections: %ld kB after round %d\n", crowd, (long)kb, i + 1);
        if (i < 2)
            first = kb > first ? kb : first;
        else if (kb < least)
            least = kb;
    }
    if (!ESI_ASAN && !ESI_TSAN)
        EXPECT_MEASURED(least, first + first / 100);
}

CASE(after_a_crowd_that_left_at_once_everything_is_as_before, 1, "RES-12")
{
    crowd = crowd_size();
    assert_int_equal(pipe(commands), 0);
    assert_int_equal(pipe(answers), 0);
    pid_t peers = fork();
    if (peers == 0)
        be_the_peers(crowd);
    close(commands[0]);
    close(answers[1]);
    play_real(the_crowd_story);
    close(commands[1]);
    close(answers[0]);
    waitpid(peers, NULL, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_listener_without_descriptors_pauses_and_recovers_and_the_others_are_served),
        cmocka_unit_test(after_a_crowd_that_left_at_once_everything_is_as_before),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
