/* stores/sqlite_schema.h - the SQL of libengset-sqlite. In each statement ?1 is the service. */
#ifndef STORES_SQLITE_SCHEMA_H
#define STORES_SQLITE_SCHEMA_H

#include "stores/common.h"

static const char schema[] =
    "CREATE TABLE engset_format (format INTEGER NOT NULL);"
    "INSERT INTO engset_format VALUES (1);"
    "CREATE TABLE engset_services (service TEXT PRIMARY KEY, shards INTEGER NOT NULL) WITHOUT ROWID;"
    "CREATE TABLE engset_fences (service TEXT, shard INTEGER, fence INTEGER NOT NULL,"
    " PRIMARY KEY (service, shard)) WITHOUT ROWID;"
    "CREATE TABLE engset_rows (service TEXT NOT NULL, key BLOB NOT NULL, version INTEGER NOT NULL,"
    " state BLOB NOT NULL, PRIMARY KEY (service, key));";

static const char schema_2[] = "CREATE TABLE IF NOT EXISTS engset_extras (service TEXT NOT NULL, key BLOB "
                               "NOT NULL, shard INTEGER NOT NULL,"
                               " due_ms INTEGER NOT NULL, data BLOB NOT NULL, PRIMARY KEY (service, key));"
                               "CREATE INDEX IF NOT EXISTS engset_extras_due ON engset_extras (service, "
                               "shard, due_ms, key) WHERE due_ms > 0";

enum statement {
    REGISTER,
    READ_ID,
    CREATE_ID,
    RAISE,
    FENCE,
    LOAD,
    INSERT,
    UPDATE,
    LIST,
    IS_MIGRATED,
    DELETE,
    IS_ABSENT,
    MIGRATE,
    PUT_MARK,
    FIRST_WITH_EXTRAS, /* from here on they can be prepared only when that table exists */
    HAS_LEFTOVERS = FIRST_WITH_EXTRAS,
    LOAD_EXTRA,
    PUT_EXTRA,
    DELETE_EXTRA,
    LIST_DUE,
    NEXT_BUSY,
    STATEMENT_COUNT
};

static const char *const statement_texts[STATEMENT_COUNT] = {
    [REGISTER] = "INSERT INTO engset_services VALUES (?1, ?2) ON CONFLICT DO UPDATE SET shards = shards "
                 "RETURNING shards",
    [READ_ID] = "SELECT fence FROM engset_fences WHERE service = ?1 AND shard = " STORE_ID_SHARD,
    [CREATE_ID] = "INSERT INTO engset_fences VALUES (?1, " STORE_ID_SHARD ", ?2) RETURNING fence",
    [RAISE] = "INSERT INTO engset_fences VALUES (?1, ?2, 1) ON CONFLICT DO UPDATE SET fence = fence + 1 "
              "RETURNING fence",
    [FENCE] = "SELECT fence FROM engset_fences WHERE service = ?1 AND shard = ?2",
    [LOAD] = "SELECT version, state FROM engset_rows WHERE service = ?1 AND key = ?2",
    [INSERT] = "INSERT INTO engset_rows (service, key, version, state) VALUES (?1, ?2, ?5, ?4) ON "
               "CONFLICT (service, key) DO NOTHING",
    [UPDATE] = "UPDATE engset_rows SET version = ?5, state = ?4 WHERE service = ?1 AND key = ?2 AND "
               "version = ?3",
    [LIST] = "SELECT version, state, key FROM engset_rows WHERE service = ?1 AND key > ?2 ORDER BY key",
    [IS_MIGRATED] = "SELECT shards < 0 FROM engset_services WHERE service = ?1",
    [DELETE] = "DELETE FROM engset_rows WHERE service = ?1 AND key = ?2 AND version = ?3",
    [IS_ABSENT] = "SELECT NOT EXISTS (SELECT 1 FROM engset_rows WHERE service = ?1 AND key = ?2)",
    [HAS_LEFTOVERS] =
        "SELECT 1 FROM engset_services JOIN engset_extras USING (service) WHERE service = ?1 AND shards > 0",
    [MIGRATE] = "UPDATE engset_services SET shards = -abs(shards) WHERE service = ?1 RETURNING 1",
    [PUT_MARK] =
        "INSERT INTO engset_fences VALUES (?1, ?2, ?3) ON CONFLICT DO UPDATE SET fence = ?3 RETURNING fence",
    [NEXT_BUSY] = "SELECT service FROM engset_extras INDEXED BY engset_extras_due WHERE service > ?2 AND "
                  "due_ms > 0 ORDER BY service",
    [LOAD_EXTRA] = "SELECT data FROM engset_extras WHERE service = ?1 AND key = ?2",
    [PUT_EXTRA] = "INSERT INTO engset_extras (service, key, shard, due_ms, data) VALUES (?1, ?2, ?3, ?4, ?5) "
                  "ON CONFLICT (service, key) DO UPDATE SET shard = ?3, due_ms = ?4, data = ?5",
    [DELETE_EXTRA] = "DELETE FROM engset_extras WHERE service = ?1 AND key = ?2",
    [LIST_DUE] = "SELECT due_ms, key FROM engset_extras INDEXED BY engset_extras_due WHERE service = ?1 AND "
                 "shard = ?3 "
                 "AND (due_ms, key) > (?4, ?2) AND due_ms > 0 ORDER BY due_ms, key",
};

#endif
