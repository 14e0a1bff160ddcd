%% global_test.erl - names and groups that Erlang nodes share with an Engset node: see caller_node.c.
-module(global_test).
-export([tests/0, sleeps/0]).

-define(SHORT, 30000).

tests() ->
    [{each_lists_the_other, "DST-01", fun each_lists_the_other/1},
     {sync_returns, "", fun sync_returns/1},
     {name_of_erlang, "GRP-06", fun name_of_erlang/1},
     {name_of_engset, "GRP-06", fun name_of_engset/1},
     {lock, "", fun lock/1},
     {a_third_node_is_connected_to_both, "GRP-04", fun a_third_node_is_connected_to_both/1},
     {both_parts_have_the_name, "GRP-07", fun both_parts_have_the_name/1},
     {own_method, "GRP-07", fun own_method/1},
     {group_of_both, "GRP-01 GRP-02", fun group_of_both/1},
     {group_after_a_split, "GRP-03", fun group_after_a_split/1},
     {scope_is_started_again, "GRP-05", fun scope_is_started_again/1},
     {a_lost_node_is_lost_to_all, "", fun a_lost_node_is_lost_to_all/1}]. % the last one: a late request may disconnect

%% ---- nodes ----

each_lists_the_other(N) ->
    pong = net_adm:ping(N),
    [N] = nodes(),
    true = [node()] =:= ask(N, erlang, nodes, []).

sync_returns(N) ->
    pong = net_adm:ping(N),
    {Pid, Ref} = spawn_monitor(fun() -> ok = global:sync() end),
    receive {'DOWN', Ref, _, Pid, normal} -> ok after ?SHORT -> exit(sync_hangs) end.

a_third_node_is_connected_to_both(N) ->
    in_sync([N]),
    pg_scope(),
    Pid = spawn(fun sleeps/0),
    ok = pg:join(late, Pid),
    yes = global:register_name(known_before, Pid),
    {Peer, Third} = third(third),
    is_soon(true, fun() -> lists:member(Third, ask(N, erlang, nodes, [])) end),
    is_soon(true, fun() -> lists:member(N, rpc:call(Third, erlang, nodes, [])) end),
    is_soon(Pid, fun() -> rpc:call(Third, global, whereis_name, [known_before]) end),
    is_soon([Pid], fun() -> ask(N, caller, pg_members, [late]) end),
    There = spawn(N, caller, hold, []),
    true = ask(N, caller, pg_join, [late, There]),
    {ok, _} = rpc:call(Third, pg, start, [pg]),
    is_soon(lists:sort([Pid, There]), fun() -> lists:sort(rpc:call(Third, pg, get_members, [late])) end),
    exit(Pid, kill),
    exit(There, kill),
    is_soon([], fun() -> rpc:call(Third, pg, get_members, [late]) end),
    peer:stop(Peer),
    is_soon([node()], fun() -> ask(N, erlang, nodes, []) end).

%% One of three nodes loses another: both of them or one stays with the third, but no node is in two clusters.
a_lost_node_is_lost_to_all(N) ->
    {Peer, Third} = third(lost),
    in_sync([N, Third]),
    is_soon(true, fun() -> lists:member(Third, ask(N, erlang, nodes, [])) end),
    at_rest([N, Third]),
    true = lists:member(ask(N, caller, disconnect, [Third]), [true, {badrpc, nodedown}]), % the loss may overtake the answer
    is_soon(true, fun() -> is_whole([node(), N, Third]) end),
    peer:stop(Peer),
    in_sync([N]).

%% Each node lists those that list it.
is_whole(Nodes) ->
    Lists = [{A, case A =:= node() of true -> nodes(); false -> nodes_of(A) end} || A <- Nodes],
    Connected = [{A, B} || {A, Of} <- Lists, B <- Of],
    length(Connected) < length(Nodes) * (length(Nodes) - 1) andalso
        lists:all(fun({A, B}) -> lists:all(fun(C) -> C =:= A orelse lists:member({A, C}, Connected) end,
                                           proplists:get_value(B, Lists, [])) end, Connected).

%% Queries a node without making a new connection.
nodes_of(Node) ->
    case lists:member(Node, nodes()) of
        true -> case rpc:call(Node, erlang, nodes, []) of {badrpc, _} -> []; Of -> Of end;
        false -> []
    end.

%% ---- names ----

name_of_erlang(N) ->
    in_sync([N]),
    Pid = spawn(fun sleeps/0),
    yes = global:register_name({a, "name"}, Pid),
    Pid = ask(N, caller, whereis_global, [{a, "name"}]),
    false = ask(N, caller, register_global, [{a, "name"}, spawn(N, caller, hold, [])]),
    exit(Pid, kill),
    is_soon(undefined, fun() -> ask(N, caller, whereis_global, [{a, "name"}]) end).

name_of_engset(N) ->
    in_sync([N]),
    Pid = spawn(N, caller, hold, []),
    true = ask(N, caller, register_global, [theirs, Pid]),
    Pid = global:whereis_name(theirs),
    no = global:register_name(theirs, self()),
    exit(Pid, kill),
    is_soon(undefined, fun() -> global:whereis_name(theirs) end),
    is_soon(undefined, fun() -> ask(N, caller, whereis_global, [theirs]) end),
    Other = spawn(N, caller, hold, []),
    true = ask(N, caller, register_global, [theirs, Other]),
    true = ask(N, caller, unregister_global, [theirs]),
    undefined = global:whereis_name(theirs),
    exit(Other, kill).

lock(N) ->
    in_sync([N]),
    Id = {resource, self()},
    true = global:set_lock(Id, [node(), N]),
    {Pid, Ref} = spawn_monitor(fun() -> false = global:set_lock({resource, self()}, [N], 0) end),
    receive {'DOWN', Ref, _, Pid, normal} -> ok end,
    true = global:del_lock(Id, [node(), N]),
    true = global:set_lock({resource, other}, [N], 0),
    true = global:del_lock({resource, other}, [N]).

%% Two processes with one name, registered while the nodes did not know each other.
both_parts_have_the_name(N) ->
    Here = spawn(fun sleeps/0),
    There = spawn(N, caller, hold, []),
    split(N, fun() -> yes = global:register_name(both, Here) end, [both, There]),
    is_soon(true, fun() ->
        W = global:whereis_name(both),
        is_pid(W) andalso W =:= ask(N, caller, whereis_global, [both]) andalso
            [W] =:= [P || {P, true} <- [{Here, is_process_alive(Here)},
                                         {There, ask(N, erlang, is_process_alive, [There])}]]
    end),
    exit(Here, kill),
    exit(There, kill).

%% The function caller:decide/3 keeps the process of the Erlang node.
own_method(N) ->
    Here = spawn(fun sleeps/0),
    There = spawn(N, caller, hold, []),
    split(N, fun() -> yes = global:register_name(decided, Here) end, [decided, There, caller, decide]),
    is_soon([Here, Here], fun() -> [global:whereis_name(decided), ask(N, caller, whereis_global, [decided])] end),
    true = ask(N, erlang, is_process_alive, [There]),
    exit(Here, kill),
    exit(There, kill).

%% Both sides register a name at the same time, without a connection.
split(N, Register, Arguments = [Name | _]) ->
    at_rest([N]),
    monitor_node(N, true),
    spawn(N, caller, register_alone, [node() | Arguments]),
    receive {nodedown, N} -> ok after ?SHORT -> exit(still_connected) end,
    is_soon([], fun() -> known(node()) end), % otherwise the lock makes a new connection
    Register(),
    is_soon(true, fun() -> has_printed([atom_to_list(Name), " is registered alone"]) end),
    [] = nodes(),
    is_soon(pong, fun() -> net_adm:ping(N) end).

%% against_erlang.py writes that file.
has_printed(Text) ->
    {ok, Output} = file:read_file(os:getenv("NODE_OUTPUT")),
    binary:match(Output, list_to_binary(Text)) =/= nomatch.

%% ---- groups ----

group_of_both(N) ->
    in_sync([N]),
    pg_scope(),
    Pid = spawn(N, caller, hold, []),
    true = ask(N, caller, pg_join, ["group", Pid]),
    true = ask(N, caller, pg_join, ["group", Pid]),
    is_soon([Pid, Pid], fun() -> pg:get_members("group") end),
    ok = pg:join("group", self()),
    is_soon(3, fun() -> length(ask(N, caller, pg_members, ["group"])) end),
    true = ask(N, caller, pg_leave, ["group", Pid]),
    is_soon([Pid], fun() -> pg:get_members("group") -- [self()] end),
    ok = pg:leave("group", self()),
    is_soon([Pid], fun() -> ask(N, caller, pg_members, ["group"]) end),
    exit(Pid, kill),
    is_soon([], fun() -> pg:get_members("group") end),
    false = ask(N, caller, pg_leave, ["group", Pid]).

group_after_a_split(N) ->
    pg_scope(),
    Here = spawn(fun sleeps/0),
    There = spawn(N, caller, hold, []),
    [ok = pg:join(g, Here) || _ <- [1, 2]],
    true = ask(N, caller, pg_join, [g, There]),
    is_soon([There], fun() -> pg:get_members(g) -- [Here, Here] end),
    at_rest([N]),
    monitor_node(N, true),
    true = erlang:disconnect_node(N),
    receive {nodedown, N} -> ok end,
    is_soon([Here, Here], fun() -> pg:get_members(g) end),
    pong = net_adm:ping(N),
    Both = lists:sort([Here, Here, There]),
    is_soon(Both, fun() -> lists:sort(pg:get_members(g)) end),
    is_soon(Both, fun() -> lists:sort(ask(N, caller, pg_members, [g])) end),
    exit(Here, kill),
    exit(There, kill),
    is_soon([], fun() -> ask(N, caller, pg_members, [g]) end).

scope_is_started_again(N) ->
    pg_scope(),
    There = spawn(N, caller, hold, []),
    true = ask(N, caller, pg_join, [again, There]),
    is_soon([There], fun() -> pg:get_members(again) end),
    Scope = ask(N, erlang, whereis, [pg]),
    Ref = monitor(process, Scope),
    exit(Scope, kill),
    receive {'DOWN', Ref, _, _, killed} -> ok after ?SHORT -> exit(no_down) end,
    is_soon([There], fun() -> pg:get_members(again) end),
    exit(There, kill),
    is_soon([], fun() -> pg:get_members(again) end).

%% ---- helpers ----

pg_scope() ->
    case pg:start(pg) of {ok, _} -> ok; {error, {already_started, _}} -> ok end.

third(Name) ->
    {ok, Peer, Node} = peer:start_link(#{name => Name, host => "127.0.0.1", longnames => true,
                                         connection => standard_io, wait_boot => ?SHORT,
                                         args => ["-setcookie", atom_to_list(erlang:get_cookie())]}),
    pong = net_adm:ping(Node),
    {Peer, Node}.

%% Waits until the nodes share their names with this one.
%% A request to disconnect may still be on its way.
in_sync(Nodes) ->
    [is_soon(pong, fun() -> net_adm:ping(N) end) || N <- Nodes],
    ok = global:sync().

%% Waits until each node knows all others, and has released the lock of the exchange. A release would make a lost connection again.
at_rest(Nodes) ->
    All = lists:sort([node() | Nodes]),
    Id = {global, self()},
    in_sync(Nodes),
    [is_soon(All -- [Node], fun() -> lists:sort(known(Node)) end) || Node <- All],
    is_soon(true, fun() -> global:set_lock(Id, All, 0) end),
    true = global:del_lock(Id, All).

known(Node) -> gen_server:call({global_name_server, Node}, get_known, ?SHORT).

sleeps() -> receive after infinity -> ok end.

ask(N, Module, Function, Arguments) ->
    rpc:call(N, Module, Function, Arguments, ?SHORT).

is_soon(Wanted, Read) ->
    is_soon(Wanted, Read, ?SHORT div 20).

is_soon(Wanted, Read, 0) -> exit({wanted, Wanted, has, Read()});
is_soon(Wanted, Read, Tries) ->
    case Read() of
        Wanted -> ok;
        _ -> timer:sleep(20), is_soon(Wanted, Read, Tries - 1)
    end.
