%% peer_lateness.erl - bench/runtime/lateness.c in Erlang: sleeps of 3 ms beside processes that compute in bursts.
-module(peer_lateness).
-export([run/4]).

run(Count, BusyPerScheduler, BurstNs, MedianName) ->
    Busy = BusyPerScheduler * erlang:system_info(schedulers_online),
    [spawn_link(fun() -> bursts(BurstNs) end) || _ <- lists:seq(1, Busy)],
    Late = lists:sort([sleep() || _ <- lists:seq(1, Count)]),
    true = hd(Late) >= 0,
    [{MedianName, "ns_per_op", lists:nth(Count div 2 + 1, Late)},
     {"", "ns_per_op", lists:nth(Count * 99 div 100 + 1, Late)}].

sleep() ->
    Due = now_ns() + 3000000,
    receive after 3 -> now_ns() - Due end.

bursts(BurstNs) ->
    compute_until(now_ns() + BurstNs),
    self() ! again,
    receive again -> bursts(BurstNs) end.

compute_until(End) ->
    case now_ns() < End of
        true -> spin(2000), compute_until(End);
        false -> ok
    end.

spin(0) -> ok;
spin(Left) -> spin(Left - 1).

now_ns() -> erlang:monotonic_time(nanosecond).
