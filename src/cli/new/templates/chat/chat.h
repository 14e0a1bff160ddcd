/* chat.h - what the routes, the sockets, the rooms and the session server share. */
#include <engset.h>
#include <engset/http.h>
#include <engset/sql.h>

enum {
    NAME_CHARACTERS_MAX = 32,
    TEXT_BYTES_MAX = 4000,
    PAGE_MESSAGES = 50,
    NEWEST_PAGE = -1, /* instead of a message number: the client has no message yet */
    QUERY_MS = 10000,
    PUSH_MS = 1000,  /* the longest wait for a busy connection to another node */
    RETRY_MS = 1000, /* the pause after a failure of the database or a room */
};

/* The names of the rooms' supervisor and of the session server. Each is also a registry, which has a group of
 * sockets for each room or session token. The sockets in the group `new_room` of `rooms` announce new
 * rooms. */
ES_ATOMS(rooms, sessions);

/* The messages between the processes. room.c and session.c describe them. */
ES_ATOMS(fetch, page, unavailable, store, stored, push, changed, check, logged_out, new_room);

extern const es_behaviour database, web, room_server, session_server, socket_server;

/* Runs one statement, and writes its rows to `*rows` (may be NULL), which the caller owns until es_drop().
 * ES_ERANGE: a value cannot be stored. Any other error means that the database is unavailable, and is
 * logged. */
ES_CHECKED es_err database_run(const char *sql, es_term parameters, es_term *rows);
