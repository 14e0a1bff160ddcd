/* caller_node.c - a node that does what an Erlang node asks it to do to the Erlang node: caller_test.erl
 * calls each function by rpc, and sees the effect at its own end. */
#include <engset.h>
#include <stdio.h>
#include <string.h>

ES_ATOMS(ok, error, timeout, no_process, said, link_, monitor_, seen, first, second, some_reason);
ES_ATOMS(global_name_server, get_known);

enum { PATIENCE_MS = 60000 };

/* The result of a call as a term: {ok, Answer}, {error, Reason} or timeout. */
static es_term told(es_err error_, es_term answer)
{
    if (error_ == ES_OK)
        return es_keep(ES_TUPLE(ok, answer));
    return error_ == ES_ECLOSED ? es_keep(ES_TUPLE(error, answer)) : es_from_atom(timeout);
}

/* [To, Request, TimeoutMs] */
static es_term try_call(es_term arguments)
{
    es_term to, request, answer = es_none();
    int64_t timeout_ms;
    if (!es_match(arguments, ES_LIST(&to, &request, &timeout_ms)))
        es_exit(es_am_badarg);
    return told(es_try_call(to, request, timeout_ms, &answer), answer);
}
ES_EXPORT(caller, try_call, 3, try_call);

static es_term call(es_term arguments)
{
    es_term to, request;
    int64_t timeout_ms;
    if (!es_match(arguments, ES_LIST(&to, &request, &timeout_ms)))
        es_exit(es_am_badarg);
    return es_call(to, request, timeout_ms);
}
ES_EXPORT(caller, call, 3, call);

/* [Nodes, Name, Request, TimeoutMs] */
static es_term multi_call(es_term arguments)
{
    es_term nodes, request;
    es_atom name;
    int64_t timeout_ms;
    if (!es_match(arguments, ES_LIST(&nodes, &name, &request, &timeout_ms)))
        es_exit(es_am_badarg);
    return es_multi_call(nodes, name, request, timeout_ms);
}
ES_EXPORT(caller, multi_call, 4, multi_call);

static es_term cast(es_term arguments)
{
    es_atom name, node;
    es_term request;
    if (!es_match(arguments, ES_LIST(&name, &node, &request)))
        es_exit(es_am_badarg);
    return es_cast(ES_AT(name, node), request) == ES_OK ? es_none() : es_from_atom(error);
}
ES_EXPORT(caller, cast, 3, cast);

/* [Node, Module, Function, Arguments, TimeoutMs] */
static es_term rpc(es_term arguments)
{
    es_atom node, module, function;
    es_term args, answer = es_none();
    int64_t timeout_ms;
    if (!es_match(arguments, ES_LIST(&node, &module, &function, &args, &timeout_ms)))
        es_exit(es_am_badarg);
    return told(es_rpc(node, module, function, args, timeout_ms, &answer), answer);
}
ES_EXPORT(caller, rpc, 5, rpc);

static es_term spawn_there(es_term arguments)
{
    es_atom node, module, function;
    es_term args;
    es_pid pid;
    if (!es_match(arguments, ES_LIST(&node, &module, &function, &args)))
        es_exit(es_am_badarg);
    return es_spawn_at(node, module, function, args, &pid) == ES_OK ? es_keep(pid) : es_from_atom(no_process);
}
ES_EXPORT(caller, spawn, 4, spawn_there);

/* The same, linked to this process: returns the reason with which the new one ends. */
static es_term spawn_link_there(es_term arguments)
{
    es_atom node, module, function;
    es_term args, reason;
    es_pid pid;
    es_trap_exit(true);
    if (!es_match(arguments, ES_LIST(&node, &module, &function, &args)) ||
        es_spawn_link_at(node, module, function, args, &pid) != ES_OK)
        es_exit(es_am_badarg);
    es_receive
        es_case(ES_TUPLE(es_am_EXIT, pid, &reason))
            return es_keep(reason);
    return es_none();
}
ES_EXPORT(caller, spawn_link, 4, spawn_link_there);

/* [Object, Asker]: monitors a pid or {Name, Node}, notifies Asker, and returns the DOWN. */
static es_term monitor(es_term arguments)
{
    es_pid asker, pid;
    es_name at;
    es_term object, down;
    if (!es_match(arguments, ES_LIST(&object, &asker)))
        es_exit(es_am_badarg);
    if (es_get_pid(object, &pid))
        es_monitor(pid);
    else if (es_match(object, ES_TUPLE(&at.name, &at.node)))
        es_monitor(at);
    es_send(asker, ok);
    es_receive {
        es_case(&down)
            down = es_keep(down);
        es_after(PATIENCE_MS)
            down = es_from_atom(timeout);
    }
    return down;
}
ES_EXPORT(caller, monitor, 2, monitor);

/* [Pid, Asker]: links to a process, notifies Asker, and returns the EXIT. */
static es_term link_there(es_term arguments)
{
    es_pid asker, pid;
    es_term reason;
    if (!es_match(arguments, ES_LIST(&pid, &asker)))
        es_exit(es_am_badarg);
    es_trap_exit(true);
    if (es_link(pid) != ES_OK)
        return es_from_atom(error);
    es_send(asker, es_self());
    es_receive {
        es_case(ES_TUPLE(es_am_EXIT, pid, &reason))
            reason = es_keep(reason);
        es_after(PATIENCE_MS)
            reason = es_from_atom(timeout);
    }
    return reason;
}
ES_EXPORT(caller, link, 2, link_there);

/* [Pid, Reason]: links, and ends with the reason. */
static es_term link_and_end(es_term arguments)
{
    es_pid pid;
    es_term reason;
    if (!es_match(arguments, ES_LIST(&pid, &reason)) || es_link(pid) != ES_OK)
        es_exit(es_am_badarg);
    es_exit(reason);
}
ES_EXPORT(caller, link_and_end, 2, link_and_end);

static es_term link_and_unlink(es_term arguments)
{
    es_pid pid;
    if (!es_match(arguments, ES_LIST(&pid)) || es_link(pid) != ES_OK || es_unlink(pid) != ES_OK)
        es_exit(es_am_badarg);
    es_exit(es_am_kill);
}
ES_EXPORT(caller, link_and_unlink, 1, link_and_unlink);

static es_term send_exit(es_term arguments)
{
    es_pid pid;
    es_term reason;
    if (!es_match(arguments, ES_LIST(&pid, &reason)))
        es_exit(es_am_badarg);
    return es_send_exit(pid, reason) == ES_OK ? es_none() : es_from_atom(error);
}
ES_EXPORT(caller, send_exit, 2, send_exit);

/* [To, Request]: sends the request without waiting, and receives the answer afterwards. */
static es_term request(es_term arguments)
{
    es_term to, what, answer = es_none();
    if (!es_match(arguments, ES_LIST(&to, &what)))
        es_exit(es_am_badarg);
    es_request sent = es_send_request(to, what);
    return told(es_receive_response(sent, PATIENCE_MS, &answer), answer);
}
ES_EXPORT(caller, request, 2, request);

static es_term fault(es_term arguments)
{
    (void)arguments;
    *(volatile int *)NULL = 1;
    return es_none();
}
ES_EXPORT(caller, fault, 0, fault);

static es_term say_and_end(es_term arguments)
{
    es_pid to;
    if (es_match(arguments, ES_LIST(&to)))
        es_send(to, ES_TUPLE(said, es_self()));
    return es_none();
}
ES_EXPORT(caller, say_and_end, 1, say_and_end);

/* [Pid]: reports each message that arrives to Pid. */
static es_term repeat(es_term arguments)
{
    es_pid to;
    es_term message;
    if (!es_match(arguments, ES_LIST(&to)))
        es_exit(es_am_badarg);
    es_send(to, ES_TUPLE(said, es_self()));
    for (;;)
        es_receive
            es_case(&message)
                es_send(to, ES_TUPLE(es_self(), message));
}
ES_EXPORT(caller, repeat, 1, repeat);

static es_term send_around_exit(es_term arguments)
{
    es_pid to;
    if (!es_match(arguments, ES_LIST(&to)) || es_send(to, first) != ES_OK ||
        es_send_exit(to, some_reason) != ES_OK || es_send(to, second) != ES_OK)
        es_exit(es_am_badarg);
    return es_none();
}
ES_EXPORT(caller, send_around_exit, 1, send_around_exit);

/* [Pid, Node, Asker]: a process that waits for the loss of a connection, and then sends its messages, in
 * the order of arrival, to Asker. */
static es_term watch(es_term arguments)
{
    es_pid pid, asker;
    es_atom node;
    es_term from;
    es_builder *messages = es_builder_new();
    bool is_late = false;
    if (!es_match(arguments, ES_LIST(&pid, &node, &asker)))
        es_exit(es_am_badarg);
    es_trap_exit(true);
    es_monitor(pid);
    if (es_link(pid) != ES_OK || es_monitor_node(node, true) != ES_OK || es_monitor_node(node, true) != ES_OK)
        es_exit(es_am_system_limit);
    es_send(asker, es_self());
    es_build_list(messages);
    for (int i = 0; i < 4 && !is_late; i++)
        es_receive {
            es_case(ES_TUPLE(es_am_EXIT, pid, es_am_noconnection))
                es_build(messages, link_);
            es_case(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, pid, es_am_noconnection))
                es_build(messages, monitor_);
            es_case(ES_TUPLE(es_am_nodedown, node))
                es_build(messages, es_am_nodedown);
            es_after(PATIENCE_MS)
                is_late = true;
        }
    es_build_end(messages);
    es_receive
        es_case_call(from, seen)
            es_reply_to(from, es_builder_finish(messages));
    return es_none();
}
ES_EXPORT(caller, watch, 3, watch);

static es_term seen_by(es_term arguments)
{
    es_pid watcher;
    if (!es_match(arguments, ES_LIST(&watcher)))
        es_exit(es_am_badarg);
    return es_call(watcher, seen, PATIENCE_MS);
}
ES_EXPORT(caller, seen, 1, seen_by);

/* [Text] */
static es_term say(es_term arguments)
{
    char text[64] = "";
    es_bin bin;
    if (!es_match(arguments, ES_LIST(&bin)) || bin.size >= sizeof text)
        es_exit(es_am_badarg);
    memcpy(text, bin.data, bin.size);
    return es_io_write(text) == ES_OK ? es_none() : es_from_atom(error);
}
ES_EXPORT(caller, say, 1, say);

/* ---- names and groups of the cluster ---- */

/* A process that lives until it is killed. */
static es_term hold(es_term arguments)
{
    (void)arguments;
    es_sleep(ES_INFINITY);
    return es_none();
}
ES_EXPORT(caller, hold, 0, hold);

/* [Pid]: sends {said, Self} to Pid, and returns at the next message. */
static es_term later(es_term arguments)
{
    say_and_end(arguments);
    es_receive
        es_case(ES_ANY) {
        }
    return es_none();
}
ES_EXPORT(caller, later, 1, later);

static es_term is_ok(es_err result)
{
    return es_from_atom(result == ES_OK ? es_am_true : es_am_false);
}

/* [Name, Pid] or [Name, Pid, Module, Function] */
static es_term register_global(es_term arguments)
{
    es_term name;
    es_pid pid;
    es_global_options options = {0};
    if (!es_match(arguments, ES_LIST(&name, &pid)) &&
        !es_match(arguments, ES_LIST(&name, &pid, &options.module, &options.function)))
        es_exit(es_am_badarg);
    return is_ok(es_global_register(name, pid, &options));
}
ES_EXPORT(caller, register_global, 2, register_global);

static es_term unregister_global(es_term arguments)
{
    es_term name;
    if (!es_match(arguments, ES_LIST(&name)))
        es_exit(es_am_badarg);
    return is_ok(es_global_unregister(name));
}
ES_EXPORT(caller, unregister_global, 1, unregister_global);

static es_term whereis_global(es_term arguments)
{
    es_term name;
    if (!es_match(arguments, ES_LIST(&name)))
        es_exit(es_am_badarg);
    es_pid pid = es_global_whereis(name);
    return es_pid_is_none(pid) ? es_from_atom(es_am_undefined) : es_keep(pid);
}
ES_EXPORT(caller, whereis_global, 1, whereis_global);

static es_term disconnect(es_term arguments)
{
    es_atom node;
    if (!es_match(arguments, ES_LIST(&node)))
        es_exit(es_am_badarg);
    return is_ok(es_disconnect_node(node));
}
ES_EXPORT(caller, disconnect, 1, disconnect);

static bool knows_a_node(void)
{
    es_term known = es_call(global_name_server, get_known, PATIENCE_MS);
    const bool knows = es_list_length(known) > 0;
    es_drop(known);
    return knows;
}

/* [Node, Name, Pid ...]: registers a name while `Node` is not connected, and prints that it has. */
static es_term register_alone(es_term arguments)
{
    es_atom node, name;
    es_term rest;
    if (!es_match(arguments, ES_CONS(&node, &rest)) || !es_match(rest, ES_CONS(&name, ES_ANY)) ||
        es_monitor_nodes(true) != ES_OK)
        es_exit(es_am_badarg);
    es_disconnect_node(node);
    es_receive
        es_case(ES_TUPLE(es_am_nodedown, node)) {
        }
    while (knows_a_node()) /* its lock would make a new connection */
        es_sleep(1);
    if (es_is(register_global(rest), es_am_true))
        printf("%s is registered alone\n", es_atom_text(name));
    fflush(stdout);
    return es_none();
}
ES_EXPORT(caller, register_alone, 3, register_alone);
ES_EXPORT(caller, register_alone, 5, register_alone);

/* [Name, Pid, Pid]: the process of the other node keeps the name. */
static es_term decide(es_term arguments)
{
    es_term name;
    es_pid a, b;
    if (!es_match(arguments, ES_LIST(&name, &a, &b)))
        es_exit(es_am_badarg);
    return es_keep(a.node ? a : b);
}
ES_EXPORT(caller, decide, 3, decide);

/* [Group, Pid] */
static es_term pg_join(es_term arguments)
{
    es_term group;
    es_pid pid;
    if (!es_match(arguments, ES_LIST(&group, &pid)))
        es_exit(es_am_badarg);
    return is_ok(es_pg_join(es_am_pg, group, pid));
}
ES_EXPORT(caller, pg_join, 2, pg_join);

static es_term pg_leave(es_term arguments)
{
    es_term group;
    es_pid pid;
    if (!es_match(arguments, ES_LIST(&group, &pid)))
        es_exit(es_am_badarg);
    return is_ok(es_pg_leave(es_am_pg, group, pid));
}
ES_EXPORT(caller, pg_leave, 2, pg_leave);

static es_term pg_members(es_term arguments)
{
    es_term group;
    if (!es_match(arguments, ES_LIST(&group)))
        es_exit(es_am_badarg);
    return es_pg_members(es_am_pg, group);
}
ES_EXPORT(caller, pg_members, 1, pg_members);

/* ---- a server below a supervisor, for a node that takes messages only ---- */

typedef struct {
    int64_t total;
} counter;
ES_STRUCT(counter, total);

static es_answer counter_call(counter *self, es_term request, es_from from)
{
    (void)from;
    return es_is(request, es_am_add) ? es_reply(++self->total) : es_unknown(request);
}
ES_SERVER(counter_server, counter, .call = counter_call, .state = ES_STATE(counter));
ES_SUPERVISOR(top_sup, ES_CHILDREN({.id = "counter", ES_START(counter_server, .name = "counter")}));

/* NAME [restricted] */
ES_MAIN(args)
{
    bool is_restricted = args.count > 2;
    if (is_restricted)
        es_start_opt(ES_WITH(.name = "top_sup", .link = true), &top_sup, 0);
    if (es_node_join(args.values[1],
                     &(es_join_options){.hidden = is_restricted, .messages_only = is_restricted}) != ES_OK) {
        fprintf(stderr, "caller_node: %s\n", es_last_detail());
        es_halt(1);
    }
    printf("%s is ready\n", args.values[1]);
    fflush(stdout);
    es_sleep(ES_INFINITY);
}
