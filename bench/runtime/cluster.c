/* cluster.c - two nodes on one machine: this program starts itself again as the second one. Also an isolated
 * child. */
#include "../bench.h"
#include <netinet/in.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#ifdef HAS_EI
#include <ei.h>
#endif

ES_ATOMS(isolated_counter, total_, first, up, add, total, ok, crowd);
ES_ATOM(first_node, "first@127.0.0.1");

enum { BYTES = 50, MEGABYTE = 1 << 20 };

static void join(const char *name)
{
    expect(es_node_join(name, &(es_join_options){.cookie = "bench"}) == ES_OK);
}

/* ---- the second node ---- */

static es_next sits(void *unused, es_term message)
{
    (void)unused;
    (void)message;
    return ES_CONTINUE;
}

static void waits(void)
{
    es_react(sits, NULL);
}

/* The pids of `count` new processes. */
static es_term new_crowd(int64_t count)
{
    es_builder *b = es_builder_new();
    es_build_list(b);
    for (int64_t i = 0; i < count; i++)
        es_build(b, es_spawn(waits));
    es_build_end(b);
    return es_builder_finish(b);
}

/* Counts messages, adds numbers, starts processes, and ends with the first node. */
double far_node(int64_t unused)
{
    int64_t count = 0, n;
    es_term from;
    es_bin text;
    (void)unused;
    join("second@127.0.0.1");
    es_monitor_node(first_node, true);
    es_send(ES_AT(first, first_node), ES_TUPLE(up, es_self()));
    for (;;)
        es_receive {
            es_case(&text)
                count += text.size == BYTES || text.size == MEGABYTE;
            es_case_call(from, ES_TUPLE(crowd, &n))
                es_reply_to(from, new_crowd(n));
            es_case_call(from, ES_TUPLE(add, &n))
                es_reply_to(from, ES_TUPLE(ok, count += n));
            es_case(ES_TUPLE(es_am_nodedown, ES_ANY))
                es_halt(0);
        }
}

/* ---- the first ---- */

/* Starts `program`, the second node, and returns the process that says that it is up. */
static es_pid start_node(const char *program, const char *const *arguments, es_child *child)
{
    char port[8]; /* of the port mapper; the second node inherits it */
    es_pid pid = ES_NO_PID;
    snprintf(port, sizeof port, "%d", 20000 + getpid() % 10000);
    setenv("ERL_EPMD_PORT", port, 1);
    join("first@127.0.0.1");
    expect(es_register(first, es_self()) == ES_OK);
    expect(es_child_start(&(es_child_options){.program = program, .arguments = arguments}, child) == ES_OK);
    es_receive
        es_case(ES_TUPLE(up, &pid)) {
        }
    return pid;
}

static es_pid start_far_node(void)
{
    es_child child;
    return start_node("/proc/self/exe", (const char *const[]){"--only", "far_node", NULL}, &child);
}

static int64_t far_total(es_pid far, int64_t n)
{
    int64_t count = 0;
    es_ask(far, ES_TUPLE(add, n), ES_INFINITY, ES_TUPLE(ok, &count));
    return count;
}

double far_send(int64_t count)
{
    static const char text[BYTES];
    es_pid far = start_far_node();
    int64_t start_ns = es_now_ns();
    for (int64_t i = 0; i < count; i++)
        es_send(far, es_bytes(text, BYTES));
    expect(far_total(far, 0) == count);
    return since(start_ns, count);
}

#ifdef HAS_EI
/* A C node of Erlang's library ei sends messages of 50 bytes until the first node ends. */
double ei_node(int64_t unused)
{
    static const char text[BYTES];
    struct in_addr loopback = {htonl(INADDR_LOOPBACK)};
    ei_cnode node;
    ei_x_buff bytes;
    (void)unused;
    expect(ei_init() == 0 && ei_x_new(&bytes) == 0 &&
           ei_connect_xinit(&node, "127.0.0.1", "second", "second@127.0.0.1", &loopback, "bench", 1) >= 0);
    int fd = ei_xconnect(&node, &loopback, (char[]){"first"});
    expect(fd >= 0 && ei_x_format(&bytes, "{up,~p}", ei_self(&node)) == 0);
    while (ei_reg_send(&node, fd, (char[]){"first"}, bytes.buff, bytes.index) == 0) {
        bytes.index = 0;
        expect(ei_x_encode_version(&bytes) == 0 && ei_x_encode_binary(&bytes, text, BYTES) == 0);
    }
    es_halt(0);
}

/* What far_send is compared with. This node receives, so that ei does not wait for a slow receiver. */
double ei_messages(int64_t count)
{
    es_child child;
    es_bin text;
    start_node("/proc/self/exe", (const char *const[]){"--only", "ei_node", NULL}, &child);
    int64_t start_ns = es_now_ns();
    for (int64_t i = 0; i < count; i++)
        es_receive
            es_case(&text)
                expect(text.size == BYTES);
    return since(start_ns, count);
}
#endif

double far_call(int64_t count)
{
    es_pid far = start_far_node();
    int64_t start_ns = es_now_ns();
    for (int64_t i = 1; i <= count; i++)
        expect(far_total(far, 1) == i);
    return since(start_ns, count);
}

/* All messages are sent before the first answer is looked at. The second node is Erlang's. */
double far_echo(int64_t count)
{
    /* A function of the shell would be interpreted. */
    static const char echo[] =
        "F = fun(T) -> {ok, S, _} = erl_scan:string(T), {ok, A} = erl_parse:parse_form(S), A end, "
        "{ok, _, B} = compile:forms([F(\"-module(e).\"), F(\"-export([l/0]).\"), "
        "F(\"l() -> receive {P, M} -> P ! M, l() end.\")]), {module, _} = code:load_binary(e, \"e\", B), "
        "erlang:monitor_node('first@127.0.0.1', true), {first, 'first@127.0.0.1'} ! {up, spawn(e, l, [])}, "
        "receive _ -> halt() end.";
    const char *const arguments[] = {
        "-name", "second@127.0.0.1", "-setcookie", "bench", "-noinput", "-eval", echo, NULL};
    static const char text[BYTES];
    es_child child;
    es_pid far = start_node("erl", arguments, &child);
    int64_t start_ns = es_now_ns();
    for (int64_t i = 0; i < count; i++)
        es_send(far, ES_TUPLE(es_self(), es_bytes(text, BYTES)));
    for (int64_t i = 0; i < count; i++) {
        es_bin bytes;
        es_receive
            es_case(&bytes)
                expect(bytes.size == BYTES);
    }
    return since(start_ns, count);
}

/* Pages that were never written would all be the same one, which stays in the cache. */
static char *new_megabyte(void)
{
    char *bytes = malloc(MEGABYTE);
    return bytes ? memset(bytes, 1, MEGABYTE) : NULL;
}

double far_binaries(int64_t count)
{
    es_shared_bin binary;
    char *bytes = new_megabyte();
    es_pid far = start_far_node();
    expect(bytes && es_shared_bin_make(bytes, MEGABYTE, &binary) == ES_OK);
    int64_t start_ns = es_now_ns();
    for (int64_t i = 0; i < count; i++)
        es_send(far, binary);
    expect(far_total(far, 0) == count);
    return since(start_ns, count);
}

static void read_all(int fd, char *bytes, int64_t size)
{
    for (int64_t got; size > 0; size -= got)
        if ((got = read(fd, bytes, size < MEGABYTE ? (size_t)size : MEGABYTE)) <= 0)
            _exit(1);
}

/* Connects to a new OS process, in which `serve` gets the other end and a megabyte of memory. */
static int tcp_connect_to_child(void (*serve)(int fd, char *bytes, int64_t count), char *bytes, int64_t count)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0),
        fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    expect(bytes && bind(listener, (struct sockaddr *)&address, size) == 0 && listen(listener, 1) == 0 &&
           getsockname(listener, (struct sockaddr *)&address, &size) == 0);
    if (fork() == 0) {
        serve(accept(listener, NULL, NULL), bytes, count);
        _exit(0);
    }
    expect(connect(fd, (struct sockaddr *)&address, size) == 0);
    return fd;
}

static void reads_binaries(int fd, char *bytes, int64_t count)
{
    read_all(fd, bytes, count * MEGABYTE);
    if (write(fd, bytes, 1) != 1)
        _exit(1);
}

/* What far_binaries is compared with: the same bytes over a connection between two programs. */
double tcp_binaries(int64_t count)
{
    char *bytes = new_megabyte(), answer;
    int fd = tcp_connect_to_child(reads_binaries, bytes, count);
    int64_t start_ns = es_now_ns();
    for (int64_t i = 0; i < count; i++)
        for (ssize_t at = 0, put; at < MEGABYTE; at += put)
            expect((put = write(fd, bytes + at, (size_t)(MEGABYTE - at))) > 0);
    expect(read(fd, &answer, 1) == 1);
    return since(start_ns, count);
}

static void answers_calls(int fd, char *bytes, int64_t count)
{
    for (; count > 0; count--) {
        read_all(fd, bytes, BYTES);
        if (write(fd, bytes, BYTES) != BYTES)
            _exit(1);
    }
}

/* What far_call is compared with: a round trip between two programs that only read and write. */
double tcp_call(int64_t count)
{
    char *bytes = new_megabyte();
    int fd = tcp_connect_to_child(answers_calls, bytes, count);
    int64_t start_ns = es_now_ns();
    for (int64_t i = 0; i < count; i++) {
        expect(write(fd, bytes, BYTES) == BYTES);
        read_all(fd, bytes, BYTES);
    }
    return since(start_ns, count);
}

/* From the end of the second node until this process has heard of the end of each process there. */
double far_links(int64_t count)
{
    es_child child;
    es_term all, rest;
    es_pid far = start_node("/proc/self/exe", (const char *const[]){"--only", "far_node", NULL}, &child), pid;
    all = rest = es_call(far, ES_TUPLE(crowd, count), ES_INFINITY);
    while (es_match(rest, ES_CONS(&pid, &rest)))
        es_monitor(pid);
    es_drop(all);
    far_total(far, 0); /* the other node has all monitors */
    int64_t start_ns = es_now_ns();
    expect(es_child_kill(child, SIGKILL) == ES_OK);
    for (int64_t i = 0; i < count; i++)
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, ES_ANY, es_am_process, ES_ANY, es_am_noconnection)) {
            }
    return since(start_ns, count);
}

/* ---- an isolated child ---- */

static es_answer counter_cast(int64_t *count, es_term message)
{
    es_bin text;
    *count += es_get_bin(message, &text) && text.size == BYTES;
    return es_noreply();
}

static es_answer counter_call(int64_t *count, es_term request, es_from from)
{
    (void)request;
    (void)from;
    return es_reply(*count);
}
ES_SERVER(counter, int64_t, .call = counter_call, .cast = counter_cast);

ES_SUPERVISOR(isolating, ES_CHILDREN({.id = "counter",
                                      ES_START(counter, .name = "isolated_counter"),
                                      .isolated = true}));

double isolated_send(int64_t count)
{
    static const char text[BYTES];
    int64_t total = 0;
    expect(!es_pid_is_none(es_start_link(&isolating, es_nil())));
    es_pid child = es_whereis(isolated_counter);
    int64_t start_ns = es_now_ns();
    for (int64_t i = 0; i < count; i++)
        es_cast(child, es_bytes(text, BYTES));
    es_ask(child, total_, ES_INFINITY, &total);
    expect(total == count);
    return since(start_ns, count);
}

/* What isolated_send is compared with: one write(2) and one read(2) for each message. */
double isolated_write(int64_t count)
{
    char text[BYTES] = {0};
    int ends[2];
    expect(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) == 0);
    pid_t reader = fork();
    if (reader == 0) {
        for (int64_t i = 0; i < count; i++)
            if (read(ends[1], text, sizeof text) != sizeof text)
                _exit(1);
        _exit(write(ends[1], text, 1) != 1);
    }
    int64_t start_ns = es_now_ns();
    for (int64_t i = 0; i < count; i++)
        expect(write(ends[0], text, sizeof text) == sizeof text);
    expect(read(ends[0], text, sizeof text) == 1);
    return since(start_ns, count);
}
