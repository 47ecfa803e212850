%% Serves the keys of a table of Mnesia, one request at a time. An add counts after `sync_log`. A failure of Mnesia ends the server.
-module(serve).
-export([main/0]).

main() ->
    _ = mnesia:create_schema([node()]),
    ok = mnesia:start(),
    case mnesia:create_table(s, [{disc_copies, [node()]}]) of
        {atomic, ok} -> ok;
        {aborted, {already_exists, s}} -> ok
    end,
    ok = mnesia:wait_for_tables([s], infinity),
    {ok, Listener} = gen_tcp:listen(7000, [binary, {packet, line}, {active, false}, {reuseaddr, true}, {backlog, 50}]),
    serve(Listener).

serve(Listener) ->
    {ok, Client} = gen_tcp:accept(Listener),
    case gen_tcp:recv(Client, 0, 300) of
        {ok, Line} -> gen_tcp:send(Client, [json:encode(#{type => ok, value => answer(json:decode(Line))}), $\n]);
        {error, _} -> ok
    end,
    gen_tcp:close(Client),
    serve(Listener).

answer(#{<<"f">> := <<"add">>, <<"value">> := Value}) ->
    {atomic, ok} = mnesia:sync_transaction(fun() -> mnesia:write({s, Value, true}) end),
    ok = mnesia:sync_log(),
    null;
answer(#{<<"f">> := <<"read">>}) ->
    mnesia:dirty_all_keys(s).
