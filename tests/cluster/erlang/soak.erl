%% soak.erl - an Erlang node of tests/cluster/erlang/cluster-soak: see soak_node.c.
-module(soak).
-export([start/1, hold/0, report/0, cut/1, answers/0]).

start([Friend]) ->
    spawn(fun() ->
              ets:new(soak, [named_table, public]), % ends with its process
              ets:insert(soak, [{good, 0}, {bad, 0}]),
              begins(list_to_atom(Friend))
          end).

%% Ends by itself, since the connection may be lost before the link is made.
hold() -> timer:sleep(40000).

cut(Node) -> erlang:disconnect_node(Node).

%% The hidden node that asks the others: prints the result of each {Node, Module, Function, Arguments} of its input.
answers() ->
    case io:read('') of
        {ok, {Node, Module, Function, Arguments}} ->
            io:format("~w~n", [rpc:call(Node, Module, Function, Arguments, 60000)]),
            answers();
        _ -> halt()
    end.

report() ->
    [ets:lookup_element(soak, good, 2), ets:lookup_element(soak, bad, 2), erlang:system_info(process_count)].

begins(Friend) ->
    case nodes() of
        [] when Friend =/= node() -> net_adm:ping(Friend);
        [] -> ok;
        Nodes -> Node = lists:nth(rand:uniform(length(Nodes)), Nodes), spawn(fun() -> pair(Node) end)
    end,
    timer:sleep(20),
    begins(Friend).

pair(Node) ->
    process_flag(trap_exit, true),
    Other = spawn(Node, ?MODULE, hold, []),
    Ref = monitor(process, Other),
    link(Other),
    timer:sleep(rand:uniform(3000)),
    exit(Other, kill),
    case ends(Other, Ref, 0, 0) of
        {1, 1} -> ets:update_counter(soak, good, 1);
        {Downs, Exits} ->
            ets:update_counter(soak, bad, 1),
            io:format(standard_error, "~s: ~b DOWN and ~b EXIT from ~s~n", [node(), Downs, Exits, Node])
    end.

ends(Other, Ref, Downs, Exits) ->
    receive
        {'DOWN', Ref, _, _, _} -> ends(Other, Ref, Downs + 1, Exits);
        {'EXIT', Other, _} -> ends(Other, Ref, Downs, Exits + 1)
    after case Downs > 0 andalso Exits > 0 of true -> 500; false -> 30000 end -> {Downs, Exits}
    end.
