%% beam_test.erl - the client of clients/beam from Erlang.
%%
%%     erl ... -run beam_test main PROGRAM          prints "passed" or the reason of the failure
%%     erl ... -run beam_test hold PROGRAM FILE     writes the program's OS pid to FILE, and goes on
-module(beam_test).
-export([main/1, hold/1, log/2]).

options(Program) ->
    #{program => Program, name => 'beside@127.0.0.1', registered => counter, start_timeout => 60000}.

main([Program]) ->
    process_flag(trap_exit, true),
    ok = logger:add_handler(?MODULE, ?MODULE, #{config => self()}),
    {ok, Pid} = engset_program:start_link(options(Program)),
    Node = engset_program:node_name(options(Program)),
    {ok, 3} = gen_server:call({counter, Node}, {add, 3}),
    Long = binary:copy(<<"x">>, 10000), % longer than a line of the port
    ok = io:put_chars(rpc:call(Node, erlang, whereis, [user]), [Long, $\n]),
    {badrpc, _} = rpc:call(Node, secret, function, []),
    [is_logged(Node, Text) || Text <- [<<"is ready">>, Long, <<"has called secret:function/0">>]],
    exit(Pid, shutdown),
    receive {'EXIT', Pid, shutdown} -> ok end,
    {ok, Again} = engset_program:start_link(options(Program)), % its name is free at once
    {ok, 1} = gen_server:call({counter, Node}, {add, 1}),
    os:cmd("kill -9 " ++ rpc:call(Node, os, getpid, [])),
    receive {'EXIT', Again, {exit_status, 137}} -> ok after 30000 -> exit(no_exit) end,
    Fails = fun(Options) -> {error, Reason} = engset_program:start_link(maps:merge(options(Program), Options)), Reason end,
    {exit_status, 3} = Fails(#{program => "/bin/sh", args => ["-c", "read line; exit 3"], name => 'no@127.0.0.1'}),
    true = lists:member(Fails(#{program => "/bin/false", name => 'no@127.0.0.1'}), [{exit_status, 1}, epipe]),
    {not_started, _} = Fails(#{registered => nobody, start_timeout => 100, name => 'nameless@127.0.0.1'}),
    io:format("passed~n"),
    halt(0).

%% The handler of the logger.
log(#{msg := {_, [Node, Line]}}, #{config := Test}) -> Test ! {logged, Node, Line};
log(_, _) -> ok.

%% The standard output and the log of the program come to the logger, a line an event.
is_logged(Node, Text) ->
    receive {logged, Node, Line} -> binary:match(Line, Text) =/= nomatch orelse is_logged(Node, Text)
    after 30000 -> exit({not_logged, Text}) end.

hold([Program, File]) ->
    {ok, _} = engset_program:start_link(options(Program)),
    ok = file:write_file(File, rpc:call(engset_program:node_name(options(Program)), os, getpid, [])),
    receive after infinity -> ok end.
