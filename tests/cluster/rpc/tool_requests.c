/* tool_requests.c - proves that a node serves what Erlang's tools and erl_interface send: traced signals, a new
 * group leader, the old requests to rex, and the functions that read clocks, servers and supervisors. */
#include <engset.h>
#include "../peer.h"

ES_ATOMS(sys, statistics, now, monotonic_time, system_time, millisecond, second, wall_clock, is_loaded, this_,
         nobody, sbcast, nonexisting_name, top, box, prints, notsup, preloaded, get_childspec, tools,
         process_info, messages);

static es_atom peer_node(void)
{
    return esi_atom_of_index(pid_there().node);
}

/* Is the next message for the peer like `pattern`? */
#define peer_gets(fd, pattern)                  \
    __extension__({                             \
        es_term next = es_none();               \
        es_drop(read_signal((fd), &next));      \
        bool is_so = es_match(next, (pattern)); \
        is_so;                                  \
    })

static void send_to_rex(int fd, es_literal request)
{
    write_control(fd, ES_TUPLE(6, pid_there(), hello, es_am_rex), ES_TUPLE(pid_there(), request));
}

/* Calls a function as erl_interface does. */
#define returns_like(fd, module, function, arguments, pattern)                             \
    (send_to_rex((fd), ES_TUPLE(es_am_call, (module), (function), arguments, es_am_user)), \
     peer_gets((fd), ES_TUPLE(es_am_rex, pattern)))
#define FAILS(reason) ES_TUPLE(es_am_badrpc, ES_TUPLE(es_am_EXIT, (reason)))

/* ---- traced signals ---- */

STORY(an_exit_signal_with_a_token_has_its_reason, "")
{
    static const uint8_t label[1000];
    const es_pid there = pid_there();
    es_literal token = ES_TUPLE(0, ((es_bin){label, sizeof label}), 1, there, 0);
    begin();
    es_trap_exit(true);
    int fd = meet("peer@127.0.0.1", "secret");
    write_control(fd, ES_TUPLE(18, there, es_self(), token, hello), ES_T(es_none()));
    EXPECT(got_exit(there, hello));
    write_control(fd, ES_TUPLE(1, there, es_self()), ES_T(es_none()));
    write_control(fd, ES_TUPLE(13, there, es_self(), token, stop), ES_T(es_none()));
    EXPECT(got_exit(there, stop));
    es_ref ref = es_make_ref();
    write_control(fd, ES_TUPLE(32, ref, es_self(), 0, there, token), ES_T(es_none()));
    EXPECT(got(ES_TUPLE(es_am_spawn_reply, ref, there)));
    write_control(fd, ES_TUPLE(18, there, es_self(), hello), ES_T(es_none())); /* the token is missing */
    EXPECT(is_closed_within(fd, CLOSE_MS));
    es_close(fd);
    finish();
}

/* ---- group leaders ---- */

static es_term print(es_term arguments)
{
    (void)arguments;
    return es_keep((int)es_io_write("text"));
}
ES_EXPORT(tools, prints, 0, print);

/* Afterwards the calling process has handled the signal. */
static void give_leader(int fd, es_pid leader)
{
    write_control(fd, ES_TUPLE(7, leader, es_self()), ES_T(es_none()));
    write_control(fd, ES_TUPLE(22, pid_there(), es_self()), ES_T(hello));
    EXPECT(got(ES_T(hello)));
}

static bool has_leader(int fd, es_pid leader)
{
    return returns_like(fd, es_am_erlang, process_info, ES_LIST(es_self(), es_am_group_leader),
                        ES_TUPLE(es_am_group_leader, leader));
}

STORY(another_node_sets_the_group_leader_of_a_process, "")
{
    es_pid other = pid_there();
    other.id++;
    begin();
    int fd = meet("peer@127.0.0.1", "secret");
    give_leader(fd, pid_there());
    EXPECT(has_leader(fd, pid_there()));
    give_leader(fd, other);
    EXPECT(has_leader(fd, other));
    give_leader(fd, es_whereis(echo));
    EXPECT(has_leader(fd, es_whereis(echo)) && es_pid_equal(es_group_leader(), es_whereis(echo)));
    write_control(fd, ES_TUPLE(7, other, dead_pid()), ES_T(es_none()));
    give_leader(fd, other);
    es_close(fd);
    EXPECT(es_io_write("text") == ES_ECLOSED); /* it does not write to stdout */
    finish();
}

STORY(a_node_for_messages_keeps_its_leaders_and_runs_no_function, "SEC-08")
{
    const es_pid before = es_group_leader();
    EXPECT(es_node_join("node@127.0.0.1", &(es_join_options){.cookie = "secret", .messages_only = true}) ==
           ES_OK);
    int fd = meet("peer@127.0.0.1", "secret");
    give_leader(fd, es_whereis(es_am_rex));
    EXPECT(es_pid_equal(es_group_leader(), before));
    EXPECT(returns_like(fd, es_am_erlang, es_am_node, ES_NIL, ES_TUPLE(es_am_badrpc, notsup)));
    es_close(fd);
    EXPECT(es_node_leave(STORY_PATIENCE_MS) == ES_OK);
}

STORY(a_node_for_messages_drops_what_pretends_to_come_from_itself, "SEC-08")
{
    const es_pid self = es_self();
    const es_literal forged[] = {ES_TUPLE(es_am_system, ES_TUPLE(self, 1), es_am_suspend),
                                 ES_TUPLE(es_am_system, ES_TUPLE(hello, 1), es_am_suspend),
                                 ES_TUPLE(es_am_gen_call, ES_TUPLE(self, 1), stop),
                                 ES_TUPLE(es_am_EXIT, self, stop)};
    const es_literal honest = ES_TUPLE(es_am_gen_call, ES_TUPLE(pid_there(), 1), hello);
    EXPECT(es_register(box, self) == ES_OK);
    EXPECT(es_node_join("node@127.0.0.1", &(es_join_options){.cookie = "secret", .messages_only = true}) ==
           ES_OK);
    int fd = meet("peer@127.0.0.1", "secret");
    for (size_t i = 0; i < sizeof forged / sizeof forged[0]; i++) {
        write_control(fd, ES_TUPLE(6, pid_there(), hello, box), forged[i]);
        send_to_rex(fd, ES_TUPLE(sbcast, box, forged[i]));
    }
    send_to_rex(fd, ES_TUPLE(sbcast, box, honest)); /* it comes after all others */
    es_term first;
    es_receive
        es_case(&first)
            EXPECT(es_match(first, honest));
    es_close(fd);
    EXPECT(es_node_leave(STORY_PATIENCE_MS) == ES_OK);
}

/* ---- rex ---- */

STORY(rex_passes_messages_on_and_prints_to_its_caller, "")
{
    begin();
    int fd = meet("peer@127.0.0.1", "secret");
    send_to_rex(fd, ES_TUPLE(es_am_send, echo, hello));
    EXPECT(peer_gets(fd, hello));
    send_to_rex(fd, ES_TUPLE(sbcast, echo, ES_TUPLE(es_self(), stop)));
    EXPECT(peer_gets(fd, ES_TUPLE(es_am_rex, es_node_name(), es_node_name())) && got(ES_T(stop)));
    send_to_rex(fd, ES_TUPLE(sbcast, nobody, hello));
    EXPECT(peer_gets(fd, ES_TUPLE(es_am_rex, es_node_name(), ES_TUPLE(nonexisting_name, nobody))));
    send_to_rex(fd, ES_TUPLE(es_am_call, tools, prints, ES_NIL, pid_there()));
    EXPECT(peer_gets(fd, ES_TUPLE(es_am_io_request, ES_ANY, ES_ANY, ES_ANY)));
    es_close(fd);
    finish();
}

STORY(nodes_clocks_and_modules_are_told, "")
{
    int64_t time = 0, first = 0, next_one = 0, before_ms = es_now_ns() / 1000000;
    const es_atom erlang = es_am_erlang;
    begin();
    int fd = meet("peer@127.0.0.1", "secret");
    EXPECT(returns_like(fd, erlang, es_am_nodes, ES_NIL, ES_NIL));
    EXPECT(returns_like(fd, erlang, es_am_nodes, ES_LIST(es_am_connected), ES_LIST(peer_node())));
    EXPECT(returns_like(fd, erlang, es_am_nodes, ES_LIST(ES_LIST(this_, es_am_visible)),
                        ES_LIST(es_node_name())));
    EXPECT(returns_like(fd, erlang, es_am_nodes, ES_LIST(nobody), FAILS(es_am_badarg)));
    EXPECT(returns_like(fd, erlang, monotonic_time, ES_LIST(millisecond), &time));
    EXPECT(time >= before_ms && time <= es_now_ns() / 1000000);
    EXPECT(returns_like(fd, erlang, system_time, ES_LIST(0), FAILS(es_am_badarg)));
    EXPECT(returns_like(fd, erlang, system_time, ES_LIST(second), &time));
    EXPECT(returns_like(fd, erlang, now, ES_NIL, ES_TUPLE(&first, &next_one, ES_ANY)));
    EXPECT(first * 1000000 + next_one > time - 3600);
    EXPECT(returns_like(fd, erlang, statistics, ES_LIST(es_am_reductions), ES_TUPLE(&first, ES_ANY)) &&
           first > 0);
    EXPECT(returns_like(fd, erlang, statistics, ES_LIST(wall_clock), ES_TUPLE(&first, &next_one)));
    EXPECT(returns_like(fd, erlang, statistics, ES_LIST(nobody), FAILS(es_am_badarg)));
    EXPECT(returns_like(fd, es_am_code, is_loaded, ES_LIST(tools), ES_TUPLE(es_am_file, preloaded)));
    EXPECT(returns_like(fd, es_am_code, is_loaded, ES_LIST(nobody), es_am_false));
    es_close(fd);
    finish();
}

typedef struct {
    int64_t content;
} boxed;
ES_STRUCT(boxed, content);
ES_SERVER(box_server, boxed, .state = ES_STATE(boxed));
ES_SUPERVISOR(top_sup, ES_CHILDREN({.id = "box", ES_START(box_server, .name = "box")}));

STORY(servers_and_supervisors_are_read_but_not_changed, "")
{
    begin();
    es_start_opt(ES_WITH(.name = "top"), &top_sup, 0);
    const es_pid pid = es_whereis(box);
    int fd = meet("peer@127.0.0.1", "secret");
    EXPECT(returns_like(fd, sys, es_am_get_state, ES_LIST(box), ES_TUPLE(ES_ANY, 0)));
    EXPECT(returns_like(
        fd, sys, es_am_get_state, ES_LIST(nobody, es_am_infinity),
        FAILS(ES_TUPLE(es_am_noproc, ES_TUPLE(sys, es_am_get_state, ES_LIST(nobody, es_am_infinity))))));
    EXPECT(returns_like(fd, sys, es_am_get_state, ES_LIST(echo, 1),
                        FAILS(ES_TUPLE(es_am_timeout, ES_TUPLE(sys, es_am_get_state, ES_LIST(echo, 1))))));
    EXPECT(returns_like(fd, sys, es_am_get_state, ES_LIST(box, -1), FAILS(es_am_badarg)));
    EXPECT(returns_like(fd, sys, es_am_get_state, ES_LIST(box, nobody), FAILS(es_am_badarg)));
    EXPECT(returns_like(fd, sys, es_am_get_state, ES_LIST(pid_there()), FAILS(es_am_badarg)));
    EXPECT(
        returns_like(fd, sys, es_am_get_status, ES_LIST(pid), ES_TUPLE(es_am_status, pid, ES_ANY, ES_ANY)));
    EXPECT(returns_like(fd, sys, es_am_log, ES_LIST(box, es_am_get), ES_TUPLE(es_am_ok, ES_NIL)));
    EXPECT(returns_like(fd, sys, statistics, ES_LIST(box, es_am_get), ES_TUPLE(es_am_ok, ES_ANY)));
    EXPECT(returns_like(fd, sys, statistics, ES_LIST(box, true), FAILS(notsup)));
    EXPECT(returns_like(fd, es_am_supervisor, es_am_which_children, ES_LIST(top),
                        ES_LIST(ES_TUPLE(box, pid, es_am_worker, ES_ANY))));
    EXPECT(returns_like(fd, es_am_supervisor, es_am_count_children, ES_LIST(top),
                        ES_CONS(ES_TUPLE(ES_ANY, 1), ES_ANY)));
    EXPECT(returns_like(fd, es_am_supervisor, get_childspec, ES_LIST(top, box), ES_TUPLE(es_am_ok, ES_ANY)));
    es_close(fd);
    finish();
}

/* ---- sensitive processes ---- */

static es_answer vault_init(boxed *self, es_term args)
{
    (void)args;
    self->content = 731;
    es_sensitive(true);
    return es_ok();
}
ES_SERVER(vault_server, boxed, .init = vault_init, .state = ES_STATE(boxed));

static void send_system(int fd, es_pid to, es_atom request)
{
    write_control(fd, ES_TUPLE(22, pid_there(), to),
                  ES_TUPLE(es_am_system, ES_TUPLE(pid_there(), 1), request));
}

/* As peer_gets(), but one other signal may come first. */
static bool peer_gets_soon(int fd, es_literal pattern)
{
    for (int i = 0; i < 2; i++)
        if (peer_gets(fd, pattern))
            return true;
    return false;
}

STORY(a_sensitive_server_shows_its_state_to_no_other_node, "")
{
    begin();
    const es_pid vault = es_start(&vault_server, 0);
    int fd = meet("peer@127.0.0.1", "secret");
    EXPECT(returns_like(fd, sys, es_am_get_state, ES_LIST(vault), FAILS(es_am_not_allowed)));
    EXPECT(returns_like(fd, sys, es_am_get_status, ES_LIST(vault), FAILS(es_am_not_allowed)));
    send_system(fd, vault, es_am_get_status);
    const es_literal misc = ES_LIST(ES_ANY, ES_TUPLE(es_am_state, es_am_undefined));
    const es_literal items = ES_LIST(ES_ANY, ES_ANY, ES_ANY, ES_ANY, misc);
    EXPECT(peer_gets(fd, ES_TUPLE(1, ES_TUPLE(es_am_status, vault, ES_ANY, items))));
    /* The node first asks for the peer's version. A monitor and its removal surround that call. */
    send_system(fd, vault, es_am_get_state);
    es_pid caller = {0};
    es_term tag = es_nil();
    const es_literal question = ES_TUPLE(es_am_gen_call, ES_TUPLE(&caller, &tag), ES_ANY);
    EXPECT(peer_gets_soon(fd, question));
    write_control(fd, ES_TUPLE(22, pid_there(), caller), ES_TUPLE(tag, ES_LIST('1', '5')));
    EXPECT(peer_gets_soon(fd, ES_TUPLE(1, ES_TUPLE(es_am_ok, es_am_undefined))));
    es_term state = es_none();
    EXPECT(es_sys_get_state(vault, &state) == ES_OK && es_match(state, ES_TUPLE(ES_ANY, 731)));
    es_close(fd);
    finish();
}

STORY(a_sensitive_process_shows_its_messages_to_no_other_node, "")
{
    begin();
    int fd = meet("peer@127.0.0.1", "secret");
    const es_literal arguments = ES_LIST(es_self(), messages);
    es_send(es_self(), hello);
    EXPECT(returns_like(fd, es_am_erlang, process_info, arguments, ES_TUPLE(messages, ES_LIST(hello))));
    es_sensitive(true);
    EXPECT(returns_like(fd, es_am_erlang, process_info, arguments, ES_TUPLE(messages, ES_NIL)));
    EXPECT(got(ES_T(hello)));
    es_close(fd);
    finish();
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    return run_all_tests(NULL, NULL);
}
