/* sync.c - proves how two nodes exchange their global names. The other node is a process of the test, which
 * sends what Erlang's module global sends. */
#include <engset/global.h>
#include "../peer.h"

ES_ATOMS(global_name_server, init_connect, init_connect_ack, locker, no_longer_a_pid, lock_set, exchange,
         resolved, unused, old, fresh, random_exit_name, whereis, in_sync);

enum { VERSION = 8, PEER_TAG = 4242 };

/* Returns the next message to the peer's global_name_server that is no call; none: there is none for some
 * time. The locks that the node wants to set and release are granted. The caller drops it. */
static es_term next_message(int fd)
{
    for (;;) {
        es_ref alias;
        es_term message = es_none(), inner, control = read_signal(fd, &message);
        es_drop(control);
        if (es_match(message,
                     ES_TUPLE(es_am_gen_call, ES_TUPLE(ES_ANY, ES_CONS(es_am_alias, &alias)), ES_ANY))) {
            answer_call(fd, alias, ES_T(es_am_true));
            es_drop(message);
            continue;
        }
        if (!es_match(message, ES_TUPLE(es_am_gen_cast, &inner)))
            return message;
        inner = es_keep(inner);
        es_drop(message);
        return inner;
    }
}

static void tell(int fd, es_literal message)
{
    write_control(fd, ES_TUPLE(6, pid_there(), hello, global_name_server), message);
}

static void cast(int fd, es_literal message)
{
    tell(fd, ES_TUPLE(es_am_gen_cast, message));
}

static bool is_next(int fd, es_literal pattern)
{
    es_term message = next_message(fd);
    bool is_it = es_match(message, pattern);
    es_drop(message);
    return is_it;
}

/* Time moves only in the simulated world: there, a node that is silent for a second has nothing to say. */
SIMULATED_STORY(messages_of_an_earlier_exchange_of_names_do_nothing, "GRP-07")
{
    const es_pid there = pid_there();
    const es_atom peer = esi_atom_of_index(there.node);
    int64_t tag = 0;
    es_pid other;
    begin();
    int fd = meet_with("peer@127.0.0.1", "secret",
                       (ESI_NODE_OURS | ESI_NODE_PUBLISHED) & ~(ESI_NODE_ATOM_CACHE | ESI_NODE_FRAGMENTS));
    EXPECT(is_next(fd, ES_TUPLE(init_connect, ES_TUPLE(VERSION, &tag), es_node_name(), ES_ANY)));
    cast(fd, ES_TUPLE(init_connect, ES_TUPLE(VERSION, PEER_TAG), peer,
                      ES_TUPLE(locker, no_longer_a_pid, es_nil(), there)));
    EXPECT(is_next(fd, ES_TUPLE(init_connect_ack, es_node_name(), PEER_TAG, tag)));
    /* Both are late: their tag is another one. */
    tell(fd, ES_TUPLE(init_connect_ack, peer, tag + 1, PEER_TAG + 1));
    cast(fd, ES_TUPLE(exchange, peer, ES_LIST(ES_TUPLE(old, there, random_exit_name)), es_nil(), tag + 1));
    /* The exchange goes on. */
    EXPECT(is_next(fd, ES_TUPLE(lock_set, &other, true, ES_ANY, PEER_TAG)));
    cast(fd, ES_TUPLE(lock_set, there, true, es_nil(), tag));
    EXPECT(is_next(fd, ES_TUPLE(exchange, es_node_name(), es_nil(), ES_ANY, PEER_TAG)));
    es_sleep(1000);
    cast(fd, ES_TUPLE(exchange, peer, ES_LIST(ES_TUPLE(fresh, there, random_exit_name)), es_nil(), tag));
    EXPECT(is_next(fd, ES_TUPLE(resolved, es_node_name(), es_nil(), ES_ANY, ES_ANY, ES_ANY, PEER_TAG)));
    cast(fd, ES_TUPLE(resolved, peer, es_nil(), es_nil(), unused, es_nil(), tag));
    while (es_nodes(NULL, 0) == 1 && es_pid_is_none(es_global_whereis(fresh)))
        es_sleep(1);
    EXPECT(es_pid_equal(es_global_whereis(fresh), there));
    EXPECT(es_pid_is_none(es_global_whereis(old)));
    es_close(fd);
    finish();
}

STORY(another_node_may_ask_who_has_a_name, "")
{
    es_term answer = es_none();
    begin();
    int fd = meet("peer@127.0.0.1", "secret");
    tell(fd, ES_TUPLE(whereis, old, ES_TUPLE(pid_there(), hello)));
    es_drop(read_signal(fd, &answer));
    EXPECT(es_match(answer, ES_TUPLE(hello, es_am_undefined)));
    es_drop(answer);
    EXPECT(es_global_register(old, es_self(), NULL) == ES_OK);
    tell(fd, ES_TUPLE(whereis, old, ES_TUPLE(pid_there(), hello)));
    es_drop(read_signal(fd, &answer));
    EXPECT(es_match(answer, ES_TUPLE(hello, es_self())));
    es_drop(answer);
    es_close(fd);
    finish();
}

/* The peer says that a third node has introduced it, and that node's announcement never comes. */
SIMULATED_STORY(a_peer_whose_announcement_is_lost_is_disconnected, "")
{
    int seconds = 0;
    begin();
    int fd = meet_with("peer@127.0.0.1", "secret",
                       (ESI_NODE_OURS | ESI_NODE_PUBLISHED) & ~(ESI_NODE_ATOM_CACHE | ESI_NODE_FRAGMENTS));
    EXPECT(is_next(fd, ES_TUPLE(init_connect, ES_ANY, ES_ANY, ES_ANY)));
    cast(fd, ES_TUPLE(in_sync, esi_atom_of_index(pid_there().node), true));
    for (; seconds < 60 && !is_closed_within(fd, 1000); seconds++)
        write_frame(fd, "", 0); /* a tick */
    EXPECT(seconds >= 29);
    EXPECT(seconds <= 31);
    es_close(fd);
    finish();
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    return run_all_tests(NULL, NULL);
}
