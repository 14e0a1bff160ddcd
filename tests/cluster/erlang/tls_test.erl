%% tls_test.erl - an Erlang node and an Engset one with encrypted connections: see tls_node.c.
-module(tls_test).
-export([tests/0]).

tests() ->
    [{ping, "", fun ping/1},
     {calls_both_ways, "", fun calls_both_ways/1},
     {much_data, "", fun much_data/1},
     {other_side_connects, "", fun other_side_connects/1},
     {plain_node_is_refused, "SEC-09", fun plain_node_is_refused/1},
     {other_authority_is_refused, "SEC-09", fun other_authority_is_refused/1},
     {other_host_is_refused, "", fun other_host_is_refused/1},
     {only_tls_1_3_meets_erlang, "", fun only_tls_1_3_meets_erlang/1}].

ping(N) ->
    pong = net_adm:ping(N),
    true = lists:member(N, nodes()).

calls_both_ways(N) ->
    42 = rpc:call(N, tls_node, double, [21]),
    [b, a] = rpc:call(N, tls_node, call_back, [node(), lists, reverse, [[a, b]]]).

much_data(N) ->
    Long = binary:copy(<<"0123456789">>, 1000000),
    Size = rpc:call(N, tls_node, call_back, [node(), erlang, byte_size, [Long]]),
    Size = byte_size(Long).

%% After a loss the Engset node makes the connection, and is then the client.
other_side_connects(N) ->
    spawn(N, tls_node, call_back, [node(), erlang, node, []]),
    monitor_node(N, true),
    true = erlang:disconnect_node(N),
    receive {nodedown, N} -> ok end, % until then a signal makes no new connection
    pong = net_adm:ping(N).

%% The nodes below end by themselves.
plain_node_is_refused(N) ->
    true = is_refused(started("plain", [], N)).

other_authority_is_refused(N) ->
    true = is_refused(started("other", ["-proto_dist", "inet_tls", "-ssl_dist_optfile", os:getenv("OTHER_OPTIONS")], N)).

other_host_is_refused(N) ->
    true = is_refused(started("remote", ["-proto_dist", "inet_tls", "-ssl_dist_optfile", os:getenv("OTHER_HOST_OPTIONS")], N)).

%% The Engset node joins again and calls this one. Then this one calls it.
only_tls_1_3_meets_erlang(N) ->
    {tls_node, N} ! {only_tls_1_3, self()},
    receive joined -> ok after 60000 -> exit(not_called) end,
    monitor_node(N, true),
    true = erlang:disconnect_node(N),
    receive {nodedown, N} -> ok end,
    pong = net_adm:ping(N).

is_refused(Text) ->
    string:find(Text, "pang") =/= nomatch.

started(Name, Arguments, N) ->
    Cookie = atom_to_list(erlang:get_cookie()),
    Port = open_port({spawn_executable, os:find_executable("erl")},
                     [{args, ["-noinput", "-name", Name ++ "@127.0.0.1", "-setcookie", Cookie] ++ Arguments ++
                             ["-eval", lists:flatten(io_lib:format("io:format(\"~~s\", [net_adm:ping(~p)]), halt().", [N]))]},
                      exit_status]),
    output(Port, []).

output(Port, Text) ->
    receive
        {Port, {data, More}} -> output(Port, Text ++ More);
        {Port, {exit_status, 0}} -> Text
    after 60000 -> exit(no_end)
    end.
