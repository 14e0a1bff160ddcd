%% contract_examples_test.erl - the proxies of ../contract/examples/steps.h in Erlang: the module of each example contract receives
%% and sends each message, as a client and as a server.
-module(contract_examples_test).
-export([tests/0]).

tests() -> [{each_message_of_each_example_passes_erlang, "", fun each_message_of_each_example_passes_erlang/1}].

each_message_of_each_example_passes_erlang(N) ->
    Proxies = spawn_link(fun() -> proxies([]) end),
    ok = rpc:call(N, contract_examples_node, steps, [Proxies]),
    %% against_erlang.py compiles the modules that are named here.
    [block_device, bulk_copy, commit, door, file_service, journal, key_exchange, lease, name_service, pop3, readable_journal,
     sip_dialogue, smtp, tcp, teller, tpm, visitor] = gen_server:call(Proxies, stop, infinity).

proxies(Modules) ->
    receive
        {'$gen_call', From, {Caller, Name, _}} ->
            Module = binary_to_atom(Name),
            gen_server:reply(From, spawn_link(fun() -> proxy(Module, Caller) end)),
            proxies([Module | Modules]);
        {'$gen_call', From, stop} -> gen_server:reply(From, lists:usort(Modules))
    end.

proxy(Module, Caller) ->
    {ok, Server} = receive {'$gen_call', From, Request} -> Module:accept(From, Request) end,
    {ok, Client} = Module:open(Caller, infinity),
    pass_on(Module, Server, Client).

%% The module waits for one conversation only, so the two take turns.
pass_on(_, over, over) -> ok;
pass_on(Module, In, Out) ->
    case Module:recv(In, 1) of
        {nothing, In} -> pass_on(Module, Out, In); % with another state it is the message Nothing of lease
        {{peer_gone, normal}, over} -> ok;
        {Message, Next} ->
            [Name | Arguments] = if is_atom(Message) -> [Message]; true -> tuple_to_list(Message) end,
            pass_on(Module, apply(Module, list_to_atom("send_" ++ atom_to_list(Name)), [Out | Arguments]), Next)
    end.
