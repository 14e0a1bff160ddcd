/* socket.c - the server of one WebSocket. It relays between its client and its room, and runs no query.
 *
 * The client gets each message as JSON, once and in order. It writes plain text, and gets {"stored":true} or
 * {"stored":false} for each. The socket fetches pages until its client has caught up, and then forwards the
 * room's pushes. If the room exits, the socket starts a new one and fetches again.
 *
 * A page cannot see the pings of the WebSocket protocol, so it sends an empty text, and gets {"pong":true}.
 * From then on it also gets {"new_room":Name} for each new room. */
#include "chat.h"

ES_ATOMS(retry);

enum { CLOSE_POLICY_VIOLATION = 1008 }; /* RFC 6455, 7.4.1 */

enum socket_phase {
    SOCKET_FETCHING, /* waits for a page */
    SOCKET_SENDING,  /* waits until the client has received a page, and then fetches the next */
    SOCKET_RETRYING, /* waits for its timer after a failure */
    SOCKET_LIVE,     /* forwards pushes */
};

typedef struct {
    es_term room_name, token;
    es_pid room;  /* ES_NO_PID: it has exited */
    int64_t last; /* the number of the last message that the client has, or NEWEST_PAGE */
    enum socket_phase phase;
    bool has_joined; /* the room has replied, so it will not exit as empty */
    bool is_storing; /* the room has not confirmed the client's last text yet */
} socket_state;

/* Back-pressure: a client has at most one text in the room's mailbox. */
static void socket_pace(const socket_state *self)
{
    es_connection_pause(!self->has_joined || self->is_storing);
}

static void socket_fetch(socket_state *self)
{
    if (es_pid_equal(self->room, ES_NO_PID)) {
        es_must(es_find_or_start_child(rooms, ES_VIA(rooms, self->room_name), self->room_name, &self->room,
                                       NULL));
        es_monitor(self->room);
    }
    es_must(es_send(self->room, ES_TUPLE(fetch, es_self(), self->last)));
    self->phase = SOCKET_FETCHING;
}

static void socket_fetch_later(socket_state *self)
{
    if (self->phase != SOCKET_RETRYING)
        es_send_after(RETRY_MS, es_self(), retry);
    self->phase = SOCKET_RETRYING;
}

/* A client that comes from another node may be ahead of this node's room. */
static void socket_forward(socket_state *self, es_term messages)
{
    for (es_term message, rest = messages; es_get_cons(rest, &message, &rest);) {
        int64_t number;
        es_term json;
        if (es_match(message, ES_TUPLE(&number, &json)) && number > self->last) {
            es_websocket_text(json);
            self->last = number;
        }
    }
}

static void socket_confirm(socket_state *self, bool is_stored)
{
    es_websocket_text(is_stored ? "{\"stored\":true}" : "{\"stored\":false}");
    self->is_storing = false;
}

static void socket_on_page(socket_state *self, es_term messages, bool has_more)
{
    if (self->last == NEWEST_PAGE)
        self->last = 0; /* even if the room is empty, the client must get all later messages */
    socket_forward(self, messages);
    self->has_joined = true;
    self->phase = has_more ? SOCKET_SENDING : SOCKET_LIVE;
}

static void socket_on_room_exit(socket_state *self)
{
    self->room = ES_NO_PID;
    self->has_joined = false;
    if (self->is_storing)
        socket_confirm(self, false);
    socket_fetch_later(self);
}

static void socket_announce(es_term room_name)
{
    char *json = es_sql_to_json(ES_MAP(new_room, room_name));
    es_websocket_text(json);
    es_free(json);
}

static es_answer socket_pong(void)
{
    const es_err error = es_registry_join(rooms, new_room, ES_NIL);
    if (error != ES_EEXIST)
        es_must(error);
    es_websocket_text("{\"pong\":true}");
    return es_ok();
}

static es_answer socket_init(socket_state *self, es_term args)
{
    if (!es_match(es_keep(args), ES_TUPLE(&self->room_name, &self->token, &self->last)))
        return es_stop(es_am_badarg);
    es_must(es_registry_join(sessions, self->token, ES_NIL));
    es_send(sessions, ES_TUPLE(check, self->token)); /* the user may have logged out since the route ran */
    es_must(es_registry_join(rooms, self->room_name, ES_NIL));
    self->room = ES_NO_PID;
    socket_fetch(self);
    socket_pace(self);
    return es_ok();
}

static es_answer socket_packet(socket_state *self, es_bin text)
{
    if (text.size == 0)
        return socket_pong();
    es_must(es_send(self->room, ES_TUPLE(store, es_self(), self->token, text)));
    self->is_storing = true;
    socket_pace(self);
    return es_ok();
}

static es_answer socket_info(socket_state *self, es_term message)
{
    es_pid room;
    es_term messages, room_name;
    bool has_more, is_stored;
    if (es_match(message, ES_TUPLE(push, &room, &messages))) {
        if (self->phase == SOCKET_LIVE && es_pid_equal(room, self->room))
            socket_forward(self, messages);
    } else if (es_match(message, ES_TUPLE(page, &messages, &has_more))) {
        socket_on_page(self, messages, has_more);
    } else if (es_match(message, ES_TUPLE(stored, &is_stored))) {
        socket_confirm(self, is_stored);
    } else if (es_match(message, ES_TUPLE(new_room, &room_name))) {
        socket_announce(room_name);
    } else if (es_match(message, unavailable)) {
        self->has_joined = true;
        socket_fetch_later(self);
    } else if (es_match(message, retry)) {
        socket_fetch(self);
    } else if (es_match(message, ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, self->room, ES_ANY))) {
        socket_on_room_exit(self);
    } else if (es_match(message, logged_out)) {
        return es_websocket_close(CLOSE_POLICY_VIOLATION, "logged out");
    } else {
        return es_unknown(message);
    }
    socket_pace(self);
    return es_ok();
}

static es_answer socket_sent(socket_state *self)
{
    if (self->phase == SOCKET_SENDING)
        socket_fetch(self);
    return es_ok();
}

ES_SERVER(socket_server, socket_state, .init = socket_init, .packet = socket_packet, .info = socket_info,
          .sent = socket_sent);
