%% savina_parallelism.erl - the benchmarks of bench/savina/parallelism.c.
-module(savina_parallelism).
-export([radix/1, bitonic/1, sieve/1, tree/1]).
-import(savina, [repeat/3, random_below/2, receive_sum/1]).

-define(VALUE_LIMIT, 65536).
-define(BITS, 60).
-define(FILTER_PRIMES, 1000).
-define(CHILDREN, 10).

%% Calls Send(Position, Value) with Size random values, and returns their sum.
source(Send, Size) -> source(Send, 0, Size, 1, 0).

source(_, Size, Size, _, Sum) -> Sum;
source(Send, Position, Size, State0, Sum) ->
    {Value, State} = random_below(State0, ?VALUE_LIMIT),
    Send(Position, Value),
    source(Send, Position + 1, Size, State, Sum + Value).

%% Receives values in ascending order, with or without a position, and returns their sum.
validate(0, _, Sum) -> Sum;
validate(Left, Last, Sum) ->
    receive {_, Value} -> ok; Value -> ok end,
    true = Value >= Last,
    validate(Left - 1, Value, Sum + Value).

%% Radix Sort
radix(Count) -> repeat(fun radix_run/1, 100000, Count).

radix_run(Size) ->
    Self = self(),
    Validator = spawn_link(fun() -> Self ! validate(Size, 0, 0) end),
    First = lists:foldr(fun(Bit, Next) -> spawn(fun() -> radix_stage(Next, Bit, Size, []) end) end,
                        Validator, lists:seq(0, ?BITS - 1)),
    Sum = source(fun(_, Value) -> First ! Value end, Size),
    Sum = receive_sum(1).

radix_stage(Next, _, 0, Held) -> [Next ! Value || Value <- lists:reverse(Held)], ok;
radix_stage(Next, Bit, Left, Held) ->
    receive
        Value when (Value bsr Bit) band 1 =:= 1 -> radix_stage(Next, Bit, Left - 1, [Value | Held]);
        Value -> Next ! Value, radix_stage(Next, Bit, Left - 1, Held)
    end.

%% Bitonic Sort
bitonic(Count) -> repeat(fun bitonic_run/1, 4096, Count).

bitonic_run(Size) ->
    First = steps(self(), Size, Size, 2),
    Sum = source(fun(Position, Value) -> First ! {Position, Value} end, Size),
    Sum = validate(Size, 0, 0).

steps(Next, 1, _, _) -> Next;
steps(Next, Block, Size, Run) when Run > Block -> steps(Next, Block div 2, Size, 2);
steps(Next, Block, Size, Run) -> steps(spawn(fun() -> splitter(Next, Block, Size, Run) end), Block, Size, Run * 2).

splitter(Next, Block, Size, Run) ->
    Joiner = spawn(fun() -> joiner(Next, 0, Size, #{}) end),
    Branch = if Run > 2 -> fun() -> splitter(Joiner, Block, Run, 1) end;
                true -> fun() -> comparator(Joiner, Block) end
             end,
    deal(list_to_tuple([spawn(Branch) || _ <- lists:seq(1, Size div max(Run, 2))]), 0, Size, Run).

deal(_, Size, Size, _) -> ok;
deal(Branches, I, Size, Run) ->
    receive Item -> element(I div Run rem tuple_size(Branches) + 1, Branches) ! Item end,
    deal(Branches, I + 1, Size, Run).

comparator(Next, Block) ->
    {Low, A} = receive First -> First end,
    {High, B} = receive Second -> Second end,
    case (A > B) =:= (Low band Block =:= 0) of
        true -> Next ! {Low, B}, Next ! {High, A};
        false -> Next ! {Low, A}, Next ! {High, B}
    end.

joiner(_, Size, Size, _) -> ok;
joiner(Next, Sent, Size, Items) ->
    case maps:take(Sent, Items) of
        {Item, Rest} -> Next ! Item, joiner(Next, Sent + 1, Size, Rest);
        error -> receive {Position, _} = Item -> joiner(Next, Sent, Size, Items#{Position rem Size => Item}) end
    end.

%% Sieve of Eratosthenes
sieve(Count) -> repeat(fun sieve_run/1, 100000, Count).

sieve_run(Limit) ->
    First = start_filter(2),
    [First ! Number || Number <- lists:seq(3, Limit - 1, 2)],
    First ! {stop, self(), 0},
    9592 = receive_sum(1).

start_filter(Prime) -> spawn(fun() -> filter([Prime], 1, none) end).

filter(Primes, Count, Next) ->
    receive
        {stop, From, Found} when Next =:= none -> From ! Found + Count;
        {stop, From, Found} -> Next ! {stop, From, Found + Count};
        Number ->
            case has_divisor(Number, Primes) of
                true -> filter(Primes, Count, Next);
                false when Count < ?FILTER_PRIMES -> filter(Primes ++ [Number], Count + 1, Next);
                false when Next =:= none -> filter(Primes, Count, start_filter(Number));
                false -> Next ! Number, filter(Primes, Count, Next)
            end
    end.

has_divisor(_, []) -> false;
has_divisor(Number, [Prime | Primes]) -> Number rem Prime =:= 0 orelse has_divisor(Number, Primes).

%% Unbalanced Cobwebbed Tree
tree(Count) -> repeat(fun tree_run/1, 200000, Count).

tree_run(Max) ->
    Top = start_node(self(), self()),
    root(0, 1, Max, 1),
    Top ! traverse,
    true = receive_sum(1) =:= Max - ?CHILDREN + 1.

root(Size, Size, _, _) -> ok;
root(Asked, Size, Max, State0) ->
    receive
        {may_grow, From} ->
            case random_below(State0, 2) of
                {Coin, State} when Coin =:= 0 orelse Size =:= 1, Size + ?CHILDREN =< Max ->
                    From ! grow,
                    root(Asked + 1, Size + ?CHILDREN, Max, State);
                {_, State} -> root(Asked + 1, Size, Max, State)
            end;
        grown -> root(Asked, Size, Max, State0)
    end.

start_node(Root, Parent) -> spawn(fun() -> Root ! {may_grow, self()}, tree_node(Root, Parent, []) end).

tree_node(Root, Parent, Children) ->
    receive
        grow ->
            Parent ! grown,
            tree_node(Root, Parent, [start_node(Root, self()) || _ <- lists:seq(1, ?CHILDREN)]);
        grown -> tree_node(Root, Parent, Children);
        traverse ->
            [Child ! traverse || Child <- Children],
            Parent ! 1 + receive_sum(length(Children))
    end.
