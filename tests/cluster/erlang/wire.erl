%% wire.erl - a node that is only a socket: a test writes and reads the control messages itself.
%%
%% A real node never sends some of them, and does not show the others. The process that connects gets each frame as
%% {Name, Control, Payload} or {Name, Control}, and {Name, closed} at the end. The connection ends with that process.
-module(wire).
-export([connect/2, close/1, send/2, send/3, pid/2, ref/1, earlier/1, call/3, rpc/4, pid_of/2, is_quiet/1]).

-define(CREATION, 7).

flag(demanded) -> 16#4 + 16#10 + 16#80 + 16#100 + 16#200 + 16#400 + 16#800 + 16#10000 + 16#20000 + 16#40000 +
                      16#1000000 + 16#2000000 + (1 bsl 34) + (1 bsl 36);
flag(common) -> 16#8 + 16#20 + 16#4000 + (1 bsl 32) + (1 bsl 35); % monitors, short atoms, spawn, aliases
flag(visible) -> 16#1;
flag(send_sender) -> 16#80000;
flag(exit_payload) -> 16#400000;
flag(altact) -> 1 bsl 37.

%% Returns a map with the `name` of the new node and a pid of it, `self`.
connect(Node, Flags) ->
    [Alive, "127.0.0.1"] = string:split(atom_to_list(Node), "@"),
    {port, Port, _} = erl_epmd:port_please(Alive, {127, 0, 0, 1}),
    Name = list_to_atom("wire" ++ integer_to_list(erlang:unique_integer([positive])) ++ "@127.0.0.1"),
    Test = self(),
    spawn(fun() ->
        monitor(process, Test),
        {ok, Socket} = gen_tcp:connect({127, 0, 0, 1}, Port, [binary, {packet, 2}, {active, false}, {nodelay, true}]),
        shake_hands(Socket, atom_to_binary(Name), lists:sum([flag(F) || F <- [demanded, common | Flags]])),
        ok = inet:setopts(Socket, [{packet, 4}, {active, true}]),
        W = #{name => Name, socket => Socket, reader => self(), self => pid(#{name => Name}, 1)},
        Test ! {Name, W},
        read(W, Test)
    end),
    receive {Name, Connected = #{}} -> Connected end.

shake_hands(Socket, Name, Flags) ->
    ok = gen_tcp:send(Socket, <<$N, Flags:64, ?CREATION:32, (byte_size(Name)):16, Name/binary>>),
    {ok, <<"sok">>} = gen_tcp:recv(Socket, 0),
    {ok, <<$N, _:64, Challenge:32, _/binary>>} = gen_tcp:recv(Socket, 0),
    Digest = fun(Number) -> erlang:md5([atom_to_list(erlang:get_cookie()), integer_to_list(Number)]) end,
    ok = gen_tcp:send(Socket, [<<$r, 1:32>>, Digest(Challenge)]),
    Proof = Digest(1),
    {ok, <<$a, Proof/binary>>} = gen_tcp:recv(Socket, 0).

read(W = #{name := Name}, Test) ->
    receive
        {tcp, _, <<>>} -> read(W, Test);
        {tcp, _, <<112, Bytes/binary>>} ->
            case binary_to_term(Bytes, [used]) of
                {Control, Size} when Size =:= byte_size(Bytes) -> Test ! {Name, Control};
                {Control, Size} ->
                    Payload = binary_to_term(binary:part(Bytes, Size, byte_size(Bytes) - Size)),
                    Test ! {Name, Control, Payload},
                    grant(W, Payload)
            end,
            read(W, Test);
        _ -> Test ! {Name, closed}
    end.

%% The other node gets each lock that it asks for.
grant(W, {'$gen_call', {Pid, Tag}, {Request, _}}) when Request =:= set_lock; Request =:= del_lock ->
    case Tag of
        [alias | Ref] -> write(W, [{33, maps:get(self, W), Ref}, {Tag, true}]);
        _ -> write(W, [{2, '', Pid}, {Tag, true}])
    end;
grant(_, _) -> ok.

close(#{name := Name, reader := Reader}) ->
    Reader ! close,
    receive {Name, closed} -> ok end.

send(W, Control) -> ok = write(W, [Control]).
send(W, Control, Payload) -> ok = write(W, [Control, Payload]).

write(#{socket := Socket}, Terms) -> gen_tcp:send(Socket, [112 | [term_to_binary(T) || T <- Terms]]).

pid(W, Number) -> binary_to_term(<<131, 88, (atom_of(W))/binary, Number:32, 0:32, ?CREATION:32>>).

ref(W) ->
    Number = erlang:unique_integer([positive]),
    binary_to_term(<<131, 90, 3:16, (atom_of(W))/binary, ?CREATION:32, 1:32, Number:32, 0:32>>).

atom_of(#{name := Name}) -> Text = atom_to_binary(Name), <<119, (byte_size(Text)), Text/binary>>.

%% The same pid with another creation of its node.
earlier(Pid) ->
    Bytes = term_to_binary(Pid),
    Size = byte_size(Bytes) - 4,
    <<Head:Size/binary, Creation:32>> = Bytes,
    binary_to_term(<<Head/binary, (Creation rem 16#fffffff0 + 5):32>>).

call(W = #{name := Name, self := Self}, Server, Request) ->
    Tag = {ref(W), Name},
    send(W, {6, Self, '', Server}, {'$gen_call', {Self, Tag}, Request}),
    receive {Name, _, {Tag, Answer}} -> Answer end.

rpc(W, Module, Function, Arguments) -> call(W, rex, {call, Module, Function, Arguments, user}).

%% The supervisor answers after it has started the child again whose end a test has seen, or is asked once more.
pid_of(W, Id) ->
    {Id, Pid, _, _} = lists:keyfind(Id, 1, call(W, root_sup, which_children)),
    case rpc(W, erlang, is_process_alive, [Pid]) of true -> Pid; _ -> pid_of(W, Id) end.

%% The connection works, and no frame has come that the test has not taken.
is_quiet(W = #{name := Name}) ->
    {ok, _} = call(W, counter, {add, 0}),
    receive Frame when element(1, Frame) =:= Name -> exit({unexpected, Frame}) after 0 -> true end.
