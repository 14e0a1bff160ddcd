%% fixed_port.escript - the Erlang node of fixed_port.py. It is interpreted, which is cheaper than compiling it.
-mode(interpret).

main([]) ->
    N = 'c1@127.0.0.1',
    a_node_without_a_name_gets_one(N),
    {ok, _} = net_kernel:start('e1@127.0.0.2', #{name_domain => longnames, hidden => true}),
    each_node_calls_the_other_at_the_fixed_port(N),
    both_cookies_work_in_both_directions_after_a_rotation(N),
    too_many_atoms_end_the_connection(N).

a_node_without_a_name_gets_one(N) ->
    {ok, _} = net_kernel:start('undefined@127.0.0.1', #{name_domain => longnames}),
    true = net_kernel:connect_node(N),
    pong = net_adm:ping(N),
    Name = node(),
    ["dyn_" ++ _, "127.0.0.1"] = string:split(atom_to_list(Name), "@"),
    true = lists:member(Name, rpc:call(N, erlang, nodes, [hidden])),
    ok = net_kernel:stop(),
    wait_until_nameless(node()).

%% The name is removed shortly after net_kernel ends.
wait_until_nameless(nonode@nohost) -> ok;
wait_until_nameless(_) -> erlang:yield(), wait_until_nameless(node()).

each_node_calls_the_other_at_the_fixed_port(N) ->
    pong = net_adm:ping(N),
    {main, N} ! {call_back, self(), node()},
    receive called -> ok after 60000 -> error(not_called_back) end.

both_cookies_work_in_both_directions_after_a_rotation(N) ->
    New = 'the-next-cookie-5d41402abc4b2a76',
    File = filename:join(os:getenv("HOME"), ".erlang.cookie"),
    ok = file:write_file(File ++ ".new", atom_to_list(New)),
    ok = file:change_mode(File ++ ".new", 8#400),
    ok = file:rename(File ++ ".new", File),
    reconnect(N),
    true = erlang:set_cookie(N, New),
    reconnect(N).

reconnect(N) ->
    true = erlang:disconnect_node(N),
    each_node_calls_the_other_at_the_fixed_port(N).

too_many_atoms_end_the_connection(N) ->
    {error, not_refused} = rpc:call(N, engset, admit_node, [node()]),
    true = monitor_node(N, true),
    Atoms = lists:map(fun erlang:list_to_atom/1, lists:map(fun erlang:integer_to_list/1, lists:seq(1, 101000))),
    {main, N} ! Atoms,
    receive {nodedown, N} -> ok end,
    {badrpc, nodedown} = rpc:call(N, engset, admit_node, [node()]).
