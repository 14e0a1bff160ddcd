%% peer_tables.erl - the benchmarks of bench/runtime/tables.c with ETS. A time is that of the best of several options.
-module(peer_tables).
-export([fill/2, run/4, memory/3, select_front/1, scan/3]).

key(integer, Number) -> Number * 2654435761 band 16#ffffffff;
key(binary, Number) -> Integer = key(integer, Number), <<Integer:64/little, Integer:64/little>>.

fill(Type, Keys) ->
    best(insert, Type, Keys, fun(Table) -> timed(Table, insert, Keys, 1) end).

run(Operation, Type, Keys, Count) ->
    best(Operation, Type, Keys,
         fun(Table) -> timed(Table, insert, Keys, 1), timed(Table, Operation, Keys, Count div Keys) end).

select_front(Count) ->
    Users = Count div 10,
    selects(ordered_set, Count, Users, fun(I) -> {{I * 7919 rem Users, '_'}, '_'} end, 10, Users).

scan(Kind, Count, few) -> selects(Kind, Count, 3, fun(I) -> {'_', {'_', I}} end, Count div 1000, 3 * Count);
scan(Kind, Count, all) -> selects(Kind, Count, 3, fun(_) -> '_' end, Count, 3 * Count).

selects(Kind, Count, Times, Pattern, Matches, Operations) ->
    Table = ets:new(table, [Kind]),
    repeat(0, Count, fun(I) -> ets:insert(Table, {{I div 10, I rem 10}, {I, I rem 1000}}) end),
    statistics(runtime),
    repeat(0, Times, fun(I) -> Matches = length(ets:select(Table, [{Pattern(I), [], ['$_']}])) end),
    {_, Milliseconds} = statistics(runtime),
    {"ns_per_op", max(Milliseconds, 1) * 1.0e6 / Operations}.

repeat(End, End, _) -> ok;
repeat(I, End, Fun) -> Fun(I), repeat(I + 1, End, Fun).

memory(Type, Keys, Resident) ->
    Before = Resident(),
    insert_down(ets:new(table, []), Type, Keys),
    {"bytes", (Resident() - Before) / Keys}.

insert_down(_, _, 0) -> ok;
insert_down(Table, Type, Number) ->
    Key = key(Type, Number),
    ets:insert(Table, {Key, Key}),
    insert_down(Table, Type, Number - 1).

options(lookup) -> [[], [{read_concurrency, true}], [{read_concurrency, true}, {write_concurrency, auto}]];
options(insert) -> [[], [{write_concurrency, auto}], [{write_concurrency, true}, {decentralized_counters, true}]].

%% The keys are made before, and lie where no garbage collection copies them.
best(Operation, Type, Keys, Measure) ->
    Users = erlang:system_info(schedulers_online),
    persistent_term:put(shares, [[key(Type, N) || N <- lists:seq(First, Keys - 1, Users)]
                                 || First <- lists:seq(0, Users - 1)]),
    erlang:garbage_collect(),
    {"ns_per_op", lists:min([Measure(ets:new(table, [public | Options])) || Options <- options(Operation)])}.

timed(Table, Operation, Keys, Passes) ->
    Starter = self(),
    Start = erlang:monotonic_time(nanosecond),
    Users = [spawn_link(fun() -> [pass(Operation, Table, Share) || _ <- lists:seq(1, Passes)], Starter ! done end)
             || Share <- persistent_term:get(shares)],
    [receive done -> ok end || _ <- Users],
    Time = erlang:monotonic_time(nanosecond) - Start,
    Keys = ets:info(Table, size),
    Time / (Keys * Passes).

pass(_, _, []) -> ok;
pass(insert, Table, [Key | Rest]) -> ets:insert(Table, {Key, Key}), pass(insert, Table, Rest);
pass(lookup, Table, [Key | Rest]) -> ets:lookup_element(Table, Key, 2), pass(lookup, Table, Rest).
