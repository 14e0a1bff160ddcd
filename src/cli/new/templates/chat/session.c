/* session.c - one server on each node, which sends `logged_out` to the sockets of a deleted session,
 * and passes the news of a room on to the sockets.
 *
 *   {logged_out, Token}   from a logout on any node, after it has deleted the session
 *   {check, Token}        from a new socket, after it has joined the session's group. So if a logout races a
 *                         join, either the logout finds the socket or the check finds no session
 *   check                 from a timer, for all sessions: a partition or a crash may lose the other two
 *   {new_room, Name}      from a room on any node, after its first message */
#include "chat.h"

enum { CHECK_MS = 30000, BATCH_TOKENS = 200 };

typedef struct {
    es_ref timer;
} session_state;

/* Checks up to BATCH_TOKENS of a list that is not empty, and removes them from it. */
static es_err session_check_batch(es_term *tokens)
{
    char values[BATCH_TOKENS * sizeof ",($999)"] = "";
    size_t size = 0;
    es_builder *batch = es_builder_new();
    es_build_list(batch);
    for (int count = 1; count <= BATCH_TOKENS; count++) {
        es_term token;
        if (!es_get_cons(*tokens, &token, tokens))
            break;
        es_build(batch, token);
        size += (size_t)snprintf(values + size, sizeof values - size, "%s($%d)", size ? "," : "", count);
    }
    es_build_end(batch);
    const es_term parameters = es_builder_finish(batch);

    char sql[2 * sizeof values];
    snprintf(sql, sizeof sql,
             "SELECT column1 AS token FROM (VALUES %s) AS batch"
             " WHERE NOT EXISTS (SELECT 1 FROM sessions WHERE sessions.token = column1)",
             values);
    es_term rows = es_nil();
    const es_err error = database_run(sql, parameters, &rows);
    for (es_term row, token, rest = rows; es_get_cons(rest, &row, &rest);)
        if (es_match(row, ES_MAP("token", &token)))
            es_registry_send(sessions, token, logged_out);
    es_drop(rows);
    es_drop(parameters);
    return error;
}

static void session_check(es_term tokens)
{
    es_err error = ES_OK;
    while (error == ES_OK && !es_match(tokens, ES_NIL))
        error = session_check_batch(&tokens);
}

static es_answer session_init(session_state *self, es_term args)
{
    es_must(es_pg_join(es_am_pg, sessions, es_self()));
    self->timer = es_send_after(CHECK_MS, es_self(), check);
    return es_ok();
}

static es_answer session_info(session_state *self, es_term message)
{
    es_term token, tokens;
    if (es_match(message, ES_TUPLE(logged_out, &token))) {
        es_registry_send(sessions, token, logged_out);
    } else if (es_match(message, ES_TUPLE(new_room, ES_ANY))) {
        es_registry_send(rooms, new_room, message);
    } else if (es_match(message, ES_TUPLE(check, &token))) {
        session_check(es_lend(ES_LIST(token)));
    } else if (es_match(message, check)) {
        es_cancel_timer(self->timer); /* other code may ask for a check too */
        es_must(es_registry_all_keys(sessions, &tokens));
        session_check(tokens);
        es_drop(tokens);
        self->timer = es_send_after(CHECK_MS, es_self(), check);
    } else {
        return es_unknown(message);
    }
    return es_ok();
}

ES_SERVER(session_server, session_state, .init = session_init, .info = session_info);
