%% savina_concurrency.erl - the benchmarks of bench/savina/concurrency.c.
-module(savina_concurrency).
-export([dictionary/1, philosophers/1, logmap/1, bank/1]).
-import(savina, [repeat/3, random_below/2, receive_sum/1]).

-define(CLIENTS, 20).
-define(KEYS, 524287).
-define(WRITE_PERCENT, 10).
-define(SEATS, 20).
-define(SERIES, 10).
-define(ACCOUNTS, 1000).

%% With a fresh reference the receive skips the messages that wait.
call(To, Request) ->
    Reference = make_ref(),
    To ! {call, self(), Reference, Request},
    receive {Reference, Reply} -> Reply end.

%% Concurrent Dictionary
dictionary(Count) ->
    Self = self(),
    Dictionary = spawn(fun() ->
        Table = ets:new(dictionary, [private]),
        lists:foreach(fun(Key) -> ets:insert(Table, {Key, Key}) end, lists:seq(0, ?KEYS - 1)),
        garbage_collect(),
        Self ! ets:info(Table, size),
        serve(Table)
    end),
    ?KEYS = receive_sum(1),
    repeat(fun(Requests) ->
        [spawn(fun() -> Self ! client(Dictionary, I, Requests div ?CLIENTS, 0) end) || I <- lists:seq(0, ?CLIENTS - 1)],
        Requests = receive_sum(?CLIENTS)
    end, 200000, Count).

serve(Table) ->
    receive
        {get, From, Key} -> From ! ets:lookup_element(Table, Key, 2);
        {put, From, Key, Value} -> ets:insert(Table, {Key, Value}), From ! Value
    end,
    serve(Table).

client(_, _, 0, Correct) -> Correct;
client(Dictionary, State0, Left, Correct) ->
    {Key, State1} = random_below(State0, ?KEYS),
    {Percent, State} = random_below(State1, 100),
    Dictionary ! if Percent < ?WRITE_PERCENT -> {put, self(), Key, Key + Left * ?KEYS}; true -> {get, self(), Key} end,
    receive
        Value when Value rem ?KEYS =:= Key -> client(Dictionary, State, Left - 1, Correct + 1);
        _ -> Correct
    end.

%% Dining Philosophers
philosophers(Count) -> repeat(fun philosophers_run/1, 200000, Count).

philosophers_run(Meals) ->
    Self = self(),
    [spawn(fun() -> philosopher(Self, Seat, Meals div ?SEATS) end) || Seat <- lists:seq(0, ?SEATS - 1)],
    0 = arbitrator(0, Meals).

philosopher(_, _, 0) -> ok;
philosopher(Arbitrator, Seat, Meals) ->
    Arbitrator ! {hungry, self(), Seat},
    receive
        denied -> philosopher(Arbitrator, Seat, Meals);
        eat -> Arbitrator ! {done, Seat}, philosopher(Arbitrator, Seat, Meals - 1)
    end.

arbitrator(Taken, 0) -> Taken;
arbitrator(Taken, Meals) ->
    receive
        {hungry, From, Seat} ->
            case Taken band forks(Seat) of
                0 -> From ! eat, arbitrator(Taken bor forks(Seat), Meals);
                _ -> From ! denied, arbitrator(Taken, Meals)
            end;
        {done, Seat} -> arbitrator(Taken bxor forks(Seat), Meals - 1)
    end.

forks(Seat) -> (1 bsl Seat) bor (1 bsl ((Seat + 1) rem ?SEATS)).

%% Logistic Map Series
logmap(Count) -> repeat(fun logmap_run/1, 250000, Count).

logmap_run(Terms) ->
    Workers = [spawn(fun() -> series(spawn(fun() -> computer(3.46 + I * 0.0025) end), I * 0.0025) end)
               || I <- lists:seq(0, ?SERIES - 1)],
    [Worker ! next || _ <- lists:seq(1, Terms div ?SERIES), Worker <- Workers],
    [Worker ! {get, self()} || Worker <- Workers],
    true = abs(receive_sum(?SERIES) - 6.3878351) < 1.0e-6.

series(Computer, Term) ->
    receive
        next -> series(Computer, call(Computer, Term));
        {get, From} -> Computer ! stop, From ! Term
    end.

computer(Rate) ->
    receive
        {call, From, Reference, Term} -> From ! {Reference, Rate * Term * (1 - Term)}, computer(Rate);
        stop -> ok
    end.

%% Bank Transaction
bank(Count) -> repeat(fun bank_run/1, 50000, Count).

bank_run(Transfers) ->
    Self = self(),
    Accounts = [spawn(fun() -> account(Self, 0) end) || _ <- lists:seq(1, ?ACCOUNTS)],
    Total = teller(list_to_tuple(Accounts), 1, Transfers, 0),
    Total = receive_sum(Transfers),
    [Account ! stop || Account <- Accounts],
    0 = receive_sum(?ACCOUNTS).

teller(_, _, 0, Total) -> Total;
teller(Accounts, State0, Left, Total) ->
    {From, State1} = random_below(State0, ?ACCOUNTS * 8 div 10),
    {Gap, State2} = random_below(State1, ?ACCOUNTS - 1 - From),
    {Amount, State} = random_below(State2, 1000),
    element(From + 1, Accounts) ! {transfer, element(From + 2 + Gap, Accounts), Amount},
    teller(Accounts, State, Left - 1, Total + Amount).

account(Teller, Balance) ->
    receive
        {transfer, To, Amount} ->
            done = call(To, {deposit, Amount}),
            Teller ! Amount,
            account(Teller, Balance - Amount);
        {call, From, Reference, {deposit, Amount}} -> From ! {Reference, done}, account(Teller, Balance + Amount);
        stop -> Teller ! Balance
    end.
