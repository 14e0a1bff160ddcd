/* pg.c - proves what the scope of a node tells the scopes of other nodes, and what it learns from
 * them. */
#include <engset/global.h>
#include <sched.h>
#include "signal_capture.h"
#include "term/copy.h"

ES_ATOMS(red, green, discover, sync_, leave, scope, local_data, update);

#define MEMBERS(group) es_pg_members(scope, group)

static es_atom joins(void)
{
    return atom_of("join");
}

static void send_to_scope(int fd, es_literal what)
{
    say(fd, ES_TUPLE(6, pid_there(), hello, scope), what);
}

/* The scope of `node`, its process 1, meets that of this node. Returns the connection. */
static int meet_scope(es_atom node)
{
    const int fd = connect_as(node, 0);
    EXPECT(es_pg_start(scope) == ES_OK);
    send_to_scope(fd, ES_TUPLE(discover, pid_at(node, 1)));
    EXPECT(reads_payload(fd, ES_TUPLE(es_am_gen_cast, ES_TUPLE(sync_, es_whereis(scope), ES_ANY))));
    EXPECT(reads_payload(fd, ES_TUPLE(discover, es_whereis(scope))));
    return fd;
}

SHORT_STORY(only_a_living_process_of_this_node_joins_a_group)
{
    join();
    EXPECT(es_pg_join(scope, red, dead_pid()) == ES_ENOPROC);
    EXPECT(es_pg_join(scope, red, pid_at(peer_name, es_self().id)) == ES_ENOPROC);
    EXPECT(es_pg_leave(scope, red, es_self()) == ES_ENOTFOUND);
    EXPECT(es_pg_join(scope, red, es_self()) == ES_OK &&
           es_pg_leave(scope, green, es_self()) == ES_ENOTFOUND);
    EXPECT(is_like(MEMBERS(red), ES_LIST(es_self())) && es_is_nil(es_pg_members(es_am_pg, red)));
}

SHORT_STORY(a_scope_starts_when_its_name_is_free)
{
    join();
    const es_pid other = es_spawn_opt(ES_WITH(.name = "scope"), waits);
    EXPECT(es_pg_start(scope) == ES_ETAKEN && strstr(es_last_detail(), "has the name scope") != NULL);
    EXPECT(es_pg_join(scope, red, es_self()) == ES_ETAKEN);
    es_send_exit(other, es_am_kill);
    settle();
    EXPECT(es_pg_start(scope) == ES_OK && es_pg_start(scope) == ES_OK);
}

SHORT_STORY(each_join_and_each_leave_is_told_to_each_peer)
{
    join();
    const int fds[] = {meet_scope(peer_name), meet_scope(other_name)};
    const es_pid own = es_whereis(scope), self = es_self();
    EXPECT(es_pg_join(scope, red, self) == ES_OK && es_pg_leave(scope, red, self) == ES_OK);
    EXPECT(es_pg_leave(scope, red, self) == ES_ENOTFOUND);
    for (int i = 0; i < 2; i++) {
        EXPECT(reads_payload(fds[i], ES_TUPLE(joins(), own, red, self)));
        EXPECT(reads_payload(fds[i], ES_TUPLE(leave, own, self, ES_LIST(red))) && is_silent(fds[i]));
    }
    es_info info;
    EXPECT(es_process_info(self, &info) && info.monitored_by == 0);
}

SHORT_STORY(a_process_that_ends_leaves_as_often_as_it_is_in_a_group)
{
    join();
    const es_pid pid = es_spawn(waits);
    for (int i = 0; i < 3; i++)
        EXPECT(es_pg_join(scope, red, pid) == ES_OK);
    EXPECT(es_pg_leave(scope, red, pid) == ES_OK);
    const int fd = meet_scope(peer_name);
    es_send_exit(pid, es_am_kill);
    EXPECT(reads_payload(fd, ES_TUPLE(leave, ES_ANY, pid, ES_LIST(red, red))) && es_is_nil(MEMBERS(red)));
}

SHORT_STORY(a_peer_joins_and_leaves_with_lists_of_its_own_processes)
{
    join();
    const int fd = meet_scope(peer_name);
    const es_pid peer = pid_at(peer_name, 1), a = pid_at(peer_name, 2), b = pid_at(peer_name, 3);
    send_to_scope(fd, ES_TUPLE(joins(), peer, red, ES_LIST(a, es_self(), pid_at(other_name, 2), b, b)));
    send_to_scope(fd, ES_TUPLE(joins(), peer, green, a));
    send_to_scope(fd, ES_TUPLE(joins(), b, green, b)); /* no scope */
    EXPECT(es_list_length(MEMBERS(red)) == 3 && is_like(MEMBERS(green), ES_LIST(a)));
    EXPECT(es_is_nil(es_pg_local_members(scope, red)));
    send_to_scope(fd, ES_TUPLE(leave, peer, ES_LIST(a, b), ES_LIST(red, green)));
    EXPECT(is_like(MEMBERS(red), ES_LIST(b)) && es_is_nil(MEMBERS(green)));
}

SHORT_STORY(all_members_of_a_peer_replace_those_that_were_known)
{
    join();
    const int fd = meet_scope(peer_name);
    const es_pid peer = pid_at(peer_name, 1), a = pid_at(peer_name, 2);
    send_to_scope(fd, ES_TUPLE(joins(), peer, red, a));
    send_to_scope(fd,
                  ES_TUPLE(es_am_gen_cast, ES_TUPLE(sync_, peer, ES_LIST(ES_TUPLE(green, ES_LIST(a, a))))));
    EXPECT(es_is_nil(MEMBERS(red)) && is_like(MEMBERS(green), ES_LIST(a, a)));
    /* A known peer is answered and not asked again. */
    EXPECT(es_pg_join(scope, green, es_self()) == ES_OK && reads_payload(fd, ES_ANY));
    send_to_scope(fd, ES_TUPLE(discover, peer));
    EXPECT(reads_payload(
        fd, ES_TUPLE(es_am_gen_cast, ES_TUPLE(sync_, ES_ANY, ES_LIST(ES_TUPLE(green, ES_LIST(es_self())))))));
    EXPECT(is_silent(fd));
}

SHORT_STORY(the_members_of_other_nodes_stay_when_one_node_is_lost)
{
    const es_atom nodes[] = {peer_name, other_name};
    join();
    for (int lost = 0; lost < 2; lost++) {
        int fds[2];
        for (int i = 0; i < 2; i++) {
            fds[i] = meet_scope(nodes[i]);
            send_to_scope(fds[i], ES_TUPLE(joins(), pid_at(nodes[i], 1), red, pid_at(nodes[i], 2)));
        }
        es_close(fds[lost]);
        settle();
        EXPECT(is_like(MEMBERS(red), ES_LIST(pid_at(nodes[1 - lost], 2))));
        es_close(fds[1 - lost]);
        settle();
    }
}

SHORT_STORY(a_scope_that_is_started_again_has_the_members_that_it_had)
{
    join();
    const es_pid self = es_self(), ends = es_spawn(waits), ends_later = es_spawn(waits);
    EXPECT(es_pg_join(scope, red, ends) == ES_OK && es_pg_join(scope, green, ends_later) == ES_OK);
    for (int i = 0; i < 3; i++)
        EXPECT(es_pg_join(scope, red, self) == ES_OK);
    EXPECT(es_pg_leave(scope, red, self) == ES_OK);
    es_send_exit(ends, es_am_kill);
    for (int i = 0; i < 2; i++) {
        settle();
        es_send_exit(es_whereis(scope), es_am_kill);
        settle();
        EXPECT(is_like(MEMBERS(red), ES_LIST(self, self)) && is_like(MEMBERS(green), ES_LIST(ends_later)));
    }
    es_send_exit(ends_later, es_am_kill);
    settle();
    EXPECT(es_is_nil(MEMBERS(green)));
}

SHORT_STORY(a_scope_asks_each_visible_node_whichever_was_there_first)
{
    join();
    /* The first is older than OTP 28, and gets no version. */
    int fds[2] = {
        meet_with("peer@127.0.0.1", "secret", (PLAIN_FLAGS | ESI_NODE_PUBLISHED) & ~ESI_NODE_ALTERNATIVE)};
    settle();
    EXPECT(es_pg_start(scope) == ES_OK);
    fds[1] = connect_as(other_name, ESI_NODE_PUBLISHED);
    for (int i = 0; i < 2; i++) {
        int asked = 0;
        for (es_term signal; !es_is_none(signal = next_signal(fds[i]));)
            asked += es_match(signal, ES_TUPLE(ES_TUPLE(6, ES_ANY, ES_ANY, scope),
                                               i ? ES_TUPLE(discover, es_whereis(scope), 1)
                                                 : ES_TUPLE(discover, es_whereis(scope))));
        EXPECT(asked == 1);
    }
}

SHORT_STORY(a_peer_with_version_1_gets_and_gives_maps_and_updates)
{
    const int fd = join_and_meet();
    const es_pid self = es_self(), peer = pid_at(peer_name, 1), a = pid_at(peer_name, 2);
    EXPECT(es_pg_join(scope, red, self) == ES_OK);
    const es_pid own = es_whereis(scope);
    send_to_scope(fd, ES_TUPLE(discover, peer, 1));
    EXPECT(reads_payload(fd,
                         ES_TUPLE(es_am_gen_cast, ES_TUPLE(local_data, own, 1, ES_MAP(red, ES_LIST(self))))));
    EXPECT(reads_payload(fd, ES_TUPLE(discover, own, 1)));
    EXPECT(es_pg_join(scope, green, self) == ES_OK && es_pg_leave(scope, red, self) == ES_OK);
    EXPECT(reads_payload(fd, ES_TUPLE(update, own, ES_LIST(ES_TUPLE(green, ES_LIST(self), ES_NIL)))));
    EXPECT(reads_payload(fd, ES_TUPLE(update, own, ES_LIST(ES_TUPLE(red, ES_NIL, ES_LIST(self))))));
    send_to_scope(fd, ES_TUPLE(es_am_gen_cast, ES_TUPLE(local_data, peer, 1, ES_MAP(red, ES_LIST(a)))));
    EXPECT(is_like(MEMBERS(red), ES_LIST(a)));
    send_to_scope(fd, ES_TUPLE(update, peer, ES_LIST(ES_TUPLE(red, ES_LIST(peer), ES_LIST(a)))));
    EXPECT(is_like(MEMBERS(red), ES_LIST(peer)));
}

SHORT_STORY(a_local_process_is_not_taken_for_a_peer)
{
    join();
    const int fd = meet_scope(peer_name);
    const es_pid self = es_self();
    EXPECT(es_pg_join(scope, red, self) == ES_OK);
    send_to_scope(fd, ES_TUPLE(discover, self));
    send_to_scope(fd, ES_TUPLE(leave, self, self, ES_LIST(red)));
    send_to_scope(fd, ES_TUPLE(es_am_gen_cast, ES_TUPLE(sync_, self, ES_NIL)));
    EXPECT(is_like(MEMBERS(red), ES_LIST(self)));
}

SHORT_STORY(a_read_does_not_wait_for_the_scope_or_the_name_server)
{
    join();
    EXPECT(es_pg_join(scope, red, es_self()) == ES_OK);
    EXPECT(es_global_register(red, es_self(), NULL) == ES_OK);
    const es_pid servers[] = {es_whereis(scope), es_whereis(atom_of("global_name_server"))};
    for (int i = 0; i < 2; i++)
        EXPECT(es_suspend(servers[i]) == ES_OK);
    EXPECT(is_like(MEMBERS(red), ES_LIST(es_self())));
    EXPECT(es_pid_equal(es_global_whereis(red), es_self()));
    for (int i = 0; i < 2; i++)
        EXPECT(es_resume(servers[i]) == ES_OK);
}

SHORT_STORY(a_read_right_after_the_end_of_the_scope_finds_the_members)
{
    EXPECT(es_pg_join(scope, red, es_self()) == ES_OK);
    const es_ref monitor = es_monitor(scope);
    es_send_exit(es_whereis(scope), es_am_kill);
    EXPECT(got(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY)));
    EXPECT(is_like(MEMBERS(red), ES_LIST(es_self())));
}

SHORT_STORY(the_members_of_a_group_share_the_bytes_of_a_literal)
{
    enum { JOINS = 70 }; /* more than two batches of a broadcast */
    static const char bytes[16384];
    for (int i = 0; i < JOINS; i++)
        EXPECT(es_pg_join(scope, red, es_self()) == ES_OK);
    const int64_t before = esi_shared_live();
    EXPECT(es_pg_send(scope, red, ES_TUPLE(hello, es_bytes(bytes, sizeof bytes)), 0) == JOINS);
    EXPECT(esi_shared_live() == before + 1);
    for (int i = 0; i < JOINS; i++)
        EXPECT(got(ES_TUPLE(hello, es_bytes(bytes, sizeof bytes))));
    EXPECT(es_pg_send(scope, green, hello, 0) == 0);
    EXPECT(es_pg_send(scope, red, ES_TUPLE(ES_ANY), 0) == ES_EINVAL);
    EXPECT(es_pg_send(scope, red, hello, -2) == ES_EINVAL);
}

/* Sends until the connection to a peer that does not read is busy. */
static void connection_fill(es_atom node)
{
    while (es_send_wait(pid_at(node, 1), hello, 100) == ES_OK) {
    }
}

/* Returns the next payload that is not of connection_fill(). */
static es_term next_after_filling(int fd)
{
    es_term payload = next_payload(fd);
    while (es_is(payload, hello))
        payload = next_payload(fd);
    return payload;
}

SHORT_STORY(a_busy_peer_of_version_0_gets_the_net_changes_later)
{
    join();
    const int fd = meet_scope(peer_name);
    const es_pid own = es_whereis(scope), self = es_self();
    EXPECT(es_pg_join(scope, red, self) == ES_OK && reads_payload(fd, ES_ANY));
    connection_fill(peer_name);
    for (int i = 0; i < 3; i++)
        EXPECT(es_pg_join(scope, green, self) == ES_OK);
    EXPECT(es_pg_leave(scope, green, self) == ES_OK);
    EXPECT(es_pg_leave(scope, red, self) == ES_OK);
    EXPECT(is_like(next_after_filling(fd), ES_TUPLE(joins(), own, green, ES_LIST(self, self))));
    EXPECT(reads_payload(fd, ES_TUPLE(leave, own, ES_LIST(self), ES_LIST(red))));
    EXPECT(is_silent(fd));
}

SHORT_STORY(a_busy_peer_that_asks_for_all_members_gets_no_change_twice)
{
    join();
    const int fd = meet_scope(peer_name);
    connection_fill(peer_name);
    EXPECT(es_pg_join(scope, red, es_self()) == ES_OK);
    send_to_scope(fd, ES_TUPLE(discover, pid_at(peer_name, 1)));
    const es_literal all = ES_LIST(ES_TUPLE(red, ES_LIST(es_self())));
    EXPECT(is_like(next_after_filling(fd), ES_TUPLE(es_am_gen_cast, ES_TUPLE(sync_, ES_ANY, all))));
    EXPECT(is_silent(fd));
}

static void sends_to_red(void)
{
    EXPECT(es_pg_send(scope, red, green, ES_INFINITY) == 4);
}

SHORT_STORY(of_two_busy_nodes_each_gets_the_message_when_it_reads)
{
    const es_atom nodes[] = {peer_name, other_name};
    int fds[2];
    join();
    for (int i = 0; i < 2; i++) {
        const es_pid peer = pid_at(nodes[i], 1);
        fds[i] = meet_scope(nodes[i]);
        send_to_scope(fds[i], ES_TUPLE(joins(), peer, red, ES_LIST(peer, pid_at(nodes[i], 2))));
    }
    for (int first = 0; first < 2; first++) {
        connection_fill(peer_name);
        connection_fill(other_name);
        es_spawn(sends_to_red);
        settle();
        for (int i = 0; i < 2; i++) {
            EXPECT(is_like(next_after_filling(fds[first ^ i]), ES_T(green)));
            EXPECT(reads_payload(fds[first ^ i], green));
        }
    }
}

static _Atomic(int) running, misses;

/* Reads its own joins, beside a member that stays and others that come and go. */
static void joins_and_reads(void)
{
    for (int i = 0; i < 1000; i++) {
        misses += es_pg_join(scope, red, es_self()) != ES_OK;
        const es_term members = MEMBERS(red);
        misses += es_list_length(members) < 2;
        es_drop(members);
        misses += es_pg_leave(scope, red, es_self()) != ES_OK;
    }
    running--;
}

TEST(test_threads_and_processes_read_while_a_group_changes)
{
    enum { PROCESSES = 4 };
    assert_true(es_is_nil(MEMBERS(red))); /* no node runs */
    assert_int_equal(es_node_start(NULL), ES_OK);
    assert_int_equal(es_pg_join(scope, red, es_spawn(waits)), ES_OK);
    assert_int_equal(es_pg_join(scope, green, es_spawn(waits)), ES_OK);
    assert_int_equal(es_pg_send(scope, green, ES_TUPLE(hello, "text"), ES_INFINITY), 1);
    running = PROCESSES;
    for (int i = 0; i < PROCESSES; i++)
        es_spawn(joins_and_reads);
    for (; running > 0; sched_yield()) {
        const es_term members = MEMBERS(red);
        assert_in_range(es_list_length(members), 1, 1 + PROCESSES);
        es_drop(members);
    }
    assert_int_equal(misses, 0);
    assert_int_equal(es_node_stop(ES_INFINITY), ES_OK);
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    return run_all_tests(NULL, NULL);
}
