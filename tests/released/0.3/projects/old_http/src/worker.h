/* worker.h - a server that has one connection to the database, and the drivers that it uses.
 *
 *     call  {query, Sql, Parameters, Deadline}   {Result, IsInTransaction}. Sql ends with a zero byte
 *     cast  rollback                             ends a transaction, if there is one
 *
 * A Result is {ok, Rows} or {invalid | conflict | unavailable | failed, Text}. A row is a list of {Name, Value}. */
#ifndef WORKER_H
#define WORKER_H

#include <engset.h>

ES_ATOMS(query, rollback, invalid, conflict, unavailable, failed);

extern const es_behaviour worker_server;

/* Reads the setting `database`. If that names no database, the caller exits with {bad_setting, Text}. */
bool database_is_postgres(void);

/* The caller owns each Result until es_drop(). */
struct driver {
    void *(*open)(const char *address); /* NULL: there is no memory. prepare() reports other errors */
    es_term (*prepare)(void *connection, int64_t deadline_ns); /* runs the schema */
    es_term (*run)(void *connection, const char *sql, es_term parameters, int64_t deadline_ns);
    bool (*is_in_transaction)(void *connection);
    bool (*is_lost)(void *connection);
    void (*close)(void *connection);
};

extern const struct driver sqlite_driver, postgres_driver;

#endif
