%% beam_load.erl - calls and kills the private child `c` of this VM, while the VM is in a cluster of three hosts.
%%
%% The environment has PROGRAM (beam_node.c), PEERS (the names of all VMs) and SECONDS. It prints one line,
%% "result CALLS FOREIGN FAILED KILLS NODEDOWNS", and the VM goes on. A call has failed only if no kill explains it.
-module(beam_load).
-export([main/0, init/1, options/0, run/0]).

-define(KILLS_MIN, 3).
-define(CALLS_PER_KILL, 100).

options() ->
    [{id, c}, {private, true}, {program, os:getenv("PROGRAM")}, {args, [atom_to_list(node())]}, {registered, boss},
     {start_timeout, 60000}].

%% For Erlang. An Elixir application has a supervisor of its own, and calls run/0.
main() ->
    {ok, _} = supervisor:start_link(?MODULE, []),
    run().

init([]) -> {ok, {#{intensity => 1000}, [engset_program:child_spec(options())]}}.

run() ->
    Peers = [list_to_atom(Name) || Name <- string:lexemes(os:getenv("PEERS"), " ")] -- [node()],
    ok = net_kernel:monitor_nodes(true),
    [await(fun() -> net_kernel:connect_node(Peer) end) || Peer <- Peers],
    ok = global:sync(),
    Until = erlang:monotonic_time(second) + list_to_integer(os:getenv("SECONDS")),
    {Answers, Kills} = rounds(Peers, Until, [], 0),
    Own = atom_to_binary(node()),
    {messages, Messages} = process_info(self(), messages),
    io:format("result ~b ~b ~b ~b ~b~n",
              [length(Answers), length([A || A <- Answers, is_binary(A), A =/= Own]), length([A || A <- Answers, A =:= failed]),
               Kills, length([Node || {nodedown, Node} <- Messages])]),
    timer:sleep(infinity).

rounds(Peers, Until, Answers, Kills) ->
    case Kills >= ?KILLS_MIN andalso erlang:monotonic_time(second) >= Until of
        true -> {Answers, Kills};
        false -> rounds(Peers, Until, play_round(Peers, Kills) ++ Answers, Kills + 1)
    end.

play_round(Peers, Number) ->
    Node = engset_program:node_name(c),
    Answers = [begin timer:sleep(5), call(Node, owner) end || _ <- lists:seq(1, ?CALLS_PER_KILL)],
    yes = global:re_register_name({node(), name}, self()),
    %% The name of another VM's child is not registered here.
    [failed = call(erpc:call(Peer, engset_program, node_name, [c]), owner) || Peer <- Peers],
    OsPid = call(Node, os_pid),
    "" = os:cmd(io_lib:format("kill -s ~s ~b", [element(1 + Number rem 2, {"KILL", "TERM"}), OsPid])),
    await(fun() -> not lists:member(call(Node, os_pid), [OsPid, failed]) end),
    Answers.

call(Node, Request) ->
    try gen_server:call({boss, Node}, Request, 60000) catch exit:_ -> failed end.

await(Condition) -> Condition() orelse begin timer:sleep(20), await(Condition) end.
