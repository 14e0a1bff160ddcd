/* sql/sqlite/error.h - gives the errors of SQLite the codes and facts that PostgreSQL's have. Process only. */
#ifndef SQL_SQLITE_ERROR_H
#define SQL_SQLITE_ERROR_H

#include <sqlite3.h>
#include "sql/driver.h"

/* Returns the error for the result `code`, and sets its detail and the status. `database` may be NULL. */
es_err esi_sqlite_fail(struct esi_sql_connection *connection, sqlite3 *database, int code);

#endif
