/* sql/connection.h - a connection to the database of an address. Errors and callers as in sql/driver.h. */
#ifndef SQL_CONNECTION_H
#define SQL_CONNECTION_H

#include "sql/driver.h"

/* NULL: `address` names no database. */
const struct esi_sql_driver *esi_sql_driver_of(const char *address);

/* `address` has a driver. The caller owns `*out` until esi_sql_close(), or until it ends. */
ES_CHECKED es_err esi_sql_open(const char *address, size_t result_bytes_max, int64_t deadline_ns,
                               struct esi_sql_connection **out);
void esi_sql_close(struct esi_sql_connection *connection);

/* Checks the parameters, and runs one statement. The caller owns `*rows` until es_drop(). */
ES_CHECKED es_err esi_sql_execute(struct esi_sql_connection *connection, const char *sql, es_term parameters,
                                  int64_t deadline_ns, es_term *rows);

#endif
