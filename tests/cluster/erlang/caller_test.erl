%% caller_test.erl - what a node does to processes of this Erlang node: see caller_node.c.
-module(caller_test).
-export([tests/0, start_there/1, init/1, handle_call/3, handle_cast/2, sleeps/0]).

-define(SHORT, 30000).

tests() ->
    [{call_a_gen_server, "", fun call_a_gen_server/1},
     {call_that_ends_the_server, "", fun call_that_ends_the_server/1},
     {call_without_an_answer, "", fun call_without_an_answer/1},
     {call_of_nobody, "DST-09", fun call_of_nobody/1},
     {multi_call_of_several_nodes, "GSV-34", fun multi_call_of_several_nodes/1},
     {cast_to_a_gen_server, "", fun cast_to_a_gen_server/1},
     {request_to_a_gen_server, "", fun request_to_a_gen_server/1},
     {rpc_to_erlang, "", fun rpc_to_erlang/1},
     {it_prints_in_this_shell, "", fun it_prints_in_this_shell/1},
     {erlang_prints_there, "", fun erlang_prints_there/1},
     {spawn_in_erlang, "", fun spawn_in_erlang/1},
     {spawn_link_in_erlang, "DST-07", fun spawn_link_in_erlang/1},
     {caller_of_erpc_ends, "GRP-10", fun caller_of_erpc_ends/1},
     {multicall, "GRP-12", fun multicall/1},
     {child_of_an_erlang_supervisor, "DST-28", fun child_of_an_erlang_supervisor/1},
     {monitor_in_erlang, "", fun monitor_in_erlang/1},
     {monitor_a_name_in_erlang, "", fun monitor_a_name_in_erlang/1},
     {monitor_nobody_in_erlang, "DST-06", fun monitor_nobody_in_erlang/1},
     {monitor_is_forgotten, "", fun monitor_is_forgotten/1},
     {link_in_erlang, "", fun link_in_erlang/1},
     {link_to_nobody_in_erlang, "", fun link_to_nobody_in_erlang/1},
     {linked_process_ends_there, "", fun linked_process_ends_there/1},
     {unlink_in_erlang, "", fun unlink_in_erlang/1},
     {exit_of_a_process_in_erlang, "", fun exit_of_a_process_in_erlang/1},
     {fault_there, "DST-27", fun fault_there/1},
     {message_before_exit, "DST-15", fun message_before_exit/1},
     {no_message_behind_an_exit_signal_from_another_node, "LNK-32", fun no_message_behind_an_exit_signal/1},
     {rpc_to_erlang_that_fails, "GRP-09", fun rpc_to_erlang_that_fails/1},
     {connection_is_lost, "DST-10 DST-12", fun connection_is_lost/1},
     {pid_outlives_the_connection, "DST-13", fun pid_outlives_the_connection/1},
     {other_node_is_killed, "DST-11 GRP-11", fun other_node_is_killed/1}].

%% ---- a gen_server ----

init({supervises, N}) -> {ok, {#{}, [#{id => there, start => {?MODULE, start_there, [N]}}]}};
init(Asker) -> {ok, Asker}.
handle_call({add, A, B}, _, S) -> {reply, A + B, S};
handle_call(from, {Pid, _}, S) -> {reply, node(Pid), S};
handle_call(silence, _, S) -> {noreply, S};
handle_call({stop, Reason}, _, S) -> {stop, Reason, S}.
handle_cast(Message, S) -> S ! {told, Message}, {noreply, S}.

server() ->
    {ok, Pid} = gen_server:start(?MODULE, self(), []),
    Pid.

%% ---- calls ----

call_a_gen_server(N) ->
    Pid = server(),
    register(adder, Pid),
    5 = ask(N, call, [Pid, {add, 2, 3}, ?SHORT]),
    5 = ask(N, call, [{adder, node()}, {add, 2, 3}, ?SHORT]),
    N = ask(N, call, [Pid, from, ?SHORT]),
    {ok, 9} = ask(N, try_call, [Pid, {add, 4, 5}, ?SHORT]),
    unregister(adder).

call_that_ends_the_server(N) ->
    {error, {because, [1]}} = ask(N, try_call, [server(), {stop, {because, [1]}}, ?SHORT]),
    {badrpc, {'EXIT', because}} = rpc:call(N, caller, call, [server(), {stop, because}, ?SHORT]).

call_without_an_answer(N) ->
    timeout = ask(N, try_call, [server(), silence, 50]),
    {badrpc, {'EXIT', timeout}} = rpc:call(N, caller, call, [server(), silence, 50]).

call_of_nobody(N) ->
    {error, noproc} = ask(N, try_call, [{no_such_name, node()}, hello, ?SHORT]),
    {error, {nodedown, 'nobody@127.0.0.1'}} = ask(N, try_call, [{no_such_name, 'nobody@127.0.0.1'}, hello, ?SHORT]).

multi_call_of_several_nodes(N) ->
    Here = node(),
    Nodes = [Here, 'nobody@127.0.0.1', N],
    Ask = fun(Name, Request, Ms) -> {Replies, Bad} = ask(N, multi_call, [Nodes, Name, Request, Ms]), {lists:sort(Replies), lists:sort(Bad)} end,
    {[{N, yes}, {Here, yes}], ['nobody@127.0.0.1']} = Ask(net_kernel, {is_auth, N}, ?SHORT),
    register(many, server()),
    {[{Here, 5}], [N, 'nobody@127.0.0.1']} = Ask(many, {add, 2, 3}, ?SHORT),
    {[], [N, Here, 'nobody@127.0.0.1']} = Ask(many, silence, 1),
    unregister(many).

cast_to_a_gen_server(N) ->
    register(told, server()),
    ok = ask(N, cast, [told, node(), {"news", 1}]),
    receive {told, {"news", 1}} -> ok after ?SHORT -> exit(nothing) end,
    unregister(told).

request_to_a_gen_server(N) ->
    {ok, 3} = ask(N, request, [server(), {add, 1, 2}]),
    {error, gone} = ask(N, request, [server(), {stop, gone}]).

rpc_to_erlang(N) ->
    {ok, [3, 2, 1]} = ask(N, rpc, [node(), lists, reverse, [[1, 2, 3]], ?SHORT]),
    {error, {'EXIT', {undef, _}}} = ask(N, rpc, [node(), lists, no_such_function, [], ?SHORT]),
    {error, {nodedown, 'nobody@127.0.0.1'}} = ask(N, rpc, ['nobody@127.0.0.1', lists, reverse, [[]], ?SHORT]).

rpc_to_erlang_that_fails(N) ->
    {ok, thrown} = ask(N, rpc, [node(), erlang, throw, [thrown], ?SHORT]),
    {error, {'EXIT', some_reason}} = ask(N, rpc, [node(), erlang, exit, [some_reason], ?SHORT]),
    timeout = ask(N, rpc, [node(), ?MODULE, sleeps, [], 1]).

%% This process stands for the shell: the group leader of the one that calls.
it_prints_in_this_shell(N) ->
    Self = self(),
    spawn_link(fun() -> group_leader(Self, self()), Self ! {said, rpc:call(N, caller, say, [<<"héllo\n"/utf8>>])} end),
    receive {io_request, From, As, {put_chars, unicode, <<"héllo\n"/utf8>>}} -> From ! {io_reply, As, ok}
    after ?SHORT -> exit(nothing) end,
    receive {said, ok} -> ok after ?SHORT -> exit(no_end) end.

%% A function that the node has called here writes to the node's output.
erlang_prints_there(N) ->
    {ok, ok} = ask(N, rpc, [node(), io, format, ["from Erlang: ~p ~s ~5.2f~n", [{a, 1}, "text", 1.5]], ?SHORT]),
    {ok, eof} = ask(N, rpc, [node(), io, get_line, [""], ?SHORT]).

%% The reason with which a linked process of another node ends.
spawn_link_in_erlang(N) ->
    bye = ask(N, spawn_link, [node(), erlang, exit, [bye]]),
    noconnection = ask(N, spawn_link, ['nobody@127.0.0.1', erlang, exit, [bye]]),
    {undef, _} = ask(N, spawn_link, [node(), no_module, no_function, []]).

spawn_in_erlang(N) ->
    Pid = ask(N, spawn, [node(), ?MODULE, sleeps, []]),
    true = is_process_alive(Pid),
    exit(Pid, kill).

%% The functions return when their callers have ended, and leave no process.
caller_of_erpc_ends(N) ->
    Self = self(),
    Before = rpc:call(N, erlang, processes, []),
    Callers = [spawn_monitor(fun() -> erpc:call(N, caller, later, [Self]) end) || _ <- lists:seq(1, 20)],
    Called = [receive {said, Pid} -> Pid end || _ <- Callers],
    [] = Called -- rpc:call(N, erlang, processes, []),
    [begin exit(Pid, kill), receive {'DOWN', Ref, _, _, killed} -> ok end end || {Pid, Ref} <- Callers],
    [Pid ! return || Pid <- Called],
    is_soon(1, fun() -> length(rpc:call(N, erlang, processes, []) -- Before) end). % the one that lists them

multicall(N) ->
    Here = node(),
    [{ok, N}, {error, {erpc, noconnection}}, {ok, Here}, {ok, N}] =
        erpc:multicall([N, 'nobody@127.0.0.1', Here, N], erlang, node, [], ?SHORT),
    {Time, [{error, {erpc, timeout}}, {error, {erpc, timeout}}]} =
        timer:tc(erpc, multicall, [[N, N], caller, hold, [], 200]),
    true = Time < 1000 * ?SHORT.

start_there(N) -> {ok, spawn_link(N, caller, hold, [])}.

child_of_an_erlang_supervisor(N) ->
    process_flag(trap_exit, true),
    {ok, Sup} = supervisor:start_link(?MODULE, {supervises, N}),
    Child = fun() -> [{there, Pid, worker, _}] = supervisor:which_children(Sup), Pid end,
    First = Child(),
    N = node(First),
    exit(First, kill),
    is_soon(true, fun() -> Pid = Child(), is_pid(Pid) andalso Pid =/= First end),
    Second = Child(),
    Ref = monitor(process, Second),
    exit(Sup, shutdown),
    receive {'DOWN', Ref, process, Second, shutdown} -> ok after ?SHORT -> exit(nothing) end.

%% ---- monitors and links ----

monitor_in_erlang(N) ->
    Pid = spawn(fun sleeps/0),
    {'DOWN', _, process, Pid, {bang, 1.5}} = ask(N, monitor, [Pid, self()], fun() -> exit(Pid, {bang, 1.5}) end).

monitor_a_name_in_erlang(N) ->
    Pid = spawn(fun sleeps/0),
    register(sleeper, Pid),
    {'DOWN', _, process, {sleeper, Here}, bang} =
        ask(N, monitor, [{sleeper, node()}, self()], fun() -> exit(Pid, bang) end),
    Here = node().

monitor_nobody_in_erlang(N) ->
    {'DOWN', _, process, {no_such_name, _}, noproc} =
        ask(N, monitor, [{no_such_name, node()}, self()], fun() -> ok end),
    {'DOWN', _, process, {a, 'nobody@127.0.0.1'}, noconnection} =
        ask(N, monitor, [{a, 'nobody@127.0.0.1'}, self()], fun() -> ok end).

%% The process that monitors has ended: its monitor is gone at this end, too.
monitor_is_forgotten(N) ->
    Pid = server(),
    [timeout = ask(N, try_call, [Pid, silence, 1]) || _ <- lists:seq(1, 10)],
    is_soon([], fun() -> {monitored_by, By} = process_info(Pid, monitored_by), By end).

link_in_erlang(N) ->
    Pid = spawn(fun sleeps/0),
    bang = ask(N, link, [Pid, self()], fun() -> exit(Pid, bang) end).

link_to_nobody_in_erlang(N) ->
    {Pid, Ref} = spawn_monitor(fun() -> ok end),
    receive {'DOWN', Ref, _, _, _} -> ok end,
    noproc = ask(N, link, [Pid, self()], fun() -> ok end).

linked_process_ends_there(N) ->
    {Pid, Ref} = spawn_monitor(fun sleeps/0),
    spawn(N, caller, link_and_end, [Pid, {remote, end_}]),
    receive {'DOWN', Ref, _, _, {remote, end_}} -> ok after ?SHORT -> exit(no_exit) end,
    %% As in Erlang, the process of an rpc ends with a tag around the reason.
    {Other, Second} = spawn_monitor(fun sleeps/0),
    {badrpc, {'EXIT', {remote, end_}}} = rpc:call(N, caller, link_and_end, [Other, {remote, end_}]),
    receive {'DOWN', Second, _, _, {_, exit, {remote, end_}}} -> ok after ?SHORT -> exit(no_exit) end.

unlink_in_erlang(N) ->
    Pid = spawn(fun sleeps/0),
    {badrpc, _} = rpc:call(N, caller, link_and_unlink, [Pid]),
    {links, []} = process_info(Pid, links),
    exit(Pid, kill).

exit_of_a_process_in_erlang(N) ->
    {Pid, Ref} = spawn_monitor(fun sleeps/0),
    ok = ask(N, send_exit, [Pid, normal]),
    ok = ask(N, send_exit, [Pid, {go, "away"}]),
    receive {'DOWN', Ref, _, _, Reason} -> {go, "away"} = Reason after ?SHORT -> exit(no_exit) end.

%% A segmentation fault in a process there.
fault_there(N) ->
    process_flag(trap_exit, true),
    Pid = spawn_link(N, caller, fault, []),
    receive {'EXIT', Pid, {signal, sigsegv, _}} -> ok after ?SHORT -> exit(no_exit) end.

message_before_exit(N) ->
    [begin
         {Pid, Ref} = spawn_monitor(N, caller, say_and_end, [self()]),
         receive {said, Pid} -> ok; {'DOWN', Ref, _, _, _} -> exit(too_early) end,
         receive {'DOWN', Ref, _, _, normal} -> ok after ?SHORT -> exit(no_down) end
     end || _ <- lists:seq(1, 100)].

%% A message, an exit signal and another message, in both directions.
no_message_behind_an_exit_signal(N) ->
    Self = self(),
    [begin
         {There, Ref} = spawn_monitor(N, caller, repeat, [Self]),
         receive {said, There} -> There ! first, exit(There, some_reason), There ! second end,
         ends_before_second(There, Ref),
         {Here, Own} = spawn_monitor(fun Repeat() -> receive M -> Self ! {self(), M}, Repeat() end end),
         spawn(N, caller, send_around_exit, [Here]),
         ends_before_second(Here, Own)
     end || _ <- lists:seq(1, 1000)].

ends_before_second(Pid, Ref) ->
    receive
        {Pid, Message} -> first = Message, ends_before_second(Pid, Ref);
        {'DOWN', Ref, _, _, Reason} -> some_reason = Reason
    end.

%% ---- the connection ends ----

%% Each link, monitor and node monitor at the other node fires; the node monitors fire last.
connection_is_lost(N) ->
    Pid = spawn(fun sleeps/0),
    Watcher = watcher(N, Pid, node()),
    disconnect(N),
    told_in_order(rpc:call(N, caller, seen, [Watcher])),
    exit(Pid, kill).

pid_outlives_the_connection(N) ->
    Pid = rpc:call(N, erlang, whereis, [rex]),
    disconnect(N),
    Ref = monitor(process, Pid),
    Pid ! {self(), features_request},
    receive {features_reply, N, _} -> ok; {'DOWN', Ref, _, _, Reason} -> exit(Reason) after ?SHORT -> exit(nothing) end.

other_node_is_killed(N) ->
    {ok, _, Other} = peer:start_link(#{name => victim, host => "127.0.0.1", longnames => true, wait_boot => ?SHORT,
                                       args => ["-setcookie", atom_to_list(erlang:get_cookie()),
                                                "-pa", filename:dirname(code:which(?MODULE))]}),
    process_flag(trap_exit, true),
    Pid = spawn(Other, fun() -> receive after infinity -> ok end end),
    Watcher = watcher(N, Pid, Other),
    Os = rpc:call(Other, os, getpid, []),
    Key = rpc:async_call(N, caller, try_call, [Pid, silence, ?SHORT]),
    is_soon(true, fun() -> rpc:call(Other, erlang, process_info, [Pid, message_queue_len]) =:= {message_queue_len, 1} end),
    os:cmd("kill -9 " ++ Os),
    told_in_order(rpc:call(N, caller, seen, [Watcher])),
    {error, {nodedown, Other}} = rpc:yield(Key).

%% ---- helpers ----

%% Starts a process there that has a link and a monitor to Pid, and two monitors of Node.
watcher(N, Pid, Node) ->
    Watcher = spawn(N, caller, watch, [Pid, Node, self()]),
    receive Watcher -> Watcher after ?SHORT -> exit(not_ready) end.

told_in_order([A, B, nodedown, nodedown]) ->
    [link, monitor] = lists:sort([A, B]).

%% Before `nodedown` a signal may still get `noconnection`, and make no new connection.
disconnect(N) ->
    monitor_node(N, true),
    true = erlang:disconnect_node(N),
    receive {nodedown, N} -> ok end.

sleeps() -> receive after infinity -> ok end.

ask(N, Function, Arguments) ->
    rpc:call(N, caller, Function, Arguments, 2 * ?SHORT).

%% Calls Then when the other node reports that it is ready.
ask(N, Function, Arguments, Then) ->
    Key = rpc:async_call(N, caller, Function, Arguments),
    receive Ready when Ready =:= ok; is_pid(Ready) -> Then() after ?SHORT -> exit(not_ready) end,
    rpc:yield(Key).

is_soon(Wanted, Read) ->
    case Read() of
        Wanted -> ok;
        _ -> timer:sleep(10), is_soon(Wanted, Read)
    end.
