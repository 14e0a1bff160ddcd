/* room.c - the server of one room on one node: stores its messages, and sends them to the node's sockets.
 *
 * The database numbers the messages, and a room sends only what it has read from there. So all nodes send the
 * same order, and a room that crashes loses nothing. Its sockets restart it.
 *
 *   it receives                    and sends
 *   {fetch, Socket, After}         {page, Messages, HasMore} or `unavailable`
 *   {store, Socket, Token, Text}   {stored, Boolean}, and {changed, Number} to this room on all nodes; for a
 *                                  room's first message also {new_room, Name} to all session servers
 *   {changed, Number}, check       {push, Room, Messages} to all its sockets, if there are new messages
 *
 * Messages is a list of {Number, Json}. Pushes continue where a page without HasMore ends. The requests are
 * not calls, because a call that waits for the database would count as a hang of a version on trial. */
#include "chat.h"

/* A node may crash between a commit and its `changed`, so a room also reads the database periodically. */
enum { CHECK_MS = 5000 };

typedef struct {
    es_term name;
    bool is_loaded;                /* `last` and `recent` have been read from the database */
    int64_t last;                  /* the number of the last message that was pushed */
    es_term recent[PAGE_MESSAGES]; /* the newest page, by number modulo its size: a join needs no query */
    int64_t retry_ns;              /* queries fail until then, so requests do not pile up in an outage */
} room_state;

#define room_query(self, rows, sql, ...) room_run((self), (sql), es_lend(ES_LIST(__VA_ARGS__)), (rows))

static bool room_run(room_state *self, const char *sql, es_term parameters, es_term *rows)
{
    if (es_now_ns() < self->retry_ns)
        return false;
    const es_err error = database_run(sql, parameters, rows);
    if (error != ES_OK && error != ES_ERANGE)
        self->retry_ns = es_deadline_in_ms(RETRY_MS);
    return error == ES_OK;
}

/* Returns the page after the message `after`, or es_none() in an outage. Free it with es_drop(). */
static es_term room_read(room_state *self, int64_t after)
{
    const char *next = "SELECT * FROM messages WHERE room = $1 AND number > $2 ORDER BY number LIMIT $3";
    const char *newest = "SELECT * FROM (SELECT * FROM messages WHERE room = $1 AND number > $2"
                         " ORDER BY number DESC LIMIT $3) AS page ORDER BY number";
    es_term rows;
    if (!room_query(self, &rows, after == NEWEST_PAGE ? newest : next, self->name, after, PAGE_MESSAGES))
        return es_none();
    es_builder *messages = es_builder_new();
    es_build_list(messages);
    for (es_term row, rest = rows; es_get_cons(rest, &row, &rest);) {
        char *json = es_sql_to_json(row);
        es_build(messages, ES_TUPLE(es_sql_int(row, "number", 0), json));
        es_free(json);
    }
    es_build_end(messages);
    es_drop(rows);
    return es_builder_finish(messages);
}

/* Returns the messages of the newest page after the message `after`. Free them with es_drop(). */
static es_term room_recent(const room_state *self, int64_t after)
{
    const int64_t first = self->last < PAGE_MESSAGES ? 1 : self->last - PAGE_MESSAGES + 1;
    es_builder *messages = es_builder_new();
    es_build_list(messages);
    for (int64_t number = first; number <= self->last; number++) {
        const es_term message = self->recent[number % PAGE_MESSAGES];
        if (number > after && !es_is_none(message))
            es_build(messages, message);
    }
    es_build_end(messages);
    return es_builder_finish(messages);
}

static void room_remember(room_state *self, es_term messages)
{
    for (es_term message, rest = messages; es_get_cons(rest, &message, &rest);) {
        if (!es_match(message, ES_TUPLE(&self->last, ES_ANY)))
            es_exit(es_am_badarg);
        es_term *slot = &self->recent[self->last % PAGE_MESSAGES];
        es_drop(*slot);
        *slot = es_keep(message);
    }
}

/* Pushes the messages that are new in the database. After a failure the next check continues. */
static void room_catch_up(room_state *self)
{
    int64_t count;
    do {
        const es_term messages = room_read(self, self->is_loaded ? self->last : NEWEST_PAGE);
        if (es_is_none(messages))
            return;
        count = es_list_length(messages);
        if (count > 0 && self->is_loaded)
            es_must(es_registry_send(rooms, self->name, ES_TUPLE(push, es_self(), messages)));
        room_remember(self, messages);
        self->is_loaded = true;
        es_drop(messages);
    } while (count == PAGE_MESSAGES);
}

static void room_fetch(room_state *self, es_pid socket, int64_t after)
{
    if (!self->is_loaded)
        room_catch_up(self);
    const bool is_recent = after == NEWEST_PAGE || after >= self->last - PAGE_MESSAGES;
    es_term messages = es_none();
    if (self->is_loaded)
        messages = is_recent ? room_recent(self, after) : room_read(self, after);
    if (es_is_none(messages)) {
        es_must(es_send(socket, unavailable));
        return;
    }
    const bool has_more = !is_recent && es_list_length(messages) == PAGE_MESSAGES;
    es_must(es_send(socket, ES_TUPLE(page, messages, has_more)));
    es_drop(messages);
}

/* Returns the number of the new message, or 0 after a failure or a logout. The room's row stays locked until
 * COMMIT, so the messages are committed in the order of their numbers. */
static int64_t room_insert(room_state *self, es_term token, es_term text)
{
    const char *count = "INSERT INTO rooms VALUES ($1, 1)"
                        " ON CONFLICT (name) DO UPDATE SET last = rooms.last + 1";
    const char *insert = "INSERT INTO messages (room, number, author, text)"
                         " SELECT rooms.name, last, sessions.name, $3 FROM rooms, sessions"
                         " WHERE rooms.name = $1 AND token = $2 RETURNING number";
    es_term rows;
    int64_t number;
    if (!room_run(self, "BEGIN", es_nil(), NULL))
        goto roll_back;
    if (!room_query(self, NULL, count, self->name))
        goto roll_back;
    if (!room_query(self, &rows, insert, self->name, token, text))
        goto roll_back;
    const bool has_session = es_match(rows, ES_LIST(ES_MAP("number", &number)));
    es_drop(rows);
    if (!has_session)
        goto roll_back;
    if (!room_run(self, "COMMIT", es_nil(), NULL))
        goto roll_back;
    return number;

roll_back:
    if (es_sql_is_in_transaction(&database) && database_run("ROLLBACK", es_nil(), NULL) != ES_OK)
        es_log(ES_LOG_WARNING, "a message was not stored, and ROLLBACK has failed");
    return 0;
}

/* This room gets `changed` too, after the pending requests. So a busy room pushes in batches. */
static void room_store(room_state *self, es_pid socket, es_term token, es_term text)
{
    const int64_t number = room_insert(self, token, text);
    const bool is_stored = number > 0;
    es_must(es_send(socket, ES_TUPLE(stored, is_stored)));
    if (is_stored)
        es_pg_send(es_am_pg, self->name, ES_TUPLE(changed, number), PUSH_MS);
    if (number == 1)
        es_pg_send(es_am_pg, sessions, ES_TUPLE(new_room, self->name), PUSH_MS);
}

/* A socket that joins while the room exits is notified by its monitor, and starts a new one. */
static es_answer room_check(room_state *self)
{
    if (es_registry_member_count(rooms, self->name) == 0)
        return es_stop(es_am_normal);
    room_catch_up(self);
    es_send_after(CHECK_MS, es_self(), check);
    return es_ok();
}

/* It runs no query, because the supervisor of all rooms waits for it. */
static es_answer room_init(room_state *self, es_term name)
{
    self->name = es_keep(name);
    es_must(es_pg_join(es_am_pg, self->name, es_self()));
    es_send_after(CHECK_MS, es_self(), check);
    return es_ok();
}

static es_answer room_info(room_state *self, es_term message)
{
    es_pid socket;
    es_term token, text;
    int64_t number;
    if (es_match(message, ES_TUPLE(fetch, &socket, &number))) {
        room_fetch(self, socket, number);
    } else if (es_match(message, ES_TUPLE(store, &socket, &token, &text))) {
        room_store(self, socket, token, text);
    } else if (es_match(message, ES_TUPLE(changed, &number))) {
        if (number > self->last)
            room_catch_up(self);
    } else if (es_match(message, check)) {
        return room_check(self);
    } else {
        return es_unknown(message);
    }
    return es_ok();
}

ES_SERVER(room_server, room_state, .init = room_init, .info = room_info);
