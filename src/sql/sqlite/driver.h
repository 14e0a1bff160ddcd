/* sql/sqlite/driver.h - what the checkpointer needs of an SQLite connection, beside sql/driver.h. */
#ifndef SQL_SQLITE_DRIVER_H
#define SQL_SQLITE_DRIVER_H

#include "sql/driver.h"
#include "sql/sqlite/log.h"

/* Four times the length at which SQLite makes a checkpoint: 16 MB, with the default size of a page. */
enum { ESI_SQLITE_LONG_LOG_FRAMES = 4000 };

/* As esi_sqlite_log_checkpoint(). If the file has been replaced, `connection` is lost afterwards. */
bool esi_sqlite_checkpoint(struct esi_sql_connection *connection, struct esi_sql_connection *guard,
                           struct esi_sqlite_log *out);

#endif
