%% savina_micro.erl - the benchmarks of bench/savina/micro.c.
-module(savina_micro).
-export([pingpong/1, ring/1, count/1, chameneos/1]).
-import(savina, [repeat/3, receive_sum/1]).

-define(MEMBERS, 100).
-define(CREATURES, 100).

%% Ping Pong
pingpong(Count) -> repeat(fun(Pings) -> Pings = pinger(spawn(fun() -> ponger(0) end), Pings) end, 40000, Count).

pinger(Ponger, 0) -> Ponger ! {total, self()}, receive_sum(1);
pinger(Ponger, Left) ->
    Ponger ! {ping, self()},
    receive pong -> pinger(Ponger, Left - 1) end.

ponger(Pings) ->
    receive
        {ping, From} -> From ! pong, ponger(Pings + 1);
        {total, From} -> From ! Pings
    end.

%% Thread Ring
ring(Count) -> repeat(fun ring_run/1, 100000, Count).

ring_run(Hops) ->
    Self = self(),
    Member = fun() -> receive Next when is_pid(Next) -> Self ! member(Next, 0) end end,
    [First | Others] = Members = [spawn(Member) || _ <- lists:seq(1, ?MEMBERS)],
    [Pid ! Next || {Pid, Next} <- lists:zip(Members, Others ++ [First])],
    First ! Hops,
    Hops = receive_sum(?MEMBERS).

member(Next, Hops) ->
    receive
        0 -> Next ! 0, Hops;
        Token -> Next ! Token - 1, member(Next, Hops + 1)
    end.

%% Counting Actor
count(Count) -> repeat(fun(Size) -> Size = produce(spawn(fun() -> counter(0) end), Size) end, 1000000, Count).

produce(Counter, 0) -> Counter ! {total, self()}, receive_sum(1);
produce(Counter, Left) -> Counter ! increment, produce(Counter, Left - 1).

counter(Count) ->
    receive
        increment -> counter(Count + 1);
        {total, From} -> From ! Count
    end.

%% Chameneos
chameneos(Count) -> repeat(fun chameneos_run/1, 200000, Count).

chameneos_run(Meetings) ->
    Self = self(),
    [spawn(fun() -> creature(Self, I rem 3, 0) end) || I <- lists:seq(0, ?CREATURES - 1)],
    mall(Meetings),
    true = receive_sum(?CREATURES) =:= 2 * Meetings.

mall(0) -> [receive {meet, From, _} -> From ! stop end || _ <- lists:seq(1, ?CREATURES)];
mall(Left) ->
    receive {meet, First, _} -> receive {meet, _, _} = Second -> First ! Second end end,
    mall(Left - 1).

creature(Mall, Colour, Meetings) ->
    Mall ! {meet, self(), Colour},
    receive
        {meet, Partner, Other} ->
            New = case Other of Colour -> Colour; _ -> 3 - Colour - Other end,
            Partner ! {change, New},
            creature(Mall, New, Meetings + 1);
        {change, New} -> creature(Mall, New, Meetings + 1);
        stop -> Mall ! Meetings
    end.
