/* sql/migrate.h - runs the migrations that a database lacks. */
#ifndef SQL_MIGRATE_H
#define SQL_MIGRATE_H

#include "sql/connection.h"

/* `migrations` is a list of {Number, Sql}. After an error those before the failed one stay, and the connection may
 * be in a transaction. Close it in any case. The detail names the migration. Callers as in sql/driver.h. */
ES_CHECKED es_err esi_sql_migrate(struct esi_sql_connection *connection, es_term migrations,
                                  int64_t deadline_ns);

#endif
