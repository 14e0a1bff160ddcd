%% record.escript SEED COUNT FILE - applies random operations to ETS, and writes each with its result for replay.c.
%%! +S 1 +sbwt none
-mode(compile).

main([Seed, Count, File]) ->
    rand:seed(exsss, list_to_integer(Seed)),
    Tables = [ets:new(Kind, [Kind, named_table]) || Kind <- [set, ordered_set, bag]],
    put(rare, [self(), make_ref(), make_ref(), hd(erlang:ports()), fun lists:sort/1, fun() -> Seed end,
               fun() -> Count end, [], <<>>, {}, #{}, <<1:1>>, <<1:9>>, <<0>>, <<0, 0>>, 1 bsl 64, -(1 bsl 64)]),
    ok = file:write_file(File, [step(pick(Tables)) || _ <- lists:seq(1, list_to_integer(Count))]).

step(Table) ->
    Operation = operation(Table),
    Key = case rand:uniform(2) of 1 -> term(1); 2 -> rand:uniform(3000) end,
    Other = case Operation of
                increment -> pick([1, -7, 1 bsl 59, 1 bsl 62, -(1 bsl 62)]);
                range when is_integer(Key) -> Key + rand:uniform(30) - 3;
                range when is_float(Key) -> Key + 2;
                range -> Key;
                _ -> pick([rand:uniform(3), term(2) | values(Table, Key)])
            end,
    term_to_binary({Operation, Table, Key, Other, run(Operation, Table, Key, Other)}).

operation(Table) ->
    case rand:uniform(15000) of
        1 -> clear;
        N when N < 15 -> each;
        _ -> pick([insert, insert, insert, insert, insert_new, lookup, member, delete, take, delete_object, size] ++
                  [Name || Name <- [increment, replace], Table =/= bag] ++
                  [Name || Name <- [next, previous, range, first, last], Table =:= ordered_set])
    end.

pick(List) -> lists:nth(rand:uniform(length(List)), List).

term(Depth) ->
    N = rand:uniform(4),
    case rand:uniform(if Depth > 0 -> 10; true -> 6 end) of
        1 -> N;
        2 -> N / 2;
        3 -> pick([a, b, true]);
        4 -> <<N:(8 * pick([1, 3, 7, 8, 9, 16, 17, 64, 65, 200]))>>;
        5 -> pick(get(rare));
        6 -> (1 bsl 60) - 3 + N;
        7 -> {term(Depth - 1)};
        8 -> [term(Depth - 1) | pick([[], a])];
        9 -> #{N => term(Depth - 1)};
        10 -> lists:foldl(fun(_, Inner) -> {Inner, a} end, N, lists:seq(1, 20))
    end.

values(Table, Key) -> [Value || {_, Value} <- ets:lookup(Table, Key)].

run(insert, T, K, V) -> ets:insert(T, {K, V});
run(insert_new, T, K, V) -> ets:insert_new(T, {K, V});
run(lookup, T, K, _) -> values(T, K);
run(member, T, K, _) -> {ets:member(T, K), hd(values(T, K) ++ [[]])};
run(delete, T, K, _) -> ets:member(T, K) andalso ets:delete(T, K);
run(take, T, K, _) -> [V || {_, V} <- ets:take(T, K)];
run(delete_object, T, K, V) -> [ets:delete_object(T, Entry) || {_, W} = Entry <- ets:lookup(T, K), W =:= V] =/= [];
run(replace, T, K, V) -> values(T, K) =:= [V] andalso ets:insert(T, {K, {V}});
run(size, T, _, _) -> ets:info(T, size);
run(clear, T, _, _) -> ets:delete_all_objects(T);
run(each, ordered_set, _, _) -> ets:tab2list(ordered_set);
run(each, T, _, _) -> {ets:info(T, size), maps:from_keys(ets:tab2list(T), true)};
run(next, T, K, _) -> ets:lookup(T, ets:next(T, K));
run(previous, T, K, _) -> ets:lookup(T, ets:prev(T, K));
run(first, T, _, _) -> ets:lookup(T, ets:first(T));
run(last, T, _, _) -> ets:lookup(T, ets:last(T));
run(range, T, From, To) when From =/= '$end_of_table', From < To ->
    ets:lookup(T, From) ++ run(range, T, ets:next(T, From), To);
run(range, _, _, _) -> [];
run(increment, T, K, Amount) ->
    %% The counters of ETS have no limit.
    case [V || V <- values(T, K), is_integer(V), N <- [V, V + Amount], N >= 1 bsl 63 orelse N < -(1 bsl 63)] of
        [] -> try ets:update_counter(T, K, Amount, {K, 0}) catch error:badarg -> badarg end;
        _ -> range
    end.
