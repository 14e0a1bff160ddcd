%% restricted_test.erl - what a hidden node that takes only messages lets others do: see caller_node.c.
-module(restricted_test).
-export([tests/0]).

tests() ->
    [{node_is_hidden, "DST-22", fun node_is_hidden/1},
     {messages_calls_and_links_work, "DST-22 SEC-08", fun messages_calls_and_links_work/1},
     {functions_are_refused, "SEC-08", fun functions_are_refused/1},
     {exit_has_no_effect, "SEC-08", fun exit_has_no_effect/1},
     {changes_are_refused, "SEC-08", fun changes_are_refused/1}].

node_is_hidden(N) ->
    pong = net_adm:ping(N),
    [] = nodes(),
    [N] = nodes(hidden),
    ok = global:sync().

messages_calls_and_links_work(N) ->
    A = gen_server:call({counter, N}, add),
    B = gen_server:call({counter, N}, add),
    1 = B - A,
    Ref = monitor(process, {counter, N}),
    true = demonitor(Ref, [flush, info]),
    {counter, B} = sys:get_state({counter, N}),
    link(pid_of(N)),
    unlink(pid_of(N)).

functions_are_refused(N) ->
    {badrpc, notsup} = rpc:call(N, erlang, node, []),
    {badrpc, notsup} = gen_server:call({rex, N}, {call, erlang, node, [], group_leader()}),
    {'EXIT', {{erpc, notsup}, _}} = (catch erpc:call(N, erlang, node, [])).

exit_has_no_effect(N) ->
    Pid = pid_of(N),
    exit(Pid, kill),
    Pid = pid_of(N).

changes_are_refused(N) ->
    Pid = pid_of(N),
    {error, not_allowed} = supervisor:terminate_child({top_sup, N}, counter),
    {error, not_allowed} = supervisor:delete_child({top_sup, N}, counter),
    _ = (catch sys:suspend({counter, N}, 1000)),
    _ = (catch sys:terminate({counter, N}, normal, 1000)),
    true = is_integer(gen_server:call({counter, N}, add)),
    Pid = pid_of(N).

pid_of(N) ->
    [{counter, Pid, worker, _}] = supervisor:which_children({top_sup, N}),
    Pid.
