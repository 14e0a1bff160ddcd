%% savina.erl - what the benchmarks from the Savina suite have in common, as in bench/savina/savina.h.
-module(savina).
-export([repeat/3, random_below/2, receive_sum/1]).

repeat(Run, Size, Count) when Size > Count -> repeat(Run, Count, Count);
repeat(Run, Size, Count) ->
    Start = erlang:monotonic_time(nanosecond),
    [Run(Size) || _ <- lists:seq(1, Count div Size)],
    {"ns_per_op", (erlang:monotonic_time(nanosecond) - Start) / Count}.

random_below(State, Limit) ->
    Next = (State * 69069 + 1) band 16#ffffffff,
    {(Next * Limit) bsr 32, Next}.

receive_sum(Messages) -> receive_sum(Messages, 0).

receive_sum(0, Sum) -> Sum;
receive_sum(Left, Sum) -> receive N when is_number(N) -> receive_sum(Left - 1, Sum + N) end.
