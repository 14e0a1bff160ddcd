%% matrix.erl - does the work of ../programs/PROGRAM.c in Erlang. timing.h there describes the arguments and the output.
%%
%%     erl -run matrix main PROGRAM SIZE MILLISECONDS ROW...
-module(matrix).
-export([main/1, start_echo/0]).
%% The callbacks of the server, the state machine, the event handler and the supervisor.
-export([init/1, handle_call/3, handle_cast/2, callback_mode/0, handle_event/4, handle_event/2]).

-define(TIMEOUT_MS, 600000).
-define(SINK, {sink, 'sink@127.0.0.1'}).
%% Reading the CPU time takes too long for anything shorter. Such work is measured by the elapsed time.
-define(CPU_NS_MIN, 2000000).

main([Program, Size, Milliseconds | Rows]) ->
    process_flag(trap_exit, false),
    put(rows, Rows),
    put(row_ns, list_to_integer(Milliseconds) * 1000000),
    ok = code:ensure_modules_loaded([gen_statem, maps, pg, sets, sys]),
    run(list_to_atom(Program), list_to_integer(Size)),
    halt().

%%% Timing

cpu_ns() ->
    lists:sum([cpu_ns(Pid) || Pid <- ["self", os:getenv("BENCH_OTHER_PID")], Pid =/= false]).

cpu_ns(Pid) ->
    Directory = "/proc/" ++ Pid ++ "/task/",
    {ok, Threads} = prim_file:list_dir(Directory),
    Texts = [prim_file:read_file(Directory ++ Thread ++ "/schedstat") || Thread <- Threads],
    lists:sum([binary_to_integer(hd(binary:split(Text, <<" ">>))) || {ok, Text} <- Texts]).

%% Subtracts the cost of reading the clock.
timed(Work) ->
    Before = cpu_ns(),
    Begin = cpu_ns(),
    Start = erlang:monotonic_time(nanosecond),
    Result = Work(),
    Elapsed = erlang:monotonic_time(nanosecond) - Start,
    case cpu_ns() - Begin - (Begin - Before) of
        Ns when Ns < ?CPU_NS_MIN -> {min(Elapsed, ?CPU_NS_MIN), Result};
        Ns -> {Ns, Result}
    end.

wants(Prefix) ->
    lists:any(fun(Row) -> lists:prefix(atom_to_list(Prefix), Row) end, get(rows)).

report(Row, Ns) ->
    io:format("~s ~.2f~n", [Row, Ns]).

once(Row, Operations, Work) ->
    {Ns, Result} = timed(Work),
    report(Row, Ns / Operations),
    Result.

%% The first round only shows how many to try.
repeat(Row, Operations, Work) ->
    case wants(Row) of
        true ->
            {Microseconds, _} = timer:tc(Work),
            repeat(Row, Operations, Work, rounds_for(1, 1000 * (Microseconds + 1)));
        false ->
            ok
    end.

repeat(Row, Operations, Work, Rounds) ->
    {Ns, _} = timed(fun() -> times(Rounds, Work) end),
    case 2 * Ns >= get(row_ns) of
        true -> report(Row, Ns / Rounds / Operations);
        false -> repeat(Row, Operations, Work, rounds_for(Rounds, Ns + 1))
    end.

rounds_for(Rounds, Ns) ->
    Rounds * get(row_ns) div Ns + 1.

times(0, _) -> ok;
times(Count, Work) -> Work(), times(Count - 1, Work).

each(List, Work) ->
    fun() -> lists:foreach(Work, List) end.

shuffled(Size) ->
    [I * 7919 rem Size || I <- lists:seq(0, Size - 1)].

%%% The programs

run(terms, Size) ->
    terms(Size, shuffled(Size));
run(tables, Size) ->
    Keys = shuffled(Size),
    wants(ordered) andalso ordered_set(Size, Keys),
    bag(Size, Keys),
    wants(set) andalso set(Size, Keys),
    wants(large) andalso large_value(Size, Keys),
    wants(two_cores) andalso two_cores(Size, Keys);
run(behaviours, Size) ->
    Ids = lists:seq(1, Size),
    {ok, Server} = start_echo(),
    mailbox(Size, Ids, Server),
    tasks(Size, Ids),
    calls(Size, Ids, Server),
    machines(Size, Ids),
    wants(event) andalso events(Size, Ids);
run(supervisors, Size) ->
    supervisors(Size, lists:seq(1, Size));
run(cluster, Size) ->
    wants(sink) andalso sink_serve(),
    os:getenv("BENCH_OTHER_PID") =/= false andalso sink_call([]),
    wants(pg) andalso groups(Size),
    wants(global) andalso global_names(Size),
    wants(call) andalso remote_calls(Size).

%%% Terms. A result is stored, so that the compiler cannot omit its computation.

terms(Size, Keys) ->
    Bytes = term_to_binary([{item, I, <<"a short text">>} || I <- Keys]),
    Items = binary_to_term(Bytes),
    Same = binary_to_term(Bytes),
    BuildMap = fun() -> maps:from_list([{<<"user:", (integer_to_binary(I))/binary>>, 1} || I <- Keys]) end,
    Map = maps:from_keys(Keys, 1),
    Table = ets:new(table, []),
    MapBytes = term_to_binary(BuildMap()),
    Floats = [(I + 1) / 7 || I <- Keys],
    repeat(build_map, Size, BuildMap),
    repeat(map_get, Size, each(Keys, fun(I) -> 1 = map_get(I, Map) end)),
    repeat(compare, Size, fun() -> false = Items < Same end),
    repeat(copy, Size, fun() -> ets:insert(Table, {key, Items}) end),
    repeat(encode, Size, fun() -> put(result, term_to_binary(Items)) end),
    repeat(decode, Size, fun() -> put(result, binary_to_term(Bytes)) end),
    repeat(decode_map, Size, fun() -> put(result, binary_to_term(MapBytes)) end),
    repeat(print_floats, Size, fun() -> put(result, [float_to_binary(Float, [short]) || Float <- Floats]) end),
    text(lists:sublist(Items, 2000)),
    repeat(bit_syntax, Size, each(Keys, fun(I) -> put(result, unpack(pack(I, <<"a/topic">>))) end)).

%% A longer list would take seconds.
text(Items) ->
    Text = lists:flatten(io_lib:format("~0p.", [Items])),
    repeat(print, length(Items), fun() -> put(result, iolist_to_binary(io_lib:write(Items))) end),
    repeat(parse, length(Items), fun() ->
        {ok, Tokens, _} = erl_scan:string(Text),
        {ok, _} = erl_parse:parse_term(Tokens)
    end).

pack(Id, Topic) ->
    <<3:4, 2:4, (byte_size(Topic)):16, Topic/binary, Id:32, "body">>.

unpack(<<3:4, Flags:4, Length:16, Topic:Length/binary, Id:32, Body/binary>>) ->
    {Flags, Topic, Id, Body}.

%%% Tables

values(Table) ->
    fun() -> ets:select(Table, [{{'_', '$1'}, [], ['$1']}]) end.

refill(Table, Keys, Entry) ->
    ets:delete_all_objects(Table),
    lists:foreach(fun(I) -> ets:insert(Table, Entry(I)) end, Keys).

ordered_set(Size, Keys) ->
    Table = ets:new(table, [ordered_set, public]),
    Fill = fun() -> refill(Table, Keys, fun(I) -> {{user, I}, I} end) end,
    repeat(ordered_insert, Size, Fill),
    Fill(),
    repeat(ordered_lookup, Size, each(Keys, fun(I) -> ets:lookup_element(Table, {user, I * 4999 rem Size}, 2) end)),
    repeat(ordered_each, Size, values(Table)),
    repeat(ordered_pop, 1, fun() ->
        {user, I} = Key = ets:first(Table),
        ets:delete(Table, Key),
        ets:insert(Table, {{user, I + Size}, 0})
    end).

bag(Size, Keys) ->
    Table = ets:new(table, [bag, public]),
    repeat(bag_insert, Size, fun() -> refill(Table, Keys, fun(I) -> {I div 10, I} end) end).

set(Size, Keys) ->
    Table = ets:new(table, [set, public]),
    Fill = each(Keys, fun(I) -> ets:insert(Table, {I, 0}) end),
    Fill(),
    repeat(set_each, Size, values(Table)),
    repeat(set_increment, Size, each(Keys, fun(I) -> ets:update_counter(Table, I, 1) end)),
    repeat(set_expire, Size, fun() -> Fill(), ets:match_delete(Table, {'_', 0}) end).

large_value(Size, Keys) ->
    Table = ets:new(table, [set, public]),
    ets:insert(Table, {user, 0, [{user, I} || I <- Keys]}),
    repeat(large_lookup, Size, fun() -> ets:lookup(Table, user) end),
    repeat(large_field_read, 1, fun() -> ets:lookup_element(Table, user, 2) end),
    repeat(large_field_increment, 1, fun() -> ets:update_counter(Table, user, 1) end),
    repeat(large_field_update, 1, fun() -> ets:update_element(Table, user, {2, 7}) end).

two_cores(Size, Keys) ->
    Increments = 5000 * (get(row_ns) div 1000000) + 1,
    Table = ets:new(table, [set, public, {write_concurrency, true}]),
    refill(Table, Keys, fun(I) -> {I, 0} end),
    Incrementer = fun() -> increment(Table, Size, Increments) end,
    repeat(two_cores, 2 * Increments, fun() ->
        Started = [spawn_opt(Incrementer, [monitor, {scheduler, Core}]) || Core <- [1, 2]],
        [receive {'DOWN', Ref, _, _, Reason} -> normal = Reason end || {_, Ref} <- Started]
    end).

increment(_, _, 0) ->
    ok;
increment(Table, Size, Left) ->
    ets:update_counter(Table, Left rem Size, 1),
    increment(Table, Size, Left - 1).

%%% Behaviours

receive_any() ->
    receive Message -> Message end.

mailbox(Size, Ids, Server) ->
    Self = self(),
    repeat(receive_by_value, Size, fun() ->
        [Self ! {reply, I, I} || I <- Ids],
        times(20, fun() -> Self ! {reply, -1, 0}, receive {reply, -1, _} -> ok end end),
        times(Size, fun receive_any/0)
    end),
    repeat(monitor, Size, fun() ->
        [demonitor(Ref) || Ref <- [monitor(process, Server) || _ <- Ids]],
        gen_server:call(Server, hello, ?TIMEOUT_MS)
    end).

%% As Elixir's Task.async/1.
async(Result) ->
    Self = self(),
    Ref = make_ref(),
    {_, Monitor} = spawn_opt(fun() -> Self ! {Ref, Result} end, [link, monitor]),
    {Ref, Monitor}.

tasks(Size, Ids) ->
    repeat(task, 1, fun() ->
        {Ref, Monitor} = async(1),
        receive {Ref, _} -> demonitor(Monitor, [flush]) after ?TIMEOUT_MS -> exit(timeout) end
    end),
    repeat(task_each, Size, fun() -> [async(I) || I <- Ids], times(2 * Size, fun receive_any/0) end).

%% A call through a pool takes three steps, as in poolboy.
calls(Size, Ids, Server) ->
    repeat(pool_call, 1, fun() ->
        gen_server:call(Server, checkout, ?TIMEOUT_MS),
        gen_server:call(Server, 1, ?TIMEOUT_MS),
        gen_server:cast(Server, checkin)
    end),
    Send = fun(I, Set) -> gen_server:send_request(Server, I, I, Set) end,
    Receive = fun(_, Set) -> element(3, gen_server:check_response(receive_any(), Set, true)) end,
    repeat(requests, Size, fun() -> lists:foldl(Receive, lists:foldl(Send, gen_server:reqids_new(), Ids), Ids) end).

machines(Size, Ids) ->
    repeat(statem_postpone, Size, fun() -> machine_run(Ids, fun(_) -> job end, unlock) end),
    repeat(statem_timeouts, Size, fun() -> machine_run(Ids, fun(I) -> {arm, I} end, hello) end).

machine_run(Ids, Event, LastCall) ->
    {ok, Machine} = gen_statem:start(?MODULE, machine, []),
    [gen_statem:cast(Machine, Event(I)) || I <- Ids],
    gen_statem:call(Machine, LastCall),
    gen_statem:stop(Machine).

events(Size, Ids) ->
    {ok, Manager} = gen_event:start(),
    once(event_add, Size, each(Ids, fun(I) -> ok = gen_event:add_handler(Manager, {?MODULE, I}, 0) end)),
    repeat(event_notify, Size, fun() -> gen_event:sync_notify(Manager, hello) end),
    once(event_delete, Size, each(Ids, fun(I) -> gen_event:delete_handler(Manager, {?MODULE, I}, 0) end)).

supervisors(Size, Ids) ->
    {ok, Dynamic} = supervisor:start_link(?MODULE, {supervisor, simple_one_for_one}),
    Children = once(sup_start, Size, fun() -> [supervisor:start_child(Dynamic, []) || _ <- Ids] end),
    repeat(sup_list, Size, fun() -> supervisor:which_children(Dynamic) end),
    once(sup_terminate, Size, each(Children, fun({ok, Pid}) -> ok = supervisor:terminate_child(Dynamic, Pid) end)),
    {ok, Named} = supervisor:start_link(?MODULE, {supervisor, one_for_one}),
    once(sup_add_named, Size, each(Ids, fun(I) -> {ok, _} = supervisor:start_child(Named, child(I)) end)),
    once(sup_stop_named, Size, fun() -> gen_server:stop(Named) end).

child(Id) ->
    #{id => Id, start => {?MODULE, start_echo, []}}.

start_echo() ->
    gen_server:start_link(?MODULE, 0, []).

init(machine) -> {ok, locked, 0};
init({supervisor, Strategy}) -> {ok, {#{strategy => Strategy}, [(child(first))#{restart => temporary}]}};
init(State) -> {ok, State}.

handle_call(Request, _, State) -> {reply, Request, State}.

handle_cast(_, State) -> {noreply, State}.

handle_event(_, Count) -> {ok, Count + 1}.

callback_mode() -> handle_event_function.

handle_event({call, From}, unlock, _, Data) -> {next_state, unlocked, Data, {reply, From, hello}};
handle_event({call, From}, _, _, _) -> {keep_state_and_data, {reply, From, hello}};
handle_event(cast, {arm, Name}, _, _) -> {keep_state_and_data, {{timeout, Name}, ?TIMEOUT_MS, hello}};
handle_event(cast, _, locked, _) -> {keep_state_and_data, postpone};
handle_event(cast, _, unlocked, _) -> keep_state_and_data.

%%% Clusters

members_start(Size, Join) ->
    Self = self(),
    Member = fun() -> Join(), Self ! joined, receive stop -> ok end end,
    [begin Pid = spawn_link(Member), receive joined -> Pid end end || _ <- lists:seq(1, Size)].

members_stop(Pids) ->
    [begin Ref = monitor(process, Pid), Pid ! stop, receive {'DOWN', Ref, _, _, _} -> ok end end || Pid <- Pids].

groups(Size) ->
    pg:start(pg),
    Pids = once(pg_join, Size, fun() -> members_start(Size, fun() -> pg:join(<<"key">>, self()) end) end),
    repeat(pg_members, Size, fun() -> pg:get_members(<<"key">>) end),
    once(pg_exit, Size, fun() -> members_stop(Pids), pg:leave(other, self()) end).

global_names(Size) ->
    ok = global:sync(),
    global:unregister_name(other),
    Register = fun() -> yes = global:register_name(self(), self()) end,
    Pids = once(global_register, Size, fun() -> members_start(Size, Register) end),
    repeat(global_whereis, Size, each(Pids, fun(Pid) -> Pid = global:whereis_name(Pid) end)),
    once(global_exit, Size, fun() -> members_stop(Pids), global:unregister_name(other) end).

remote_calls(Size) ->
    Binary = binary:copy(<<0>>, Size),
    List = [{item, I, <<"text">>} || I <- lists:seq(1, Size div 20)],
    repeat(call_binary, 1, fun() -> sink_call(Binary) end),
    repeat(call_list, 1, fun() -> sink_call(List) end).

sink_call(Request) ->
    gen_server:call(?SINK, Request, ?TIMEOUT_MS).

sink_serve() ->
    register(sink, self()),
    io:format("ready~n"),
    sink_loop().

sink_loop() ->
    {'$gen_call', From, _} = receive_any(),
    gen_server:reply(From, 0),
    sink_loop().
