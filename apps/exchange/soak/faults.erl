%% faults.erl - the Erlang node of the soak. It tells the exchanges where the called telephone is, injects faults
%% into them (node.c), and reads their figures.
%%
%% It reads one term a line from its standard input, answers each with one line, and ends with the input:
%%
%%   {faults, Crashes, SupervisorMs, ConnectionMs, RepeatMs}   begins: crashes a second, and the pauses between the other faults
%%   calm                                                      ends the faults
%%   {figures, Node}                                           {Calls, Processes, Timers, Atoms, KnownNodes}
-module(faults).
-export([main/1]).

-define(LOOPBACK, 16#7f000001).
-define(ASK_MS, 60000).

main([CalleePort | Names]) ->
    register(registrar, spawn_link(fun() -> registrar(list_to_integer(CalleePort)) end)),
    serve([list_to_atom(Name) || Name <- Names], []).

%% An exchange asks the registrars of all nodes for their telephones: see neighbours.c.
registrar(Port) ->
    Contact = iolist_to_binary(io_lib:format("sip:bob@127.0.0.1:~b", [Port])),
    receive
        share -> [{registrar, Node} ! {telephone, <<"bob">>, ?LOOPBACK, Port, Contact, 7200000} || Node <- nodes()];
        _ -> ok
    end,
    registrar(Port).

serve(Nodes, Injectors) ->
    case io:read("") of
        {ok, {faults, Crashes, SupervisorMs, ConnectionMs, RepeatMs}} ->
            answer(ok),
            serve(Nodes, inject(Nodes, Crashes, SupervisorMs, ConnectionMs, RepeatMs));
        {ok, calm} ->
            [exit(Injector, kill) || Injector <- Injectors],
            answer(ok),
            serve(Nodes, []);
        {ok, {figures, Node}} ->
            answer(catch figures(Node)),
            serve(Nodes, Injectors);
        _ ->
            halt()
    end.

answer(Term) ->
    io:format("answer ~w~n", [Term]).

%% Fails while the exchange does not know the called telephone.
figures(Node) ->
    {_, _, _} = gen_server:call({registrar, Node}, {find, <<"bob">>}, ?ASK_MS),
    {Calls, Processes, Timers} = erpc:call(Node, soak, figures, [], ?ASK_MS),
    {Calls, Processes, Timers, erpc:call(Node, erlang, system_info, [atom_count], ?ASK_MS),
     length(erpc:call(Node, erlang, nodes, [], ?ASK_MS))}.

%% A node lists all its calls to choose victims, and no call begins or ends meanwhile. So it chooses many at once.
inject([One, Two] = Nodes, Crashes, SupervisorMs, ConnectionMs, RepeatMs) ->
    [in_turn(SupervisorMs, [{Node, crash, [max(1, Crashes * SupervisorMs div 1000), 2 * SupervisorMs]} || Node <- Nodes]),
     in_turn(SupervisorMs, [{Node, kill, [Kind]} || Kind <- [partition, front, farewells], Node <- Nodes]),
     in_turn(RepeatMs, [{Node, crash_repeatedly, []} || Node <- Nodes]),
     in_turn(ConnectionMs, [{One, cut, [Two]}, {One, cut, [node()]}, {Two, cut, [node()]}])].

%% A fault for a node that cannot be reached is left out.
in_turn(PauseMs, Faults) ->
    spawn(fun() -> in_turn(PauseMs, Faults, erlang:monotonic_time(millisecond)) end).

in_turn(PauseMs, [{Node, Function, Arguments} = Fault | Others], AtMs) ->
    erpc:cast(Node, soak, Function, Arguments),
    erlang:send_after(AtMs + PauseMs, self(), next, [{abs, true}]),
    receive next -> in_turn(PauseMs, Others ++ [Fault], AtMs + PauseMs) end.
