%% contract_test.erl - processes of this Erlang node follow contracts with those of contract_node.c, by the modules that
%% `engset contract --erlang` and --elixir write.
-module(contract_test).
-export([tests/0, init/1, handle_call/3, handle_cast/2]).

-define(PATIENCE, 30000).
-define(GONE, [{peer_gone, normal}]).

tests() ->
    [{client_of_a_c_process, "", fun client_of_a_c_process/1},
     {server_of_a_c_process, "", fun server_of_a_c_process/1},
     {a_message_that_c_did_not_expect_ends_both_sides, "", fun a_message_that_c_did_not_expect_ends_both_sides/1},
     {a_wrong_argument_is_not_sent, "", fun a_wrong_argument_is_not_sent/1},
     {a_limit_of_time, "", fun a_limit_of_time/1},
     {two_erlang_processes, "", fun two_erlang_processes/1},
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

two_erlang_processes(_) ->
    Server = spawn_link(fun() -> receive {'$gen_call', From, Request} -> serve(From, Request) end end),
    {ok, S1} = tcp:open(Server),
    {{could_not, 5}, S2} = tcp:recv(tcp:send_connect(S1, 0, 80)),
    {ok, S3} = tcp:recv(tcp:send_connect(S2, 1, 80)),
    over = tcp:send_close(S3).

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

%% ---- the stories of ../contract/pairs ----

pairs_with_a_c_server(N) -> pairs(N, erlang, c).
pairs_with_a_c_client(N) -> pairs(N, c, erlang).
pairs_of_erlang_processes(N) -> pairs(N, erlang, erlang).

%% The C node lists the stories, so one that sides/1 lacks fails.
pairs(N, Client, Server) ->
    [_ | _] = Pairs = gen_server:call({pairs, N}, list, ?PATIENCE),
    [] = [{Name, Got} || {Name, ClientReason, ServerReason} <- Pairs,
                         Got <- [play(side(N, Name, 0, Client), side(N, Name, 1, Server))],
                         Got =/= [reason(Client, ClientReason), reason(Client, ServerReason)]].

%% Erlang cannot receive in another state than its own: its breach is to send `ok`.
reason(erlang, Text) -> binary:replace(Text, <<"'receive'">>, <<"ok">>);
reason(c, Text) -> Text.

side(N, Name, Side, c) -> gen_server:call({pairs, N}, {Name, Side}, ?PATIENCE);
side(_, Name, Side, erlang) ->
    Steps = element(Side + 1, sides(binary_to_atom(Name))),
    spawn(fun() -> receive {go, Peer} -> put(peer, Peer), follow(none, over, Steps) end end).

play(Client, Server) ->
    Monitors = [{Pid, monitor(process, Pid)} || Pid <- [Client, Server]],
    Client ! {go, Server},
    Server ! {go, Client},
    [receive {'DOWN', Ref, _, Pid, Reason} -> iolist_to_binary(io_lib:format("~w", [Reason])) after ?PATIENCE -> no_end end
     || {Pid, Ref} <- Monitors].

%% The steps of the client and of the server.
sides(one_process_offers_races_streams_and_types) ->
    {lists:append([[{open, M}, fun(S) -> client(M, S) end] || M <- [crossing, typed, upload, hasty, pop3]]), [fun(_) -> pairs_server() end]};
%% ending.c
sides(a_side_that_closes_lives_on_and_the_reason_is_normal) -> {[{open, tcp}, close, wait, {exit, cause}], [{accept, tcp}, ?GONE, notify]};
sides(the_reason_of_a_client_reaches_the_server) -> {[{open, tcp}, {exit, {cause, 1}}], [{accept, tcp}, end_with_peer]};
sides(both_sides_get_the_reason_of_a_breach) -> {[{open, tcp}, {send_ok, []}], [{accept, tcp}, end_with_peer]};
sides(the_reason_of_a_server_that_never_receives_reaches_the_client) -> % an earlier end is `noproc`
    {[{open, tcp}, {send_connect, [1, 80]}, end_with_peer], [{accept, tcp}, {arrived, connect}, {exit, {cause, 2}}]};
sides(the_reason_of_a_server_that_owes_an_answer_reaches_the_client) ->
    {[{open, tcp}, {send_connect, [1, 80]}, end_with_peer], [{accept, tcp}, [{connect, 1, 80}], {exit, kill}]};
sides(a_guard_leaves_the_message_for_the_receive_and_sees_the_end_of_the_peer) ->
    {[{open, upload}, wait, {send_block, [0, []]}, wait], [{accept, upload}, nothing, notify, [{block, 0, []}], nothing, notify, ?GONE]};
sides(the_reason_is_that_of_the_last_peer_that_was_gone) ->
    {[{open, upload}, close, {open, upload}, {send_block, [0, []]}, {exit, {cause, 3}}],
     [{accept, upload}, fun(S) -> follow(upload, S, [{accept, upload}, [{block, 0, []}], [{peer_gone, {cause, 3}}]]), S end, ?GONE]};
sides(a_server_may_be_called_by_its_name_and_node) ->
    {[fun(_) -> receive {cashier, _} = To -> put(peer, To) end end, {open, tcp}, close],
     [fun(_) -> register(cashier, self()), get(peer) ! {cashier, node()} end, {accept, tcp}, ?GONE]};
sides(a_server_that_is_late_or_missing_gives_no_conversation) ->
    {[fun(_) -> {'EXIT', {timeout, _}} = (catch tcp:open(get(peer), 100)) end, notify,
      fun(_) -> {'EXIT', {noproc, _}} = (catch tcp:open({nobody, node(get(peer))}, ?PATIENCE)) end],
     [wait, {accept, tcp}, gone]};
%% releases.c
sides(a_new_message_goes_to_a_new_server) -> sale([{send_order_many, [<<"bread">>, 2]}], large_shop, {order_many, <<"bread">>, 2}, 600);
sides(the_sender_handles_that_an_old_server_does_not_know_a_message) ->
    sale([{not_supported, {send_order_many, [<<"bread">>, 2]}}, {send_order, [<<"bread">>]}], shop, {order, <<"bread">>}, 300);
sides(a_new_message_moves_an_object) -> sale([{send_order_form, [{form, 7}]}], large_shop, {order_form, {form, 7}}, 7);
sides(what_a_message_moves_stays_with_the_sender_of_an_unknown_one) ->
    {[{open, large_shop}, {not_supported, {send_order_form, [{form, 7}]}}, close], [{accept, shop}, ?GONE]};
sides(a_new_message_can_end_the_conversation) -> {[{open, large_shop}, {send_complain, []}], [{accept, large_shop}, [complain], {exit, complaint}]};
sides(an_unknown_message_does_not_end_the_conversation) ->
    {[{open, large_shop}, {not_supported, {send_complain, []}}, close], [{accept, shop}, ?GONE]};
sides(an_optional_message_that_the_peer_does_not_know_is_dropped) ->
    {[{open, long_note}, {send_hint, []}, {send_write, []}, close], [{accept, note}, [write], close]};
sides(a_level_is_common_if_its_name_version_and_hash_and_all_before_it_are_the_same) ->
    {[fun(_) -> connect_as_each_release() end],
     times(5, [{accept, large_shop}, close]) ++ [fun(_) -> {error, no_common_version} = accept(large_shop) end]};
sides(code_for_the_base_uses_a_derived_endpoint_with_its_smaller_messages) ->
    {[{open, files}, [{hello, 5}], {send_bye, [6]}], [{accept, service}, {send_hello, [5]}, [{bye, 6}]]};
%% waiting.c
sides(the_time_of_a_state_counts_from_its_entry_however_the_side_waits) -> unpaid({poll, timeout});
sides(a_guard_is_ready_when_the_time_of_its_state_is_over_also_beside_a_busy_one) -> unpaid([timeout]);
sides(a_timeout_that_stays_in_its_state_begins_the_time_again) ->
    {[{open, note}, {send_write, []}, [timeout], [timeout], [timeout], notify, {poll, stored}],
     [{accept, note}, [write], wait, {send_stored, []}]};
sides(the_earlier_of_the_callers_time_and_that_of_the_state_counts) ->
    {lists:append([[{open, hasty}, fun(S) -> {timeout, over} = hasty:recv(S, Ms) end] || Ms <- [20, 21, 1000, infinity]])
     ++ [{open, hasty}, {poll, timeout}], times(5, [{accept, hasty}, ?GONE])};
sides(a_message_that_has_lost_a_race_makes_no_guard_ready) ->
    {[{open, booking}, {send_ask, [2]}, {send_withdraw, []}, nothing, notify, [{withdrawn, 1}]],
     grant() ++ [wait, {arrived, withdraw}, [withdraw], {send_withdrawn, [1]}]};
%% written.c
sides(plain_values_structs_and_terms_arrive) ->
    {[{open, desk}, {send_plain, plain(<<"Ada">>)}], [{accept, desk}, [list_to_tuple([plain | plain(<<"Ada">>)])]]};
sides(an_object_arrives) -> {[{open, desk}, {send_fill, [{form, 7}]}], [{accept, desk}, [{fill, {form, 7}}]]};
sides(a_string_that_does_not_fit_ends_its_sender) ->
    {[{open, desk}, fun(S) -> try step(desk, S, {send_plain, plain(binary:copy(<<"n">>, 64))}) catch error:Reason -> exit(Reason) end end],
     [{accept, desk}, end_with_peer]};
sides(infinite_numbers_and_arrays_of_one_value_arrive) ->
    Floats = [infinity, neg_infinity, [nan], none],
    Singles = [[1], <<2>>, <<3>>, {spot, 4}, [symbolic_link], [-5, 6], [false, true]],
    {[{open, edges}, {send_floats, Floats}, {send_singles, Singles}],
     [{accept, edges}, [list_to_tuple([floats | Floats])], [list_to_tuple([singles | Singles])]]};
sides(a_cancel_that_crosses_the_answer_wins) ->
    {[{open, tpm}, {send_send, [<<"a command">>]}, {send_cancel, []}, [cancelled], close],
     [{accept, tpm}, [{send, <<"a command">>}], {send_complete, [<<"an answer">>]}, [cancel], {send_cancelled, []}, close]};
sides(a_wait_with_a_limit_stays_in_the_state) -> {[{open, tcp}, ?GONE], [{accept, tcp}, nothing, nothing, nothing, close]};
sides(functions_are_called_for_each_message_end_and_timeout) ->
    {[{open, tcp}, {send_connect, [1, 80]}, close, {open, tcp}, close], [{accept, tcp}, [{connect, 1, 80}], close, {accept, tcp}, ?GONE]}.

times(Count, Steps) -> lists:append(lists:duplicate(Count, Steps)).

sale(Sends, Module, Order, Cents) ->
    {[{open, large_shop} | Sends] ++ [[{sold, Cents}], ?GONE], [{accept, Module}, [Order], {send_sold, [Cents]}, close]}.

grant() -> [{accept, booking}, {poll, {ask, 2}}, {send_granted, [7, {<<"ticket">>}]}].

unpaid(Wait) -> {times(2, [{open, booking}, {send_ask, [2]}, [{granted, 7, {<<"ticket">>}}], ?GONE]), times(2, grant() ++ [Wait])}.

plain(Name) -> [Name, <<16:128>>, [1, 2, 3, 4], {point, -1, 2}, {blue, <<"a text that needs memory">>}].

%% Takes the levels from a call of the module, and changes them.
connect_as_each_release() ->
    Self = self(),
    spawn(fun() -> catch large_shop:open(Self) end),
    [Base, {Name, Version, Hash} = Top] = receive {'$gen_call', _, Request} -> element(5, Request) end,
    Call = fun(Levels) -> element(2, gen_server:call(get(peer), {'$converse', Self, make_ref(), Name, Levels}, ?PATIENCE)) end,
    [2, 1, 1, 1, 1] = [Call([Base, Level]) || Level <- [Top, {<<"large_ship">>, Version, Hash}, {<<"large_shops">>, Version, Hash},
                                                        {Name, Version + 1, Hash}, {Name, Version, Hash + 1}]],
    no_common_version = Call([setelement(3, Base, 0), Top]).

pairs_server() ->
    Modules = [crossing, typed, upload, hasty, pop3],
    [receive
         {'$gen_call', From, Request} ->
             [Module] = [M || M <- Modules, M:is_requested(Request)],
             [{error, no_conversation} = M:accept(From, Request) || M <- Modules -- [Module]],
             {ok, S} = Module:accept(From, Request),
             server(Module, S)
     end || Module <- Modules].

accept(Module) -> receive {'$gen_call', From, Request} -> Module:accept(From, Request) end.

follow(_, S, []) -> S;
follow(_, _, [{open, Module} | Steps]) -> {ok, S} = Module:open(get(peer), ?PATIENCE), follow(Module, S, Steps);
follow(_, _, [{accept, Module} | Steps]) -> {ok, S} = accept(Module), follow(Module, S, Steps);
follow(Module, S, [Step | Steps]) -> follow(Module, step(Module, S, Step), Steps).

%% [Message] expects it, and {Function, Arguments} sends. Returns the next state.
step(M, S, [Message]) -> {Message, Next} = M:recv(S, ?PATIENCE), Next;
step(M, S, nothing) -> {nothing, Next} = M:recv(S, 5), Next;
step(M, S, {poll, Message}) ->
    case M:recv(S, 5) of
        {Message, Next} -> Next;
        {Event, Next} when Event =:= nothing; Event =:= timeout -> step(M, Next, {poll, Message})
    end;
step(M, S, gone) -> {{peer_gone, _}, over} = M:recv(S);
step(M, S, end_with_peer) -> {{peer_gone, Reason}, over} = M:recv(S), exit(Reason);
step(M, S, close) -> ok = M:close(S);
step(_, S, notify) -> get(peer) ! go, S;
step(_, S, wait) -> receive go -> S end;
step(_, S, {arrived, Name}) -> receive Term when element(3, Term) =:= Name -> self() ! Term, S end; % the peer must wait
step(_, _, {exit, Reason}) -> exit(Reason);
step(M, S, {not_supported, Send}) -> {not_supported, S} = step(M, S, Send), S;
step(M, S, {Send, Arguments}) -> apply(M, Send, [S | Arguments]);
step(_, S, Fun) -> Fun(S).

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
