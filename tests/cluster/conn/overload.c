/* overload.c - proves what a node does when the other one reads nothing. */
#include "cluster/conn/connection_table.h"
#include "../peer.h"
#include "proc/mailbox/room.h"
#include "proc/process/process.h"

ES_ATOM(peer, "peer@127.0.0.1");

/* A blocked write ends the connection after TICKTIME_MS. All of this happens long before. */
enum { SOON_MS = TICKTIME_MS / 8, SIGNALS_MAX = 1000000 };

static const char *wanted_line;
static int lines;

static void count_lines(int level, const char *line, size_t length)
{
    lines += level == ESI_LOG_WARNING && memmem(line, length, wanted_line, strlen(wanted_line));
}

/* Connects a peer, and fills the connection with fewer bytes than make it busy. */
static int stall(const char *line)
{
    static const uint8_t much[900000];
    wanted_line = line;
    lines = 0;
    esi_log_set_sink(count_lines);
    begin();
    const int fd = meet("peer@127.0.0.1", "secret");
    while (es_hidden_nodes(NULL, 0) == 0)
        es_sleep(1);
    es_send(ES_AT(hello, peer), es_bytes(much, sizeof much));
    es_sleep(SOON_MS);
    EXPECT(lines == 0);
    return fd;
}

static void sends_for_ever(es_term size)
{
    static const uint8_t much[100000];
    int64_t bytes = 0;
    es_get_int64(size, &bytes);
    for (;;)
        es_send(ES_AT(hello, peer), es_bytes(much, (size_t)bytes));
}

static void expect_busy(int message_bytes, const char *line)
{
    const int fd = stall(line);
    const es_pid sender = es_spawn(sends_for_ever, message_bytes);
    es_sleep(SOON_MS);
    EXPECT(lines == 1);
    es_sleep(SOON_MS);
    EXPECT(lines == 1 && es_hidden_nodes(NULL, 0) == 1);
    es_send_exit(sender, es_am_kill);
    es_close(fd);
    finish();
}

SIMULATED_STORY(the_log_names_a_connection_for_which_many_bytes_wait, "")
{
    expect_busy(100000, "bytes wait for the connection to peer@127.0.0.1");
}

SIMULATED_STORY(the_log_names_a_connection_for_which_many_messages_wait, "")
{
    expect_busy(1, "messages wait for the connection to peer@127.0.0.1");
}

SIMULATED_STORY(a_connection_ends_when_a_million_signals_wait, "")
{
    const int fd = stall("the connection to peer@127.0.0.1 is closed");
    const es_ref ref = es_monitor(ES_AT(hello, peer));
    const es_pid conn = esi_conn_table_find(peer);
    struct esi_process *p = esi_process_slot(conn.id);
    /* Most of the signals are only counted: real ones would take a hundred megabytes. */
    p->queued += SIGNALS_MAX - 2 - esi_room_count(p->queued);
    es_send_exit(pid_there(), hello);
    EXPECT(!got_within(ES_ANY, SOON_MS) && lines == 0);
    es_send_exit(pid_there(), hello);
    EXPECT(got_within(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, es_am_noconnection), SOON_MS));
    EXPECT(is_closed_within(fd, SOON_MS) && lines == 1);
    es_close(fd);
    finish();
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
