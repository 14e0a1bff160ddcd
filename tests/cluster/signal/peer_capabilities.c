/* peer_capabilities.c - proves that a node writes only the signals that its peer has offered to read. */
#include "../signal_capture.h"

ES_ATOMS(tested);

static int meet_without(uint64_t flags)
{
    join();
    const int fd = meet_with("peer@127.0.0.1", "secret", PLAIN_FLAGS & ~flags);
    settle();
    return fd;
}

SHORT_STORY(a_monitor_at_erl_interface_watches_only_the_connection)
{
    const int fd = meet_without(ESI_NODE_MONITOR_NAME);
    es_demonitor(es_monitor(ES_AT(echo, peer_name)), 0);
    const es_ref ref = es_monitor(ES_AT(echo, peer_name));
    es_demonitor(es_monitor(pid_there()), 0);
    EXPECT(es_is_none(next_signal(fd)));
    es_close(fd);
    EXPECT(got_down(ref, ES_TUPLE(echo, peer_name), es_am_noconnection));
}

SHORT_STORY(a_peer_without_monitors_aliases_and_spawns_gets_none)
{
    es_pid pid;
    const int fd = meet_without(ESI_NODE_MONITOR | ESI_NODE_ALIAS | ESI_NODE_SPAWN);
    es_monitor(pid_there());
    es_send(ref_there(1), hello);
    EXPECT(es_spawn_link_at(peer_name, tested, tested, ES_NIL, &pid) == ES_ECLOSED);
    EXPECT(strstr(es_last_detail(), "notsup") != NULL && es_is_none(next_signal(fd)));
}

SHORT_STORY(the_old_unlink_works_in_both_directions)
{
    const int fd = meet_without(ESI_NODE_UNLINK_ID);
    const es_pid self = es_self(), there = pid_there();
    es_trap_exit(true);
    EXPECT(es_link(there) == ES_OK && es_unlink(there) == ES_OK);
    EXPECT(reads(fd, ES_TUPLE(1, self, there), no_payload) &&
           reads(fd, ES_TUPLE(4, self, there), no_payload));
    say_only(fd, ES_TUPLE(1, there, self)); /* the unlink is over, so this link counts */
    say(fd, ES_TUPLE(24, there, self), hello);
    EXPECT(got_exit(there, hello));
    say_only(fd, ES_TUPLE(1, there, self));
    say_only(fd, ES_TUPLE(4, there, self));
    say(fd, ES_TUPLE(24, there, self), hello);
    EXPECT(is_quiet() && es_is_none(next_signal(fd)) && es_hidden_nodes(NULL, 0) == 1);
}

/* A link of the peer has no effect while an unlink waits for its answer. */
static bool is_linked_by_peer(int fd)
{
    say_only(fd, ES_TUPLE(1, pid_there(), es_self()));
    say(fd, ES_TUPLE(24, pid_there(), es_self()), hello);
    return there_is(ES_TUPLE(es_am_EXIT, pid_there(), hello));
}

SHORT_STORY(an_unlink_without_an_answer_is_forgotten_after_some_tick_times)
{
    const int fd = join_and_meet();
    es_trap_exit(true);
    EXPECT(es_link(pid_there()) == ES_OK && es_unlink(pid_there()) == ES_OK);
    for (int i = 0; i < 6; i++) {
        es_sleep(30000);
        write_frame(fd, "", 0);
        if (i == 0) {
            say_only(fd, ES_TUPLE(1, pid_there(), es_self()));
            es_info info;
            EXPECT(es_process_info(es_self(), &info) && info.links == 0);
        }
    }
    EXPECT(is_linked_by_peer(fd));
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    return run_all_tests(NULL, NULL);
}
