#!/usr/bin/env escript
%% observer.escript NODE PICTURE - opens each tab of the real observer for NODE, and the window of each of its processes.
%% Writes the tab Applications to the PNG file PICTURE. Needs a display; tests/cluster/erlang/erlang-tools provides one.
-mode(compile).

-define(FIRST_NODE_ID, 1001). % in the menu Nodes
-define(SAMPLES_MS, 3500). % a chart takes a sample each second, and computes with the last two

main([Name, Picture]) ->
    Node = list_to_atom(Name),
    {ok, _} = net_kernel:start(['observer@127.0.0.1', longnames]),
    pong = net_adm:ping(Node),
    ok = observer:start(),
    Observer = monitor(process, observer),
    {dictionary, Dictionary} = process_info(whereis(observer), dictionary),
    wx:set_env(proplists:get_value(wx_env, Dictionary)),
    State = tuple_to_list(wx_object_state()),
    [Frame] = [W || W = {wx_ref, _, wxFrame, _} <- State],
    [Tabs] = [W || W = {wx_ref, _, wxNotebook, _} <- State],
    [Nodes] = [L || L = [_ | _] <- State, lists:member(Node, L)],
    Id = ?FIRST_NODE_ID + length(lists:takewhile(fun(N) -> N =/= Node end, Nodes)),
    observer ! {wx, Id, Frame, [], {wxCommand, command_menu_selected, "", 0, 0}},
    [open_tab(Tabs, Tab, Frame, Picture, Observer) || Tab <- lists:seq(0, wxNotebook:getPageCount(Tabs) - 1)],
    Processes = [P || P <- rpc:call(Node, erlang, processes, []), rpc:call(Node, erlang, is_process_alive, [P])],
    [open_window(Frame, Process) || Process <- Processes],
    Node = observer_wx:get_active_node(),
    ok = observer:stop(),
    io:format("observer: the windows of ~b processes~n", [length(Processes)]).

wx_object_state() ->
    case sys:get_state(observer) of
        [_Name, State | _] -> State;
        State -> State
    end.

open_tab(Tabs, Tab, Frame, Picture, Observer) ->
    Title = wxNotebook:getPageText(Tabs, Tab),
    wxNotebook:setSelection(Tabs, Tab),
    receive
        {'DOWN', Observer, _, _, Reason} -> exit({tab, Title, Reason})
    after ?SAMPLES_MS ->
        io:format("observer: the tab ~ts~n", [Title])
    end,
    Title =:= "Applications" andalso save_picture(Frame, Picture).

save_picture(Frame, Picture) ->
    {X, Y, Width, Height} = wxWindow:getScreenRect(Frame),
    Bitmap = wxBitmap:new(Width, Height),
    Memory = wxMemoryDC:new(Bitmap),
    true = wxDC:blit(Memory, {0, 0}, {Width, Height}, wxScreenDC:new(), {X, Y}),
    wxMemoryDC:destroy(Memory),
    true = wxImage:saveFile(wxBitmap:convertToImage(Bitmap), Picture).

%% The window asks for all its pages when it opens. The process must not get a message that it does not take.
open_window(Frame, Process) ->
    Window = {wx_ref, _, wxFrame, _} = observer_procinfo:start(Process, Frame, self()),
    {message_queue_len, 0} = rpc:call(node(Process), erlang, process_info, [Process, message_queue_len]),
    wx_object:stop(Window).
