/* idle.c - the memory of an idle connection. Each test prints its figure.
 *
 * The node is a new OS process, and the test is its clients. The figure is the growth of the node's anonymous
 * pages and page tables over COUNT connections that have each exchanged a line. */
#include <engset.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <signal.h>
#include <unistd.h>
#include "needs.h"
#include "platform/fiber.h"
#include "os_process.h"
#include "procfs.h"

ES_ATOMS(attach);

enum { COUNT = 10000, WARM_UP = 500, AT_ONCE = 20, HOUR_MS = 3600000, PATIENCE_MS = 60000 };

static void read_in_time(int fd, void *bytes, size_t size)
{
    struct pollfd input = {.fd = fd, .events = POLLIN};
    assert_int_equal(poll(&input, 1, PATIENCE_MS), 1);
    assert_int_equal(read(fd, bytes, size), size);
}

/* ---- the node ---- */

static struct shape {
    int64_t timeout_ms;
    bool has_session;
} shape;
static es_pid sessions;

typedef struct {
    es_pid peer;
} client;

static es_answer session_init(client *self, es_term args)
{
    if (!es_get_pid(args, &self->peer))
        return es_stop(es_am_badarg);
    es_monitor(self->peer);
    es_monitor(sessions);
    return es_with_timeout(es_ok(), HOUR_MS);
}

static es_answer session_call(client *self, es_term request, es_from from)
{
    (void)self, (void)request, (void)from;
    return es_reply(es_am_ok);
}

ES_SERVER(session_server, client, .init = session_init, .call = session_call);
ES_SUPERVISOR(session_supervisor, .strategy = ES_SIMPLE_ONE_FOR_ONE,
              ES_CHILDREN({.id = "session", ES_START(session_server), .restart = ES_TEMPORARY}));

/* A client has a limited time for its first line. */
static es_answer client_init(client *self, es_term args)
{
    (void)self, (void)args;
    return es_with_timeout(es_ok(), HOUR_MS);
}

static es_answer client_line(client *self, es_bin line)
{
    if (shape.has_session) {
        es_must(es_start_child(sessions, es_self(), &self->peer, NULL));
        es_monitor(self->peer);
        es_drop(es_call(self->peer, attach, ES_INFINITY));
    }
    es_connection_write(line);
    return es_with_timeout(es_ok(), shape.timeout_ms);
}

ES_SERVER(client_server, client, .init = client_init, .framing = ES_PACKET_LINE, .packet = client_line);
ES_LISTENER(clients, .server = &client_server, .address = "127.0.0.1:0", .max_connections = ES_INFINITY);

static void node_main(void *to_test)
{
    es_address at = {.length = 0};
    sessions = es_start_link(&session_supervisor, 0);
    es_must(es_listener_address(es_start_link(&clients, 0), &at));
    if (write(*(int *)to_test, &at, sizeof at) == sizeof at)
        es_sleep(HOUR_MS);
}

static pid_t node_start(es_address *out)
{
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    const pid_t node = os_process_fork();
    if (node == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0); /* one huge page would be 200 bytes for each connection */
        _exit(es_run(node_main, &ends[1], &(es_options){.schedulers = 2}));
    }
    close(ends[1]);
    read_in_time(ends[0], out, sizeof *out);
    close(ends[0]);
    return node;
}

/* ---- the clients ---- */

/* Not VmRSS, which the kernel only estimates. */
static long node_bytes(pid_t node)
{
    return procfs_bytes(node, "smaps", "Anonymous:") + procfs_bytes(node, "status", "VmPTE:");
}

static int client_open(const es_address *at)
{
    const struct linger no_time_wait = {.l_onoff = 1, .l_linger = 0};
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_LINGER, &no_time_wait, sizeof no_time_wait), 0);
    assert_int_equal(connect(fd, (const struct sockaddr *)&at->storage, at->length), 0);
    assert_int_equal(write(fd, "\n", 1), 1);
    return fd;
}

static void clients_open(const es_address *at, int *fds, int count)
{
    char answer;
    for (int i = 0; i < count + AT_ONCE; i++) {
        if (i < count)
            fds[i] = client_open(at);
        if (i >= AT_ONCE)
            read_in_time(fds[i - AT_ONCE], &answer, 1);
    }
}

static void need_descriptors(rlim_t count)
{
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    limit.rlim_cur = count + 100;
    if (setrlimit(RLIMIT_NOFILE, &limit) != 0)
        skip_since("more descriptors are needed than `ulimit -n` allows");
}

static void expect_at_most(long limit_bytes, const char *name, struct shape wanted)
{
    static int fds[WARM_UP + COUNT];
    es_address at;
    if (ESI_ASAN + ESI_TSAN > 0 || getenv("ES_POOL") || getenv("ES_POISON"))
        skip_since("a memory checker makes blocks larger, or keeps them");
    need_descriptors(WARM_UP + COUNT);
    need_processes(2L * (WARM_UP + COUNT));
    shape = wanted;
    const pid_t node = node_start(&at);
    clients_open(&at, fds, WARM_UP);
    const long before = node_bytes(node);
    clients_open(&at, fds + WARM_UP, COUNT);
    const long bytes = (node_bytes(node) - before) / COUNT;
    kill(node, SIGKILL);
    os_process_wait(node);
    for (int i = 0; i < WARM_UP + COUNT; i++)
        close(fds[i]);
    printf("%s: %ld bytes\n", name, bytes);
    assert_in_range(bytes, 1, limit_bytes);
}

CASE(an_idle_connection_takes_at_most_1700_bytes, 1, "")
{
    expect_at_most(1700, "an idle connection", (struct shape){.timeout_ms = ES_INFINITY});
}

CASE(with_an_idle_timeout_it_takes_at_most_1900_bytes, 1, "")
{
    expect_at_most(1900, "with an idle timeout", (struct shape){.timeout_ms = HOUR_MS});
}

/* As a client of a message broker: two processes, three monitors and two links. */
CASE(with_a_supervised_session_too_it_takes_at_most_3500_bytes, 1, "")
{
    expect_at_most(3500, "with a session too", (struct shape){.timeout_ms = HOUR_MS, .has_session = true});
}
