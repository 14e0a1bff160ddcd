%% node_test.erl - tests a node from an Erlang node: the program examples/erlang_node.
%%
%%     erl -noinput -name e1@127.0.0.1 -setcookie COOKIE -run node_test main NODE MODULE
%%
%% MODULE has the function tests/0, which lists {Name, Cases, Test}: node_test itself, or caller_test.
%% Those of node_test need a node with ES_PROCESS_LIMIT=1024.
%%
%% Each test passes when its function returns. The numbers are those of the control messages of
%% Erlang's distribution protocol.
-module(node_test).
-export([main/1, tests/0, pid_of/2, down/1, is_soon/2]).

-define(SHORT, 30000).

%% The first two need a node to which this one is not yet connected.
tests() ->
    control_test:tests() ++ group_test:tests() ++ common() ++ request_test:tests().

common() ->
    [{ping, "", fun ping/1},
     {node_is_listed, "DST-01", fun node_is_listed/1},
     {echo, "DST-26", fun echo/1},
     {echo_of_a_megabyte, "", fun echo_of_a_megabyte/1},
     {a_long_message_does_not_delay_short_ones, "DST-18", fun a_long_message_does_not_delay_short_ones/1},
     {messages_keep_their_order, "DST-14", fun messages_keep_their_order/1},
     {a_message_to_nobody_is_dropped, "", fun a_message_to_nobody_is_dropped/1},
     {monitor_by_name, "", fun monitor_by_name/1},
     {monitor_by_pid, "", fun monitor_by_pid/1},
     {monitor_of_nobody, "DST-05", fun monitor_of_nobody/1},
     {demonitor_by_name, "", fun demonitor_by_name/1},
     {link_and_crash, "DST-03", fun link_and_crash/1},
     {link_to_nobody, "DST-04", fun link_to_nobody/1},
     {unlink_twice, "", fun unlink_twice/1},
     {a_linked_process_of_ours_ends, "", fun a_linked_process_of_ours_ends/1},
     {exit_2, "", fun exit_2/1},
     {gen_server_call, "DST-29", fun gen_server_call/1},
     {gen_server_call_of_many, "", fun gen_server_call_of_many/1},
     {gen_server_call_that_is_unknown, "", fun gen_server_call_that_is_unknown/1},
     {gen_server_call_of_nobody, "", fun gen_server_call_of_nobody/1},
     {gen_server_send_request, "", fun gen_server_send_request/1},
     {supervisor_which_children, "", fun supervisor_which_children/1},
     {supervisor_count_children, "", fun supervisor_count_children/1},
     {supervisor_restart_child, "", fun supervisor_restart_child/1},
     {sys_get_state, "DST-29", fun sys_get_state/1},
     {sys_suspend, "DST-29", fun sys_suspend/1},
     {sys_get_status, "", fun sys_get_status/1},
     {rpc_call, "", fun rpc_call/1},
     {rpc_call_of_what_is_not_exported, "", fun rpc_call_of_what_is_not_exported/1},
     {rpc_call_that_fails, "GRP-09", fun rpc_call_that_fails/1},
     {erpc_call, "GRP-08", fun erpc_call/1},
     {rpc_cast, "", fun rpc_cast/1},
     {rex_call, "", fun rex_call/1},
     {spawn_monitor_there, "", fun spawn_monitor_there/1},
     {spawn_link_there, "", fun spawn_link_there/1},
     {spawn_of_what_is_not_exported, "", fun spawn_of_what_is_not_exported/1},
     {process_information, "DST-30", fun process_information/1},
     {what_the_shell_asks, "", fun what_the_shell_asks/1},
     {what_observer_asks, "DST-30", fun what_observer_asks/1},
     {what_etop_asks, "", fun what_etop_asks/1},
     {etop_gets_a_trace_port_without_events, "", fun etop_gets_a_trace_port_without_events/1},
     {what_appmon_asks, "", fun what_appmon_asks/1},
     {what_live_dashboard_asks, "", fun what_live_dashboard_asks/1},
     {what_live_dashboard_0_2_asks, "", fun what_live_dashboard_0_2_asks/1}].

main([Name, Module]) ->
    Node = list_to_atom(Name),
    Only = ["^", [case C of $* -> ".*"; $? -> "."; _ -> C end || C <- os:getenv("ES_TEST_ONLY", "*")], "$"],
    Tests = [T || T <- (list_to_atom(Module)):tests(), re:run(atom_to_list(element(1, T)), Only) =/= nomatch],
    Tests =:= [] andalso begin io:format("ES_TEST_ONLY=~s matches no test.~n", [os:getenv("ES_TEST_ONLY", "*")]), halt(1) end,
    Failed = [Test || {Test, Cases, F} <- Tests, not passes(Test, Cases, F, Node)],
    io:format("~b passed, ~b failed~n", [length(Tests) - length(Failed), length(Failed)]),
    halt(case Failed of [] -> 0; _ -> 1 end).

%% The rows of tests/support/case.h.
note(Test, Cases, Result) ->
    Rows = [io_lib:format("~s\t~s\t1\t~s\n", [Case, Test, Result]) || Case <- string:lexemes(Cases, " ")],
    case os:getenv("ES_CASES_DIR") of
        false -> ok;
        Folder -> ok = file:write_file(filename:join(Folder, os:getpid() ++ ".tsv"), Rows, [append])
    end.

%% Each test has a process of its own, so that no message of one is left for the next.
passes(Test, Cases, F, Node) ->
    note(Test, Cases, "failed"),
    {Pid, Ref} = spawn_monitor(fun() -> F(Node) end),
    receive
        {'DOWN', Ref, process, Pid, normal} -> note(Test, Cases, "passed"), io:format("ok ~s~n", [Test]), true;
        {'DOWN', Ref, process, Pid, Reason} -> io:format("FAILED ~s: ~tp~n", [Test, Reason]), false
    after 4 * ?SHORT ->
        io:format("FAILED ~s: no end after 120 s: ~0tP~n", [Test, process_info(Pid, [current_stacktrace, messages]), 40]),
        exit(Pid, kill),
        false
    end.

%% ---- the connection ----

ping(N) ->
    pong = net_adm:ping(N).

node_is_listed(N) ->
    pong = net_adm:ping(N),
    true = lists:member(N, nodes()).

%% ---- messages ----

%% 6, by name; 22 and 2, to a pid: the answer comes back with the same terms.
echo(N) ->
    Zeros = maps:from_list([{0.0, a}, {binary_to_term(<<131, 70, 128, 0:56>>), b}]), % two keys since OTP 27
    [T = echoed(N, T) || T <- [Zeros | terms()]].

echo_of_a_megabyte(N) ->
    T = {binary:copy(<<"0123456789abcdef">>, 65536), lists:seq(1, 100000)},
    T = echoed(N, T).

%% The answers to short messages, which are sent after a long one, come before its answer. If this process does not run
%% meanwhile, it sends none, and begins again.
a_long_message_does_not_delay_short_ones(N) ->
    Long = {binary:copy(<<"0123456789abcdef">>, 4 * 1048576), 1},
    echoed(N, first, 60000),
    is_soon(true, fun() -> echoed_beside(N, Long) > 0 end).

echoed_beside(N, Long) ->
    Self = self(),
    spawn_link(fun() -> Self ! sending, Self ! {long, Long =:= echoed(N, Long, 60000)} end),
    receive sending -> ok end,
    echoed_until_long(N, 0).

echoed_until_long(N, Count) ->
    receive {long, true} -> Count
    after 0 -> Count = echoed(N, Count, 60000), echoed_until_long(N, Count + 1)
    end.

messages_keep_their_order(N) ->
    Refs = [begin R = make_ref(), {echo, N} ! {echo, self(), R, I}, {R, I} end || I <- lists:seq(1, 10000)],
    Refs = [receive M = {_, _} -> M after ?SHORT -> exit(lost) end || _ <- Refs].

a_message_to_nobody_is_dropped(N) ->
    {no_such_name, N} ! hello,
    dead_pid(N) ! hello,
    pong = net_adm:ping(N).

%% ---- monitors ----

%% 19, 28
monitor_by_name(N) ->
    pid_of(N, crasher),
    Ref = monitor(process, {crasher, N}),
    {crasher, N} ! {crash, {"a reason", [1, 2.5]}},
    {{crasher, N}, {"a reason", [1, 2.5]}} = down(Ref).

monitor_by_pid(N) ->
    Pid = pid_of(N, crasher),
    Ref = monitor(process, Pid),
    {crasher, N} ! {crash, because},
    {Pid, because} = down(Ref).

monitor_of_nobody(N) ->
    {{no_such_name, N}, noproc} = down(monitor(process, {no_such_name, N})),
    Dead = dead_pid(N),
    {Dead, noproc} = down(monitor(process, Dead)).

%% 20
demonitor_by_name(N) ->
    pid_of(N, crasher),
    Ref = monitor(process, {crasher, N}),
    demonitor(Ref),
    Other = monitor(process, {crasher, N}),
    {crasher, N} ! {crash, once},
    {_, once} = down(Other),
    receive {'DOWN', Ref, _, _, _} = M -> exit(M) after 100 -> ok end.

%% ---- links ----

%% 1, 24
link_and_crash(N) ->
    process_flag(trap_exit, true),
    Pid = pid_of(N, crasher),
    link(Pid),
    {crasher, N} ! {crash, linked},
    linked = exit_of(Pid).

link_to_nobody(N) ->
    process_flag(trap_exit, true),
    Dead = dead_pid(N),
    link(Dead),
    noproc = exit_of(Dead).

%% 35, 36
unlink_twice(N) ->
    process_flag(trap_exit, true),
    Pid = pid_of(N, crasher),
    link(Pid),
    unlink(Pid),
    link(Pid),
    unlink(Pid),
    Ref = monitor(process, Pid),
    {crasher, N} ! {crash, unlinked},
    {Pid, unlinked} = down(Ref),
    receive {'EXIT', Pid, _} = M -> exit(M) after 100 -> ok end.

a_linked_process_of_ours_ends(N) ->
    Pid = pid_of(N, crasher),
    Ref = monitor(process, Pid),
    spawn(fun() -> link(Pid), exit(ours_ended) end),
    {Pid, ours_ended} = down(Ref).

%% 26
exit_2(N) ->
    Pid = pid_of(N, crasher),
    Ref = monitor(process, Pid),
    exit(Pid, normal),
    exit(Pid, {told, "to end"}),
    {Pid, {told, "to end"}} = down(Ref),
    New = pid_of(N, crasher),
    NewRef = monitor(process, New),
    exit(New, kill),
    {New, killed} = down(NewRef).

%% ---- OTP's behaviours ----

gen_server_call(N) ->
    {ok, A} = gen_server:call({counter, N}, {add, 3}),
    {ok, B} = gen_server:call(pid_of(N, counter), {add, 4}, infinity),
    4 = B - A.

gen_server_call_of_many(N) ->
    {ok, A} = gen_server:call({counter, N}, {add, 0}),
    Callers = [spawn_monitor(fun() -> [gen_server:call({counter, N}, {add, 1}) || _ <- lists:seq(1, 500)] end)
               || _ <- lists:seq(1, 20)],
    [{_, normal} = down(Ref) || {_, Ref} <- Callers],
    {ok, B} = gen_server:call({counter, N}, {add, 0}),
    10000 = B - A.

gen_server_call_that_is_unknown(N) ->
    {'EXIT', {{undef, what}, {gen_server, call, _}}} = (catch gen_server:call({counter, N}, what)),
    %% In OTP 25 its tag does not name the monitor: then only a timeout ends it.
    Timeout = case list_to_integer(erlang:system_info(otp_release)) >= 27 of true -> infinity; false -> 100 end,
    {[], [N]} = gen_server:multi_call([N], counter, what, Timeout),
    {ok, _} = gen_server:call({counter, N}, {add, 0}).

gen_server_call_of_nobody(N) ->
    {'EXIT', {noproc, _}} = (catch gen_server:call({no_such_name, N}, what)).

gen_server_send_request(N) ->
    Id = gen_server:send_request({counter, N}, {add, 0}),
    {reply, {ok, _}} = gen_server:receive_response(Id, ?SHORT).

supervisor_which_children(N) ->
    pid_of(N, crasher),
    Children = supervisor:which_children({root_sup, N}),
    [counter, crasher, echo] = lists:sort([Id || {Id, Pid, worker, _} <- Children, is_pid(Pid)]).

supervisor_count_children(N) ->
    pid_of(N, crasher),
    Count = supervisor:count_children({root_sup, N}),
    [3, 3, 0, 3] = [proplists:get_value(K, Count) || K <- [specs, active, supervisors, workers]].

supervisor_restart_child(N) ->
    {error, {invalid_child_spec, [1]}} = supervisor:start_child({root_sup, N}, [1]),
    {error, running} = supervisor:restart_child({root_sup, N}, echo),
    ok = supervisor:terminate_child({root_sup, N}, echo),
    {ok, Pid} = supervisor:restart_child({root_sup, N}, echo),
    Pid = pid_of(N, echo).

sys_get_state(N) ->
    {ok, Total} = gen_server:call({counter, N}, {add, 0}),
    {counter, Total} = sys:get_state({counter, N}).

sys_suspend(N) ->
    ok = sys:suspend({counter, N}),
    {'EXIT', {timeout, _}} = (catch gen_server:call({counter, N}, {add, 0}, 200)),
    ok = sys:resume({counter, N}),
    {ok, _} = gen_server:call({counter, N}, {add, 0}).

sys_get_status(N) ->
    {status, Pid, {module, _}, [_, running, _, _, _]} = sys:get_status({counter, N}),
    Pid = pid_of(N, counter),
    root_sup = supervisor:get_callback_module(pid_of(N, root_sup)).

%% ---- functions that the node offers ----

%% 29, 31
rpc_call(N) ->
    42 = rpc:call(N, calculator, multiply, [6, 7]),
    N = rpc:call(N, erlang, node, []),
    Pid = pid_of(N, counter),
    true = rpc:call(N, erlang, is_process_alive, [Pid]),
    true = lists:member(Pid, rpc:call(N, erlang, processes, [])).

rpc_call_of_what_is_not_exported(N) ->
    {badrpc, {'EXIT', {undef, [{os, cmd, ["id"], []}]}}} = rpc:call(N, os, cmd, ["id"]).

rpc_call_that_fails(N) ->
    {badrpc, {'EXIT', badarg}} = rpc:call(N, calculator, multiply, [six, 7]).

erpc_call(N) ->
    42 = erpc:call(N, calculator, multiply, [6, 7], ?SHORT),
    [{ok, 6}, {ok, 6}] = erpc:multicall([N, N], calculator, multiply, [2, 3]).

rpc_cast(N) ->
    true = rpc:cast(N, calculator, multiply, [6, 7]),
    pong = net_adm:ping(N).

%% What C programs and older nodes send.
rex_call(N) ->
    42 = gen_server:call({rex, N}, {call, calculator, multiply, [6, 7], group_leader()}),
    {badrpc, {'EXIT', {undef, _}}} = gen_server:call({rex, N}, {call, os, cmd, ["id"], group_leader()}).

spawn_monitor_there(N) ->
    {Pid, Ref} = spawn_monitor(N, calculator, multiply, [6, 7]),
    N = node(Pid),
    {Pid, normal} = down(Ref).

spawn_link_there(N) ->
    process_flag(trap_exit, true),
    Pid = spawn_link(N, calculator, multiply, [a, b]),
    badarg = exit_of(Pid).

spawn_of_what_is_not_exported(N) ->
    {Pid, Ref} = spawn_monitor(N, os, cmd, ["id"]),
    {Pid, {undef, [{os, cmd, ["id"], []}]}} = down(Ref).

%% ---- what tools ask ----

process_information(N) ->
    Pid = pid_of(N, counter),
    {registered_name, counter} = rpc:call(N, erlang, process_info, [Pid, registered_name]),
    is_soon({status, waiting}, fun() -> rpc:call(N, erlang, process_info, [Pid, status]) end), % it runs on after an answer
    {message_queue_len, 0} = rpc:call(N, erlang, process_info, [Pid, message_queue_len]),
    Info = rpc:call(N, erlang, process_info, [Pid]),
    waiting = proplists:get_value(status, Info),
    {badrpc, {'EXIT', badarg}} = rpc:call(N, erlang, process_info, [Pid, no_such_item]),
    undefined = rpc:call(N, erlang, process_info, [dead_pid(N)]).

what_the_shell_asks(N) ->
    true = lists:member(counter, rpc:call(N, erlang, registered, [])),
    true = rpc:call(N, erlang, memory, [total]) > 0,
    {error, nofile} = rpc:call(N, code, ensure_loaded, [no_such_module]),
    "Engset" = rpc:call(N, erlang, system_info, [otp_release]),
    [{_, _, _} | _] = rpc:call(N, application, which_applications, []).

%% The calls of observer_wx and its tabs.
what_observer_asks(N) ->
    {module, observer_backend} = rpc:call(N, code, ensure_loaded, [observer_backend]),
    true = rpc:call(N, erlang, function_exported, [observer_backend, procs_info, 1]),
    Info = rpc:call(N, observer_backend, sys_info, []),
    true = is_list(proplists:get_value(version, Info)),
    true = lists:all(fun(K) -> is_integer(proplists:get_value(K, Info)) end,
                     [uptime, process_count, total, processes, atom, binary, code, ets, schedulers_online]),
    %% It divides by each of them.
    true = lists:all(fun(K) -> proplists:get_value(K, Info) > 0 end, [process_limit, atom_limit, port_limit, ets_limit]),
    [{pool, [{instance, 0, [{mbcs, [{blocks, [{pool, [{size, Used}]}]}, {carriers_size, Size, _, _}]}]}]}] =
        proplists:get_value(alloc_info, Info),
    true = Used > 0 andalso Size >= Used,
    Self = self(),
    Backend = spawn_link(N, observer_backend, procs_info, [Self]),
    receive {procs_info, Backend, Processes} -> ok after ?SHORT -> Processes = exit(no_processes) end,
    Pid = pid_of(N, counter),
    {etop_proc_info, Pid, Memory, _, counter, 0, {engset, _, 1}, 0} = lists:keyfind(Pid, 2, Processes),
    true = Memory > 0,
    Stats = spawn_link(N, observer_backend, fetch_stats, [Self, 10]),
    [{Active1, Total1}, {Active2, Total2}] =
        [receive {stats, 1, [{1, A, T}], {{input, _}, {output, _}}, [{total, _} | _]} -> {A, T} after ?SHORT -> exit(no_stats) end
         || _ <- [1, 2]],
    true = Active1 > 0 andalso Active2 >= Active1 andalso Total2 > Total1, % it divides by the growth of the total
    Stats ! stop,
    [] = rpc:call(N, observer_backend, get_port_list, []),
    [] = rpc:call(N, observer_backend, get_table_list, [ets, []]),
    Items = [initial_call, current_function, registered_name, status, message_queue_len, group_leader, priority,
             trap_exit, reductions, binary, links, monitors, monitored_by, suspending, dictionary, memory, heap_size,
             catchlevel, error_handler, garbage_collection, last_calls, sequential_trace_token, stack_size, trace,
             total_heap_size, messages, current_stacktrace],
    Found = rpc:call(N, erlang, process_info, [Pid, Items]),
    Items = [K || {K, _} <- Found],
    [{{dictionary, '$initial_call'}, undefined}] = rpc:call(N, erlang, process_info, [Pid, [{dictionary, '$initial_call'}]]),
    {label, undefined} = rpc:pinfo(Pid, label),
    {badrpc, {'EXIT', badarg}} = rpc:pinfo(Pid, 1),
    [true, true] = [is_integer(rpc:call(N, erlang, system_info, [Key])) || Key <- [schedulers_online, atom_limit]],
    8 = rpc:call(N, erlang, system_info, [wordsize]),
    {engset, _, 1} = rpc:call(N, proc_lib, translate_initial_call, [Pid]),
    undefined = rpc:call(N, proc_lib, get_label, [Pid]), % since OTP 27
    [] = rpc:call(N, engset, module_info, [attributes]),
    {proc_lib, init_p, 5} = rpc:call(N, proc_lib, translate_initial_call, [pid_of(N, rex)]),
    {status, Pid, _, _} = rpc:call(N, sys, get_status, [Pid, ?SHORT]).

what_etop_asks(N) ->
    {ok, _} = rpc:call(N, observer_backend, vsn, []),
    Pid = spawn_link(N, observer_backend, etop_collect, [self()]),
    receive {Pid, {etop_info, {_, _, _}, Count, _, [{1, _, _}], _, _, Memory, Processes}} -> ok
    after ?SHORT -> Count = Memory = Processes = exit(no_answer) end,
    Count = length(Processes),
    true = proplists:get_value(total, Memory) > 0.

%% As etop_tr:setup_tracer/1 and reader/1.
etop_gets_a_trace_port_without_events(N) ->
    {ok, Free} = gen_tcp:listen(0, [{ip, loopback}]),
    {ok, Port} = inet:port(Free),
    ok = gen_tcp:close(Free),
    Host = "127.0.0.1" = rpc:call(N, net_adm, localhost, []),
    {ok, N} = dbg:tracer(N, port, dbg:trace_port(ip, {Port, 5000})),
    {ok, [{matched, N, 0, {error, notsup}}]} = dbg:p(all, [running, timestamp]),
    {ok, Socket} = gen_tcp:connect(Host, Port, [{active, false}]),
    {error, timeout} = gen_tcp:recv(Socket, 5, 100),
    dbg:stop(),
    {error, closed} = gen_tcp:recv(Socket, 5, ?SHORT),
    {error, econnrefused} = gen_tcp:connect(Host, Port, []),
    [] = rpc:call(N, code, all_loaded, []).

what_appmon_asks(N) ->
    {ok, Pid} = rpc:call(N, appmon_info, start_link2, [self(), self(), []]),
    gen_server:cast(Pid, {self(), app_ctrl, N, true, []}),
    receive {delivery, Pid, app_ctrl, N, [{_, engset, {engset, _, _}} | _]} -> ok after ?SHORT -> exit(no_applications) end,
    gen_server:cast(Pid, {self(), app, engset, true, []}),
    receive {delivery, Pid, app, engset, {Root, Named, Links, []}} -> ok
    after ?SHORT -> Root = Named = Links = exit(no_tree) end,
    true = lists:member({"root_sup", "counter"}, Links),
    true = lists:keymember(Root, 2, Named).

%% The calls of Phoenix.LiveDashboard.SystemInfo in version 0.8.7, with the keys that its pages read.
what_live_dashboard_asks(N) ->
    M = 'Elixir.Phoenix.LiveDashboard.SystemInfo',
    {file, _} = erpc:call(N, code, is_loaded, [M]),
    #{system_info := _, 'dashboard_running?' := true, applications := [], modules := [], processes := []} =
        erpc:call(N, M, capabilities_callback, [[{application, os_mon}]]),
    #{system_info := #{banner := _, elixir_version := _, phoenix_version := _, app_version := _, system_architecture := _},
      system_limits := #{atoms := _, ports := _, processes := _}, environment := nil,
      system_usage := #{io := {_, _}, uptime := _, total_run_queue := _, cpu_run_queue := _, memory := #{other := _}}} =
        erpc:call(N, M, info_callback, [nil, phoenix_live_dashboard]),
    Counter = pid_of(N, counter),
    {[_, _, _], _, #{Counter := _} = Before} = erpc:call(N, M, processes_callback, [nil, reductions_diff, desc, 3, nil]),
    {[Row], 1, _} = erpc:call(N, M, processes_callback, [<<"counter">>, memory, asc, 5, Before]),
    #{pid := Counter, name_or_initial_call := <<"counter">>, reductions_diff := _} = maps:from_list(Row),
    {ok, Items} = erpc:call(N, M, process_info_callback, [Counter]),
    #{registered_name := counter, initial_call := {_, _, _}, links := [_Supervisor], ancestors := []} = maps:from_list(Items),
    20 = length(Items),
    {[#{name := pool, block_size := _, carrier_size := Size, max_carrier_size := Size}], _} =
        erpc:call(N, M, memory_allocators_callback, [nil]),
    {[Application], 1} = erpc:call(N, M, applications_info_callback, [<<"engset">>, name, asc, 50]),
    #{name := engset, state := started, 'tree?' := true} = maps:from_list(Application),
    {{master, _, _}, Branches} = erpc:call(N, M, app_tree_callback, [engset]),
    {_, Children} = lists:keyfind({supervisor, pid_of(N, root_sup), root_sup}, 1, Branches),
    [counter, crasher, echo] = lists:sort([Name || {{worker, _, Name}, []} <- Children]),
    [error, error, error] = [erpc:call(N, M, F, [none]) || F <- [app_tree_callback, port_info_callback, socket_info_callback]].

what_live_dashboard_0_2_asks(N) ->
    M = 'Elixir.Phoenix.LiveDashboard.SystemInfo',
    {module, M} = rpc:call(N, code, ensure_loaded, [M]),
    #{dashboard := Pid} = rpc:call(N, M, capabilities_callback, []),
    true = is_pid(Pid),
    #{system_info := #{banner := <<"Engset", _/binary>>}, system_limits := #{processes := _},
      system_usage := #{memory := #{total := _}}, environment := [{<<"HOME">>, <<_, _/binary>>}]} =
        rpc:call(N, M, info_callback, [[<<"HOME">>]]),
    #{uptime := _} = rpc:call(N, M, usage_callback, []),
    {[P | _] = Ps, Count} = rpc:call(N, M, processes_callback, [nil, memory, desc, 5]),
    true = length(Ps) =:= 5 andalso Count > 5,
    [pid, name_or_initial_call, memory, reductions, message_queue_len, current_function] = [K || {K, _} <- P],
    {[[{pid, Found} | _]], 1} = rpc:call(N, M, processes_callback, [<<"counter">>, memory, asc, 5]),
    Found = pid_of(N, counter),
    is_soon({ok, [{registered_name, counter}, {status, waiting}]},
            fun() -> rpc:call(N, M, process_info_callback, [Found, [registered_name, status]]) end),
    {[], 0} = rpc:call(N, M, ets_callback, [nil, name, asc, 5]),
    #{map := Apps} = rpc:call(N, M, started_apps_set, []),
    true = maps:is_key(engset, Apps),
    [_, _, _] = rpc:call(N, M, supervisor_children, [pid_of(N, root_sup)]).

%% ---- helpers ----

echoed(N, T) -> echoed(N, T, ?SHORT).

echoed(N, T, Ms) ->
    Ref = make_ref(),
    {echo, N} ! {echo, self(), Ref, T},
    receive {Ref, Answer} -> Answer after Ms -> exit({no_answer, echo}) end.

terms() ->
    [0, -1, 255, 256, 1 bsl 31, -(1 bsl 31), 1 bsl 63, -(1 bsl 64), 1 bsl 4000, 1.5, -0.0, 1.0e300,
     '', atom, 'an atom ü', true, [], "text", [1, 2 | 3], lists:seq(1, 70000), {}, {a, {b, [c]}},
     list_to_tuple(lists:seq(1, 300)), <<>>, <<"binary">>, <<1:3>>, binary:copy(<<1>>, 100000),
     #{}, #{a => 1, 1 => a, 1.0 => b, <<"k">> => #{}}, maps:from_list([{I, I} || I <- lists:seq(1, 100)]),
     self(), make_ref(), hd(erlang:ports()), fun erlang:node/0, group_leader()].

%% Waits until the supervisor has started `crasher` again. The name is there earlier, while the start can still fail.
pid_of(N, crasher) ->
    {crasher, Pid, _, _} = lists:keyfind(crasher, 1, gen_server:call({root_sup, N}, which_children, ?SHORT)),
    case is_pid(Pid) andalso rpc:call(N, erlang, is_process_alive, [Pid]) of
        true -> Pid;
        false -> timer:sleep(1), pid_of(N, crasher)
    end;
pid_of(N, Name) ->
    case rpc:call(N, erlang, whereis, [Name]) of
        Pid when is_pid(Pid) -> Pid;
        undefined -> timer:sleep(10), pid_of(N, Name)
    end.

%% For a state whose change sends no message.
is_soon(Wanted, Read) ->
    case Read() of
        Wanted -> ok;
        _ -> timer:sleep(5), is_soon(Wanted, Read)
    end.

dead_pid(N) ->
    {Pid, Ref} = spawn_monitor(N, calculator, multiply, [6, 7]),
    {Pid, normal} = down(Ref),
    Pid.

down(Ref) ->
    receive {'DOWN', Ref, process, Object, Reason} -> {Object, Reason} after ?SHORT -> exit({no_down, Ref}) end.

exit_of(Pid) ->
    receive {'EXIT', Pid, Reason} -> Reason after ?SHORT -> exit({no_exit, Pid}) end.
