%% request_test.erl - each request that Erlang's own modules send to a node, against examples/erlang_node.
%%
%% The name of a test begins with the module or the process whose requests it sends. node_test.erl has the common ones.
-module(request_test).
-export([tests/0]).

-import(node_test, [pid_of/2, down/1, is_soon/2]).

tests() ->
    [{gen_cast_late_reply_and_multi_call, "", fun gen/1},
     {net_kernel_is_auth_and_unknown_calls, "", fun net_kernel/1},
     {names_that_get_messages_unasked, "", fun unasked/1},
     {seq_trace_token_is_ignored, "", fun traced/1},
     {group_leader_is_set, "", fun leader/1},
     {rex_features_block_call_and_cast, "", fun rex/1},
     {rex_plain_call_sbcast_and_send, "", fun rex_plain/1},
     {erpc_exit_error_signal_timeout_and_unreachable, "GRP-08", fun erpc_failures/1},
     {rpc_exit_error_signal_timeout_and_unreachable, "GRP-09", fun rpc_failures/1},
     {erpc_cast_runs_the_function, "", fun erpc_cast/1},
     {erlang_functions_that_read, "", fun functions/1},
     {erlang_process_info_shapes, "DST-30", fun process_info_shapes/1},
     {erlang_process_info_stack_links_monitors_and_messages, "", fun process_info_private/1},
     {sys_replace_state_and_unknown_message, "", fun sys_refusals/1},
     {sys_debug, "", fun sys_debug/1},
     {sys_change_code, "", fun sys_change_code/1},
     {sys_terminate, "", fun sys_terminate/1},
     {io_put_chars, "", fun io_put_chars/1},
     {io_input_options_geometry_and_requests, "", fun io_others/1},
     {logger_events_are_dropped, "", fun logger_events/1},
     {log_names_a_function_that_is_not_exported, "", fun undef_is_logged/1},
     {global_and_pg_of_a_real_node, "", fun global_and_pg/1},
     {supervisor_start_child_and_get_childspec, "", fun supervisor_specs/1},
     {supervisor_delete_child, "", fun supervisor_delete_child/1}]. % the last one: `crasher` is gone afterwards

%% ---- calls and names ----

gen(N) ->
    ok = sys:log({echo, N}, true),
    gen_server:cast({echo, N}, hello),
    {ok, [{in, {'$gen_cast', hello}}]} = sys:log({echo, N}, get),
    ok = sys:no_debug({echo, N}),
    ok = sys:suspend({counter, N}),
    {'EXIT', {timeout, _}} = (catch gen_server:call({counter, N}, {add, 0}, 1)),
    ok = sys:resume({counter, N}),
    {[{N, {ok, _}}], []} = gen_server:multi_call([N], counter, {add, 0}),
    {messages, []} = process_info(self(), messages).

net_kernel(N) ->
    Unknown = gen_server:send_request({net_kernel, N}, no_such_request),
    yes = gen_server:call({net_kernel, N}, {is_auth, node()}),
    timeout = gen_server:wait_response(Unknown, 0).

unasked(N) ->
    [begin
         Pid = rpc:call(N, erlang, whereis, [Name]),
         {Name, N} ! unknown_message,
         pong = net_adm:ping(N),
         true = is_pid(Pid) andalso rpc:call(N, erlang, is_process_alive, [Pid])
     end || Name <- [net_kernel, rex, global_name_server, pg, user]],
    [begin
         {Name, N} ! unknown_message,
         {{Name, N}, noproc} = down(monitor(process, {Name, N}))
     end || Name <- [global_group, logger_proxy, error_logger, auth, mnesia_monitor]].

%% Each answer clears the token.
traced(N) ->
    Traced = fun(Then) -> seq_trace:set_token(label, 17), Then() end,
    Pid = pid_of(N, crasher),
    Ref = monitor(process, Pid),
    [{ok, _} = Traced(fun() -> gen_server:call(To, {add, 0}) end) || To <- [{counter, N}, pid_of(N, counter)]],
    42 = Traced(fun() -> erpc:call(N, calculator, multiply, [6, 7]) end),
    Traced(fun() -> exit(Pid, traced) end),
    {Pid, traced} = down(Ref).

leader(N) ->
    Pid = pid_of(N, crasher),
    true = group_leader(self(), Pid),
    is_soon({group_leader, self()}, fun() -> rpc:call(N, erlang, process_info, [Pid, group_leader]) end).

%% ---- functions ----

rex(N) ->
    {rex, N} ! {self(), features_request},
    receive {features_reply, N, [erpc]} -> ok end,
    42 = rpc:block_call(N, calculator, multiply, [6, 7]),
    {badrpc, {'EXIT', badarg}} = rpc:block_call(N, calculator, multiply, [six, 7]),
    joins(N, fun(Arguments) -> gen_server:cast({rex, N}, {cast, pg, join, Arguments, group_leader()}) end).

rex_plain(N) ->
    Self = self(),
    Ask = fun(Request) -> {rex, N} ! {Self, Request}, receive Answer when element(1, Answer) =:= rex -> Answer end end,
    [{rex, 42} = Ask({call, calculator, multiply, [6, 7], Leader}) || Leader <- [group_leader(), user, send_stdout_to_caller]],
    {rex, {badrpc, {'EXIT', {undef, _}}}} = Ask({call, calculator, divide, [6, 7], user}),
    Ref = make_ref(),
    {[N], []} = rpc:sbcast([N], echo, {echo, Self, Ref, sbcast}),
    {[], [N]} = rpc:sbcast([N], no_such_name, hello),
    receive {Ref, sbcast} -> ok = sys:log({echo, N}, true) end,
    {rex, N} ! {Self, {send, echo, hello}},
    is_soon({ok, [{in, {Self, hello}}]}, fun() -> sys:log({echo, N}, get) end),
    ok = sys:no_debug({echo, N}).

%% A function in C has nothing to throw: caller_test.erl has that in the other direction.
erpc_failures(N) ->
    Call = fun(Node, M, F, A, Ms) -> try erpc:call(Node, M, F, A, Ms) catch Class:Reason -> {Class, Reason} end end,
    {exit, {exception, badarg}} = Call(N, calculator, multiply, [six, 7], infinity),
    {error, {exception, undef, [{calculator, divide, [6, 7], []}]}} = Call(N, calculator, divide, [6, 7], infinity),
    {error, {erpc, noconnection}} = Call('nobody@127.0.0.1', erlang, node, [], infinity),
    {{error, {erpc, timeout}}, {exit, {signal, stopped}}, {error, {erpc, noconnection}}} =
        interrupted(N, fun(M, F, A, Ms) -> Call(N, M, F, A, Ms) end).

rpc_failures(N) ->
    {badrpc, {'EXIT', badarg}} = rpc:call(N, calculator, multiply, [six, 7]),
    {badrpc, {'EXIT', {undef, [{calculator, divide, [6, 7], []}]}}} = rpc:call(N, calculator, divide, [6, 7]),
    {badrpc, nodedown} = rpc:call('nobody@127.0.0.1', erlang, node, []),
    {{badrpc, timeout}, {badrpc, {'EXIT', stopped}}, {badrpc, nodedown}} =
        interrupted(N, fun(M, F, A, Ms) -> rpc:call(N, M, F, A, Ms) end).

%% The results of a call that does not return: when its time is over, when its process gets an exit signal, and when
%% the connection ends.
interrupted(N, Call) ->
    Waits = fun(Ms) -> Call(sys, get_state, [user, 600000], Ms) end, % `user` does not answer
    Self = self(),
    Interrupt = fun(How) ->
        Caller = spawn_link(fun() -> Self ! {self(), Waits(infinity)} end),
        Watched = fun() -> [Pid || {process, Pid} <- element(2, process_info(Caller, monitors)), is_pid(Pid)] end,
        is_soon(1, fun() -> length(Watched()) end),
        How(hd(Watched())),
        receive {Caller, Result} -> Result end
    end,
    ok = global:sync(),
    Results = {Waits(1), Interrupt(fun(Pid) -> exit(Pid, stopped) end), Interrupt(fun(_) -> erlang:disconnect_node(N) end)},
    is_soon(pong, fun() -> net_adm:ping(N) end),
    Results.

erpc_cast(N) ->
    joins(N, fun(Arguments) -> erpc:cast(N, pg, join, Arguments) end).

%% Cast() calls pg:join/2 without an answer.
joins(N, Cast) ->
    Arguments = [Group, Pid] = [make_ref(), pid_of(N, echo)],
    Cast(Arguments),
    is_soon([Pid], fun() -> rpc:call(N, pg, get_members, [Group]) end),
    ok = rpc:call(N, pg, leave, Arguments).

functions(N) ->
    Call = fun(M, F, A) -> erpc:call(N, M, F, A) end,
    Here = [node()],
    [Here, Here, [N]] = [Call(erlang, nodes, A) || A <- [[], [visible], [this]]],
    true = lists:member(node(), Call(erlang, nodes, [connected])),
    [true = is_integer(Call(erlang, F, A))
     || {F, A} <- [{monotonic_time, []}, {system_time, []}, {monotonic_time, [millisecond]}, {system_time, [second]},
                   {statistics, [run_queue]}, {system_info, [process_count]}]],
    [{_, _} = Call(erlang, statistics, [Item]) || Item <- [wall_clock, runtime, reductions]],
    {_, _, _} = Call(erlang, now, []),
    [_ | _] = Call(erlang, system_info, [version]),
    [{total, _} | _] = Call(erlang, memory, []),
    true = Call(erlang, garbage_collect, [pid_of(N, counter)]),
    false = Call(code, is_loaded, [no_such_module]),
    [{_, _, _} | _] = Call(application, which_applications, [5000]),
    Children = supervisor:which_children({root_sup, N}),
    Children = Call(supervisor, which_children, [root_sup]),
    {ok, {counter, _, worker, [_]}} = Call(supervisor, which_child, [root_sup, counter]),
    {error, not_found} = gen_server:call({root_sup, N}, {which_child, nobody}),
    60 = Call(net_kernel, get_net_ticktime, []),
    N = Call(erlang, apply, [erlang, node, []]),
    N = erpc:call(N, fun erlang:node/0),
    {badrpc, {'EXIT', {undef, [{nobody, f, [], _}]}}} = rpc:call(N, erlang, apply, [nobody, f, []]),
    {counter, _} = Call(sys, get_state, [counter]),
    {status, _, _, _} = Call(sys, get_status, [counter]),
    [] = Call(observer_backend, get_socket_list, []).

process_info_shapes(N) ->
    Info = fun(Arguments) -> erpc:call(N, erlang, process_info, Arguments) end,
    Pid = pid_of(N, counter),
    Defaults = [current_function, initial_call, status, message_queue_len, links, dictionary, trap_exit, error_handler,
             priority, group_leader, total_heap_size, heap_size, stack_size, reductions, garbage_collection, suspending],
    true = lists:prefix([registered_name | Defaults], [Key || {Key, _} <- Info([Pid])]),
    Nameless = spawn_link(N, observer_backend, fetch_stats, [self(), 60000]),
    true = lists:prefix(Defaults, [Key || {Key, _} <- Info([Nameless])]),
    [] = Info([Nameless, registered_name]),
    [{priority, normal}, {registered_name, []}] = Info([Nameless, [priority, registered_name]]),
    Nameless ! stop,
    [{memory, Bytes}, {messages, []}, {monitors, []}, {monitored_by, _}, {current_stacktrace, _}, {binary, []},
     {current_location, {engset, _, 1, [{file, _}, {line, _}]}}, {message_queue_data, on_heap}, {backtrace, <<_/binary>>}] =
        Info([Pid, [memory, messages, monitors, monitored_by, current_stacktrace, binary, current_location,
                    message_queue_data, backtrace]]),
    true = Bytes > 0.

process_info_private(N) ->
    Info = fun(Pid, Key) -> {Key, Value} = erpc:call(N, erlang, process_info, [Pid, Key]), Value end,
    Echo = pid_of(N, echo),
    [{engset, echo_info, 1, [{file, File}, {line, _}]}] = Info(Echo, current_stacktrace),
    ".c" = filename:extension(File),
    link(Echo),
    true = lists:member(self(), Info(Echo, links)),
    unlink(Echo),
    false = lists:member(self(), Info(Echo, links)),
    Monitor = monitor(process, Echo),
    [Connection | _] = Info(Echo, monitored_by),
    true = lists:member({process, Echo}, Info(Connection, monitors)),
    [_, _ | _] = Info(Connection, current_stacktrace),
    demonitor(Monitor),
    ok = sys:suspend(Echo),
    gen_server:cast(Echo, hello),
    [{'$gen_cast', hello}] = Info(Echo, messages),
    ok = sys:resume(Echo).

%% ---- sys ----

sys_refusals(N) ->
    State = sys:get_state({counter, N}),
    {'EXIT', {{unknown_system_msg, {replace_state, _}}, _}} = (catch sys:replace_state({counter, N}, fun(_) -> new end)),
    {ok, {error, {unknown_system_msg, what}}} = gen:call({counter, N}, system, what),
    State = sys:get_state({counter, N}).

sys_debug(N) ->
    Counter = {counter, N},
    [ok = sys:Option(Counter, true) || Option <- [trace, log, statistics]],
    Answer = gen_server:call(Counter, {add, 0}),
    {ok, [{in, {'$gen_call', _, {add, 0}}}, {out, Answer, _}]} = sys:log(Counter, get),
    {ok, Statistics} = sys:statistics(Counter, get),
    [1, 1] = [proplists:get_value(Key, Statistics) || Key <- [messages_in, messages_out]],
    is_soon(true, fun() -> has_printed("*DBG* counter_server got call {add,0}") end),
    ok = sys:statistics(Counter, false),
    {ok, no_statistics} = sys:statistics(Counter, get),
    unknown_debug = sys:install(Counter, {fun(S, _, _) -> S end, state}), % C cannot run a fun
    unknown_debug = sys:log_to_file(Counter, "log"),
    {badrpc, {'EXIT', {undef, _}}} = rpc:call(N, shell, start, []), % what -remsh calls
    {ok, unknown_debug} = gen:call(Counter, system, {debug, what}),
    ok = sys:no_debug(Counter),
    {ok, []} = sys:log(Counter, get).

sys_change_code(N) ->
    {error, _} = sys:change_code({counter, N}, counter, "1", extra),
    ok = sys:suspend({counter, N}),
    {status, _, _, [_, suspended, Parent, _, _]} = sys:get_status({counter, N}),
    Parent = pid_of(N, root_sup),
    ok = sys:change_code({counter, N}, counter, "1", extra),
    ok = sys:resume({counter, N}).

sys_terminate(N) ->
    Pid = pid_of(N, crasher),
    Ref = monitor(process, Pid),
    ok = sys:terminate(Pid, {shutdown, asked}),
    {Pid, {shutdown, asked}} = down(Ref).

%% ---- the group leader `user`, and the log ----

io_put_chars(N) ->
    User = pid_of(N, user),
    ok = io:put_chars(User, ["uni", <<"cöde "/utf8>>, 16#20ac, $\n]),
    ok = io(N, {put_chars, latin1, [<<"lätin ">>, $é, $\n]}),
    ok = io:format(User, "~s ~ts ~p ~w ~b ~c ~~~n", ["s", [16#20ac], {p, 1}, w, 42, $c]),
    {error, _} = io(N, {put_chars, unicode, no_text}),
    {error, _} = io(N, {put_chars, unicode, io_lib, format, ["~b", [no_number]]}),
    {error, _} = io(N, {put_chars, unicode, lists, reverse, ["text"]}),
    is_soon(true, fun() -> lists:all(fun has_printed/1, ["unicöde €\n", "lätin é\n", "s € {p,1} w 42 c ~\n"]) end).

io_others(N) ->
    User = pid_of(N, user),
    [eof, eof, eof] = [io:get_line(User, "> "), io:get_chars(User, "> ", 3), io:fread(User, "> ", "~d")],
    [{binary, true}, {encoding, unicode}] = io:getopts(User),
    ok = io:setopts(User, [binary]),
    [{error, enotsup} = io(N, {get_geometry, What}) || What <- [columns, rows]],
    {error, request} = io(N, no_such_request),
    eof = io(N, {requests, [{put_chars, unicode, "first of two\n"}, {get_line, unicode, ""}]}),
    {error, request} = io(N, {requests, [no_such_request, {put_chars, unicode, "behind the error\n"}]}),
    ok = io:put_chars(User, "the end\n"),
    is_soon(true, fun() -> has_printed("the end") end),
    [true, false] = [has_printed(Text) || Text <- ["first of two", "behind the error"]].

io(N, Request) ->
    {user, N} ! {io_request, self(), {any, "term"}, Request},
    receive {io_reply, {any, "term"}, Reply} -> Reply end.

%% Erlang sends the events of a process to the node of its group leader.
logger_events(N) ->
    monitor_node(N, true),
    group_leader(pid_of(N, user), self()),
    logger:error("an event ~p", [1]),
    logger:error(#{a => report}),
    Meta = #{pid => self(), gl => group_leader(), time => 0},
    {logger_proxy, N} ! {log, error, "an event ~p", [2], Meta},
    {logger_proxy, N} ! {log, error, #{a => report}, Meta},
    {error_logger, N} ! {notify, {error, group_leader(), {self(), "an event ~p", [3]}}},
    pong = net_adm:ping(N),
    {messages, []} = process_info(self(), messages).

undef_is_logged(N) ->
    {badrpc, {'EXIT', {undef, _}}} = rpc:call(N, secret, function, [1, 2]),
    is_soon(true, fun() -> has_printed("another node has called secret:function/2, which this program does not export") end).

%% against_erlang.py writes that file.
has_printed(Text) ->
    {ok, Output} = file:read_file(os:getenv("NODE_OUTPUT")),
    binary:match(Output, unicode:characters_to_binary(Text)) =/= nomatch.

%% ---- names and groups ----

global_and_pg(N) ->
    ok = global:sync(),
    Pid = pid_of(N, crasher),
    yes = global:register_name(shared, Pid),
    {global_name_server, N} ! {whereis, shared, {self(), tag}},
    receive {tag, Found} -> Pid = Found end,
    {ok, _} = pg:start_link(),
    ok = pg:join(both, self()),
    ok = rpc:call(N, pg, join, [both, Pid]),
    Members = fun() -> [lists:sort(rpc:call(Node, pg, get_members, [both])) || Node <- [node(), N]] end,
    is_soon(lists:duplicate(2, lists:sort([self(), Pid])), Members),
    Pid ! {crash, normal},
    is_soon([[self()], [self()]], Members),
    is_soon(undefined, fun() -> global:whereis_name(shared) end).

%% ---- supervisor ----

%% A start function of Erlang cannot run there.
supervisor_specs(N) ->
    Sup = {root_sup, N},
    Start = {calculator, multiply, [6, 7]},
    Echo = pid_of(N, echo),
    [crasher, counter, echo] = [Id || {Id, _, worker, [_]} <- supervisor:which_children(Sup)],
    {ok, #{id := echo, start := {_, _, _}, restart := permanent, shutdown := 5000, type := worker, modules := [_]}} =
        supervisor:get_childspec(Sup, echo),
    {error, not_found} = supervisor:get_childspec(Sup, nobody),
    {error, {already_started, Echo}} = supervisor:start_child(Sup, #{id => echo, start => Start}),
    {error, {already_started, Echo}} = supervisor:start_child(Sup, {echo, Start, permanent, 5000, worker, []}),
    {error, notsup} = supervisor:start_child(Sup, #{id => new, start => Start}).

supervisor_delete_child(N) ->
    Sup = {root_sup, N},
    [{error, not_found} = supervisor:Request(Sup, nobody) || Request <- [terminate_child, restart_child, delete_child]],
    pid_of(N, crasher),
    {error, running} = supervisor:delete_child(Sup, crasher),
    ok = supervisor:terminate_child(Sup, crasher),
    {crasher, undefined, _, _} = lists:keyfind(crasher, 1, supervisor:which_children(Sup)),
    {error, already_present} = supervisor:start_child(Sup, #{id => crasher, start => {m, f, []}}),
    ok = supervisor:delete_child(Sup, crasher),
    [counter, echo] = [Id || {Id, _, _, _} <- supervisor:which_children(Sup)].
