%% proxy_test.erl - an Erlang node is the client of a proxy, and gives the commands of the upgrade. tests/cluster/erlang/node_test.erl
%% runs the tests against trial.c.
-module(proxy_test).
-export([tests/0]).

tests() ->
    [{the_proxy_ends_with_its_last_client, "REL-13", fun the_proxy_ends_with_its_last_client/1},
     {the_end_of_the_service_reaches_link_and_monitor, "REL-13", fun the_end_of_the_service_reaches_link_and_monitor/1}].

the_proxy_ends_with_its_last_client(N) ->
    {Proxy, [Caller, Linked, Watcher]} = upgrade(N, 2),
    2 = run(Caller, fun() -> gen_server:call(Proxy, edition) end),
    {'EXIT', {{undef, _}, _}} = run(Caller, fun() -> catch gen_server:call(Proxy, never_sent) end),
    run(Caller, fun() -> gen_server:cast(Proxy, {add, 1}) end),
    {1, _, true} = run(Caller, fun() -> gen_server:call(Proxy, total) end),
    exit(Caller, kill),
    await_status(N, "callers 0, links 1, monitors 1"),
    run(Linked, fun() -> unlink(Proxy) end),
    await_status(N, "callers 0, links 0, monitors 1"),
    exit(Watcher, kill),
    await(fun() -> not rpc:call(N, erlang, is_process_alive, [Proxy]) end),
    2 = gen_server:call({till, N}, edition).

the_end_of_the_service_reaches_link_and_monitor(N) ->
    {Proxy, [Caller, Linked, Watcher]} = upgrade(N, 3),
    {'EXIT', {on_purpose, _}} = run(Caller, fun() -> catch gen_server:call(Proxy, {crash, on_purpose}) end),
    on_purpose = run(Linked, fun() -> receive {'EXIT', Proxy, Reason} -> Reason end end),
    on_purpose = run(Watcher, fun() -> receive {'DOWN', _, process, Proxy, Reason} -> Reason end end).

%% Returns the proxy, and three clients that have found it during the upgrade. The old version gets no call, so no
%% comparison of times can refuse the new one.
upgrade(N, To) ->
    Tag = give(N, #{verb => upgrade, version => integer_to_binary(To), service => <<"till">>,
                    accepted_losses => <<"root_supervisor/early root_supervisor/late root_supervisor/till">>, steps => <<100>>,
                    step_ms => 1, step_calls => 3}),
    receive {Tag, {line, <<"proxy: 100 %", _/binary>>}} -> ok end,
    Proxy = rpc:call(N, erlang, whereis, [till]),
    Clients = [Caller, Linked, Watcher] = [spawn(fun client/0) || _ <- [caller, linked, watcher]],
    true = run(Linked, fun() -> link(Proxy) end),
    run(Watcher, fun() -> monitor(process, Proxy) end),
    To = run(Caller, fun() -> gen_server:call(Proxy, edition) end),
    visit_until_done(N, Tag),
    true = Proxy =/= rpc:call(N, erlang, whereis, [till]),
    await_status(N, "callers 1, links 1, monitors 1"),
    {Proxy, Clients}.

visit_until_done(N, Tag) ->
    receive
        {Tag, {done, Code, Reason}} -> {0, <<>>} = {Code, Reason}
    after 0 ->
        {_, Ref} = spawn_monitor(fun() -> gen_server:call({till, N}, edition) end),
        receive {'DOWN', Ref, process, _, Reason} -> normal = Reason end,
        visit_until_done(N, Tag)
    end.

client() ->
    process_flag(trap_exit, true),
    receive {run, From, F} -> From ! {self(), F()} end,
    client().

run(Client, F) ->
    Client ! {run, self(), F},
    receive {Client, Result} -> Result end.

%% src/upgrade/command/protocol.md has the messages.
give(N, Command) ->
    Tag = make_ref(),
    {engset_release, N} ! {command, self(), Tag, Command},
    receive {Tag, {confirm, Asker, Secret}} -> Asker ! {confirm, Secret} end,
    Tag.

lines(Tag) ->
    receive
        {Tag, {line, Text}} -> [Text | lines(Tag)];
        {Tag, {done, 0, _}} -> []
    end.

await_status(N, Text) ->
    await(fun() -> string:find(lines(give(N, #{verb => status})), "proxy of till: " ++ Text) =/= nomatch end).

await(Holds) ->
    Holds() orelse (receive after 2 -> await(Holds) end).
