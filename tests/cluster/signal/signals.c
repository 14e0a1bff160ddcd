/* signals.c - proves which signals a node writes for what its processes do, and what it does with each signal
 * of another node. The numbers are those of cluster/conn/control.h. */
#include <pthread.h>
#include "../signal_capture.h"
#include "cluster/io/group_leader.h"
#include "cluster/conn/connection_table.h"

ES_ATOMS(tested, leader, notsup, badopt, user, rex, call, block_call, cast, badrpc, erpc, execute_cast, twice,
         features_request, features_reply, erlang, system_info, otp_release);

/* ---- messages ---- */

SHORT_STORY(a_message_names_its_sender_and_its_receiver)
{
    const int fd = join_and_meet();
    es_send(pid_there(), 1);
    es_send(ES_AT(echo, peer_name), 2);
    es_send_exit(pid_there(), 3);
    EXPECT(reads(fd, ES_TUPLE(22, es_self(), pid_there()), 1));
    EXPECT(reads(fd, ES_TUPLE(6, es_self(), ES_ANY, echo), 2));
    EXPECT(reads(fd, ES_TUPLE(26, es_self(), pid_there()), 3));
}

static void *sends_from_a_thread(void *to)
{
    es_pid pid;
    EXPECT(es_monitor_node(peer_name, true) == ES_ENOPROC && es_monitor_nodes(true) == ES_ENOPROC);
    EXPECT(es_spawn_link_at(peer_name, tested, twice, ES_NIL, &pid) == ES_ENOPROC);
    EXPECT(es_send(*(es_pid *)to, hello) == ES_OK);
    return NULL;
}

REAL_STORY(a_thread_sends_without_a_sender_and_can_neither_link_nor_monitor, 1, "")
{
    static es_pid there;
    pthread_t thread;
    es_term sent = es_none();
    there = pid_there();
    EXPECT(es_node_join("node@127.0.0.1", &(es_join_options){.cookie = "secret"}) == ES_OK);
    const int fd = meet("peer@127.0.0.1", "secret");
    while (fd >= 0 && es_hidden_nodes(NULL, 0) == 0)
        es_sleep(1);
    if (!EXPECT(pthread_create(&thread, NULL, sends_from_a_thread, &there) == 0))
        return;
    EXPECT(is_like(read_signal(fd, &sent), ES_TUPLE(2, ES_ANY, there)) && es_is(sent, hello));
    EXPECT(pthread_join(thread, NULL) == 0 && es_node_leave(STORY_PATIENCE_MS) == ES_OK);
}

SHORT_STORY(a_traced_signal_is_the_same_signal)
{
    const int fd = join_and_meet();
    const es_pid self = es_self(), there = pid_there();
    es_trap_exit(true);
    EXPECT(es_register(echo, self) == ES_OK && es_link(there) == ES_OK);
    say(fd, ES_TUPLE(12, hello, self, 0), 12);
    say(fd, ES_TUPLE(16, there, hello, echo, 0), 16);
    say(fd, ES_TUPLE(23, there, self, 0), 23);
    say(fd, ES_TUPLE(34, there, es_alias(ES_ALIAS_EXPLICIT_UNALIAS), 0), 34);
    say(fd, ES_TUPLE(25, there, self, 0), 25);
    say(fd, ES_TUPLE(25, there, self, 0), 0); /* the link is gone */
    say(fd, ES_TUPLE(27, there, self, 0), 27);
    EXPECT(there_is(12) && there_is(16) && there_is(23) && there_is(34));
    EXPECT(got_exit(there, 25) && got_exit(there, 27) && is_quiet());
    say(fd, ES_TUPLE(30, ref_there(1), there, there, ES_TUPLE(tested, leader, 1), ES_NIL, 0), ES_LIST(self));
    EXPECT(there_is(ES_TUPLE(leader, ES_ANY)));
}

SHORT_STORY(signals_for_nobody_leave_the_connection_up)
{
    const int fd = join_and_meet();
    const es_pid there = pid_there(), stranger = pid_at(other_name, es_self().id);
    es_ref alias = es_alias(ES_ALIAS_EXPLICIT_UNALIAS);
    alias = (es_ref){.id = alias.id, .pid = alias.pid, .node = stranger.node, .creation = 1, .word_count = 5};
    es_trap_exit(true);
    say(fd, ES_TUPLE(6, there, hello, echo), hello);
    say(fd, ES_TUPLE(22, there, stranger), hello);
    say(fd, ES_TUPLE(26, there, stranger), hello);
    say(fd, ES_TUPLE(33, there, alias), hello);
    say(fd, ES_TUPLE(37, 16, there, stranger), hello);
    say(fd, ES_TUPLE(37, 16 | 4, there, alias), hello);
    say(fd, ES_TUPLE(37, 16 | 8, there, echo), hello);
    say_only(fd, ES_TUPLE(7, there, es_self()));
    say_only(fd, ES_TUPLE(20, there, es_self(), ref_there(1)));
    EXPECT(is_quiet() && is_silent(fd) && es_hidden_nodes(NULL, 0) == 1);
}

SHORT_STORY(a_signal_with_a_wrong_element_ends_its_connection)
{
    join();
    const es_pid self = es_self(), there = pid_there(), stranger = pid_at(other_name, 1);
    const es_ref ref = ref_there(1);
    es_term control, rest = es_keep(ES_LIST(
                         ES_TUPLE(22, there, self, 0), ES_TUPLE(22, there, 0), ES_TUPLE(6, there, 0, 0),
                         ES_TUPLE(33, there, self), ES_TUPLE(26, stranger, self), ES_TUPLE(19, there, 0, ref),
                         ES_TUPLE(20, there, self, 0), ES_TUPLE(28, there, self, 0),
                         ES_TUPLE(35, 0, there, self), ES_TUPLE(35, 1, stranger, self),
                         ES_TUPLE(37, 16, stranger, self), ES_TUPLE(37, hello, there, self),
                         ES_TUPLE(29, ref, stranger, there, ES_TUPLE(tested, leader, 0), ES_NIL),
                         ES_TUPLE(29, ref, there, there, ES_TUPLE(tested, leader, 1), ES_NIL)));
    while (es_get_cons(rest, &control, &rest)) {
        const int fd = connect_as(peer_name, 0);
        say(fd, ES_T(control), ES_NIL);
        EXPECT(is_closed_within(fd, 10) || is_like(control, ES_T(es_am_ok)));
        es_close(fd);
    }
    EXPECT(is_quiet());
}

/* ---- exit signals and links ---- */

SHORT_STORY(an_exit_signal_needs_a_link_only_if_it_is_that_of_a_link)
{
    const int fd = join_and_meet();
    const es_pid self = es_self(), there = pid_there();
    es_trap_exit(true);
    EXPECT(es_register(echo, self) == ES_OK);
    say_only(fd, ES_TUPLE(3, there, self, 0));
    say(fd, ES_TUPLE(24, there, self), 0);
    say_only(fd, ES_TUPLE(8, there, self, 1));
    say(fd, ES_TUPLE(37, 16, there, self), 2);
    say(fd, ES_TUPLE(37, 16 | 8, there, echo), 3);
    say_only(fd, ES_TUPLE(1, there, self));
    say_only(fd, ES_TUPLE(3, there, self, 4));
    for (int i = 1; i <= 4; i++)
        EXPECT(got_exit(there, i));
    es_close(fd);
    settle();
    EXPECT(is_quiet());
}

SHORT_STORY(a_node_for_messages_only_heeds_no_exit_signal_but_that_of_a_link)
{
    join_with((es_join_options){.messages_only = true});
    const int fd = connect_as(peer_name, 0);
    const es_pid self = es_self(), there = pid_there();
    es_trap_exit(true);
    say_only(fd, ES_TUPLE(8, there, self, 1));
    say(fd, ES_TUPLE(26, there, self), 2);
    say(fd, ES_TUPLE(37, 16, there, self), 3);
    say(fd, ES_TUPLE(6, there, hello, rex),
        ES_TUPLE(es_am_gen_cast, ES_TUPLE(cast, tested, leader, ES_LIST(self), 0)));
    say_only(fd, ES_TUPLE(1, there, self));
    say(fd, ES_TUPLE(24, there, self), 4);
    EXPECT(got_exit(there, 4) && is_quiet());
}

SHORT_STORY(a_link_that_is_made_again_outlasts_the_answer_to_its_unlink)
{
    const int fd = join_and_meet();
    const es_pid self = es_self(), there = pid_there();
    uint64_t id = 0;
    es_trap_exit(true);
    EXPECT(es_link(there) == ES_OK && reads(fd, ES_TUPLE(1, self, there), no_payload));
    es_unlink(there);
    EXPECT(reads(fd, ES_TUPLE(35, &id, self, there), no_payload));
    EXPECT(es_link(there) == ES_OK && reads(fd, ES_TUPLE(1, self, there), no_payload));
    say_only(fd, ES_TUPLE(36, id, there, self));
    es_close(fd);
    EXPECT(got_exit(there, es_am_noconnection) && is_quiet());
}

SHORT_STORY(a_lost_connection_is_told_to_each_link_that_is_left)
{
    const int fd = join_and_meet();
    const es_pid self = es_self();
    es_trap_exit(true);
    for (uint64_t id = 1; id <= 4; id++)
        say_only(fd, ES_TUPLE(1, pid_at(peer_name, id), self));
    say_only(fd, ES_TUPLE(35, 9, pid_at(peer_name, 2), self));
    EXPECT(reads(fd, ES_TUPLE(36, 9, self, pid_at(peer_name, 2)), no_payload));
    es_unlink(pid_at(peer_name, 3));
    es_close(fd);
    EXPECT(got_exit(pid_at(peer_name, 1), es_am_noconnection));
    EXPECT(got_exit(pid_at(peer_name, 4), es_am_noconnection) && is_quiet());
    /* The unlink without an answer does not hinder a new link. */
    const int again = connect_as(peer_name, 0);
    say_only(again, ES_TUPLE(1, pid_at(peer_name, 3), self));
    say(again, ES_TUPLE(24, pid_at(peer_name, 3), self), hello);
    EXPECT(got_exit(pid_at(peer_name, 3), hello));
}

SHORT_STORY(a_link_to_a_node_that_cannot_be_reached_ends_with_noconnection)
{
    const es_pid nowhere = pid_at(absent_name, 1);
    es_trap_exit(true);
    for (int i = 0; i < 2; i++) { /* in no cluster, and in one */
        if (i)
            join();
        EXPECT(es_link(nowhere) == ES_OK && got_exit(nowhere, es_am_noconnection) && is_quiet());
        EXPECT(es_send_exit(nowhere, hello) == ES_OK && es_send(nowhere, hello) == ES_OK);
    }
}

SHORT_STORY(a_connection_ends_if_a_signal_for_it_was_lost)
{
    const int fd = join_and_meet();
    esi_conn_table_fail(esi_conn_table_find(peer_name).id);
    es_send(pid_there(), hello);
    EXPECT(is_closed_within(fd, 10) && times_logged("there is no memory") >= 1);
}

/* ---- monitors and calls ---- */

SHORT_STORY(a_monitor_and_its_end_name_the_same_object)
{
    const int fd = join_and_meet();
    const es_ref by_name = es_monitor(ES_AT(echo, peer_name)), by_pid = es_monitor(pid_there());
    EXPECT(reads(fd, ES_TUPLE(19, es_self(), echo, by_name), no_payload));
    EXPECT(reads(fd, ES_TUPLE(19, es_self(), pid_there(), by_pid), no_payload));
    es_demonitor(by_name, ES_DEMONITOR_FLUSH);
    EXPECT(reads(fd, ES_TUPLE(20, es_self(), echo, by_name), no_payload));
    es_demonitor(by_pid, ES_DEMONITOR_FLUSH);
    EXPECT(reads(fd, ES_TUPLE(20, es_self(), pid_there(), by_pid), no_payload));
}

SHORT_STORY(only_the_monitors_that_are_left_tell_of_an_end)
{
    const int fd = join_and_meet();
    const es_pid pid = es_spawn_opt(ES_WITH(.name = "echo"), waits), there = pid_there();
    const es_pid before = {pid.id, esi_atom_index(es_node_name()), 1};
    es_info info;
    say_only(fd, ES_TUPLE(19, there, before, ref_there(1)));
    EXPECT(reads(fd, ES_TUPLE(28, before, there, ref_there(1)), es_am_noproc));
    say_only(fd, ES_TUPLE(19, there, pid, ref_there(2)));
    say_only(fd, ES_TUPLE(19, there, echo, ref_there(3)));
    say_only(fd, ES_TUPLE(20, there, pid, ref_there(2)));
    EXPECT(es_process_info(pid, &info) && info.monitored_by == 1);
    es_send_exit(pid, hello);
    EXPECT(reads(fd, ES_TUPLE(28, echo, there, ref_there(3)), hello) && is_silent(fd));
}

SHORT_STORY(a_call_waits_for_its_time_and_drops_a_late_answer)
{
    const int fd = join_and_meet();
    const int64_t from_ms = now_ms();
    es_term answer = es_none();
    es_ref ref = {0};
    EXPECT(es_try_call(pid_there(), hello, 700, &answer) == ES_ETIMEOUT);
    EXPECT(now_ms() - from_ms >= 700 && now_ms() - from_ms <= 705);
    EXPECT(reads(fd, ES_TUPLE(19, es_self(), pid_there(), &ref), no_payload));
    EXPECT(answers(fd, ES_T(hello), ES_T(stop)));
    EXPECT(reads(fd, ES_TUPLE(20, es_self(), pid_there(), ref), no_payload) && is_quiet());
}

/* ---- processes that the other node starts ---- */

static es_term tells_its_leader(es_term arguments)
{
    es_pid to;
    if (es_match(arguments, ES_LIST(&to)))
        es_send(to, ES_TUPLE(leader, esi_group_leader_of(es_self())));
    return es_none();
}
ES_EXPORT(tested, leader, 1, tells_its_leader);

static es_term doubles_later(es_term arguments)
{
    int64_t number = 0;
    if (!es_match(arguments, ES_LIST(&number)))
        es_exit(hello);
    es_sleep(number);
    return es_keep(2 * number);
}
ES_EXPORT(tested, twice, 1, doubles_later);

static void ask_to_spawn(int fd, es_literal options)
{
    say(fd,
        ES_TUPLE(29, ref_there(1), pid_there(), pid_at(peer_name, 9), ES_TUPLE(tested, leader, 1), options),
        ES_LIST(es_self()));
}

SHORT_STORY(a_spawned_process_has_the_link_the_monitor_and_the_leader_that_were_asked_for)
{
    const int fd = join_and_meet();
    const es_pid there = pid_there();
    const es_ref ref = ref_there(1);
    es_pid pid = ES_NO_PID;
    ask_to_spawn(fd, ES_LIST(es_am_link));
    EXPECT(reads(fd, ES_TUPLE(31, ref, there, 1, &pid), no_payload));
    EXPECT(reads(fd, ES_TUPLE(24, pid, there), es_am_normal) && is_silent(fd));
    EXPECT(there_is(ES_TUPLE(leader, pid_at(peer_name, 9))) && es_pid_is_none(esi_group_leader_of(pid)));
    ask_to_spawn(fd, ES_LIST(ES_TUPLE(es_am_monitor, ES_NIL)));
    EXPECT(reads(fd, ES_TUPLE(31, ref, there, 2, &pid), no_payload));
    EXPECT(reads(fd, ES_TUPLE(28, pid, there, ref), es_am_normal) && is_silent(fd));
    ask_to_spawn(fd, ES_LIST(es_am_monitor, es_am_link));
    EXPECT(reads(fd, ES_TUPLE(31, ref, there, 3, &pid), no_payload));
}

SHORT_STORY(options_of_erlangs_processes_are_ignored_and_others_are_refused)
{
    static const char *const known[] = {"priority",           "fullsweep_after", "min_heap_size",
                                        "min_bin_vheap_size", "max_heap_size",   "message_queue_data",
                                        "async_dist"};
    const int fd = join_and_meet();
    es_pid pid;
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        ask_to_spawn(fd, ES_LIST(ES_TUPLE(atom_of(known[i]), 1)));
        EXPECT(reads(fd, ES_TUPLE(31, ES_ANY, ES_ANY, 0, &pid), no_payload) &&
               there_is(ES_TUPLE(leader, ES_ANY)));
    }
    ask_to_spawn(fd, ES_LIST(es_am_link, ES_TUPLE(hello, 1)));
    EXPECT(reads(fd, ES_TUPLE(31, ES_ANY, ES_ANY, 0, badopt), no_payload) && is_quiet());
}

SHORT_STORY(a_cast_of_erpc_runs_its_function)
{
    const int fd = join_and_meet();
    say(fd, ES_TUPLE(29, ref_there(1), pid_there(), pid_there(), ES_TUPLE(erpc, execute_cast, 3), ES_NIL),
        ES_LIST(tested, leader, ES_LIST(es_self())));
    EXPECT(there_is(ES_TUPLE(leader, ES_ANY)));
}

static void spawns_linked(es_term parent)
{
    es_pid pid = ES_NO_PID;
    const es_err error = es_spawn_link_at(peer_name, tested, twice, ES_LIST(1), &pid);
    es_send(parent, ES_TUPLE((int)error, es_last_detail()));
    EXPECT(!got_within(ES_ANY, 1000));
}

SHORT_STORY(a_node_that_starts_no_linked_process_says_why)
{
    const int fd = join_and_meet();
    const es_pid pid = es_spawn(spawns_linked, es_self());
    es_ref ref = {0};
    EXPECT(reads(fd,
                 ES_TUPLE(29, &ref, pid, es_whereis(user), ES_TUPLE(tested, twice, 1), ES_LIST(es_am_link)),
                 ES_LIST(1)));
    say_only(fd, ES_TUPLE(31, ref, pid, 0, notsup));
    EXPECT(
        there_is(ES_TUPLE((int)ES_ECLOSED, "spawn_link_at: peer@127.0.0.1 did not start a process: notsup")));
    es_close(fd);
    wait_for_end(pid);
}

SHORT_STORY(a_node_starts_processes_at_itself)
{
    es_pid pid = ES_NO_PID;
    join();
    es_trap_exit(true);
    EXPECT(es_spawn_link_at(es_node_name(), tested, twice, ES_LIST(stop), &pid) == ES_OK &&
           got_exit(pid, hello));
    EXPECT(es_spawn_at(es_node_name(), tested, twice, ES_LIST(5), &pid) == ES_OK && es_is_alive(pid));
    wait_for_end(pid);
    EXPECT(is_quiet());
}

/* ---- rex ---- */

static void call_rex(es_atom how, int tag, es_literal arguments)
{
    es_send(rex, ES_TUPLE(es_am_gen_call, ES_TUPLE(es_self(), tag),
                          ES_TUPLE(how, tested, twice, arguments, user)));
}

SHORT_STORY(rex_gives_each_caller_the_result_of_its_own_function)
{
    join();
    call_rex(call, 1, ES_LIST(20));
    call_rex(block_call, 2, ES_LIST(10));
    call_rex(call, 3, ES_LIST(30));
    call_rex(call, 4, ES_LIST(stop));
    EXPECT(got(ES_TUPLE(1, 40)) && got(ES_TUPLE(2, 20)) && got(ES_TUPLE(3, 60)));
    EXPECT(got(ES_TUPLE(4, ES_TUPLE(badrpc, ES_TUPLE(es_am_EXIT, hello)))));
    es_send(rex, ES_TUPLE(es_am_gen_cast, ES_TUPLE(cast, tested, leader, ES_LIST(es_self()), user)));
    es_send(rex, ES_TUPLE(es_self(), features_request));
    EXPECT(got(ES_TUPLE(leader, ES_ANY)) && got(ES_TUPLE(features_reply, es_node_name(), ES_LIST(erpc))));
}

SHORT_STORY(an_rpc_has_a_result_or_a_reason_or_takes_too_long)
{
    es_term out = es_none();
    join();
    const es_atom node = es_node_name();
    EXPECT(es_rpc(node, tested, leader, ES_LIST(0), 100, &out) == ES_OK && es_is(out, es_am_ok));
    EXPECT(es_rpc(node, tested, twice, ES_LIST(200), 100, &out) == ES_ETIMEOUT);
    EXPECT(es_rpc(node, tested, twice, ES_LIST(1, 2), 100, &out) == ES_ECLOSED);
    EXPECT(strstr(es_last_detail(), "tested:twice/2 has failed at node@127.0.0.1") != NULL);
    EXPECT(is_like(out,
                   ES_TUPLE(es_am_EXIT,
                            ES_TUPLE(es_am_undef, ES_LIST(ES_TUPLE(tested, twice, ES_LIST(1, 2), ES_NIL))))));
    EXPECT(times_logged("has called tested:twice/2") == 1);
}

/* ---- a busy connection ---- */

SHORT_STORY(senders_wait_when_more_than_busy_bytes_wait_and_go_on_when_they_are_written)
{
    static uint8_t much[50000];
    int count = 0;
    join_with((es_join_options){.busy_bytes = 120000});
    const int fd = connect_as(peer_name, 0);
    while (count < 1000 && es_send_wait(pid_there(), es_bytes(much, sizeof much), 0) == ES_OK) {
        count++;
        settle();
    }
    EXPECT(count >= 3 && count < 20);                   /* 1 MiB would be 21 */
    es_send(ref_there(1), es_bytes(much, sizeof much)); /* an answer does not wait */
    while (count-- >= 0)
        EXPECT(reads(fd, ES_ANY, es_bytes(much, sizeof much)));
    EXPECT(es_send_wait(pid_there(), hello, 0) == ES_OK);
}

/* Returns the size of the frame, with its length. */
static size_t put_frame(uint8_t *to, es_literal control, es_literal payload)
{
    enum { HEAD = 5, PASS_THROUGH = 112 };
    const es_term terms[] = {es_lend(control), es_lend(payload)};
    size_t size = HEAD;
    for (int i = 0; i < 2; i++) {
        es_bin bytes = {0};
        es_term binary = es_term_to_binary(terms[i], 0);
        if (EXPECT(es_get_bin(binary, &bytes)))
            memcpy(to + size, bytes.data, bytes.size);
        size += bytes.size;
        es_drop(binary);
    }
    const uint8_t head[HEAD] = {0, 0, (uint8_t)((size - 4) >> 8), (uint8_t)(size - 4), PASS_THROUGH};
    memcpy(to, head, HEAD);
    return size;
}

static bool oldest_is(es_literal pattern)
{
    es_term oldest;
    bool is_it = false;
    es_receive {
        es_case(&oldest)
            is_it = is_like(oldest, pattern);
        es_after(0) {
        }
    }
    return is_it;
}

/* The frames are written at once, so that the node reads them together. */
SHORT_STORY(no_signal_overtakes_a_message)
{
    const int fd = join_and_meet();
    const es_pid self = es_self(), there = pid_there();
    const es_ref alias = es_alias(ES_ALIAS_EXPLICIT_UNALIAS), ref = es_monitor(there);
    uint8_t frames[1024];
    es_trap_exit(true);
    settle();
    size_t size = put_frame(frames, ES_TUPLE(22, there, self), ES_T(1));
    size += put_frame(frames + size, ES_TUPLE(33, there, alias), ES_T(2));
    size += put_frame(frames + size, ES_TUPLE(22, there, self), ES_T(3));
    size += put_frame(frames + size, ES_TUPLE(26, there, self), ES_T(4));
    size += put_frame(frames + size, ES_TUPLE(22, there, self), ES_T(5));
    size += put_frame(frames + size, ES_TUPLE(28, there, self, ref), ES_T(6));
    EXPECT(es_write(fd, frames, size, in_ms(1000)) == (int64_t)size);
    settle();
    EXPECT(oldest_is(ES_T(1)) && oldest_is(ES_T(2)) && oldest_is(ES_T(3)));
    EXPECT(oldest_is(ES_TUPLE(es_am_EXIT, there, 4)) && oldest_is(ES_T(5)));
    EXPECT(oldest_is(ES_TUPLE(es_am_DOWN, ref, es_am_process, there, 6)));
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    return run_all_tests(NULL, NULL);
}
