/* join_leave.c - proves how a node joins and leaves, which processes it notifies of other nodes, and when it
 * ticks. */
#include "../signal_capture.h"

ES_ATOMS(net_sup);

/* ---- joining and leaving ---- */

SHORT_STORY(a_node_joins_once_under_a_name_of_letters_digits_and_dashes)
{
    static const char *const wrong[] = {"node", "@127.0.0.1", "no de@127.0.0.1", "no.de@127.0.0.1", "node@"};
    const es_join_options options = {.cookie = "secret", .port = 40123};
    EXPECT(es_node_leave(0) == ES_OK);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        EXPECT(es_node_join(wrong[i], &options) == ES_EINVAL && strstr(es_last_detail(), wrong[i]) != NULL);
    EXPECT(es_node_join("AZaz09_-@127.0.0.1", &options) == ES_OK && port_of("AZaz09_-") == 40123);
    EXPECT(es_node_join("node@127.0.0.1", &options) == ES_EEXIST);
    EXPECT(es_atom_equal(es_node_name(), atom_of("AZaz09_-@127.0.0.1")));
    EXPECT(es_node_leave(1000) == ES_OK && es_atom_equal(es_node_name(), es_am_nonode_nohost));
    EXPECT(port_of("AZaz09_-") < 0);
}

SHORT_STORY(a_node_that_others_would_reach_in_cleartext_does_not_join)
{
    EXPECT(es_node_join("node@0.0.0.0", &(es_join_options){.cookie = "secret"}) == ES_EINVAL);
    EXPECT(strstr(es_last_detail(), ".insecure_cleartext") != NULL);
    EXPECT(es_atom_equal(es_node_name(), es_am_nonode_nohost));
    join();
    EXPECT(times_logged("easy to guess") == 0); /* no other machine can try */
}

SHORT_STORY(a_node_that_joins_again_has_only_its_new_options)
{
    EXPECT(es_node_join("node@127.0.0.1",
                        &(es_join_options){.cookie = "first", .hidden = true, .messages_only = true}) ==
           ES_OK);
    es_close(meet_with("peer@127.0.0.1", "first", PLAIN_FLAGS));
    EXPECT(es_node_leave(1000) == ES_OK);
    join();
    EXPECT(meet("peer@127.0.0.1", "first") == -1);
    const int fd = connect_as(peer_name, ESI_NODE_PUBLISHED);
    es_trap_exit(true);
    say(fd, ES_TUPLE(26, pid_there(), es_self()), hello);
    EXPECT(es_nodes(NULL, 0) == 1 && got_exit(pid_there(), hello));
}

SHORT_STORY(another_node_cannot_make_this_one_leave)
{
    const int fd = join_and_meet();
    say(fd, ES_TUPLE(6, pid_there(), hello, net_sup),
        ES_TUPLE(es_am_gen_call, ES_TUPLE(pid_there(), 1), ES_TUPLE(atom_of("leave"), 0)));
    EXPECT(is_silent(fd) && es_hidden_nodes(NULL, 0) == 1);
}

/* Sends more than the connection takes. */
static void fill_connection(void)
{
    static uint8_t much[50000];
    for (int i = 0; i < 12; i++)
        es_send(pid_there(), es_bytes(much, sizeof much));
    es_send(pid_there(), stop);
}

SHORT_STORY(a_node_that_leaves_cuts_a_connection_when_its_time_is_over)
{
    join_and_meet();
    fill_connection();
    const int64_t from_ms = now_ms();
    EXPECT(es_node_leave(3000) == ES_ETIMEOUT && es_hidden_nodes(NULL, 0) == 0);
    EXPECT(now_ms() - from_ms >= 2990 && now_ms() - from_ms <= 3100);
}

static void reads_later(es_term connection)
{
    int64_t fd = -1;
    es_get_int64(connection, &fd);
    es_sleep(5000);
    is_closed_within((int)fd, 1000);
}

SHORT_STORY(a_node_that_leaves_without_a_limit_waits_until_all_is_written)
{
    for (int i = 0; i < 2; i++) {
        es_spawn(reads_later, join_and_meet());
        fill_connection();
        const int64_t from_ms = now_ms();
        EXPECT(es_node_leave(i ? INT64_MAX : ES_INFINITY) == ES_OK && now_ms() - from_ms >= 4900);
    }
}

SHORT_STORY(a_disconnect_comes_after_what_was_sent)
{
    const int fd = join_and_meet();
    const es_ref ref = es_monitor(pid_there());
    fill_connection();
    EXPECT(es_disconnect_node(peer_name) == ES_OK && es_disconnect_node(absent_name) == ES_OK);
    for (int i = 0; i < 12; i++)
        EXPECT(reads_payload(fd, ES_ANY));
    EXPECT(reads_payload(fd, stop) && is_closed_within(fd, 10) &&
           got_down(ref, pid_there(), es_am_noconnection));
}

/* ---- which nodes are connected ---- */

SHORT_STORY(a_node_is_visible_if_neither_side_is_hidden)
{
    for (int i = 0; i < 4; i++) {
        es_atom node = {0};
        join_with((es_join_options){.hidden = i / 2});
        connect_as(peer_name, i % 2 ? 0 : ESI_NODE_PUBLISHED);
        EXPECT(es_nodes(&node, 1) == (i == 0) && es_hidden_nodes(&node, 1) == (i > 0));
        EXPECT(es_atom_equal(node, peer_name) && es_node_leave(1000) == ES_OK);
    }
}

SHORT_STORY(a_monitor_of_a_node_counts_its_calls)
{
    join();
    for (int taken = 0; taken <= 4; taken++) {
        const int fd = connect_as(peer_name, 0);
        for (int i = 0; i < 3 + taken; i++)
            EXPECT(es_monitor_node(peer_name, i < 3) == ES_OK);
        es_close(fd);
        EXPECT(times_notified(es_am_nodedown, peer_name) == (taken < 3 ? 3 - taken : 0));
    }
    EXPECT(es_monitor_node(absent_name, true) == ES_OK && times_notified(es_am_nodedown, absent_name) == 1);
    EXPECT(times_logged("cannot connect to absent@127.0.0.1: its host has no node with that name") == 1);
    EXPECT(es_monitor_node(hello, false) == ES_OK && times_notified(es_am_nodedown, hello) == 0);
    EXPECT(es_monitor_node(hello, true) == ES_OK && times_notified(es_am_nodedown, hello) == 1);
}

SHORT_STORY(a_node_that_stays_down_is_logged_once_until_it_was_connected)
{
    join();
    for (int outages = 1; outages <= 2; outages++) {
        for (int i = 0; i < 3; i++)
            EXPECT(es_monitor_node(absent_name, true) == ES_OK &&
                   times_notified(es_am_nodedown, absent_name) == 1);
        EXPECT(times_logged("cannot connect to absent") == outages);
        const int fd = connect_as(absent_name, 0);
        EXPECT(es_disconnect_node(absent_name) == ES_OK && is_closed_within(fd, 10));
        es_close(fd);
        settle();
    }
}

SHORT_STORY(a_monitor_of_all_nodes_hears_once_of_each_visible_one)
{
    join();
    const int before = connect_as(peer_name, ESI_NODE_PUBLISHED);
    EXPECT(es_monitor_nodes(true) == ES_OK && es_monitor_nodes(true) == ES_OK);
    es_close(connect_as(absent_name, 0));
    es_close(connect_as(other_name, ESI_NODE_PUBLISHED));
    es_close(before);
    EXPECT(times_notified(es_am_nodeup, other_name) == 1 && times_notified(es_am_nodedown, other_name) == 1);
    EXPECT(times_notified(es_am_nodedown, peer_name) == 1 && is_quiet());
}

static void hears_of_a_node(es_term parent)
{
    EXPECT(es_monitor_nodes(true) == ES_OK);
    if (got(ES_TUPLE(es_am_nodeup, other_name)) && got(ES_TUPLE(es_am_nodedown, other_name)))
        es_send(parent, hello);
}

SHORT_STORY(a_monitor_of_all_nodes_that_is_switched_off_leaves_the_others_on)
{
    join();
    const int before = connect_as(peer_name, ESI_NODE_PUBLISHED);
    EXPECT(es_monitor_nodes(true) == ES_OK);
    for (int i = 0; i < 20; i++)
        es_spawn(hears_of_a_node, es_self());
    settle();
    EXPECT(es_monitor_nodes(false) == ES_OK && es_monitor_nodes(false) == ES_OK);
    es_close(connect_as(other_name, ESI_NODE_PUBLISHED));
    es_close(before);
    for (int i = 0; i < 20; i++)
        EXPECT(got(hello));
    EXPECT(is_quiet());
}

SHORT_STORY(a_node_that_connects_again_takes_the_place_of_its_old_connection)
{
    const int old = join_and_meet();
    es_trap_exit(true);
    EXPECT(es_link(pid_there()) == ES_OK);
    const int fd = connect_as(peer_name, 0);
    EXPECT(got_exit(pid_there(), es_am_noconnection) && is_closed_within(old, 10));
    es_send(pid_there(), hello);
    EXPECT(reads_payload(fd, hello) && es_hidden_nodes(NULL, 0) == 1);
}

/* ---- ticks ---- */

static bool ticks_within(int fd, int64_t time_ms)
{
    uint8_t tick[4];
    return es_read_exactly(fd, tick, 4, in_ms(time_ms)) == 4;
}

SHORT_STORY(a_node_ticks_four_times_in_the_minute_after_which_a_silent_one_is_down)
{
    const int fd = join_and_meet();
    for (int i = 0; i < 3; i++)
        EXPECT(!ticks_within(fd, 14900) && ticks_within(fd, 200));
    EXPECT(!is_closed_within(fd, 14900) && is_closed_within(fd, 200));
    EXPECT(times_logged("the connection to peer@127.0.0.1 is closed: it was silent") == 1);
}

SHORT_STORY(a_tick_is_answered_if_nothing_was_written_since_the_one_before)
{
    const int fd = join_and_meet();
    for (int i = 0; i < 4; i++) {
        write_frame(fd, "", 0);
        EXPECT(ticks_within(fd, 100) == (i % 2 == 0));
    }
}

SHORT_STORY(a_peer_that_only_sets_and_removes_monitors_gets_ticks)
{
    const int fd = join_and_meet();
    int ticks = 0;
    for (uint64_t second = 1; second <= 50; second++) {
        say_only(fd, ES_TUPLE(19, pid_there(), es_self(), ref_there(second)));
        say_only(fd, ES_TUPLE(20, pid_there(), es_self(), ref_there(second)));
        ticks += ticks_within(fd, 980);
    }
    EXPECT(ticks == 3);
}

SHORT_STORY(each_process_of_the_cluster_is_logged_and_started_again)
{
    static const char *const names[] = {"net_kernel", "rex", "user", "global_name_server", "node_discovery"};
    join();
    EXPECT(es_discover(&(es_discovery){.nodes = (const char *[]){"node@127.0.0.1", NULL}}) == ES_OK);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        char line[100];
        const es_pid before = es_whereis(atom_of(names[i]));
        es_send_exit(before, es_am_kill);
        es_sleep(1000);
        (void)snprintf(line, sizeof line, "the process %s of node@127.0.0.1 has exited with killed",
                       names[i]);
        EXPECT(!es_is_alive(before) && es_is_alive(es_whereis(atom_of(names[i]))) && times_logged(line) == 1);
    }
    EXPECT(es_discover(NULL) == ES_OK);
    es_sleep(1000);
    EXPECT(es_pid_is_none(es_whereis(atom_of("node_discovery"))) && times_logged("has exited") == 5);
}

/* Reads fragments until the connection ends, and sends the number of those that are the last of a message. */
static void counts_last_fragments(es_term about)
{
    static uint8_t frame[1 << 17];
    int fd = -1, count = 0;
    es_pid parent;
    uint8_t head[4];
    if (!es_match(about, ES_TUPLE(&fd, &parent)))
        return;
    while (es_read_exactly(fd, head, 4, in_ms(5000)) == 4) {
        const size_t size = (size_t)head[1] << 16 | (size_t)head[2] << 8 | head[3];
        if (es_read_exactly(fd, frame, size, in_ms(5000)) != (int64_t)size)
            break;
        count += size > 18 && frame[1] == 70 && frame[16] == 0 && frame[17] == 1;
    }
    es_send(parent, count);
}

/* The peer reads only after the leave has begun, and the messages have more fragments than one write
 * takes. */
SHORT_STORY(messages_in_fragments_that_are_sent_just_before_a_leave_arrive)
{
    static uint8_t much[3 << 20];
    join_with((es_join_options){.busy_bytes = 1 << 30});
    const int fd = connect_as(peer_name, ESI_NODE_FRAGMENTS);
    for (int i = 0; i < 2; i++)
        es_send(pid_there(), es_bytes(much, sizeof much));
    es_spawn(counts_last_fragments, ES_TUPLE(fd, es_self()));
    EXPECT(es_node_leave(ES_INFINITY) == ES_OK && got(2));
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    return run_all_tests(NULL, NULL);
}
