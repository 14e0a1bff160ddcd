/* sql/sqlite/driver.h - what the checkpointer needs of an SQLite connection, beside sql/driver.h. */
#ifndef SQL_SQLITE_DRIVER_H
#define SQL_SQLITE_DRIVER_H

#include "sql/driver.h"
#include "stores/sqlite_hold.h"

/* As esi_sqlite_log_checkpoint(). If the file has been replaced, it returns all zero. */
struct esi_sqlite_log esi_sqlite_checkpoint(struct esi_sql_connection *connection);

#endif
