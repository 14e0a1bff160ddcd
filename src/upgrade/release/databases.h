/* upgrade/release/databases.h - the migrations that the node's databases have, as last read from their tables.
 * Call from: the release handler.
 *
 * The process of an ES_SQL() reads the table on request (sql/database.c), and replies when it can. No function here
 * waits longer than it is told to, or for a database that its pool cannot reach. The last reading then stays. */
#ifndef UPGRADE_RELEASE_DATABASES_H
#define UPGRADE_RELEASE_DATABASES_H

#include <engset/sql.h>
#include "upgrade/load/version.h"

/* How long a plan waits for the tables, and how long a command does for a mere note. */
enum { ESI_DATABASE_PLAN_MS = 1000, ESI_DATABASE_NOTE_MS = 300 };

struct esi_database_reading {
    es_term
        rows; /* [{Number, Checksum or undefined}] in ascending order, which the handler owns; none: never read */
    bool is_postgres;
    bool is_fresh; /* the last request has had its reply */
};

/* A handler starts. The readings of the one before it have gone with its memory. */
void esi_databases_reset(void);

/* Asks the running databases of `version` for their tables, and waits at most `wait_ms` for the replies. */
void esi_databases_read(const struct esi_version *version, int64_t wait_ms);

/* Takes a reply that has come later. Ignores any other message. */
void esi_databases_take(es_term message);

/* Returns the reading of the ES_SQL() with this C name, which is valid until the next call above. */
struct esi_database_reading esi_databases_get(const char *name);

/* Does the database have migrations that `spec` of `version` lacks? If so, `out` says that. */
bool esi_databases_is_ahead(const char *name, const es_sql_spec *spec, const struct esi_version *version,
                            char *out, size_t size);

#endif
