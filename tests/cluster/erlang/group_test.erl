%% group_test.erl - each message of the protocols of global and pg, against examples/erlang_node.
%%
%% No real node may be connected meanwhile: it would hear of nodes that it cannot reach. Source: OTP global and pg.
-module(group_test).
-export([tests/0]).

-import(wire, [send/3, call/3, rpc/4]).
-import(node_test, [is_soon/2]).

-define(W, W = #{name := Name, self := Self}).
-define(G, global_name_server).
-define(METHOD, fun global:random_exit_name/3).
-define(MY_TAG, 77).

tests() ->
    [{global_ack_with_a_wrong_tag_begins_again, "", alone(fun wrong_tag/1)},
     {global_steps_1_to_7_and_names, "", alone(fun names/1)},
     {global_clash_new_nodes_in_sync_and_losses, "", alone(fun several_nodes/1)},
     {global_set_lock_and_del_lock, "", fun locks/1},
     {pg_discover_at_nodeup, "", alone(fun pg_nodeup/1)},
     {pg_discover_is_answered, "", fun pg_discover/1},
     {pg_sync_join_leave_and_down_of_a_peer, "", fun pg_of_a_peer/1},
     {pg_local_join_leave_and_death, "", fun pg_local/1}].

%% Waits afterwards until the node has forgotten the visible nodes of the test.
alone(Test) ->
    fun(N) ->
        [] = nodes(),
        [wire:close(W) || W <- Test(N)],
        Hidden = wire:connect(N, []),
        is_soon({[], []}, fun() -> {rpc(Hidden, erlang, nodes, []), call(Hidden, ?G, get_known)} end)
    end.

%% ---- global ----

tell(W = #{self := Self}, Message) -> send(W, {6, Self, '', ?G}, Message).
cast(W, Message) -> tell(W, {'$gen_cast', Message}).

%% Steps 1 and 2. Returns the tag and the locker of the node.
greet(N, ?W) ->
    {init_connect, {8, Tag}, N, {locker, no_longer_a_pid, _, Locker}} =
        receive {Name, {6, _, '', ?G}, {'$gen_cast', First}} -> First end,
    cast(W, {init_connect, {8, ?MY_TAG}, Name, {locker, no_longer_a_pid, #{}, Self}}),
    receive {Name, {6, _, '', ?G}, {init_connect_ack, N, ?MY_TAG, Tag}} -> {Tag, Locker} end.

%% All steps. Returns what the node has sent: its names, the changes for this side, and the nodes that it knows.
meet(N, ?W, Names, Known) ->
    {Tag, Locker} = greet(N, W),
    tell(W, {init_connect_ack, Name, Tag, ?MY_TAG}),
    Id = {global, lists:sort([Self, Locker])},
    %% 3
    receive {Name, {6, _, '', ?G}, {'$gen_call', _, {set_lock, Id}}} -> ok end,
    %% 4
    receive {Name, {6, _, '', ?G}, {'$gen_cast', {lock_set, Locker, true, _, ?MY_TAG}}} -> ok end,
    [true, false, true] = [call(W, ?G, Request) || Request <- [{set_lock, Id}, {set_lock, {global, Self}}, {del_lock, Id}]],
    cast(W, {lock_set, Self, true, [], Tag}),
    %% 5
    receive {Name, {6, _, '', ?G}, {'$gen_cast', {exchange, N, HisNames, [], ?MY_TAG}}} -> ok end,
    cast(W, {exchange, Name, Names, [], Tag}),
    %% 6
    receive {Name, {6, _, '', ?G}, {'$gen_cast', {resolved, N, Ops, HisKnown, unused, [], ?MY_TAG}}} -> ok end,
    cast(W, {resolved, Name, [], Known, unused, [], Tag}),
    %% 7
    receive {Name, {6, _, '', ?G}, {'$gen_call', _, {del_lock, Id}}} -> {HisNames, Ops, HisKnown} end.

where(?W, Global) ->
    Ref = wire:ref(W),
    tell(W, {whereis, Global, {Self, Ref}}),
    receive {Name, _, {Ref, Pid}} -> Pid end.

with_lock(W = #{self := Self}, Then) ->
    is_soon(true, fun() -> call(W, ?G, {set_lock, {global, Self}}) end),
    Then({global, Self}),
    true = call(W, ?G, {del_lock, {global, Self}}).

wrong_tag(N) ->
    W = #{name := Name} = wire:connect(N, [visible]),
    {Tag, _} = greet(N, W),
    tell(W, {init_connect_ack, Name, Tag, ?MY_TAG + 1}),
    receive {Name, _, {cancel_connect, N, _}} -> ok end,
    receive {Name, _, {'$gen_cast', {init_connect, {8, Second}, N, _}}} when Second =/= Tag -> ok end,
    tell(W, {cancel_connect, Name, Second}),
    receive {Name, _, {'$gen_cast', {init_connect, {8, Third}, N, _}}} when Third =/= Second -> [W] end.

names(N) ->
    W = #{name := Name} = wire:connect(N, [visible]),
    [A, B, C] = [wire:pid(W, Number) || Number <- [2, 3, 4]],
    {[], [], []} = meet(N, W, [{a, A, ?METHOD}], []),
    with_lock(W, fun(Id) ->
        yes = call(W, ?G, {register, b, B, ?METHOD}),
        yes = call(W, ?G, {register_ext, c, C, ?METHOD, Name}),
        [A, B, C] = [where(W, Global) || Global <- [a, b, c]],
        ok = call(W, ?G, {unregister, b}),
        cast(W, {new_nodes, Name, [{insert, {d, B, ?METHOD}}, {delete, c}], [], [], [{vsn, 8}, {lock, Id}]})
    end),
    [A, undefined, undefined, B] = [where(W, Global) || Global <- [a, b, c, d]],
    receive {Name, {19, Watcher, A, Ref}} -> wire:send(W, {21, A, Watcher, Ref, ended}) end,
    is_soon(undefined, fun() -> where(W, a) end),
    [W].

%% The second node has the name of the first one, too, and knows a third one.
several_nodes(N) ->
    [First, Second, Third] = [wire:connect(N, [visible]) || _ <- [1, 2, 3]],
    [#{name := One}, #{name := Two, self := Loser}, #{name := Three}] = [First, Second, Third],
    Echo = wire:pid_of(First, echo),
    {[], [], []} = meet(N, First, [{both, Echo, ?METHOD}], []),
    {[{both, Echo, _}], [{insert, {both, Echo, _}}], [{One, 8}]} = meet(N, Second, [{both, Loser, ?METHOD}], [{Three, 8}]),
    receive {Two, {8, _, Loser, kill}} -> ok end,
    receive {One, _, {'$gen_cast', {new_nodes, N, [], [], [{Two, 8}, {Three, 8}], _}}} -> ok end,
    receive {Three, _, {'$gen_cast', {in_sync, N, true}}} -> ok end,
    cast(Third, {in_sync, Three, true}),
    with_lock(First, fun(_) -> ok = call(First, ?G, {unregister, both}) end),
    %% prevent_overlapping_partitions
    tell(First, {lost_connection, One, 7, 1, Two}),
    receive {Three, _, {lost_connection, One, 7, 1, Two}} -> ok end,
    receive {Two, _, {remove_connection, N}} -> ok end,
    wire:close(Third),
    receive {One, _, {lost_connection, N, _, _, Three}} -> ok end,
    tell(First, {remove_connection, One}),
    receive {One, closed} -> [Second] end.

%% A lock ends with its process, and with the node of that process.
locks(N) ->
    [?W, Other] = [wire:connect(N, []) || _ <- [1, 2]],
    Lock = fun(By, Requester) -> call(By, ?G, {set_lock, {resource, Requester}}) end,
    [true, true, false] = [Lock(W, a), Lock(Other, a), Lock(Other, b)],
    true = call(Other, ?G, {del_lock, {resource, a}}),
    false = Lock(Other, b),
    receive {Name, {19, Watcher, Self, Ref}} -> wire:send(W, {21, Self, Watcher, Ref, ended}) end,
    is_soon(true, fun() -> Lock(Other, b) end),
    wire:close(Other),
    is_soon(true, fun() -> Lock(W, c) end).

%% ---- pg ----

to_pg(W = #{self := Self}, Message) -> send(W, {6, Self, '', pg}, Message).

members(W, Group) -> lists:sort(rpc(W, pg, get_members, [Group])).

%% A hidden node gets nothing from global and pg.
pg_nodeup(N) ->
    Hidden = wire:connect(N, []),
    W = #{name := Name} = wire:connect(N, [visible]),
    Scope = rpc(W, erlang, whereis, [pg]),
    receive {Name, {6, _, '', pg}, {discover, Scope}} -> wire:is_quiet(Hidden) end,
    [W].

%% Only an unknown scope is monitored and asked in turn.
pg_discover(N) ->
    ?W = wire:connect(N, []),
    Scope = rpc(W, erlang, whereis, [pg]),
    Echo = wire:pid_of(W, echo),
    ok = rpc(W, pg, join, [{any, "term"}, Echo]),
    [begin
         to_pg(W, {discover, Self}),
         receive {Name, {2, '', Self}, {'$gen_cast', {sync, Scope, [{{any, "term"}, [Echo]}]}}} -> ok end
     end || _ <- [1, 2]],
    receive {Name, {19, Scope, Self, _}} -> ok end,
    receive {Name, {2, '', Self}, {discover, Scope}} -> ok end,
    [Echo] = members(W, {any, "term"}),
    wire:is_quiet(W),
    ok = rpc(W, pg, leave, [{any, "term"}, Echo]).

pg_of_a_peer(N) ->
    ?W = wire:connect(N, []),
    [A, B] = lists:sort([wire:pid(W, 2), wire:pid(W, 3)]),
    After = fun(Message) ->
        to_pg(W, Message),
        not_joined = rpc(W, pg, leave, [g, wire:pid_of(W, echo)]), % a read does not wait for the scope; this does
        {members(W, g), members(W, h)}
    end,
    {[], []} = After({join, Self, g, A}), % of an unknown scope
    {[A], [B]} = After({'$gen_cast', {sync, Self, [{g, [A]}, {h, [B]}]}}),
    {[B], []} = After({'$gen_cast', {sync, Self, [{g, [B]}]}}),
    {[A, B], []} = After({join, Self, g, A}),
    {[A, A, B, B], []} = After({join, Self, g, [A, B]}),
    {[A, B, B], []} = After({leave, Self, A, [g]}),
    {[B], []} = After({leave, Self, [A, B], [g, h]}),
    {[B], []} = After(unknown_message),
    receive {Name, {19, Scope, Self, Ref}} -> wire:send(W, {21, Self, Scope, Ref, normal}) end,
    is_soon([], fun() -> members(W, g) end).

pg_local(N) ->
    ?W = wire:connect(N, []),
    to_pg(W, {'$gen_cast', {sync, Self, []}}),
    Pid = wire:pid_of(W, crasher),
    [begin
         ok = rpc(W, pg, join, [own, Pid]),
         receive {Name, {2, '', Self}, {join, _, own, Pid}} -> ok end
     end || _ <- [1, 2]],
    ok = rpc(W, pg, leave, [own, Pid]),
    receive {Name, {2, '', Self}, {leave, _, Pid, [own]}} -> [Pid] = members(W, own) end,
    send(W, {2, '', Pid}, {crash, normal}),
    receive {Name, {2, '', Self}, {leave, _, Pid, [own]}} -> [] = members(W, own) end,
    not_joined = rpc(W, pg, leave, [own, Pid]).
