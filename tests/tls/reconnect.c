/* reconnect.c - proves that reconnects, with and without TLS, take no byte from other sockets and reorder no
 * message. Two nodes take turns to send a batch and disconnect, so that the next connection often arrives while
 * the previous one is still being read. Each node is an OS process, and has a busy listener, whose sockets reuse
 * the numbers of the closed descriptors. */
#include <engset.h>
#include <engset/tls.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include "bounds.h"
#include "certificates.h"
#include "expect.h"
#include "mapper_port.h"
#include "os_process.h"
#include "quiet.h"

ES_ATOMS(sink);
ES_ATOM(node_a, "a@localhost");
ES_ATOM(node_b, "b@localhost");

enum { TURN_RECONNECTS = 25, BATCH_MAX = 2000, CLIENTS = 2, REQUESTS_PER_RECONNECT = 8 };

static struct {
    _Atomic(long) joined, reconnects, messages, requests;
    _Atomic(bool) has_failed;
} * shared;

static long reconnects_wanted;
static bool is_a, is_encrypted;
static es_address listener_address;

static bool is_over(void)
{
    if (story_notes.failures)
        shared->has_failed = true;
    return shared->has_failed || shared->reconnects >= reconnects_wanted;
}

/* ---- the listener ---- */

static void serves(es_term listener)
{
    int64_t listening = -1;
    es_get_int64(listener, &listening);
    for (;;) {
        uint64_t word = 0;
        const int fd = (int)es_accept((int)listening, NULL, ES_INFINITY);
        if (fd < 0)
            return;
        es_yield(); /* the request waits in the socket */
        if (es_read_exactly(fd, &word, sizeof word, ES_INFINITY) == sizeof word)
            es_write(fd, &word, sizeof word, ES_INFINITY);
        es_read(fd, &word, sizeof word, ES_INFINITY);
        es_close(fd);
    }
}

static void requests(void)
{
    const struct linger reset = {.l_onoff = 1}; /* leaves no port in TIME_WAIT */
    while (!is_over()) {
        const int64_t deadline_ns = es_deadline_in_ms(STORY_PATIENCE_MS);
        const int64_t sent = (int64_t)es_random();
        int64_t echoed = 0;
        const int fd = (int)es_connect(&listener_address, deadline_ns);
        EXPECT_INT(es_write(fd, &sent, sizeof sent, deadline_ns), sizeof sent);
        EXPECT_INT(es_read_exactly(fd, &echoed, sizeof echoed, deadline_ns), sizeof echoed);
        EXPECT_INT(echoed, sent);
        EXPECT_INT(setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset), 0);
        es_close(fd);
        shared->requests++;
        while (shared->requests > REQUESTS_PER_RECONNECT * shared->reconnects && !is_over())
            es_sleep(1); /* leaves the processors to the reconnects */
    }
}

/* ---- the nodes ---- */

/* Messages may be missing only between two connections. */
static void checks_order(void)
{
    int64_t last = 0, number;
    bool is_up = false, is_first = true;
    EXPECT_INT(es_monitor_nodes(true), ES_OK);
    shared->joined++;
    for (;;)
        es_receive {
            es_case(ES_TUPLE(es_am_nodeup, ES_ANY)) {
                EXPECT(!is_up);
                is_up = is_first = true;
                shared->reconnects += is_a;
            }
            es_case(ES_TUPLE(es_am_nodedown, ES_ANY))
                is_up = false;
            es_case(ES_TUPLE(&number, ES_ANY)) {
                EXPECT(is_up);
                EXPECT_COMPARE(number, >, last);
                if (!is_first)
                    EXPECT_COMPARE(number, ==, last + 1);
                last = number;
                is_first = false;
                shared->messages++;
            }
        }
}

static void send_batch(es_atom to, uint64_t count, int64_t *number)
{
    static const char padding[200];
    for (uint64_t i = 0; i < count; i++) {
        *number += 1;
        es_send(ES_AT(sink, to), ES_TUPLE(*number, es_bytes(padding, sizeof padding)));
    }
}

/* The other node's occasional messages cause simultaneous attempts. */
static void reconnect_in_turns(es_atom other)
{
    int64_t number = 0;
    while (!is_over()) {
        if (shared->reconnects / TURN_RECONNECTS % 2 == is_a) {
            send_batch(other, 1, &number);
            es_sleep(2);
            continue;
        }
        EXPECT_INT(es_monitor_node(other, true), ES_OK);
        send_batch(other, es_random() % 8 ? 1 : es_random() % BATCH_MAX, &number);
        es_disconnect_node(other);
        EXPECT(got_within(ES_TUPLE(es_am_nodedown, other), patience_ms()));
    }
}

static void node_main(void)
{
    const char *name = es_atom_text(is_a ? node_a : node_b);
    const es_join_options options = {.cookie = "secret"};
    const es_tls_options tls = {.ca_file = in_folder("ca.pem"),
                                .certificate_file = in_folder("server.pem"),
                                .key_file = in_folder("server.key")};
    EXPECT_INT(is_encrypted ? es_tls_node_join(name, &options, &tls) : es_node_join(name, &options), ES_OK);
    es_spawn_opt(ES_WITH(.name = "sink"), checks_order);
    REPEAT_UNTIL(shared->joined == 2, es_sleep(1));

    es_pid clients[CLIENTS];
    EXPECT_INT(es_address_parse("127.0.0.1:0", &listener_address), ES_OK);
    const int listener = (int)es_listen(&listener_address, NULL);
    EXPECT_INT(es_local_address(listener, &listener_address), ES_OK);
    for (int i = 0; i < CLIENTS; i++) {
        es_spawn(serves, listener);
        clients[i] = es_spawn(requests);
    }
    reconnect_in_turns(is_a ? node_b : node_a);
    for (int i = 0; i < CLIENTS; i++)
        EXPECT_GONE(clients[i]);
    shared->joined--;
    REPEAT_UNTIL(shared->joined == 0, es_sleep(1));
}

static void run_nodes(long count)
{
    shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert_ptr_not_equal(shared, MAP_FAILED);
    reconnects_wanted = count;
    choose_mapper_port();
    story_begin(node_main);
    const pid_t child = os_process_fork();
    is_a = child != 0;
    const int status = es_run(story_first, NULL, &(es_options){.schedulers = 2});
    if (!is_a) {
        if (story_notes.failures)
            (void)fprintf(stderr, "node b: %s\n", story_notes.first);
        _exit(status || story_notes.failures);
    }
    const int child_status = os_process_wait(child);
    print_message("%ld reconnects, %ld messages, %ld requests\n", (long)shared->reconnects,
                  (long)shared->messages, (long)shared->requests);
    story_check(status, "node a", 0);
    assert_int_equal(child_status, 0);
    assert_int_not_equal(shared->messages, 0);
    assert_int_not_equal(shared->requests, 0);
    munmap(shared, sizeof *shared);
}

CASE(reconnects_steal_no_byte_and_reorder_no_message, rounds(49000), "DST-14")
{
    is_encrypted = false;
    run_nodes(TURN_RECONNECTS + rounds(49000));
}

CASE(reconnects_over_tls_steal_no_byte_and_reorder_no_message, rounds(1000), "DST-14")
{
    is_encrypted = true;
    run_nodes(TURN_RECONNECTS + rounds(1000));
}

int main(void)
{
    be_quiet();
    return run_all_tests(make_certificates, remove_certificates);
}
