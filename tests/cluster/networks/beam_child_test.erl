%% beam_child_test.erl - the promises of docs/clusters/beam.md. beam_hosts.py gives each case the VM that it needs.
%%
%%     erl ... -run beam_child_test main PROGRAM CASE...        PROGRAM is beam_node.c
-module(beam_child_test).
-compile([export_all, nowarn_export_all]).

-define(PATIENCE_MS, 40000).
-define(NEVER_MS, 3600000). % a case that waits for this time fails

main([Program | Cases]) ->
    persistent_term:put(program, Program),
    halt(length([Case || Case <- Cases, not passes(list_to_atom(Case))])).

passes(Case) ->
    {Pid, Ref} = spawn_monitor(fun() ->
        process_flag(trap_exit, true),
        logger:remove_handler(?MODULE),
        ok = logger:add_handler(?MODULE, ?MODULE, #{config => self()}),
        ?MODULE:Case()
    end),
    Reason = receive {'DOWN', Ref, _, _, Cause} -> Cause after 2 * ?PATIENCE_MS -> exit(Pid, kill), timeout end,
    io:format("~s: ~p~n", [Case, if Reason =:= normal -> passed; true -> {'FAILED', Reason} end]),
    Reason =:= normal.

%% ---- what the cases share ----

log(Event = #{level := Level}, #{config := Test}) ->
    Test ! {logged, Level, unicode:characters_to_binary(logger_formatter:format(Event, #{template => [msg], single_line => false}))}.

%% The level and the text of the next event that has `Part`.
logged(Part) ->
    receive {logged, Level, Text} ->
        case string:find(Text, Part) of nomatch -> logged(Part); _ -> {Level, Text} end
    after ?PATIENCE_MS -> error({not_logged, Part})
    end.

%% How many events have `Part`, up to one that the program logs now.
count_logged(Part, Node) ->
    ok = call(Node, {log, 5}),
    (fun Count(N) ->
         {_, Text} = logged(" "),
         case {string:find(Text, "an event of level 5"), string:find(Text, Part)} of
             {nomatch, nomatch} -> Count(N);
             {nomatch, _} -> Count(N + 1);
             _ -> N
         end
     end)(0).

options(More) ->
    maps:merge(#{program => persistent_term:get(program), registered => boss, start_timeout => ?NEVER_MS}, More).

try_start(More) -> engset_program:start_link(options(More)).

start(More) ->
    {ok, Pid} = try_start(More),
    {Pid, engset_program:node_name(options(More))}.

private(Id) -> #{private => true, id => Id, args => [atom_to_list(Id)]}.

call(Node, Request) -> gen_server:call({boss, Node}, Request, ?PATIENCE_MS).

try_call(Node, Request) -> try call(Node, Request) catch exit:{Reason, _} -> {exit, Reason} end.

exit_reason(Pid) -> receive {'EXIT', Pid, Reason} -> Reason after ?PATIENCE_MS -> error(no_exit) end.

stop(Pid) -> exit(Pid, shutdown), shutdown = exit_reason(Pid).

exists(OsPid) -> filelib:is_dir("/proc/" ++ integer_to_list(OsPid)).

kill(Signal, OsPid) -> "" = os:cmd(io_lib:format("kill -s ~s ~b", [Signal, OsPid])).

%% The threads stop one after the other.
freeze(OsPid) ->
    kill("STOP", OsPid),
    [await(fun() -> {ok, Text} = file:read_file(File), string:find(Text, ") T ") =/= nomatch end)
     || File <- filelib:wildcard("/proc/" ++ integer_to_list(OsPid) ++ "/task/*/stat")].

await(Condition) -> Condition() orelse begin timer:sleep(20), await(Condition) end.

%% ---- in each VM that has a name ----

a_private_child_is_hidden_at_loopback_and_keeps_its_name() ->
    {First, Node} = start((private(a))#{args => ["a", "cleartext"]}),
    {Second, Other} = start(private(b)),
    Node = engset_program:node_name(a),
    {<<"a">>, <<"b">>} = {call(Node, owner), call(Other, owner)},
    {[], []} = {nodes(), [Node, Other] -- nodes(hidden)},
    {ok, {net_address, {Address, _}, _, _, _}} = net_kernel:node_info(Node, address),
    true = lists:member(Address, [{127, 0, 0, 1}, {0, 0, 0, 0, 0, 0, 0, 1}]),
    {warning, _} = logged(".insecure_cleartext is not applied"),
    0 = count_logged("is not private", Node),
    stop(First),
    {Again, Node} = start(private(a)),
    <<"a">> = call(Node, owner),
    [stop(Pid) || Pid <- [Again, Second]].

an_impossible_name_is_refused() ->
    OtherKind = case net_kernel:longnames() of true -> 'c@localhost'; false -> 'c@127.0.0.1' end,
    [{error, {bad_name, _}} = try_start(#{name => Name}) || Name <- [OtherKind, 'c', 'c@', 'c d@127.0.0.1', "c@h", node()]].

%% ---- in a VM at 127.0.0.1 ----

wrong_options_are_refused_or_logged() ->
    [{error, {bad_option, _}} = try_start(More)
     || More <- [#{private => yes}, #{private => true, name => 'c@127.0.0.1'}, #{shutdown => soon},
                 #{registered => "boss"}, #{args => [1]}, #{env => [path]}, #{start_timeout => "5"}]],
    {Pid, _} = start((private(c))#{privat => true}),
    {warning, _} = logged("privat is unknown"),
    #{id := c, shutdown := Ms} = engset_program:child_spec(options((private(c))#{shutdown => 20000})),
    true = Ms > 20000,
    stop(Pid).

the_options_of_the_program_hold() ->
    {Pid, Node} = start(#{name => 'options@127.0.0.1', args => ["c", "hidden", "messages_only"]}),
    logged("ready"),
    await(fun() -> try_call(Node, owner) =:= <<"c">> end),
    {[], {badrpc, notsup}} = {nodes(), rpc:call(Node, os, getpid, [])},
    0 = count_logged("is not private", Node),
    stop(Pid),
    {Private, Name} = start((private(c))#{args => ["c", "messages_only", "ticktime"]}),
    {warning, _} = logged(".ticktime_ms is not applied"),
    {badrpc, notsup} = rpc:call(Name, os, getpid, []),
    stop(Private).

a_program_that_hides_later_stays_the_child() ->
    {Pid, Node} = start(#{name => 'later@127.0.0.1', args => ["c"]}),
    OsPid = call(Node, os_pid),
    try_call(Node, hide),
    await(fun() -> lists:member(Node, nodes(hidden)) end),
    Node = gen_server:call(Pid, node, ?PATIENCE_MS),
    OsPid = call(Node, os_pid),
    stop(Pid).

a_name_that_another_program_has_is_an_error() ->
    {Pid, Node} = start(#{name => 'taken@127.0.0.1', args => ["first"]}),
    {error, {not_joined, Text}} = try_start(#{name => Node, args => ["second"]}),
    true = string:find(Text, "taken@127.0.0.1") =/= nomatch,
    {error, {not_started, Node}} = try_start(#{name => Node, program => "/bin/sleep", args => ["1000"], start_timeout => 300}),
    <<"first">> = call(Node, owner),
    stop(Pid).

a_lost_node_ends_the_child_and_its_program() ->
    {Pid, Node} = start(private(lost)),
    OsPid = call(Node, os_pid),
    try_call(Node, leave),
    {nodedown, Node} = exit_reason(Pid),
    false = exists(OsPid).

a_visible_child_ends_only_if_it_is_not_reached_again() ->
    {Pid, Node} = start(#{name => 'visible@127.0.0.1'}),
    OsPid = call(Node, os_pid),
    true = disconnect_node(Node),
    await(fun() -> lists:member(Node, nodes()) end),
    Node = gen_server:call(Pid, node, ?PATIENCE_MS),
    OsPid = call(Node, os_pid),
    try_call(Node, leave),
    {nodedown, Node} = exit_reason(Pid).

the_end_of_the_program_reaches_callers_and_monitors() ->
    {Pid, Node} = start(private(killed)),
    OsPid = call(Node, os_pid),
    freeze(OsPid),
    Request = gen_server:send_request({boss, Node}, owner),
    Monitor = monitor(process, {boss, Node}),
    kill("KILL", OsPid),
    {error, {noconnection, _}} = gen_server:wait_response(Request, ?PATIENCE_MS),
    noconnection = receive {'DOWN', Monitor, _, _, Reason} -> Reason end,
    {exit, {nodedown, Node}} = try_call(Node, owner),
    {exit_status, 137} = exit_reason(Pid).

a_hung_program_is_killed_after_the_shutdown_time() ->
    {Pid, Node} = start((private(hung))#{shutdown => 100}),
    OsPid = call(Node, os_pid),
    freeze(OsPid),
    stop(Pid),
    false = exists(OsPid),
    {warning, _} = logged("is killed"),
    stop(element(1, start(private(hung)))).

a_program_behind_a_script_ends_in_order() ->
    Script = #{program => "/bin/sh", args => ["-c", "\"$0\"; echo status $?", persistent_term:get(program)], shutdown => infinity},
    stop(element(1, start(maps:merge(private(script), Script)))),
    logged("status 0").

output_arrives_at_once_and_keeps_its_level() ->
    {Pid, Node} = start((private(output))#{env => [{<<"ES_LOG_LEVEL">>, <<"debug">>}]}),
    ok = logger:set_primary_config(level, all),
    ok = call(Node, print),
    {notice, _} = logged("a line of printf"),
    {notice, _} = logged("a record\036For people"),
    [begin ok = call(Node, {log, N}), {Level, _} = logged("an event of level " ++ integer_to_list(N)) end
     || {N, Level} <- lists:zip(lists:seq(0, 7), [emergency, alert, critical, error, warning, notice, info, debug])],
    ok = logger:set_primary_config(level, notice),
    stop(Pid).

a_crash_is_one_event_and_the_server_starts_again() ->
    {Pid, Node} = start(private(crash)),
    {exit, crash} = try_call(Node, crash),
    {error, Report} = logged("error[E"),
    [_, _, _ | _] = string:split(Report, "\n", all),
    await(fun() -> try_call(Node, owner) =:= <<"crash">> end),
    stop(Pid).

the_programs_of_a_private_child_end_with_it() ->
    {Pid, Node} = start(private(helper)),
    Stat = io_lib:format("/proc/~b/stat", [call(Node, helper)]),
    {ok, _} = file:read_file(Stat),
    kill("KILL", call(Node, os_pid)),
    exit_reason(Pid),
    await(fun() -> case file:read_file(Stat) of {ok, Text} -> string:find(Text, ") Z ") =/= nomatch; _ -> true end end).

a_last_line_without_its_end_is_logged() ->
    Script = #{program => "/bin/sh", args => ["-c", "read name; printf 'no settings'; exit 2"]},
    {error, {exit_status, 2}} = try_start(maps:merge(private(last), Script)),
    logged("no settings").

other_users_cannot_see_the_cookie() ->
    {Pid, Node} = start(private(secret)),
    [begin
         {ok, Text} = file:read_file(io_lib:format("/proc/~b/~s", [call(Node, os_pid), File])),
         nomatch = binary:match(Text, [atom_to_binary(erlang:get_cookie()), atom_to_binary(Node)])
     end || File <- ["cmdline", "environ"]],
    stop(Pid).

%% ---- in other VMs ----

a_vm_without_a_name_is_refused() ->
    [{error, {not_distributed, _}} = try_start(More) || More <- [#{}, private(c)]].

a_vm_with_tls_is_refused() ->
    [{error, {tls_distribution, _}} = try_start(More) || More <- [#{}, private(c)]].

%% The VM has an outside address.
a_child_that_is_not_private_is_warned_of_once() ->
    {error, {not_joined, Text}} = try_start(#{}),
    true = string:find(Text, "not encrypted") =/= nomatch,
    {Pid, Node} = start(#{args => ["c", "cleartext"]}),
    1 = count_logged("is not private", Node),
    stop(Pid).

%% remote@192.0.2.3 runs. Neither VM ends the connection to a node that the other one has lost.
a_loopback_node_calls_no_host_that_it_has_only_learnt_of() ->
    Remote = 'remote@192.0.2.3',
    pong = net_adm:ping(Remote),
    ok = global:sync(),
    yes = global:register_name(there, rpc:call(Remote, erlang, whereis, [init])),
    yes = global:register_name(here, self()),
    {Pid, Node} = start(#{name => 'near@127.0.0.1'}),
    await(fun() -> call(Node, {whereis, here}) end),
    {warning, _} = logged("ignores remote@192.0.2.3"),
    false = call(Node, {whereis, there}),
    false = lists:member(Node, rpc:call(Remote, erlang, nodes, [])),
    0 = count_logged("in clear text", Node),
    %% Remote refuses the connection while its own attempt, which cannot succeed, is pending.
    await(fun() -> ok = call(Node, {send, Remote}), lists:member(Node, rpc:call(Remote, erlang, nodes, [])) end),
    true = rpc:call(Remote, erlang, disconnect_node, [Node]),
    await(fun() -> call(Node, {send, Remote}), lists:member(Node, rpc:call(Remote, erlang, nodes, [])) end),
    1 = count_logged("in clear text", Node),
    stop(Pid).
