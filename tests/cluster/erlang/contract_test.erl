%% contract_test.erl - processes of this Erlang node follow contracts with those of contract_node.c, by the modules that
%% `engset contract --erlang` and --elixir write.
-module(contract_test).
-export([tests/0, init/1, handle_call/3, handle_cast/2]).

-define(PATIENCE, 30000).

tests() ->
    [{client_of_a_c_process, "", fun client_of_a_c_process/1},
     {server_of_a_c_process, "", fun server_of_a_c_process/1},
     {closing_ends_the_other_side, "", fun closing_ends_the_other_side/1},
     {a_breach_by_erlang_ends_both_sides, "", fun a_breach_by_erlang_ends_both_sides/1},
     {a_message_that_c_did_not_expect_ends_both_sides, "", fun a_message_that_c_did_not_expect_ends_both_sides/1},
     {a_wrong_argument_is_not_sent, "", fun a_wrong_argument_is_not_sent/1},
     {a_limit_of_time, "", fun a_limit_of_time/1},
     {an_old_server_does_not_know_a_message, "", fun an_old_server_does_not_know_a_message/1},
     {two_erlang_processes, "", fun two_erlang_processes/1},
     {closing_leaves_an_erlang_process_alive, "", fun closing_leaves_an_erlang_process_alive/1},
     {two_erlang_processes_agree_on_a_release, "", fun two_erlang_processes_agree_on_a_release/1},
     {pairs_with_a_c_server, "", fun pairs_with_a_c_server/1},
     {pairs_with_a_c_client, "", fun pairs_with_a_c_client/1},
     {pairs_of_erlang_processes, "", fun pairs_of_erlang_processes/1},
     {calls_and_casts, "", fun calls_and_casts/1},
     {calls_from_c, "", fun calls_from_c/1},
     {calls_from_elixir, "", fun calls_from_elixir/1}].

%% Begins a conversation with a new process of the other node, which is monitored.
open(N) ->
    Pid = rpc:call(N, contract_node, start, [line]),
    Ref = monitor(process, Pid),
    {ok, S} = tcp:open({line, N}),
    {S, Pid, Ref}.

ended(Pid, Ref) -> receive {'DOWN', Ref, process, Pid, Reason} -> Reason after ?PATIENCE -> exit(it_lives) end.

client_of_a_c_process(N) ->
    {S1, Pid, Ref} = open(N),
    {{could_not, -7}, S2} = tcp:recv(tcp:send_connect(S1, 0, 7)),
    {ok, S3} = tcp:recv(tcp:send_connect(S2, 1, 80)),
    over = tcp:send_close(S3),
    normal = ended(Pid, Ref).

%% Refuses the first connection, and takes the second one.
serve(From, Request) ->
    {ok, S1} = tcp:accept(From, Request),
    {{connect, 0, 80}, S2} = tcp:recv(S1),
    {{connect, 1, 80}, S3} = tcp:recv(tcp:send_could_not(S2, 5)),
    {close, over} = tcp:recv(tcp:send_ok(S3)).

server_of_a_c_process(N) ->
    Key = rpc:async_call(N, contract_node, dial, [self()]),
    receive {'$gen_call', From, Request} -> serve(From, Request) end,
    done = rpc:yield(Key).

closing_ends_the_other_side(N) ->
    {S, Pid, Ref} = open(N),
    ok = tcp:close(S),
    normal = ended(Pid, Ref).

a_breach_by_erlang_ends_both_sides(N) ->
    Self = self(),
    {Client, Mine} = spawn_monitor(fun() ->
        {S, Pid, Ref} = open(N),
        Self ! {started, Pid},
        demonitor(Ref),
        receive go -> tcp:send_ok(S) end
    end),
    Pid = receive {started, P} -> P end,
    Ref = monitor(process, Pid),
    Client ! go,
    {protocol, tcp, 'Ready', ['Connect', 'Close'], ok} = ended(Client, Mine),
    {protocol, tcp, 'Ready', ['Connect', 'Close'], ok} = ended(Pid, Ref).

a_message_that_c_did_not_expect_ends_both_sides(N) ->
    {S, Pid, Ref} = open(N),
    {conversation, client, 'Ready', Conversation, Peer, _, _} = S,
    Peer ! {tcp, Conversation, ok},
    {{peer_gone, Reason}, over} = tcp:recv(tcp:send_connect(S, 1, 80)),
    {protocol, tcp, 'Ready', ['Connect', 'Close'], ok} = Reason,
    {protocol, tcp, 'Ready', ['Connect', 'Close'], ok} = ended(Pid, Ref).

a_wrong_argument_is_not_sent(N) ->
    {S, Pid, Ref} = open(N),
    {'EXIT', {badarg, _}} = (catch tcp:send_connect(S, 1, 65536)),
    over = tcp:send_close(S),
    normal = ended(Pid, Ref).

a_limit_of_time(N) ->
    Key = rpc:async_call(N, contract_node, dial, [self()]),
    S1 = receive {'$gen_call', From, Request} -> {ok, S} = tcp:accept(From, Request), S end,
    {{connect, 0, 80}, S2} = tcp:recv(S1),
    S3 = tcp:send_could_not(S2, 5),
    {{connect, 1, 80}, S4} = tcp:recv(S3, ?PATIENCE),
    {nothing, S5} = tcp:recv(S4, 0), % the client waits for the answer
    {close, over} = tcp:recv(tcp:send_ok(S5)),
    done = rpc:yield(Key).

an_old_server_does_not_know_a_message(N) ->
    _ = rpc:call(N, contract_node, start, [shop]),
    {ok, S} = large_shop:open({shop, N}),
    {not_supported, S} = large_shop:send_order_many(S, <<"bread">>, 2),
    {{sold, 5}, Paid} = large_shop:recv(large_shop:send_order(S, <<"bread">>)),
    {{peer_gone, _}, over} = large_shop:recv(Paid).

two_erlang_processes(_) ->
    Server = spawn_link(fun() -> receive {'$gen_call', From, Request} -> serve(From, Request) end end),
    {ok, S1} = tcp:open(Server),
    {{could_not, 5}, S2} = tcp:recv(tcp:send_connect(S1, 0, 80)),
    {ok, S3} = tcp:recv(tcp:send_connect(S2, 1, 80)),
    over = tcp:send_close(S3).

closing_leaves_an_erlang_process_alive(_) ->
    Server = spawn_link(fun() -> receive {'$gen_call', From, Request} -> outlive(From, Request) end end),
    {ok, S} = tcp:open(Server),
    ok = tcp:close(S),
    Server ! {are_you_there, self()},
    receive yes -> ok after ?PATIENCE -> exit(it_has_ended) end.

outlive(From, Request) ->
    {ok, S} = tcp:accept(From, Request),
    {{peer_gone, normal}, over} = tcp:recv(S),
    receive {are_you_there, Client} -> Client ! yes end.

two_erlang_processes_agree_on_a_release(_) ->
    {error, no_conversation} = tcp:accept({self(), make_ref()}, another_call),
    Accept = fun() -> receive {'$gen_call', From, Request} -> large_shop:accept(From, Request) end end,
    Server = spawn_link(fun() ->
        {error, no_common_version} = Accept(),
        {ok, S1} = Accept(),
        {{order_many, <<"bread">>, 2}, S2} = large_shop:recv(S1),
        {{peer_gone, normal}, over} = large_shop:recv(large_shop:send_sold(S2, 600)),
        {ok, S3} = Accept(),
        {complain, over} = large_shop:recv(S3)
    end),
    {error, no_common_version} = gen_server:call(Server, {'$converse', self(), make_ref(), <<"shop">>, [{<<"shop">>, 1, 0}]}),
    Watches = fun() -> lists:member({process, Server}, element(2, process_info(self(), monitors))) end,
    {ok, First} = large_shop:open(Server),
    {{sold, 600}, Paid} = large_shop:recv(large_shop:send_order_many(First, <<"bread">>, 2)),
    true = Watches(),
    ok = large_shop:close(Paid),
    false = Watches(),
    {ok, Second} = large_shop:open(Server),
    over = large_shop:send_complain(Second),
    false = Watches().

calls_and_casts(N) ->
    To = {screen, N},
    ok = screen:clear(To),
    5 = screen:add(To, 5),
    {5, <<"main">>, {point, -1, <<"left">>}, []} = screen:get(To, ?PATIENCE),
    24.0 = screen:measure(To, 1.0, [1, 2, 3], [{point, 1, <<>>}, {point, 8, <<"b">>}], <<1, 2, 3, 4>>, <<"n">>, true, []),
    ok = screen:move_to(To, {point, 20, <<"x">>}),
    20 = screen:add(To, 0),
    ok = screen:fill(To, {form, 7}),
    7 = screen:add(To, 0),
    ok = screen:reset(To),
    0 = screen:add(To, 0).

%% ---- the conversations of ../contract/pairs.h ----

pairs_with_a_c_server(N) -> pairs_with(rpc:call(N, contract_node, pairs, [none])).

pairs_of_erlang_processes(_) -> pairs_with(spawn(fun pairs_server/0)).

pairs_with(Server) ->
    Ref = monitor(process, Server),
    [begin {ok, S} = Module:open(Server, ?PATIENCE), client(Module, S) end || Module <- [crossing, typed, upload, hasty, pop3]],
    normal = ended(Server, Ref).

pairs_with_a_c_client(N) ->
    {Server, Ref} = spawn_monitor(fun pairs_server/0),
    done = rpc:call(N, contract_node, pairs, [Server]),
    normal = ended(Server, Ref).

pairs_server() ->
    Modules = [crossing, typed, upload, hasty, pop3],
    [receive
         {'$gen_call', From, Request} ->
             [Module] = [M || M <- Modules, M:is_requested(Request)],
             [{error, no_conversation} = M:accept(From, Request) || M <- Modules -- [Module]],
             {ok, S} = Module:accept(From, Request),
             server(Module, S)
     end || Module <- Modules].

%% Sends each {Function, Arguments}, and expects each [Message].
follow(Module, First, Steps) ->
    lists:foldl(fun({Send, Arguments}, S) -> apply(Module, Send, [S | Arguments]);
                   ([Message], S) -> {Message, Next} = Module:recv(S, ?PATIENCE), Next
                end, First, Steps).

values() ->
    [[{entry, <<"a">>, file, []}, {entry, <<"b">>, symbolic_link, [7, 8]}], [symbolic_link, file], <<1, 0, 2>>,
     [<<"one">>, <<"two">>], [{spot, -1}]].

lines() -> [integer_to_binary(I) || I <- lists:seq(0, 99)].

client(crossing, S) -> over = follow(crossing, S, [{send_cancel, []}, {send_cause, []}, [cancelled], {send_ask, []}, [shut], [bye]]);
client(typed, S) ->
    [{'EXIT', {badarg, _}} = (catch apply(typed, send_put, [S, [Entry] | tl(values())]))
     || Entry <- [{entry, <<>>, pipe, []}, {entry, <<>>, file, [1, 2, 3]}, {entry, <<>>, file, [-1]}]],
    over = follow(typed, S, [{send_put, values()}, [list_to_tuple([got | values()])]]);
client(upload, S) -> % only a sender that has waited can know of the end
    Last = follow(upload, S, [{send_block, [I, {I}]} || I <- lists:seq(0, 99)]),
    {false, true} = {upload:is_peer_gone(S), upload:is_peer_gone(Last)},
    {{peer_gone, normal}, over} = upload:recv(Last);
client(hasty, First) -> % polling does not delay the timeout
    Poll = fun(_, {nothing, S}) -> hasty:recv(S, 5); (_, Other) -> Other end,
    {timeout, over} = lists:foldl(Poll, {nothing, First}, lists:seq(1, 10));
client(pop3, S) ->
    over = follow(pop3, S, [[ok], {send_user, [<<"ada">>]}, [ok], {send_pass, [<<"secret">>]}, [ok], {send_retr, [1]}, [ok]]
                           ++ [[{line, Line}] || Line <- lines()] ++ [[dot], {send_quit, []}, [ok]]).

server(crossing, S) -> over = follow(crossing, S, [{send_done, [1]}, [cancel], [cause], {send_cancelled, []}, {send_shut, []}, {send_bye, []}]);
server(typed, S) -> over = follow(typed, S, [[list_to_tuple([put | values()])], {send_got, values()}]);
server(upload, S) -> upload:close(follow(upload, S, [[{block, I, {I}}] || I <- lists:seq(0, 49)]));
server(hasty, S) -> {{peer_gone, _}, over} = hasty:recv(S, ?PATIENCE);
server(pop3, S) ->
    Ok = {send_ok, []},
    over = follow(pop3, S, [Ok, [{user, <<"ada">>}], Ok, [{pass, <<"secret">>}], Ok, [{retr, 1}], Ok]
                           ++ [{send_line, [Line]} || Line <- lines()] ++ [{send_dot, []}, [quit], Ok]).

%% ---- a gen_server of Erlang, which answers the same requests ----

init(Total) -> {ok, Total}.
handle_call({add, N}, _, Total) -> {reply, Total + N, Total + N}.
handle_cast({fill, {form, N}}, _) -> {noreply, N}.

calls_from_c(N) ->
    {ok, Pid} = gen_server:start_link(?MODULE, 0, []),
    42 = rpc:call(N, contract_node, use, [Pid]).

%% Elixir is installed only with OTP 27.
calls_from_elixir(N) ->
    case code:ensure_loaded('Elixir.Screen') of
        {module, Screen} ->
            ok = Screen:reset({screen, N}),
            3 = Screen:add({screen, N}, 3),
            4 = Screen:add({screen, N}, 1, ?PATIENCE);
        {error, _} -> io:format("there is no Elixir~n")
    end.
