/* limits.c - proves the limits of docs/crashes/security.md: what a caller gets before it has proved the
 * cookie, and what a node gets afterwards. */
#include "../signal_capture.h"
#include "cluster/security/encryption.h"
#include "process_memory.h"

ES_ATOMS(engset, admit_node, notsup, dbg, do_relay);

enum { PENDING = 256, DAY_MS = 24 * 60 * 60 * 1000 };

/* ---- before the proof ---- */

SHORT_STORY(the_oldest_of_too_many_callers_is_closed_and_no_connected_node)
{
    int fds[PENDING + 1];
    const int connected = join_and_meet();
    for (int i = 0; i <= PENDING; i++) {
        EXPECT(times_logged("closed the oldest") == 0);
        fds[i] = (int)call_node();
    }
    EXPECT(is_closed_within(fds[0], 10) && !is_closed_within(fds[1], 10));
    EXPECT(times_logged("closed the oldest of 256 connections") == 1);
    es_close(fds[PENDING]); /* a caller that has ended does not count */
    settle();
    EXPECT(!is_closed_within(connect_as(other_name, 0), 10) && !is_closed_within(fds[1], 10));
    EXPECT(!is_closed_within(connected, 10));
}

SHORT_STORY(the_name_of_a_caller_without_the_cookie_makes_no_atom)
{
    static const char name[] = "unproved@127.0.0.1";
    es_atom atom;
    join();
    EXPECT(meet(name, "another") == -1 && times_logged("rejected the connection from unproved@") == 1);
    EXPECT(es_atom_find(name, strlen(name), &atom) != ES_OK);
}

SHORT_STORY(a_health_check_is_not_logged_but_a_cut_handshake_is)
{
    join();
    es_close((int)call_node());
    EXPECT(times_logged("rejected") == 0);
    const int fd = (int)call_node();
    EXPECT(es_write(fd, "\0\20N", 3, in_ms(5000)) == 3);
    es_close(fd);
    EXPECT(times_logged("rejected") == 1);
}

SHORT_STORY(the_cookie_is_never_sent)
{
    struct esi_handshake sides[] = {
        {.local_name = "a@host", .cookie = "secret", .local_flags = ESI_NODE_OURS, .wanted = "b@host"},
        {.local_name = "b@host", .cookie = "secret", .local_flags = ESI_NODE_OURS}};
    esi_handshake_begin(&sides[0]);
    esi_handshake_begin(&sides[1]);
    for (int turn = 0; turn < 4; turn++) {
        const struct esi_handshake *from = &sides[turn % 2];
        struct esi_handshake *to = &sides[1 - turn % 2];
        EXPECT(from->out_size > 0 && !memmem(from->out, from->out_size, "secret", 6));
        for (size_t at = 0, size; at < from->out_size; at += 2 + size) {
            size = (size_t)from->out[at] << 8 | from->out[at + 1];
            esi_handshake_take(to, from->out + at + 2, size);
        }
        if (to->state == ESI_HANDSHAKE_ASKS)
            esi_handshake_admit(to, ESI_HANDSHAKE_OK);
    }
    EXPECT(sides[0].state == ESI_HANDSHAKE_DONE && sides[1].state == ESI_HANDSHAKE_DONE);
}

/* ---- when the node calls the hooks of TLS, which needs a real clock ---- */

static int encryptions, checks;

static es_err hook_begin(const char *host)
{
    encryptions = checks = 0;
    return strcmp(host, "127.0.0.1") == 0 ? ES_OK : ES_EINVAL;
}

static void hook_check_files(void)
{
    checks++;
}

static int64_t hook_encrypt(int fd, const char *host, int64_t deadline_ns, es_term *certificate)
{
    (void)fd, (void)host, (void)deadline_ns, (void)certificate;
    encryptions++;
    return es_fail(ES_EPROTO, "no TLS");
}

static void join_with_hooks(void)
{
    static const struct esi_encryption hooks = {
        .begin = hook_begin, .check_files = hook_check_files, .encrypt = hook_encrypt};
    keep_log();
    EXPECT(esi_join_encrypted("node@127.0.0.1", &(es_join_options){.cookie = "secret"}, &hooks) == ES_OK);
}

SHORT_STORY(a_caller_gets_no_state_of_tls_before_its_first_byte)
{
    join_with_hooks();
    const int silent = (int)call_node(), other = (int)call_node();
    EXPECT(!is_closed_within(silent, 6000) && encryptions == 0);
    EXPECT(es_write(other, "\x16", 1, in_ms(10)) == 1 && is_closed_within(other, 10) && encryptions == 1);
    EXPECT(is_closed_within(silent, 1100) && encryptions == 1 &&
           times_logged("the caller sends nothing") == 1);
}

SHORT_STORY(the_files_are_checked_each_day_until_the_node_leaves)
{
    join_with_hooks();
    es_sleep(DAY_MS / 2);
    for (int day = 0; day < 3; day++) {
        EXPECT(checks == day);
        es_sleep(DAY_MS);
    }
    EXPECT(es_node_leave(1000) == ES_OK);
    es_sleep(DAY_MS);
    EXPECT(checks == 3);
}

/* ---- after the proof ---- */

SHORT_STORY(the_log_names_a_node_that_sends_malformed_data)
{
    const int fd = join_and_meet();
    write_frame(fd, "p\x83\xff", 3);
    EXPECT(is_closed_within(fd, 10) && times_logged("the connection to peer@127.0.0.1 is closed: ") == 1);
}

SHORT_STORY(memory_for_a_message_is_taken_as_its_bytes_arrive)
{
    static const uint8_t start[100000] = {0x10, 0, 0, 0, 112}; /* of 256 MiB, the longest frame */
    const int fd = join_and_meet();
    const int64_t before = memory_of_processes();
    EXPECT(es_write(fd, start, sizeof start, in_ms(1000)) == sizeof start && !is_closed_within(fd, 10));
    const int64_t taken = memory_of_processes() - before;
    EXPECT(taken > (int64_t)sizeof start / 2 && taken < 10 * (int64_t)sizeof start);
    const int other = connect_as(other_name, 0);
    EXPECT(es_write(other, "\x10\0\0\1", 4, in_ms(10)) == 4 && is_closed_within(other, 10));
}

static void ask_rex(int fd, es_atom module, es_atom function, es_literal arguments)
{
    say(fd, ES_TUPLE(6, pid_there(), hello, es_am_rex),
        ES_TUPLE(pid_there(), ES_TUPLE(es_am_call, module, function, arguments, es_am_user)));
}

SHORT_STORY(no_peer_is_admitted_by_a_call_to_a_node_for_messages)
{
    join_with((es_join_options){.messages_only = true});
    const int fd = connect_as(peer_name, 0);
    ask_rex(fd, engset, admit_node, ES_LIST(other_name));
    EXPECT(reads_payload(fd, ES_TUPLE(es_am_rex, ES_TUPLE(es_am_badrpc, notsup))));
}

/* Asks as etop does: with a fun whose free variables are the port, here 4400, and 5000. */
static void start_etop(int fd)
{
    static const char fun[] = "\x83p\0\0\0\x42\0"
                              "0123456789abcdef\0\0\0\0\0\0\0\2w\3dbga\0a\0Xw\3a@b\0\0\0\0\0\0\0\0\0\0\0\0"
                              "b\0\0\x11\x30"
                              "b\0\0\x13\x88";
    es_term tracer = es_none();
    EXPECT(es_binary_to_term(fun, sizeof fun - 1, ES_NEW_ATOMS, &tracer) > 0);
    ask_rex(fd, dbg, do_relay, ES_LIST(pid_there(), ES_TUPLE(es_am_port, tracer)));
}

SHORT_STORY(the_port_for_etop_takes_one_connection_within_ten_seconds)
{
    const es_address port = local_at(4400);
    const int fd = join_and_meet();
    start_etop(fd);
    es_sleep(10000);
    EXPECT(es_connect(&port, in_ms(10)) < 0);
    start_etop(fd);
    const int etop = (int)es_connect(&port, in_ms(10));
    EXPECT(es_read(etop, &(char){0}, 1, in_ms(100)) == ES_ETIMEOUT && es_connect(&port, in_ms(10)) < 0);
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    return run_all_tests(NULL, NULL);
}
