/* sql/migrate.h - runs the migrations that a database lacks. */
#ifndef SQL_MIGRATE_H
#define SQL_MIGRATE_H

#include "sql/connection.h"

/* `migrations` is a list of {Number, Sql, HasNoTransaction}, and `connection`, which the call closes, leads to
 * `address`. After an error those before the failed one stay. The detail names the migration.
 * Callers as in sql/driver.h. */
ES_CHECKED es_err esi_sql_migrate(struct esi_sql_connection *connection, const char *address,
                                  es_term migrations, int64_t deadline_ns);

/* Reads the migrations that have run, and closes `connection`. `*out` is a list of {Number, Checksum}, in ascending
 * order, which the caller owns. A checksum that was not recorded is `undefined`. */
ES_CHECKED es_err esi_sql_read_applied(struct esi_sql_connection *connection, int64_t deadline_ns,
                                       es_term *out);

/* Logs that this migration has run with another text. */
void esi_sql_warn_of_edit(int64_t number);

#endif
