/* chat.h - what the routes and the sockets share. */
#include <engset.h>
#include <engset/http.h>
#include <engset/sql.h>

enum { NAME_BYTES_MAX = 32, TEXT_BYTES_MAX = 4000, QUERY_MS = 10000 };

extern const es_behaviour database, web, socket_server;

/* Returns the rows of one statement, which the caller owns until es_drop(). After an error the process ends. */
#define query(sql, ...) query_run((sql), es_lend(ES_LIST(__VA_ARGS__)))
es_term query_run(const char *sql, es_term parameters);
