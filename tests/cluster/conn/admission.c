/* admission.c - proves whom a node lets in, and what its log says of that: nodes without a name, with a flag
 * missing or with too many atoms, and a cluster without port mappers. */
#include "../signal_capture.h"
#include "cluster/rpc/export.h"
#include "cluster/security/atom_quota.h"
#include "term/atom.h"

ES_ATOMS(engset, admit_node, not_refused);

/* ---- dynamic names ---- */

struct named {
    int fd;
    char name[ESI_NODE_NAME_MAX + 1];
    uint32_t creation;
};

/* Returns the size of the next message of the handshake; 0: the node has closed the connection. */
static size_t read_step(int fd, uint8_t bytes[ESI_HANDSHAKE_MAX])
{
    uint8_t head[2];
    if (es_read_exactly(fd, head, 2, in_ms(1000)) != 2)
        return 0;
    const size_t size = (size_t)head[0] << 8 | head[1];
    return es_read_exactly(fd, bytes, size, in_ms(1000)) == (int64_t)size ? size : 0;
}

/* The name is empty if the node gives none. */
static struct named ask_for_name(const char *host)
{
    struct esi_handshake h = {.local_name = host,
                              .cookie = "secret",
                              .local_flags = PLAIN_FLAGS | ESI_NODE_NAME_ME,
                              .wanted = "node@127.0.0.1"};
    struct named given = {.fd = (int)call_node()};
    uint8_t bytes[ESI_HANDSHAKE_MAX];
    esi_handshake_begin(&h);
    es_write(given.fd, h.out, h.out_size, in_ms(1000));
    size_t size = read_step(given.fd, bytes);
    if (size < 13 || !EXPECT(memcmp(bytes, "snamed:", 7) == 0 && size == 13U + bytes[8]))
        return given;
    memcpy(given.name, bytes + 9, bytes[8]);
    for (size_t i = size - 4; i < size; i++)
        given.creation = given.creation << 8 | bytes[i];
    esi_handshake_take(&h, (const uint8_t *)"sok", 3);
    while (h.state < ESI_HANDSHAKE_DONE && (size = read_step(given.fd, bytes)) > 0) {
        esi_handshake_take(&h, bytes, size);
        es_write(given.fd, h.out, h.out_size, in_ms(1000));
    }
    EXPECT(h.state == ESI_HANDSHAKE_DONE && (h.peer_flags & ESI_NODE_NAME_ME));
    settle();
    return given;
}

SHORT_STORY(nodes_without_a_name_get_different_ones_and_a_free_one_is_used_again)
{
    join();
    const struct named first = ask_for_name("127.0.0.1"), second = ask_for_name("127.0.0.1");
    EXPECT(strstr(first.name, "@127.0.0.1") && strcmp(first.name, second.name) != 0 && first.creation > 3);
    EXPECT(es_hidden_nodes(NULL, 0) == 2);
    es_send(((es_pid){5, esi_atom_index(atom_of(first.name)), first.creation}), hello);
    EXPECT(reads_payload(first.fd, hello));
    es_close(first.fd);
    settle();
    const struct named third = ask_for_name("127.0.0.1");
    EXPECT(strcmp(third.name, first.name) == 0 && third.creation != first.creation);
}

SHORT_STORY(a_host_that_makes_no_name_is_refused)
{
    char host[ESI_NODE_NAME_MAX + 1] = "";
    const size_t max = ESI_NODE_NAME_MAX - sizeof ESI_NODE_UNNAMED;
    join();
    EXPECT(!*ask_for_name("").name && !*ask_for_name("a@b").name);
    EXPECT(strlen(ask_for_name(memset(host, 'h', max)).name) == ESI_NODE_NAME_MAX);
    EXPECT(!*ask_for_name(memset(host, 'h', max + 1)).name && times_logged("name is malformed") == 3);
}

/* ---- flags ---- */

SHORT_STORY(a_node_with_the_least_flags_gets_the_older_signals)
{
    join();
    const int fd = meet_with("peer@127.0.0.1", "secret", ESI_NODE_DEMANDED);
    const es_pid there = pid_there(), dead = dead_pid();
    settle();
    es_send(there, hello);
    EXPECT(reads(fd, ES_TUPLE(2, atom_of(""), there), hello));
    es_send_exit(there, stop);
    EXPECT(reads(fd, ES_TUPLE(8, es_self(), there, stop), no_payload));
    say_only(fd, ES_TUPLE(1, there, dead));
    EXPECT(reads(fd, ES_TUPLE(3, dead, there, es_am_noproc), no_payload));
    say_only(fd, ES_TUPLE(19, there, dead, ref_there(1)));
    EXPECT(reads(fd, ES_TUPLE(21, dead, there, ref_there(1), es_am_noproc), no_payload));
}

/* ---- the log ---- */

SHORT_STORY(the_log_names_a_flag_that_is_missing)
{
    join();
    for (int bit = 0; bit < 32; bit++)
        if (ESI_NODE_DEMANDED >> bit & 1)
            EXPECT(meet_with("peer@127.0.0.1", "secret", ESI_NODE_DEMANDED ^ UINT64_C(1) << bit) == -1);
    EXPECT(times_logged("from peer@127.0.0.1: the calling node lacks the flag") == 11);
    EXPECT(times_logged("UTF8_ATOMS") == 1);
}

STORY_WITH(a_node_says_once_that_it_is_the_port_mapper, 1, "DST-33", play_in_two_worlds)
{
    const enum esi_log_level before = esi_log_set_level(ESI_LOG_INFO);
    join_and_meet();
    es_sleep(10000);
    EXPECT(times_logged("this node is the port mapper") == 1);
    esi_log_set_level(before);
}

/* ---- no port mapper ---- */

SHORT_STORY(a_node_without_a_port_mapper_listens_and_calls_at_its_ports)
{
    es_address own = local_at(4370), other = local_at(4371);
    EXPECT(es_node_join("node@127.0.0.1", &(es_join_options){.cookie = "x", .peer_port = 65536}) ==
           ES_EINVAL);
    const int listener = (int)es_listen(&other, NULL);
    uint32_t creations[2];
    for (int i = 0; i < 2; i++) {
        uint8_t bytes[ESI_HANDSHAKE_MAX] = {0};
        join_with((es_join_options){.port = 4370, .peer_port = 4371});
        EXPECT(port_of("node") < 0 && es_close((int)es_connect(&own, in_ms(1000))) == ES_OK);
        es_send(ES_AT(echo, peer_name), hello);
        const int fd = (int)es_accept(listener, NULL, in_ms(1000));
        EXPECT(read_step(fd, bytes) > 13 && bytes[0] == 'N');
        memcpy(&creations[i], bytes + 9, sizeof *creations);
        es_close(fd);
        EXPECT(es_node_leave(1000) == ES_OK);
    }
    EXPECT(creations[0] && creations[0] != creations[1]);
}

/* ---- atoms ---- */

static bool admission_is(es_literal node, es_literal expected)
{
    es_term result = es_none();
    return esi_export_run(engset, admit_node, es_lend(ES_LIST(node)), &result) && is_like(result, expected);
}

SHORT_STORY(another_node_admits_a_refused_one_but_no_node_itself)
{
    const int fd = join_and_meet();
    esi_atom_quota_use(peer_name, ESI_ATOMS_PER_NODE - 1);
    EXPECT(admission_is(ES_T(peer_name), ES_TUPLE(es_am_error, not_refused)));
    esi_atom_quota_use(peer_name, 1);
    EXPECT(admission_is(ES_T(peer_name), ES_TUPLE(es_am_error, es_am_connected)));
    es_close(fd);
    settle();
    EXPECT(is_closed_within(connect_as(peer_name, 0), 100));
    EXPECT(admission_is(ES_T("never@seen"), ES_TUPLE(es_am_error, not_refused)));
    EXPECT(admission_is(ES_T("peer@127.0.0.1"), ES_T(es_am_ok)));
    EXPECT(!is_closed_within(connect_as(peer_name, 0), 100));
}

SHORT_STORY(the_log_warns_before_the_quota_of_all_is_spent_and_an_operator_gets_in_afterwards)
{
    const uint32_t all = esi_atom_limit() / 2, max = all / 5 * 4;
    join();
    esi_atom_quota_use(absent_name, max - 1);
    EXPECT(times_logged("all nodes together") == 0);
    esi_atom_quota_use(other_name, 1);
    EXPECT(times_logged("may create here; other@127.0.0.1 has created 1") == 1);
    esi_atom_quota_use(other_name, all - max);
    EXPECT(times_logged("all nodes together") == 1 && is_closed_within(connect_as(other_name, 0), 100));
    const int fd = connect_as(peer_name, 0);
    say(fd, ES_TUPLE(6, pid_there(), hello, es_am_rex),
        ES_TUPLE(pid_there(), ES_TUPLE(es_am_call, engset, admit_node, ES_LIST(other_name), es_am_user)));
    EXPECT(reads_payload(fd, ES_TUPLE(es_am_rex, es_am_ok)) && esi_atom_quota_left(other_name) > 0);
    es_admit_node(absent_name);
}

SHORT_STORY(a_command_gets_in_after_an_earlier_one_with_its_name_has_spent_the_quota)
{
    const es_atom names[] = {atom_of("engset_command_7@127.0.0.1"), atom_of("engset_watcher_7@127.0.0.1")};
    join();
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        esi_atom_quota_use(names[i], ESI_ATOMS_PER_NODE);
        EXPECT(!is_closed_within(connect_as(names[i], 0), 100));
        EXPECT(esi_atom_quota_left(names[i]) == 0);
        es_admit_node(names[i]);
    }
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    return run_all_tests(NULL, NULL);
}
