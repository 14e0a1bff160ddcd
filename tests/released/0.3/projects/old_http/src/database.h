/* database.h - the queries of a request. They go to SQLite or to PostgreSQL, as the setting `database` says. */
#ifndef DATABASE_H
#define DATABASE_H

#include "request.h"

ES_ATOMS(null);

/* routes.c defines it: the statements that make the tables. */
extern const struct schema {
    const char *sqlite, *postgres;
} schema;

/* Runs one statement, and returns its rows: a JSON array with an object for each row.
 *
 *     json_t *rows = database_query(request, "SELECT name FROM items WHERE price < $1", 100);
 *
 * The further arguments are bound to $1, $2 and so on: integers, doubles, bools, strings, or the atom null. A string
 * must not be NULL. PostgreSQL gives a numeric that is no integer, such as that of avg(), as a string.
 * A query that fails does not return. It ends the request with this status:
 *
 *   400  a value does not fit its column, or a string is not UTF-8
 *   409  the statement violates a constraint
 *   503  the database cannot be reached, or is too busy; or the request's time is over
 *   500  any other error, such as one in the statement. The log has the cause
 *
 * After "BEGIN" the request keeps its connection until "COMMIT". If it ends before, that is a rollback. */
#define database_query(request, sql, ...) database_run((request), (sql), es_lend(ES_LIST(__VA_ARGS__)))

json_t *database_run(struct request *request, const char *sql, es_term parameters);

#endif
