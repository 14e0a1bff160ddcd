/* socket.c - the server of one WebSocket, in one room.
 *
 * The database numbers the messages of a room without gaps. A new message goes to the room's process group, on all
 * nodes. A socket that has missed one reads the database, so its client gets each message once, and in order. */
#include "chat.h"

/* A node may end between a commit and its push. So a quiet socket also reads the database after CHECK_MS. */
enum { PAGE_MESSAGES = 50, CHECK_MS = 10000, PUSH_MS = 1000 };

typedef struct {
    es_term room, name;
    int64_t last;   /* the number of the last message that the client has got */
    bool is_behind; /* the database has more, which follow when the client has taken these */
} socket_state;

/* Sends one row of the table `messages`. False: it is not the next one. */
static bool socket_send(socket_state *self, es_term row)
{
    if (!es_match(row, ES_MAP("number", self->last + 1)))
        return false;
    char *json = es_sql_to_json(row);
    es_websocket_text(json);
    es_free(json);
    self->last++;
    return true;
}

static es_answer socket_catch_up(socket_state *self)
{
    const char *sql = "SELECT * FROM messages WHERE room = $1 AND number > $2 ORDER BY number LIMIT $3";
    const es_term rows = query(sql, self->room, self->last, PAGE_MESSAGES);
    for (es_term row, rest = rows; es_get_cons(rest, &row, &rest);)
        socket_send(self, row);
    self->is_behind = es_list_length(rows) == PAGE_MESSAGES;
    es_drop(rows);
    return es_with_timeout(es_ok(), CHECK_MS);
}

static es_answer socket_init(socket_state *self, es_term args)
{
    if (!es_match(es_keep(args), ES_TUPLE(&self->room, &self->name, &self->last)))
        return es_stop(es_am_badarg);
    es_must(es_pg_join(es_am_pg, self->room, es_self()));
    return socket_catch_up(self);
}

/* The row of the room stays locked until COMMIT, so the messages are stored in the order of their numbers. */
static es_answer socket_packet(socket_state *self, es_bin text)
{
    query("BEGIN");
    query("INSERT INTO rooms VALUES ($1, 1) ON CONFLICT (name) DO UPDATE SET last = rooms.last + 1",
          self->room);
    const es_term rows = query("INSERT INTO messages (room, number, author, text)"
                               " SELECT name, last, $2, $3 FROM rooms WHERE name = $1 RETURNING *",
                               self->room, self->name, text);
    query("COMMIT");
    es_pg_send(es_am_pg, self->room, rows, PUSH_MS); /* a socket that misses it catches up */
    es_drop(rows);
    return es_with_timeout(es_ok(), CHECK_MS);
}

static es_answer socket_info(socket_state *self, es_term message)
{
    es_term row;
    if (self->is_behind || (es_match(message, ES_LIST(&row)) && socket_send(self, row)))
        return es_with_timeout(es_ok(), CHECK_MS);
    return socket_catch_up(self);
}

static es_answer socket_sent(socket_state *self)
{
    return self->is_behind ? socket_catch_up(self) : es_with_timeout(es_ok(), CHECK_MS);
}

ES_SERVER(socket_server, socket_state, .init = socket_init, .packet = socket_packet, .info = socket_info,
          .sent = socket_sent);
