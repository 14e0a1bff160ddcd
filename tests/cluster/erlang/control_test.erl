%% control_test.erl - each control message of Erlang's distribution protocol, against examples/erlang_node.
%%
%% The name of a test has the numbers of its messages. Source: "Distribution Protocol", "Protocol between Connected Nodes".
-module(control_test).
-export([tests/0]).

-import(wire, [send/2, send/3, pid_of/2, is_quiet/1]).

-define(W, W = #{name := Name, self := Self}).
-define(TOKEN, {0, 17, 1, Self, 0}).

tests() ->
    [{messages_2_6_12_16_22_23, "", fun messages/1},
     {link_1_and_exit_3_24_from_the_node, "", fun link_and_exit/1},
     {exits_of_a_link_3_13_24_25, "", fun exits_of_a_link/1},
     {exit2_8_18_26_27, "", fun exit2/1},
     {group_leader_7, "", fun group_leader_is_set/1},
     {monitor_19_20_and_down_21_28_from_the_node, "", fun monitor_and_down/1},
     {down_21_28_to_the_node, "", fun down_to_the_node/1},
     {spawn_request_29_30, "", fun spawn_is_requested/1},
     {spawn_reply_31_32, "", fun spawn_is_answered/1},
     {alias_33_34_37_to_the_node, "", fun alias_of_the_node/1},
     {alias_33_37_from_the_node, "", fun alias_of_the_caller/1},
     {unlink_id_35_36, "", fun unlink_id/1},
     {altact_37, "", fun altact/1},
     {unlink_4_node_link_5_and_invalid_ones_close_the_connection, "", fun invalid/1},
     {signals_to_nobody_without_an_answer, "", fun nobody_is_silent/1},
     {signals_to_nobody_with_an_answer, "", fun nobody_answers/1},
     {spawn_request_with_a_bad_option, "", fun bad_option/1},
     {spawn_request_when_the_table_is_full, "", fun full_table/1}].

modern(N) -> wire:connect(N, [send_sender, exit_payload]).

%% The answer is 22 with the flag SEND_SENDER, and 2 without.
messages(N) ->
    [begin
         ?W = wire:connect(N, Flags),
         Echo = pid_of(W, echo),
         [begin
              Ref = wire:ref(W),
              send(W, Control, {echo, Self, Ref, Control}),
              receive {Name, Answer, {Ref, Control}} -> true = lists:member(Answer, Answers(Echo, Self)) end
          end || Control <- [{2, '', Echo}, {6, Self, '', echo}, {12, '', Echo, ?TOKEN}, {16, Self, '', echo, ?TOKEN},
                             {22, Self, Echo}, {23, Self, Echo, ?TOKEN}, {23, Self, Echo, []}]]
     end || {Flags, Answers} <- [{[], fun(_, To) -> [{2, '', To}] end},
                                 {[send_sender], fun(From, To) -> [{22, From, To}] end}]].

link_and_exit(N) ->
    [begin
         ?W = wire:connect(N, Flags),
         Pid = pid_of(W, crasher),
         send(W, {1, Self, Pid}),
         send(W, {2, '', Pid}, {crash, some_reason}),
         receive
             {Name, {3, Pid, Self, some_reason}} -> [] = Flags;
             {Name, {24, Pid, Self}, some_reason} -> [exit_payload] = Flags
         end
     end || Flags <- [[], [exit_payload]]].

exits_of_a_link(N) ->
    W = #{self := Self} = modern(N),
    [some_reason = ends(W, fun(Pid) -> send(W, {1, Self, Pid}), Exit(Pid) end)
     || Exit <- [fun(Pid) -> send(W, {3, Self, Pid, some_reason}) end, fun(Pid) -> send(W, {13, Self, Pid, ?TOKEN, some_reason}) end,
                 fun(Pid) -> send(W, {24, Self, Pid}, some_reason) end, fun(Pid) -> send(W, {25, Self, Pid, ?TOKEN}, some_reason) end]],
    kill = ends(W, fun(Pid) -> send(W, {1, Self, Pid}), send(W, {24, Self, Pid}, kill) end),
    lives = ends(W, fun(Pid) -> send(W, {24, Self, Pid}, not_linked), send(W, {2, '', Pid}, {crash, lives}) end).

exit2(N) ->
    W = #{self := Self} = modern(N),
    [some_reason = ends(W, Exit)
     || Exit <- [fun(Pid) -> send(W, {8, Self, Pid, some_reason}) end, fun(Pid) -> send(W, {18, Self, Pid, ?TOKEN, some_reason}) end,
                 fun(Pid) -> send(W, {26, Self, Pid}, some_reason) end, fun(Pid) -> send(W, {27, Self, Pid, ?TOKEN}, some_reason) end]],
    killed = ends(W, fun(Pid) -> send(W, {8, Self, Pid, kill}) end).

group_leader_is_set(N) ->
    W = #{self := Self} = modern(N),
    done = ends(W, fun(Pid) ->
        send(W, {7, Self, Pid}),
        node_test:is_soon({group_leader, Self}, fun() -> wire:rpc(W, erlang, process_info, [Pid, group_leader]) end),
        send(W, {2, '', Pid}, {crash, done})
    end).

%% The answer repeats what was monitored: the name or the pid.
monitor_and_down(N) ->
    [begin
         ?W = wire:connect(N, Flags),
         Pid = pid_of(W, crasher),
         [Taken, ByPid, ByName] = [wire:ref(W) || _ <- [1, 2, 3]],
         [send(W, Control) || Control <- [{19, Self, Pid, Taken}, {19, Self, Pid, ByPid}, {19, Self, crasher, ByName},
                                          {20, Self, Pid, Taken}]],
         send(W, {2, '', Pid}, {crash, some_reason}),
         [receive
              {Name, {21, Object, Self, Ref, some_reason}} -> [] = Flags;
              {Name, {28, Object, Self, Ref}, some_reason} -> [exit_payload] = Flags
          end || {Object, Ref} <- [{Pid, ByPid}, {crasher, ByName}]],
         is_quiet(W)
     end || Flags <- [[], [exit_payload]]].

%% The scope pg monitors that of another node, and forgets its groups when it ends.
down_to_the_node(N) ->
    ?W = modern(N),
    Members = fun() -> wire:rpc(W, pg, get_members, [watched]) end,
    [begin
         send(W, {6, Self, '', pg}, {'$gen_cast', {sync, Self, [{watched, [Self]}]}}),
         node_test:is_soon([Self], Members),
         receive {Name, {19, Scope, Self, Ref}} -> Down(Scope, Ref) end,
         node_test:is_soon([], Members)
     end || Down <- [fun(To, Ref) -> send(W, {21, Self, To, Ref, some_reason}) end, fun(To, Ref) -> send(W, {28, Self, To, Ref}, some_reason) end]].

%% The reply comes before a signal of the new process. Its flags: 1 is the link, 2 the monitor.
spawn_is_requested(N) ->
    ?W = modern(N),
    [begin
         Ref = wire:ref(W),
         send(W, list_to_tuple([Number, Ref, Self, Self, {calculator, multiply, 2}, Options | Token]), [a, b]),
         {Name, {31, Ref, Self, Flags, Pid}} = receive First when element(1, First) =:= Name -> First end,
         N = node(Pid),
         [receive {Name, {24, Pid, Self}, badarg} -> ok end || Flags band 1 > 0],
         [receive {Name, {28, Pid, Self, Ref}, badarg} -> ok end || Flags band 2 > 0]
     end || {Number, Token} <- [{29, []}, {30, [?TOKEN]}],
            {Options, Flags} <- [{[], 0}, {[link], 1}, {[{monitor, []}], 2}, {[link, monitor, {priority, low}], 3}]].

%% A reply with the flag 1 links the new process to the one that has asked.
spawn_is_answered(N) ->
    ?W = modern(N),
    [begin
         Pid = pid_of(W, crasher),
         send(W, list_to_tuple([Number, wire:ref(W), Pid, 1, Self | Token])),
         send(W, {2, '', Pid}, {crash, Number}),
         receive {Name, {24, Pid, Self}, Number} -> ok end
     end || {Number, Token} <- [{31, []}, {32, [?TOKEN]}]].

%% Before it replies with a state, the node calls rex here for the release of Erlang: 27 wants {ok, State}.
alias_of_the_node(N) ->
    ?W = wire:connect(N, [altact]),
    [begin
         Ref = wire:ref(W),
         send(W, {6, Self, '', counter}, {system, {Self, Ref}, get_state}),
         receive {Name, {6, _, '', rex}, {'$gen_call', {_, Tag = [alias | Alias]}, _}} -> send(W, Control(Alias), {Tag, "27"}) end,
         receive {Name, _, {Ref, Answer}} -> {ok, {counter, _}} = Answer end
     end || Control <- [fun(To) -> {33, Self, To} end, fun(To) -> {34, Self, To, ?TOKEN} end,
                        fun(To) -> {37, 4, Self, To} end, fun(To) -> {37, 6, Self, To, ?TOKEN} end]].

%% The tag of a call is opaque, but for an alias at its head.
alias_of_the_caller(N) ->
    [begin
         ?W = wire:connect(N, Flags),
         Ref = wire:ref(W),
         Answered = fun(Tag) ->
             send(W, {6, Self, '', counter}, {'$gen_call', {Self, Tag}, {add, 0}}),
             receive {Name, Control, {Tag, {ok, _}}} -> Control end
         end,
         [case Answered(Tag) of {33, _, Ref} -> [] = Flags; {37, 4, _, Ref} -> [altact] = Flags end
          || Tag <- [[alias | Ref], [[alias | Ref] | label]]],
         [{2, '', Self} = Answered(Tag) || Tag <- [Ref, {Ref, Name}, 7, [alias | no_reference]]]
     end || Flags <- [[], [altact]]].

unlink_id(N) ->
    ?W = modern(N),
    some_reason = ends(W, fun(Pid) ->
        send(W, {1, Self, Pid}),
        send(W, {36, 5, Self, Pid}), % the answer to no request
        send(W, {35, 1 bsl 64 - 1, Self, Pid}),
        receive {Name, {36, 1 bsl 64 - 1, Pid, Self}} -> ok end,
        send(W, {2, '', Pid}, {crash, some_reason})
    end),
    is_quiet(W).

%% The flags: 1 priority, 2 token, 8 name, 16 exit signal. Others are ignored.
altact(N) ->
    ?W = wire:connect(N, [exit_payload, altact]),
    Echo = pid_of(W, echo),
    [begin
         Ref = wire:ref(W),
         send(W, Control, {echo, Self, Ref, Control}),
         receive {Name, _, {Ref, Control}} -> ok end
     end || Control <- [{37, 0, Self, Echo}, {37, 1, Self, Echo}, {37, 2, Self, Echo, ?TOKEN}, {37, 8, Self, echo},
                        {37, 8 + 64 + (1 bsl 70), Self, echo, later, release}]],
    some_reason = ends(W, fun(Pid) -> send(W, {37, 16, Self, Pid}, some_reason) end).

invalid(N) ->
    Pid = pid_of(modern(N), echo),
    [begin
         ?W = wire:connect(N, [altact]),
         apply(wire, send, [W | Frame(Self)]),
         receive {Name, closed} -> ok end
     end || Frame <- [fun(S) -> [{4, S, Pid}] end, fun(_) -> [{5}] end, fun(S) -> [{99, S, Pid}] end,
                      fun(S) -> [[1, S, Pid]] end, fun(S) -> [{link, S, Pid}] end, fun(S) -> [{1, S, Pid, more}] end,
                      fun(_) -> [{1, self(), Pid}] end, fun(_) -> [{8, self(), Pid, some_reason}] end,
                      fun(_) -> [{19, self(), Pid, make_ref()}] end, fun(S) -> [{1, S, echo}] end,
                      fun(S) -> [{6, S, '', "echo"}, hello] end, fun(S) -> [{35, 0, S, Pid}] end,
                      fun(S) -> [{37, 12, S, echo}, hello] end, fun(S) -> [{37, 0, S}, hello] end]],
    Pid = pid_of(modern(N), echo).

%% A message to a process of a third node is not passed on.
nobody_is_silent(N) ->
    W = #{self := Self} = modern(N),
    Echo = pid_of(W, echo),
    Ask = {echo, Self, wire:ref(W), hello},
    [begin
         [send(W, Control, Ask) || Control <- [{2, '', To}, {22, Self, To}, {24, Self, To}, {26, Self, To}]],
         [send(W, Control) || Control <- [{3, Self, To, some_reason}, {8, Self, To, some_reason}, {36, 1, Self, To},
                                          {20, Self, To, wire:ref(W)}, {7, Self, To}]]
     end || To <- [dead(W), wire:earlier(Echo)]],
    [send(W, Control, Ask) || Control <- [{6, Self, '', no_such_name}, {33, Self, wire:ref(W)}, {2, '', Self}, {2, '', self()}]],
    Echo = pid_of(W, echo),
    is_quiet(W).

nobody_answers(N) ->
    ?W = modern(N),
    Ref = wire:ref(W),
    Nobody = [dead(W), wire:earlier(pid_of(W, echo))],
    [begin send(W, {1, Self, To}), receive {Name, {24, To, Self}, noproc} -> ok end end || To <- Nobody],
    [begin send(W, {35, 9, Self, To}), receive {Name, {36, 9, To, Self}} -> ok end end || To <- Nobody],
    [begin send(W, {19, Self, To, Ref}), receive {Name, {28, To, Self, Ref}, noproc} -> ok end end || To <- [no_such_name | Nobody]].

bad_option(N) ->
    ?W = modern(N),
    Ref = wire:ref(W),
    send(W, {29, Ref, Self, Self, {calculator, multiply, 2}, [link, no_such_option]}, [6, 7]),
    receive {Name, {31, Ref, Self, 0, badopt}} -> is_quiet(W) end.

%% The node has a low ES_PROCESS_LIMIT. Each process waits for `user`, which does not answer it.
full_table(N) ->
    ?W = modern(N),
    pid_of(W, crasher), % its restart needs a slot in the process table
    Fill = fun Fill(Started) ->
        Ref = wire:ref(W),
        send(W, {29, Ref, Self, Self, {sys, get_state, 2}, [monitor]}, [user, 600000]),
        receive
            {Name, {31, Ref, Self, 2, Pid}} -> Fill([Pid | Started]);
            {Name, {31, Ref, Self, 0, system_limit}} -> Started
        end
    end,
    Pids = [_ | _] = Fill([]),
    [send(W, {26, Self, Pid}, kill) || Pid <- Pids],
    [receive {Name, {28, Pid, Self, _}, killed} -> ok end || Pid <- Pids],
    42 = wire:rpc(W, calculator, multiply, [6, 7]).

%% ---- helpers ----

%% Returns the reason with which the process `crasher` ends after Then(Pid).
ends(?W, Then) ->
    Pid = pid_of(W, crasher),
    Ref = wire:ref(W),
    send(W, {19, Self, Pid, Ref}),
    Then(Pid),
    receive {Name, {28, Pid, Self, Ref}, Reason} -> Reason end.

dead(W) ->
    ends(W, fun(Pid) -> send(W, {2, '', Pid}, {crash, normal}), put(dead, Pid) end),
    get(dead).
