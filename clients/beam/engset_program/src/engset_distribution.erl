%% engset_distribution.erl - starts distribution in a VM that has no name, for engset_program's start_distribution.
%%
%% The VM only dials its own programs, so it listens at no port and needs no epmd. If no port mapper runs, the program
%% serves as one, at loopback. An epmd would outlive the VM, and hide later nodes of this host from other hosts.
-module(engset_distribution).
-export([start/1]).

-define(NAME_BYTES, 8).
-define(COOKIE_BYTES, 32).

%% Does nothing if the VM has a name. Host is a loopback address.
-spec start(string()) -> ok | {error, term()}.
start(Host) ->
    {Pid, Ref} = spawn_monitor(fun() -> exit({done, start_exclusively(Host)}) end),
    receive
        {'DOWN', Ref, process, Pid, {done, Result}} -> Result;
        {'DOWN', Ref, process, Pid, Reason} -> {error, Reason}
    end.

%% The registered name is a lock. Without it, a second caller could see the VM's name and read the previous cookie.
start_exclusively(Host) ->
    try register(?MODULE, self()) of
        true -> start_unless_alive(Host, is_alive())
    catch
        error:badarg ->
            Ref = monitor(process, ?MODULE),
            receive {'DOWN', Ref, process, _, _} -> start_exclusively(Host) end
    end.

start_unless_alive(_, true) ->
    ok;
start_unless_alive(Host, false) ->
    Name = list_to_atom("engset_vm_" ++ random_hex(?NAME_BYTES) ++ "@" ++ Host),
    Cookie = list_to_atom(random_hex(?COOKIE_BYTES)),
    case net_kernel:start(Name, #{name_domain => longnames, dist_listen => false}) of
        {ok, _} ->
            erlang:set_cookie(Cookie),
            ok;
        {error, Reason} ->
            {error, Reason}
    end.

%% The application crypto would make every release depend on OpenSSL.
random_hex(Count) ->
    {ok, File} = file:open("/dev/urandom", [read, raw, binary]),
    {ok, <<Bytes:Count/binary>>} = file:read(File, Count),
    ok = file:close(File),
    binary_to_list(binary:encode_hex(Bytes)).
