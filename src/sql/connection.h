/* sql/connection.h - a connection to the database of an address. Errors and callers as in sql/driver.h. */
#ifndef SQL_CONNECTION_H
#define SQL_CONNECTION_H

#include "sql/driver.h"

/* NULL: `address` names no database. */
const struct esi_sql_driver *esi_sql_driver_of(const char *address);

/* `address` has a driver. The caller owns `*out` until esi_sql_close(), or until it ends. */
ES_CHECKED es_err esi_sql_open(const char *address, struct esi_sql_options options, int64_t deadline_ns,
                               struct esi_sql_connection **out);
void esi_sql_close(struct esi_sql_connection *connection);

/* Checks the parameters, and runs one statement. `*list` is lent from `rows`, which the caller finishes in any case. */
ES_CHECKED es_err esi_sql_execute(struct esi_sql_connection *connection, const char *sql, es_term parameters,
                                  int64_t deadline_ns, struct esi_sql_rows *rows, es_term *list);

ES_CHECKED es_err esi_sql_run_script(struct esi_sql_connection *connection, const char *sql,
                                     int64_t deadline_ns);
ES_CHECKED es_err esi_sql_run_migration(struct esi_sql_connection *connection, const char *sql,
                                        int64_t deadline_ns);

/* Removes what callers have left in the session of an idle connection. False: it must be closed instead. */
bool esi_sql_reset(struct esi_sql_connection *connection, int64_t deadline_ns);

/* Returns whether it is of no further use. */
bool esi_sql_is_lost(struct esi_sql_connection *connection);

/* An idle connection is lost afterwards unless its server confirms that it has the role that the address
 * demands. */
void esi_sql_verify_role(struct esi_sql_connection *connection, int64_t deadline_ns);

/* Turns off the server's own limits for a statement, where that reaches no other client. */
ES_CHECKED es_err esi_sql_lift_time_limit(struct esi_sql_connection *connection, int64_t deadline_ns);

#endif
