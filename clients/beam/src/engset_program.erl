%% engset_program.erl - runs a C program as a node beside this one, below a supervisor.
%%
%%     children = [{:engset_program, program: "priv/calculator", name: :"calculator@127.0.0.1"}]    # Elixir
%%     supervisor:start_child(Sup, engset_program:child_spec(#{program => "priv/calculator"}))      % Erlang
%%
%% The program is written with Engset. When start_link/1 returns, its servers can be called: GenServer.call({:counter,
%% :"calculator@127.0.0.1"}, ...). If it crashes, this process ends with {exit_status, N}, and the supervisor starts both
%% again. It ends when this process ends, also when the whole VM is killed. What it prints goes to the logger.
-module(engset_program).
-behaviour(gen_server).
-export([start_link/1, child_spec/1, node_name/1]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2, terminate/2]).

-define(START_MS, 10000).
-define(END_MS, 5000).

%% Options, a map or a property list:
%%   program        the path of the program
%%   name           the name of its node; by default that of the program's file, on the host of this node
%%   args, env      its arguments, and variables for its environment: [{"NAME", "value"}]
%%   registered     a name that must be registered there before it counts as started
%%   start_timeout  in milliseconds; by default 10,000
%% Errors: {exit_status, N}; epipe, if the program has ended before it got its name; {not_started, Node} after the time.
start_link(Options) ->
    gen_server:start_link(?MODULE, options(Options), []).

child_spec(Options) ->
    #{id => {?MODULE, node_name(Options)}, start => {?MODULE, start_link, [Options]}, shutdown => ?END_MS + 1000}.

%% The name of the program's node.
node_name(Options) ->
    case options(Options) of
        #{name := Name} -> Name;
        #{program := Program} ->
            [_, Host] = string:split(atom_to_list(node()), "@"),
            list_to_atom(filename:rootname(filename:basename(to_list(Program))) ++ "@" ++ Host)
    end.

options(Options) when is_map(Options) -> Options;
options(Options) -> maps:from_list(Options).

to_list(Text) -> unicode:characters_to_list(Text).

%% ---- the process ----

init(Options = #{program := Program}) ->
    process_flag(trap_exit, true),
    Node = node_name(Options),
    Port = open_port({spawn_executable, to_list(Program)},
                     [{args, maps:get(args, Options, [])},
                      {env, [{"ENGSET_NODE", "stdin"} | maps:get(env, Options, [])]},
                      exit_status, use_stdio, stderr_to_stdout, {line, 4096}, binary]),
    %% Not as arguments or in the environment, which other users of the machine can read. port_command/2 would fail
    %% if the program has ended already.
    Port ! {self(), {command, io_lib:format("~s ~s~n", [Node, erlang:get_cookie()])}},
    State = #{port => Port, node => Node, line => <<>>},
    wait_until_started(State, maps:get(registered, Options, net_kernel),
                       erlang:monotonic_time(millisecond) + maps:get(start_timeout, Options, ?START_MS)).

wait_until_started(State = #{port := Port, node := Node}, Registered, Until) ->
    receive
        {Port, {data, Data}} -> wait_until_started(log(Data, State), Registered, Until);
        {Port, {exit_status, Status}} -> {stop, {exit_status, Status}};
        {'EXIT', Port, Reason} -> {stop, Reason}
    after 20 ->
        case net_adm:ping(Node) =:= pong andalso is_registered(Registered, Node) of
            true -> {ok, State};
            false ->
                case erlang:monotonic_time(millisecond) < Until of
                    true -> wait_until_started(State, Registered, Until);
                    false -> {stop, {not_started, Node}}
                end
        end
    end.

%% The node answers the monitor of a free name before the ping.
is_registered(Name, Node) ->
    Ref = monitor(process, {Name, Node}),
    Answer = net_adm:ping(Node),
    demonitor(Ref, [flush, info]) andalso Answer =:= pong.

handle_call(node, _From, State = #{node := Node}) -> {reply, Node, State};
handle_call(_, _, State) -> {noreply, State}.

handle_cast(_, State) -> {noreply, State}.

handle_info({Port, {data, Data}}, State = #{port := Port}) -> {noreply, log(Data, State)};
handle_info({Port, {exit_status, Status}}, State = #{port := Port}) -> {stop, {exit_status, Status}, State#{port := none}};
handle_info(_, State) -> {noreply, State}.

%% The program gets the end of its standard input, and ends in order. Its name is free when this returns.
terminate(_, #{port := none}) -> ok;
terminate(_, #{port := Port, node := Node}) ->
    erlang:monitor_node(Node, true),
    catch port_close(Port),
    receive {nodedown, Node} -> ok after ?END_MS -> ok end.

log({noeol, Part}, State = #{line := Line}) -> State#{line := <<Line/binary, Part/binary>>};
log({eol, Part}, State = #{line := Line, node := Node}) ->
    logger:notice("~ts: ~ts", [Node, <<Line/binary, Part/binary>>]),
    State#{line := <<>>}.
