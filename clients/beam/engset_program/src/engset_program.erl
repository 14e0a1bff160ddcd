%% engset_program.erl - runs a C program as a node beside this one, below a supervisor.
%%
%%     children = [{:engset_program, id: :calculator, program: "priv/calculator", private: true}]    # Elixir
%%     engset_program:child_spec(#{id => calculator, program => "priv/calculator", private => true})  % Erlang
%%
%% The program is written with Engset. When start_link/1 returns, its servers can be called at the node that
%% node_name/1 returns. This process ends with {exit_status, N} if the program ends, and with {nodedown, Node} if
%% its node is lost; without `private` it first tries to connect again. The program ends when this process ends,
%% also when the whole VM is killed. What it prints goes to the logger. Engset's src/cluster/node/join.c describes what the
%% two tell each other.
-module(engset_program).
-behaviour(gen_server).
-export([start_link/1, child_spec/1, node_name/1]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2, terminate/2]).

-define(START_MS, 10000).
-define(SHUTDOWN_MS, 5000).
-define(RECONNECT_MS, 2000).
-define(POLL_MS, 20).
-define(STATUS_MS, 2000). % how long the exit status may come after the end of the connection, or after SIGKILL
-define(FRAME, "\036engset\036").
-define(FRAME_NEWLINE, 8#37).
-define(STOP, 4).
-define(LEVELS, {emergency, alert, critical, error, warning, notice, info, debug}).

%% Options, a map or a property list:
%%   program        the path of the program
%%   private        true: the node belongs to this VM. It is hidden, listens at loopback, and gets a name of its own
%%   id             the id of the child; two private children of one VM need two ids, or programs of two names
%%   name           without `private`: the name of its node; by default that of the program's file, on this node's host
%%   args, env      its arguments, and variables for its environment: [{"NAME", "value"}]
%%   registered     a name that must be registered there before it counts as started
%%   start_timeout  in milliseconds; by default 10,000
%%   shutdown       the milliseconds from SIGTERM to SIGKILL, or infinity; by default 5,000
%%   start_distribution
%%                  true: if this VM has no name, it gets a random name and cookie. It listens at no port. Call
%%                  node_name/1 only afterwards. Needs OTP 25.1, and engset_distribution.erl
%% Errors:
%%   {bad_option, Text}, {bad_name, Text}, {not_distributed, Text}, {tls_distribution, Text}: no program was started
%%   {not_joined, Text}: the program cannot join, as when its name is taken
%%   {exit_status, N}; epipe, if the program has ended before it got its name; {not_started, Node} after the time.
start_link(Given) ->
    Options = options(Given),
    try check(Options) of
        ok -> gen_server:start_link(?MODULE, Options, [])
    catch
        throw:{Cause, Format, Values} -> {error, {Cause, unicode:characters_to_binary(io_lib:format(Format, Values))}}
    end.

child_spec(Given) ->
    Options = options(Given),
    Shutdown = case shutdown_ms(Options) of
                   Ms when is_integer(Ms), Ms >= 0 -> Ms + 2 * ?STATUS_MS + 1000;
                   _ -> infinity
               end,
    #{id => id(Options), start => {?MODULE, start_link, [Given]}, shutdown => Shutdown}.

%% The name of the program's node, from the options, or from the option id of a private child if that is an
%% atom. That of a private child
%% stays the same as long as this VM runs under its name.
node_name(Id) when is_atom(Id) ->
    private_name(Id);
node_name(Given) ->
    case options(Given) of
        Options = #{private := true} -> private_name(id(Options));
        #{name := Name} -> Name;
        #{program := Program} -> list_to_atom(base_name(Program) ++ "@" ++ host(node()))
    end.

%% ---- options and names ----

options(Options) when is_map(Options) -> Options;
options(Options) -> maps:from_list(Options).

shutdown_ms(Options) -> maps:get(shutdown, Options, ?SHUTDOWN_MS).

id(#{id := Id}) -> Id;
id(#{private := true, program := Program}) -> {?MODULE, list_to_atom(base_name(Program))};
id(Options) -> {?MODULE, node_name(Options)}.

to_list(Text) -> unicode:characters_to_list(Text).

base_name(Program) -> filename:rootname(filename:basename(to_list(Program))).

host(Node) -> lists:last(string:split(atom_to_list(Node), "@")).

%% A pid of the program may reach another host, where its loopback address means that host. So no two VMs may make
%% the same name. With the OS pid, a program that is still ending does not block that of the next VM.
private_name(Id) ->
    list_to_atom(label(Id) ++ "_" ++ hash(Id) ++ "@" ++ loopback_host(has_long_names())).

hash(Term) ->
    <<Hash:64, _/binary>> = erlang:md5(term_to_binary({node(), os:getpid(), Term})),
    string:lowercase(integer_to_list(Hash, 36)).

label({?MODULE, Name}) -> label(Name);
label(Id) when is_atom(Id) -> [C || C <- lists:sublist(atom_to_list(Id), 64), is_name_character(C)];
label(_) -> "engset".

is_name_character(C) ->
    (C >= $a andalso C =< $z) orelse (C >= $A andalso C =< $Z) orelse (C >= $0 andalso C =< $9) orelse
        C =:= $_ orelse C =:= $-.

loopback_host(HasLongNames) ->
    case {uses_protocol("inet6"), HasLongNames} of
        {true, _} -> "::1";
        {false, true} -> "127.0.0.1";
        {false, false} -> "localhost"
    end.

has_long_names() -> net_kernel:longnames() =:= true.

uses_protocol(Part) ->
    case init:get_argument(proto_dist) of
        {ok, Lists} -> lists:any(fun(Name) -> string:find(Name, Part) =/= nomatch end, lists:append(Lists));
        error -> false
    end.

%% ---- what is refused before a program starts ----

require(true, _, _, _) -> ok;
require(false, Cause, Format, Values) -> throw({Cause, Format, Values}).

check(Options) ->
    Private = maps:get(private, Options, false),
    Shutdown = shutdown_ms(Options),
    StartsDistribution = maps:get(start_distribution, Options, false),
    require(is_map_key(program, Options), bad_option, "the option program is missing", []),
    require(is_boolean(Private), bad_option, "private must be true or false", []),
    require(not (Private andalso is_map_key(name, Options)), bad_option,
            "a private child gets its name from node_name/1: remove the option name", []),
    require(Shutdown =:= infinity orelse (is_integer(Shutdown) andalso Shutdown >= 0), bad_option,
            "shutdown must be a number of milliseconds, or infinity", []),
    Timeout = maps:get(start_timeout, Options, infinity),
    require(Timeout =:= infinity orelse is_integer(Timeout), bad_option, "start_timeout must be a number of milliseconds", []),
    require(is_atom(maps:get(registered, Options, none)), bad_option, "registered must be an atom", []),
    require(is_list_of(fun is_text/1, maps:get(args, Options, [])), bad_option, "args must be a list of strings", []),
    require(is_list_of(fun is_variable/1, maps:get(env, Options, [])), bad_option, "env must be a list of {Name, Value}, both strings", []),
    require(is_boolean(StartsDistribution), bad_option, "start_distribution must be true or false", []),
    require(is_alive() orelse StartsDistribution, not_distributed,
            "this VM has no name: start it with --sname or --name (erl: -sname, -name), or set start_distribution to true", []),
    require(not uses_protocol("tls"), tls_distribution,
            "this VM connects only by TLS, and its child has no certificate: "
            "run the program as a node of its own, with es_tls_node_join()", []),
    StartsDistribution andalso start_distribution(),
    check_name(node_name(Options)),
    Known = [program, private, id, name, args, env, registered, start_timeout, shutdown, start_distribution],
    [logger:warning("engset_program: the option ~tp is unknown, and has no effect", [Key])
     || Key <- maps:keys(Options) -- Known],
    Private orelse is_loopback(host(node())) orelse warn_once(node_name(Options)),
    ok.

start_distribution() ->
    Result = engset_distribution:start(loopback_host(true)),
    require(Result =:= ok, not_distributed,
            "distribution does not start: ~0tP. Erlang must be able to read or create ~~/.erlang.cookie, with mode 400",
            [Result, 20]).

is_list_of(Is, List) -> is_list(List) andalso lists:all(Is, List).

is_text(Text) -> is_binary(Text) orelse is_list(Text).

is_variable({Name, Value}) -> is_text(Name) andalso (Value =:= false orelse is_text(Value));
is_variable(_) -> false.

check_name(Node) ->
    require(is_atom(Node), bad_name, "the name ~tp is not an atom", [Node]),
    {Name, Rest} = lists:splitwith(fun is_name_character/1, atom_to_list(Node)),
    require(Name =/= "" andalso lists:prefix("@", Rest) andalso Rest =/= "@", bad_name,
            "~ts is not of the form name@host, where name has letters, digits, - and _", [Node]),
    require(Node =/= node(), bad_name, "~ts is the name of this VM: set private to true", [Node]),
    HasDot = lists:member($., Rest),
    require(HasDot =:= has_long_names() orelse (not HasDot andalso lists:member($:, Rest)), bad_name,
            "~ts cannot reach ~ts, since one name is long and the other is short: set private to true", [node(), Node]).

is_loopback(Host) ->
    case inet:parse_strict_address(Host) of
        {ok, {127, _, _, _}} -> true;
        {ok, Address} -> Address =:= {0, 0, 0, 0, 0, 0, 0, 1};
        {error, _} -> Host =:= "localhost"
    end.

warn_once(Node) ->
    persistent_term:get({?MODULE, warned, Node}, false) orelse
        begin
            persistent_term:put({?MODULE, warned, Node}, true),
            logger:warning("engset_program: ~ts is not private, and ~ts is not at loopback: in a cluster of several "
                           "hosts, calls may reach another host's program, and nodes may lose each other. "
                           "Set private to true", [Node, node()])
        end.

%% ---- the process ----

init(Options = #{program := Program}) ->
    process_flag(trap_exit, true),
    Node = node_name(Options),
    Token = hash(make_ref()) ++ lists:append([" private" || maps:get(private, Options, false)]),
    Env = [{to_list(Name), Value =/= false andalso to_list(Value)} || {Name, Value} <- maps:get(env, Options, [])],
    Port = open_port({spawn_executable, to_list(Program)},
                     [{args, maps:get(args, Options, [])},
                      {env, [{"ENGSET_NODE", "stdin"}, {"ENGSET_CHILD", Token} | Env]},
                      exit_status, use_stdio, stderr_to_stdout, {line, 4096}, binary]),
    OsPid = erlang:port_info(Port, os_pid),
    %% Not as arguments or in the environment, which other users of the machine can read. port_command/2 would fail
    %% if the program has ended already.
    Port ! {self(), {command, io_lib:format("~s ~s~n", [Node, erlang:get_cookie(Node)])}},
    State = #{port => Port, os_pid => OsPid, node => Node, token => list_to_binary(Token), options => Options, line => <<>>},
    case await_start(State) of
        {ok, Started} -> {ok, Started};
        {stop, Reason, Failed} ->
            signal(Failed, "TERM"),
            await_end(Failed),
            end_group(Failed),
            {stop, Reason}
    end.

await_start(State = #{options := Options, node := Node}) ->
    await_start(State, {not_started, Node}, deadline(maps:get(start_timeout, Options, ?START_MS))).

%% `Late` is the reason if the time runs out.
await_start(State = #{port := Port, node := Node}, Late, Until) ->
    case next_event(State, deadline(?POLL_MS)) of
        {{ended, Reason}, Next} -> {stop, Reason, Next};
        {{not_joined, Text}, Next} -> {stop, {not_joined, Text}, Next};
        {{not_joined_yet, Text}, Next} -> await_start(Next, {not_joined, Text}, Until);
        {joins_again, Next} -> await_start(Next, {not_started, Node}, Until);
        {timeout, Next} ->
            case {is_started(Next, Until), left_ms(Until)} of
                {true, _} -> monitor_node(Node, true), {ok, Next};
                {false, 0} -> {stop, Late, Next};
                {false, _} ->
                    receive {'EXIT', From, Reason} when From =/= Port -> {stop, Reason, Next}
                    after 0 -> await_start(Next, Late, Until)
                    end
            end
    end.

%% Another program may have the name, so the node must know the token. It answers the monitor of a free name
%% before the call.
is_started(#{node := Node, token := Token, options := Options}, Until) ->
    net_kernel:connect_node(Node) =:= true andalso
        begin
            Ref = monitor(process, {maps:get(registered, Options, net_kernel), Node}),
            Answer = try gen_server:call({node_environment, Node}, token, left_ms(Until)) catch exit:_ -> none end,
            demonitor(Ref, [flush, info]) andalso Answer =:= Token
        end.

handle_call(node, _From, State = #{node := Node}) -> {reply, Node, State};
handle_call(_, _, State) -> {noreply, State}.

handle_cast(_, State) -> {noreply, State}.

handle_info({nodedown, Node}, State = #{node := Node}) ->
    case next_event(State, deadline(?STATUS_MS)) of
        {timeout, Next} -> reconnect(Next);
        {{not_joined_yet, _}, Next} -> handle_info({nodedown, Node}, Next);
        Event -> act(Event)
    end;
handle_info(Message, State) ->
    act(event(Message, State)).

%% `global` disconnects a visible node that another host cannot reach. A restart would only repeat that.
reconnect(State = #{node := Node, options := #{private := true}}) ->
    {stop, {nodedown, Node}, State};
reconnect(State = #{node := Node}) ->
    go_on(await_start(State, {nodedown, Node}, deadline(?RECONNECT_MS))).

go_on({ok, State}) -> {noreply, State};
go_on(Stop) -> Stop.

act({none, State}) ->
    {noreply, State};
act({{ended, Reason}, State}) ->
    {stop, Reason, State};
act({{not_joined_yet, _}, State}) -> % written before the start, and read after it
    {noreply, State};
act({{not_joined, Text}, State}) ->
    {stop, {not_joined, Text}, State};
act({joins_again, State = #{node := Node}}) ->
    monitor_node(Node, false),
    receive {nodedown, Node} -> ok after 0 -> ok end,
    go_on(await_start(State)).

%% The program sends itself SIGTERM, so the signal reaches it also behind a script. Its name is free when this
%% returns.
terminate(_, State = #{port := none}) -> end_group(State);
terminate(_, State = #{port := Port}) ->
    Port ! {self(), {command, [?STOP]}},
    await_end(State),
    end_group(State).

%% The programs that a private child has started end with it.
end_group(State = #{options := #{private := true}}) -> signal(State, "KILL");
end_group(_) -> ok.

await_end(State = #{options := Options, node := Node}) ->
    has_ended(State, deadline(shutdown_ms(Options))) orelse
        begin
            logger:warning("engset_program: ~ts has not ended in ~p ms, and is killed", [Node, shutdown_ms(Options)]),
            signal(State, "KILL"),
            has_ended(State, deadline(?STATUS_MS))
        end.

has_ended(#{port := none}, _) -> true;
has_ended(State, Until) ->
    case next_event(State, Until) of
        {timeout, _} -> false;
        {_, Next} -> has_ended(Next, Until)
    end.

%% The VM gives each program a process group of its own.
signal(#{os_pid := {os_pid, Pid}}, Name) -> os:cmd(io_lib:format("kill -s ~s -- -~b", [Name, Pid]));
signal(_, _) -> ended.

deadline(infinity) -> infinity;
deadline(Ms) -> erlang:monotonic_time(millisecond) + Ms.

left_ms(infinity) -> infinity;
left_ms(Until) -> max(0, Until - erlang:monotonic_time(millisecond)).

%% ---- what the program writes ----

%% Logs its output until it reports something else, or the time is over.
next_event(State = #{port := Port}, Until) ->
    Event = receive
                Message = {Port, _} -> event(Message, State);
                Message = {'EXIT', Port, _} -> event(Message, State)
            after left_ms(Until) -> {timeout, State}
            end,
    case {Event, left_ms(Until)} of
        {{none, Next}, 0} -> {timeout, Next};
        {{none, Next}, _} -> next_event(Next, Until);
        _ -> Event
    end.

event({Port, {exit_status, Status}}, State = #{port := Port}) ->
    {_, Rest} = next_event(State, deadline(?STATUS_MS)), % a last line without its end comes after the status
    {{ended, {exit_status, Status}}, flush(Rest#{port := none})};
event({'EXIT', Port, Reason}, State = #{port := Port}) ->
    {{ended, Reason}, flush(State#{port := none})};
event({Port, {data, {noeol, Part}}}, State = #{port := Port, line := Line}) ->
    {none, State#{line := <<Line/binary, Part/binary>>}};
event({Port, {data, {eol, Part}}}, State = #{port := Port, line := Line, node := Node}) ->
    {line(binary:split(<<Line/binary, Part/binary>>, <<?FRAME>>), Node), State#{line := <<>>}};
event(_, State) ->
    {none, State}.

flush(State = #{line := <<>>}) -> State;
flush(State = #{line := Line, node := Node}) -> log(notice, Node, Line), State#{line := <<>>}.

%% A frame may follow text that has no line end.
line([Text], Node) -> log(notice, Node, Text);
line([<<>>, Frame], Node) -> frame(Frame, Node);
line([Text, Frame], Node) -> log(notice, Node, Text), frame(Frame, Node).

frame(<<Digit, Text/binary>>, Node) when Digit >= $0, Digit =< $7 ->
    log(element(Digit - $0 + 1, ?LEVELS), Node, binary:replace(without_time(Text), <<?FRAME_NEWLINE>>, <<$\n>>, [global]));
frame(<<$A>>, _) -> joins_again;
frame(<<$F, Text/binary>>, _) -> {not_joined, Text};
frame(<<$W, Text/binary>>, _) -> {not_joined_yet, Text};
frame(Text, Node) -> log(notice, Node, Text).

%% The logger adds a time and a level of its own.
without_time(<<_:16, $:, _:16, $:, _:16, $., _:24, $\s, _:24, $\s, Text/binary>>) -> Text;
without_time(Text) -> Text.

log(Level, Node, Text) ->
    logger:log(Level, "~ts: ~ts", [Node, Text]),
    none.
