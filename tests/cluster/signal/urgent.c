/* urgent.c - proves the wire form of urgent connections, and that a node without them still gets its votes. */
#include "cluster/signal/urgent.h"
#include "../signal_capture.h"
#include "cluster/conn/setup.h"
#include "expect.h"

ES_ATOMS(tested, lease, status);
ES_ATOM(own_name, "node@127.0.0.1");
ES_ATOM(shop_process, "service/shop");

enum { LEASE_MS = 1000 };

static int meet_urgent(const char *cookie)
{
    return meet_with("peer@127.0.0.1", cookie, PLAIN_FLAGS | ESI_NODE_IS_URGENT);
}

static void write_term(int fd, es_literal term)
{
    es_bin bytes = {0};
    EXPECT(es_get_bin(es_term_to_binary(term, 0), &bytes));
    write_frame(fd, bytes.data, bytes.size);
}

SHORT_STORY(an_urgent_connection_delivers_beside_the_main_one)
{
    uint8_t answer[8];
    const int main_fd = join_and_meet();
    const int fd = meet_urgent("secret");
    EXPECT_INT(es_register(tested, es_self()), ES_OK);
    write_term(fd, ES_TUPLE(tested, hello));
    EXPECT(got(ES_T(hello)));
    write_frame(main_fd, "", 0);
    settle();
    write_frame(fd, "", 0);
    EXPECT_INT(es_read_exactly(fd, answer, sizeof answer, in_ms(100)), sizeof answer);
    EXPECT(memcmp(answer, "\0\0\0\0\0\0\0\4", sizeof answer) == 0);
    es_close(fd);
    EXPECT(!is_closed_within(main_fd, 1000));
}

SHORT_STORY(an_urgent_connection_needs_the_cookie_and_keeps_the_restrictions)
{
    join_with((es_join_options){.messages_only = true});
    EXPECT_INT(meet_urgent("wrong"), -1);
    const int fd = meet_urgent("secret");
    EXPECT_INT(es_register(tested, es_self()), ES_OK);
    write_term(fd, ES_TUPLE(tested, ES_TUPLE(es_am_EXIT, pid_there(), stop)));
    write_term(fd, ES_TUPLE(tested, hello));
    EXPECT(got(ES_T(hello)));
    EXPECT_INT(es_node_leave(1000), ES_OK);
    write_term(fd, ES_TUPLE(tested, hello));
    EXPECT(is_closed_within(fd, 100));
    EXPECT(!there_is(ES_T(ES_ANY)));
}

SHORT_STORY(an_invalid_frame_ends_an_urgent_connection)
{
    const es_literal frames[] = {ES_T(hello), ES_TUPLE(1, hello), ES_TUPLE(tested, 1, 2)};
    join();
    for (size_t i = 0; i < sizeof frames / sizeof *frames; i++) {
        const int fd = meet_urgent("secret");
        write_term(fd, frames[i]);
        EXPECT(is_closed_within(fd, 100));
    }
    es_write(meet_urgent("secret"), "\0\x20\0\1", 4, in_ms(100));
    EXPECT_INT(times_logged("longer than 2 MiB"), 1);
}

SHORT_STORY(a_peer_that_accepts_no_connection_gets_each_vote_over_the_main_one)
{
    join();
    const int fd = connect_as(peer_name, ESI_NODE_TAKES_URGENT);
    for (int i = 0; i < 10; i++) {
        esi_remote_send_urgent(peer_name, tested, es_lend(i), LEASE_MS);
        EXPECT(reads_payload(fd, i));
        es_sleep(LEASE_MS / 4);
    }
}

/* An older version may have taken the peer's name since the main connection was made. */
TEST(test_an_urgent_handshake_with_an_older_node_replaces_no_connection)
{
    for (int is_connected = 0; is_connected < 2; is_connected++) {
        struct esi_handshake caller = {.local_name = "a@host",
                                       .cookie = "secret",
                                       .local_flags = ESI_NODE_OURS | ESI_NODE_IS_URGENT,
                                       .wanted = "b@host"};
        struct esi_handshake older = {
            .local_name = "b@host", .cookie = "secret", .local_flags = ESI_NODE_OURS};
        esi_handshake_begin(&caller);
        esi_handshake_begin(&older);
        esi_handshake_take(&older, caller.out + 2, caller.out_size - 2);
        esi_handshake_admit(&older, is_connected ? ESI_HANDSHAKE_IS_ALIVE : ESI_HANDSHAKE_OK);
        for (size_t at = 0; at < older.out_size; at += 2U + older.out[at + 1])
            esi_handshake_take(&caller, older.out + at + 2, older.out[at + 1]);
        assert_int_equal(caller.state, ESI_HANDSHAKE_FAILED);
    }
}

static es_answer copy_init(int *self, es_term args)
{
    (void)self, (void)args;
    es_send(tested, hello);
    return es_ok();
}
ES_SERVER(copy_server, int, .init = copy_init);
ES_SERVICE(shop, ES_START(copy_server), .lease_ms = LEASE_MS,
           .nodes = ES_NODES("node@127.0.0.1", "peer@127.0.0.1", "other@127.0.0.1"));

/* The peer reads and writes only version 1 of the status, and votes for each claim. */
SHORT_STORY(a_service_starts_by_the_vote_of_an_older_node)
{
    enum { REG_SEND = 6, FREE_REPLY_VOTES = 2 | 16 | 32 };
    const es_literal config = ES_TUPLE(ES_TUPLE(own_name, peer_name, other_name), LEASE_MS);
    const int fd = join_and_meet();
    EXPECT_INT(es_register(tested, es_self()), ES_OK);
    es_start(&shop, 0);
    for (const int64_t end_ms = now_ms() + 4 * LEASE_MS; now_ms() < end_ms;) {
        int64_t incarnation, stamp, claim;
        const es_literal asked = ES_TUPLE(ES_ANY, &incarnation, &stamp, ES_ANY, ES_ANY, &claim, ES_ANY,
                                          ES_ANY, ES_ANY, ES_ANY, ES_ANY, ES_ANY);
        const es_term message = next_payload(fd);
        if (es_is_none(message) ||
            !es_match(message, ES_TUPLE(lease, 1, own_name, config, ES_TUPLE(status, asked, ES_ANY))))
            continue;
        const es_literal vote =
            ES_TUPLE(FREE_REPLY_VOTES, 1, es_now_ns(), incarnation, stamp, 0, claim, stamp, claim, 0, 0, 0);
        write_signal(fd, ES_TUPLE(REG_SEND, pid_there(), atom_of(""), shop_process),
                     ES_TUPLE(lease, 1, peer_name, config, ES_TUPLE(status, vote, es_am_undefined)));
    }
    EXPECT(there_is(ES_T(hello)));
    EXPECT(es_service_number("shop") > 0);
}

enum { RTO_MAX_MS = 44 }; /* TCP_RTO_MAX_MS */

static int back_off_max_ms(int fd)
{
    int time_ms = 0;
    return getsockopt(fd, IPPROTO_TCP, RTO_MAX_MS, &time_ms, &(socklen_t){sizeof time_ms}) == 0 ? time_ms : 0;
}

/* Both ends are this node's. A kernel without the option has no limited socket. */
static void counts_limited_sockets(void *unused)
{
    int count = 0;
    (void)unused;
    assert_int_equal(es_node_join("node@127.0.0.1", &(es_join_options){.cookie = "secret"}), ES_OK);
    const int own_fd = esi_connection_open_urgent(own_name, STORY_PATIENCE_MS);
    assert_in_range(own_fd, 0, INT32_MAX);
    for (int fd = 0; fd < own_fd + 16; fd++)
        count += back_off_max_ms(fd) == 5000;
    assert_int_equal(count, back_off_max_ms(own_fd) ? 2 : 0);
}

TEST(test_real_sockets_have_a_limit_for_their_back_off)
{
    assert_int_equal(es_run(counts_limited_sockets, NULL, NULL), 0);
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    return run_all_tests(NULL, NULL);
}
