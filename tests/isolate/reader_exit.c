/* reader_exit.c - proves that the reader of a connection, to a node or to an isolated child, has stopped before
 * the descriptor is closed and before the loss is reported. The linker gives each reader a slow destructor. */
#include <engset.h>
#include <fcntl.h>
#include "../cluster/peer.h"
#include "bounds.h"
#include "cluster/conn/connection_table.h"
#include "cluster/conn/writer.h"
#include "expect.h"

ES_ATOMS(reading, stopped);
ES_ATOM(peer_name, "peer@127.0.0.1");

enum { SHORT_MS = 20, LONG_MS = 1200 /* longer than an exit waits for a linked child */ };

static es_pid observer; /* none in an isolated child */
static _Atomic(int64_t) delay_ms;

void real_read_frames(es_term about) __asm__("__real_esi_read_frames");
void slow_read_frames(es_term about) __asm__("__wrap_esi_read_frames");

static void reader_stops(void *fd)
{
    es_sleep(atomic_exchange(&delay_ms, 0));
    const bool is_open = fcntl(*(int *)fd, F_GETFD) >= 0;
    es_send(observer, ES_TUPLE(stopped, is_open));
}

void slow_read_frames(es_term about)
{
    int *fd = es_alloc(sizeof *fd);
    es_pid conn = ES_NO_PID;
    if (!es_pid_is_none(observer)) {
        EXPECT(es_match(about, ES_TUPLE(fd, ES_ANY, ES_ANY, &conn, ES_ANY, ES_ANY)));
        EXPECT_INT(es_own(fd, reader_stops), ES_OK);
        es_send(observer, ES_TUPLE(reading, conn));
    }
    real_read_frames(about);
}

/* Returns the connection process. */
static es_pid await_reader(void)
{
    es_pid conn = ES_NO_PID;
    EXPECT(got(ES_TUPLE(reading, &conn)));
    delay_ms = SHORT_MS;
    return conn;
}

static es_pid connect_peer(void)
{
    observer = es_self();
    EXPECT_INT(es_node_join("node@127.0.0.1", &(es_join_options){.cookie = "secret"}), ES_OK);
    EXPECT_COMPARE(meet("peer@127.0.0.1", "secret"), >=, 0);
    const es_pid conn = await_reader();
    EXPECT_INT(es_monitor_node(peer_name, true), ES_OK);
    return conn;
}

static void expect_stopped_before(es_literal notice)
{
    es_term first;
    es_receive
        es_case(&first)
            EXPECT_EQUAL(first, ES_TUPLE(stopped, es_am_true));
    EXPECT(got_within(notice, patience_ms()));
}

REAL_STORY(a_reconnect_stops_the_old_reader_first, 1, "DST-14")
{
    connect_peer();
    delay_ms = LONG_MS;
    EXPECT_COMPARE(meet("peer@127.0.0.1", "secret"), >=, 0);
    expect_stopped_before(ES_TUPLE(es_am_nodedown, peer_name));
}

REAL_STORY(a_reconnect_stops_a_blocked_writer_and_its_reader, 1, "DST-14")
{
    enum { BYTES = 32 << 20 }; /* more than the socket buffers hold */
    const es_pid conn = connect_peer();
    const es_bin payload = es_bytes(es_alloc(BYTES), BYTES);
    EXPECT_INT(esi_writer_send(conn, hello, ES_T(payload)), ES_OK);
    REPEAT_UNTIL(esi_conn_table_urgent(peer_name).out_bytes > 0, es_sleep(1));
    EXPECT_COMPARE(meet("peer@127.0.0.1", "secret"), >=, 0);
    expect_stopped_before(ES_TUPLE(es_am_nodedown, peer_name));
}

REAL_STORY(a_killed_connection_process_stops_its_reader_first, 1, "DST-10")
{
    es_send_exit(connect_peer(), es_am_kill);
    expect_stopped_before(ES_TUPLE(es_am_nodedown, peer_name));
}

static es_answer worker_init(int *self, es_term args)
{
    (void)self, (void)args;
    return es_ok();
}
ES_SERVER(worker, int, .init = worker_init);
ES_SUPERVISOR(root,
              ES_CHILDREN({.id = "worker", ES_START(worker), .restart = ES_TEMPORARY, .isolated = true}));

REAL_STORY(a_killed_connection_to_an_isolated_child_stops_its_reader_first, 1, "")
{
    observer = es_self();
    es_start_link(&root, es_nil());
    const es_pid conn = await_reader();
    const es_ref monitor = es_monitor(conn);
    es_send_exit(conn, es_am_kill);
    expect_stopped_before(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY));
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    return run_all_tests(NULL, NULL);
}
