/* cluster.c - proves that two nodes with encrypted connections do not wait for each other when both send much at the
 * same time. Each node is an OS process. */
#include <engset.h>
#include <engset/tls.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "case.h"
#include "certificates.h"
#include "os_process.h"
#include "mapper_port.h"

ES_ATOMS(sink, hello);
ES_ATOM(node_a, "a@localhost");
ES_ATOM(node_b, "b@localhost");

/* More than all buffers on the way have room for. */
enum { MESSAGES = 800, BYTES = 100000, PATIENCE_MS = 20000 };

static void sends(es_term other)
{
    static const char data[BYTES];
    es_atom node = {0};
    es_get_atom(other, &node);
    for (int i = 0; i < MESSAGES; i++)
        es_send(ES_AT(sink, node), es_bytes(data, BYTES));
}

static void join(es_atom name)
{
    const es_tls_options tls = {.ca_file = in_folder("ca.pem"),
                                .certificate_file = in_folder("server.pem"),
                                .key_file = in_folder("server.key")};
    if (es_register(sink, es_self()) != ES_OK ||
        es_tls_node_join(es_atom_text(name), &(es_join_options){.cookie = "secret"}, &tls) != ES_OK)
        es_halt(2);
}

/* Sends to the other node, and counts what comes from there. */
static void exchanges(void *is_a)
{
    const es_atom own = is_a ? node_a : node_b, other = is_a ? node_b : node_a;
    bool has_met = false;
    es_bin data;
    join(own);
    while (!has_met) {
        es_send(ES_AT(sink, other), hello);
        es_receive {
            es_case(hello)
                has_met = true;
            es_after(100) {
            }
        }
    }
    es_send(ES_AT(sink, other), hello);
    es_pid sender = es_spawn(sends, other);
    es_ref ref = es_monitor(sender);
    for (int got = 0; got < MESSAGES;)
        es_receive {
            es_case(&data)
                got += data.size == BYTES;
            es_case(hello) {
            }
            es_after(PATIENCE_MS)
                es_halt(3);
        }
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)) {
        }
    es_node_leave(PATIENCE_MS); /* what waits is written first */
}

TEST(test_two_nodes_that_send_at_the_same_time_go_on)
{
    choose_mapper_port();
    const pid_t child = os_process_fork();
    if (child == 0)
        _exit(es_run(exchanges, NULL, NULL));
    int own = es_run(exchanges, state, NULL);
    const int status = os_process_wait(child);
    assert_int_equal(own, 0);
    assert_int_equal(status, 0);
}

int main(void)
{
    return run_all_tests(make_certificates, remove_certificates);
}
