/* flow_control.c - proves what a node does with long messages, and with a connection that takes less than processes
 * send. */
#include "cluster/conn/reassemble.h"
#include "cluster/conn/control.h"
#include "cluster/conn/connection_table.h"
#include "../peer.h"
#include "bounds.h"
#include "cluster/conn/writer.h"
#include "cluster/signal/send.h"
#include "process_memory.h"
#include "term/copy.h"
#include "term/external.h"

static es_atom peer_node(void)
{
    es_atom peer = {0};
    EXPECT(es_atom_make("peer@127.0.0.1", 14, &peer) == ES_OK);
    return peer;
}

static int meet_and_wait(uint64_t flags)
{
    int fd = meet_with("peer@127.0.0.1", "secret", flags);
    while (es_hidden_nodes(NULL, 0) == 0)
        es_sleep(1);
    return fd;
}

/* ---- a busy connection ---- */

enum { BYTES = 300000 };

static int sent;

/* Sends messages of 300,000 bytes to a process of the peer. */
static void sends(es_term count)
{
    static uint8_t much[BYTES];
    int64_t max = 0;
    es_get_int64(count, &max);
    for (sent = 0; sent < max; sent++)
        es_send(ES_AT(hello, peer_node()), ((es_bin){much, sizeof much}));
}

SIMULATED_STORY(a_sender_goes_on_when_its_busy_connection_ends, "DST-16")
{
    es_ref ref, peer_ref;
    begin();
    int fd = meet_and_wait(ESI_NODE_OURS);
    es_spawn_monitor(&ref, sends, 100);
    es_sleep(1000);
    EXPECT(sent > 0 && sent < 20); /* it waits */
    peer_ref = es_monitor(ES_AT(hello, peer_node()));
    es_close(fd);
    EXPECT(got(ES_TUPLE(es_am_DOWN, peer_ref, ES_ANY, ES_ANY, es_am_noconnection)));
    EXPECT(got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, es_am_normal)));
    finish();
}

enum { SHORT_ONES = 100000 };

static void sends_short_ones(es_term to)
{
    for (sent = 0; sent < SHORT_ONES; sent++)
        es_send(to, sent);
}

/* A short message to a pid takes a fast path: esi_writer_try_send(). */
SIMULATED_STORY(a_sender_of_short_messages_to_a_pid_waits_for_a_busy_connection, "DST-16")
{
    es_ref ref;
    begin();
    int fd = meet_and_wait(ESI_NODE_OURS);
    es_pid sender = es_spawn_monitor(&ref, sends_short_ones, pid_there());
    es_sleep(1000);
    EXPECT(sent > 0 && sent < SHORT_ONES);
    es_send_exit(sender, es_am_kill);
    EXPECT(got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, es_am_killed)));
    es_close(fd);
    finish();
}

SIMULATED_STORY(only_long_messages_count_as_bytes_that_wait, "DST-16")
{
    static const char text[1000];
    begin();
    int fd = meet_and_wait(ESI_NODE_OURS);
    const es_pid conn = esi_conn_table_find(peer_node());
    EXPECT(es_suspend(conn) == ES_OK);
    es_send(ES_AT(hello, peer_node()), ES_TUPLE(hello, 1));
    EXPECT(esi_conn_table_add_bytes(conn.id, 0) == 0);
    es_send(ES_AT(hello, peer_node()), es_bytes(text, sizeof text));
    EXPECT(esi_conn_table_add_bytes(conn.id, 0) / 100 == 10);
    es_resume(conn);
    es_close(fd);
    finish();
}

/* Reads frames until one has the message `stop`; false: the bytes are no frames. */
static bool reads_until_stop(int fd)
{
    static uint8_t frame[1 << 20];
    static const uint8_t last[] = {ESI_EXT_SMALL_ATOM_UTF8, 4, 's', 't', 'o', 'p'};
    for (;;) {
        uint8_t head[4];
        if (es_read_exactly(fd, head, 4, in_ms(5000)) != 4)
            return false;
        size_t size = (size_t)head[0] << 24 | (size_t)head[1] << 16 | (size_t)head[2] << 8 | head[3];
        if (size > sizeof frame || es_read_exactly(fd, frame, size, in_ms(5000)) != (int64_t)size)
            return false;
        if (size > 0 && frame[0] != ESI_PASS_THROUGH)
            return false;
        if (size > sizeof last && memcmp(frame + size - sizeof last, last, sizeof last) == 0)
            return true;
    }
}

static void sends_stop(es_term word)
{
    es_send(ES_AT(hello, peer_node()), word);
}

SIMULATED_STORY(a_waiting_sender_is_killed_and_the_stream_stays_whole, "DST-17")
{
    es_ref ref;
    begin();
    int fd = meet_and_wait(ESI_NODE_OURS & ~(ESI_NODE_ATOM_CACHE | ESI_NODE_FRAGMENTS));
    es_pid sender = es_spawn_monitor(&ref, sends, 100);
    es_sleep(1000);
    EXPECT(sent > 0 && sent < 20);
    es_send_exit(sender, es_am_kill);
    EXPECT(got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, es_am_killed)));
    EXPECT(es_send_wait(ES_AT(hello, peer_node()), stop, 0) == ES_EBUSY);
    es_spawn(sends_stop, stop);
    EXPECT(reads_until_stop(fd));
    es_close(fd);
    finish();
}

static void sends_counted_ones(void)
{
    static const char text[100];
    for (;;)
        es_send(pid_there(), es_bytes(text, sizeof text));
}

SIMULATED_STORY(killed_senders_leave_the_count_of_queued_bytes_exact, "DST-17")
{
    begin();
    const int fd = meet_and_wait(ESI_NODE_OURS & ~(ESI_NODE_ATOM_CACHE | ESI_NODE_FRAGMENTS));
    const es_pid conn = esi_conn_table_find(peer_node());
    for (int i = 0; i < 10; i++) {
        const es_pid sender = es_spawn(sends_counted_ones);
        es_yield();
        es_send_exit(sender, es_am_kill);
        wait_for_end(sender);
        es_spawn(sends_stop, stop);
        EXPECT(reads_until_stop(fd));
    }
    es_sleep(10);
    EXPECT_COMPARE(esi_conn_table_add_bytes(conn.id, 0), ==, 0);
    es_close(fd);
    finish();
}

/* Replies are exempt from back-pressure, and can keep a connection busy for ever. */
SIMULATED_STORY(a_sender_does_not_wait_for_later_replies, "DST-16")
{
    enum { BACKLOG = 10 };
    static uint8_t bytes[BYTES];
    const es_term reply = es_keep(es_bytes(bytes, sizeof bytes));
    begin();
    const int fd = meet_and_wait(ESI_NODE_OURS);
    for (int i = 0; i < BACKLOG; i++)
        esi_remote_send_exempt(ES_AT(hello, peer_node()), reply);
    es_spawn(sends, 1);
    es_sleep(10);
    EXPECT_COMPARE(sent, ==, 0);
    for (int i = 0; i < 2 * BACKLOG; i++) {
        esi_remote_send_exempt(ES_AT(hello, peer_node()), reply);
        EXPECT_COMPARE(es_read_exactly(fd, bytes, BYTES, in_ms(1000)), ==, BYTES);
    }
    EXPECT_COMPARE(sent, ==, 1);
    es_close(fd);
    finish();
}

/* The short messages are deferred behind the long one, so they never fill the buffer. */
SIMULATED_STORY(a_long_message_is_written_although_the_mailbox_is_never_empty, "DST-18")
{
    static const uint8_t bytes[8 * BYTES]; /* more than the socket takes */
    es_info info = {0};
    begin();
    const int fd = meet_and_wait(ESI_NODE_OURS);
    const es_pid conn = esi_conn_table_find(peer_node());
    EXPECT(es_suspend(conn) == ES_OK);
    esi_writer_send(conn, hello, ES_T(es_bytes(bytes, sizeof bytes)));
    for (int i = 0; i < 20000; i++)
        esi_writer_send(conn, hello, ES_T(i));
    es_resume(conn);
    es_sleep(1000);
    EXPECT_COMPARE(esi_conn_table_urgent(peer_node()).out_bytes, >, 0);
    EXPECT(es_process_info(conn, &info));
    EXPECT_COMPARE(info.messages, >, 0);
    es_close(fd);
    finish();
}

/* ---- messages in fragments ---- */

/* {6, 1, '', echo} */
#define TO_ECHO                    \
    "\x68\x04\x61\x06\x61\x01\x77" \
    "\x00\x77\x04"                 \
    "echo"

/* The head of a fragment: the first one has an empty list of atoms and the control message. */
static size_t put_head(uint8_t *to, bool is_first, uint8_t sequence, uint8_t left)
{
    const uint8_t head[] = {131, is_first ? 69 : 70, 0, 0, 0, 0, 0, 0, 0, sequence, 0, 0, 0, 0, 0, 0, 0, left,
                            0};
    memcpy(to, head, sizeof head);
    if (!is_first)
        return sizeof head - 1;
    memcpy(to + sizeof head, TO_ECHO, sizeof TO_ECHO - 1);
    return sizeof head + sizeof TO_ECHO - 1;
}

/* Sends a part of {Self, Number} to the process echo of the node. The first part has a half of the bytes, or
 * none. */
static void write_split(int fd, int number, bool is_first, bool has_half)
{
    uint8_t frame[256];
    es_bin bytes = {0};
    es_term term = es_term_to_binary(ES_TUPLE(es_self(), number), 0);
    EXPECT(es_get_bin(term, &bytes));
    size_t size = put_head(frame, is_first, (uint8_t)number, is_first ? 2 : 1),
           half = has_half ? bytes.size / 2 : 0;
    if (is_first) /* without the version */
        memcpy(frame + size, bytes.data + 1, half);
    else
        memcpy(frame + size, bytes.data + 1 + half, bytes.size - 1 - half);
    write_frame(fd, frame, size + (is_first ? half : bytes.size - 1 - half));
    es_drop(term);
}

static void write_part(int fd, int number, bool is_first)
{
    write_split(fd, number, is_first, true);
}

STORY(the_first_fragment_may_have_no_bytes_of_the_message, "DST-18")
{
    begin();
    int fd = meet_and_wait(ESI_NODE_OURS);
    write_split(fd, 1, true, false);
    write_split(fd, 1, false, false);
    EXPECT(got(ES_T(1)));
    es_close(fd);
    finish();
}

STORY(fragments_of_two_messages_may_alternate, "DST-18")
{
    begin();
    int fd = meet_and_wait(ESI_NODE_OURS);
    write_part(fd, 1, true);
    write_part(fd, 2, true);
    write_part(fd, 1, false);
    EXPECT(got(ES_T(1)));
    write_part(fd, 2, false);
    EXPECT(got(ES_T(2)));
    es_close(fd);
    finish();
}

enum { LONG_BYTES = 150000, LONG_PARTS = 3 };

/* Sends a third of {Self, Bytes} to the process echo. All bytes are `number`. */
static void write_long(int fd, int number, int part)
{
    static uint8_t bytes[LONG_BYTES], frame[LONG_BYTES];
    es_bin whole = {0};
    memset(bytes, number, sizeof bytes);
    es_term term = es_term_to_binary(ES_TUPLE(es_self(), es_bytes(bytes, sizeof bytes)), 0);
    EXPECT(es_get_bin(term, &whole));
    size_t third = (whole.size - 1) / LONG_PARTS, from = 1 + (size_t)part * third,
           size = part == LONG_PARTS - 1 ? whole.size - from : third,
           head = put_head(frame, part == 0, (uint8_t)number, (uint8_t)(LONG_PARTS - part));
    memcpy(frame + head, whole.data + from, size);
    const uint8_t length[] = {0, 0, (uint8_t)((head + size) >> 8), (uint8_t)(head + size)};
    es_write(fd, length, sizeof length, in_ms(5000));
    es_write(fd, frame, head, in_ms(5000));
    if (number == 2 && part == LONG_PARTS - 1)
        es_sleep(100); /* simulated: the node then reads the rest directly into the message */
    es_write(fd, frame + head, size, in_ms(5000));
    es_drop(term);
}

static bool got_long(int number)
{
    static uint8_t wanted[LONG_BYTES];
    memset(wanted, number, sizeof wanted);
    return got(ES_T(es_bytes(wanted, sizeof wanted)));
}

STORY(long_fragments_may_alternate_and_stand_between_others, "DST-18")
{
    begin();
    int fd = meet_and_wait(ESI_NODE_OURS);
    for (int part = 0; part < LONG_PARTS; part++) {
        write_long(fd, 1, part);
        write_part(fd, 3, part != 1);
        write_long(fd, 2, part);
        if (part == 1)
            EXPECT(got(ES_T(3)));
    }
    EXPECT(got_long(1));
    EXPECT(got_long(2));
    write_part(fd, 3, false);
    EXPECT(got(ES_T(3)));
    es_close(fd);
    finish();
}

SIMULATED_STORY(a_connection_forgets_messages_that_came_in_fragments, "")
{
    enum { TIMES = 1000, BYTES_MAX = 16 * TIMES };
    int64_t before = 0;
    begin();
    int fd = meet_and_wait(ESI_NODE_OURS);
    for (int i = 0; i < 2 * TIMES; i++) {
        if (i == TIMES)
            before = memory_of_processes();
        write_part(fd, i % 100, true);
        write_part(fd, i % 100, false);
        EXPECT(got(ES_T(i % 100)));
    }
    EXPECT(memory_of_processes() - before < BYTES_MAX);
    es_close(fd);
    finish();
}

/* ---- atoms ---- */

static _Atomic(bool) is_told;

static void look_for_atoms(int level, const char *line, size_t length)
{
    static const char text[] = "it has sent too many new atoms";
    (void)level;
    if (memmem(line, length, text, sizeof text - 1))
        is_told = true;
}

/* Writes a message to nobody whose list has 200 atoms that no node has seen. */
static void write_atoms(int fd, int *number)
{
    enum { COUNT = 200 };
    uint8_t frame[COUNT * 16 + COUNT + 64] = {131, 68, COUNT};
    size_t size = 3 + COUNT / 2 + 1;
    memset(frame + 3, 0x88, COUNT / 2);
    for (int i = 0; i < COUNT; i++) {
        frame[size++] = (uint8_t)i;
        size += (size_t)snprintf((char *)frame + size, sizeof frame - size, "%clist%08d", 12, (*number)++);
    }
    memcpy(frame + size, TO_ECHO, sizeof TO_ECHO - 1);
    size += sizeof TO_ECHO - 1;
    frame[size++] = 0x6a;
    write_frame(fd, frame, size);
}

REAL_STORY(the_log_says_that_a_peer_has_sent_too_many_atoms, 1, "DST-34")
{
    int number = 0;
    begin();
    esi_log_set_sink(look_for_atoms);
    int fd = meet_and_wait(ESI_NODE_OURS);
    while (es_hidden_nodes(NULL, 0) == 1 && number < 1000000)
        write_atoms(fd, &number);
    for (int i = 0; i < STORY_PATIENCE_MS && !is_told; i++)
        es_sleep(1);
    EXPECT(number >= 100000 && is_told);
    es_close(fd);
    es_admit_node(peer_node());
    be_quiet();
    finish();
}

/* ---- fragments that are wrong ---- */

STORY(a_message_of_which_no_bytes_have_come_counts_as_unfinished, "DST-31")
{
    struct esi_reassembly parts = {0};
    struct esi_reassembled whole;
    EXPECT(!esi_reassembly_add(&parts, 1, 2, es_lend(ES_TUPLE(1, 2)), (const uint8_t *)"", 0, NULL, &whole));
    EXPECT(parts.bytes > sizeof(uint64_t[3]));
    EXPECT(!esi_reassembly_add(&parts, 1, 1, es_none(), (const uint8_t *)"x", 1, NULL, &whole));
    EXPECT(parts.bytes == 0 && esi_shared_size(whole.payload) == 1);
    es_drop(whole.control);
    esi_shared_unref(whole.payload);
}

STORY(an_unfinished_message_goes_with_its_connection, "DST-19")
{
    begin();
    int fd = meet_and_wait(ESI_NODE_OURS);
    write_part(fd, 1, true);
    es_close(fd);
    while (es_hidden_nodes(NULL, 0) == 1)
        es_sleep(1);
    fd = meet_and_wait(ESI_NODE_OURS);
    write_part(fd, 1, true); /* the same number begins another message */
    write_part(fd, 1, false);
    EXPECT(got(ES_T(1)));
    es_close(fd);
    finish();
}

static const struct {
    const char *what, *bytes;
    size_t size;
} bad_frames[] = {
#define BAD(what, bytes)               \
    {                                  \
        what, bytes, sizeof(bytes) - 1 \
    }
#define NUMBERS(sequence, left) "\0\0\0\0\0\0\0" sequence "\0\0\0\0\0\0\0" left
    BAD("a plain frame", "\x70\x83" TO_ECHO "\x83\x6a"),
    BAD("the end of a message that has not begun", "\x83\x46" NUMBERS("\1", "\1") "abc"),
    BAD("a fragment with the number 0", "\x83\x45" NUMBERS("\1", "\0") "\0" TO_ECHO "abc"),
    BAD("a fragment without its numbers", "\x83\x45\0"),
    BAD("an atom of an empty slot", "\x83\x44\x01\x00\x05" TO_ECHO "\x6a"),
    BAD("a new atom without its text", "\x83\x44\x01\x08\x05\x09"),
    BAD("an atom that is not in the list", "\x83\x44\x00\x68\x04\x61\x06\x61\x01\x77\x00\x52\x00\x6a"),
    BAD("a list of atoms that is cut", "\x83\x44\xff"),
};

STORY(bad_fragments_end_only_their_connection, "DST-31")
{
    begin();
    for (size_t i = 0; i < sizeof bad_frames / sizeof *bad_frames; i++) {
        int fd = meet_with("peer@127.0.0.1", "secret", ESI_NODE_OURS);
        EXPECT(fd >= 0);
        write_frame(fd, bad_frames[i].bytes, bad_frames[i].size);
        if (!is_closed_within(fd, CLOSE_MS))
            story_expect(false, bad_frames[i].what, __FILE__, __LINE__);
        es_close(fd);
    }
    finish();
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    return run_all_tests(NULL, NULL);
}
