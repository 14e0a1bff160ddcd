/* stores/sqlite_database.h - the transactions of libengset-sqlite.
 *
 * These functions block. They make no call of Engset, which would take a scheduler back. Each returns a code of SQLite,
 * and has the arguments of its namesake in es_store. A transaction locks the whole file, and so its fences. After an
 * error it may still be open. */
#ifndef STORES_SQLITE_DATABASE_H
#define STORES_SQLITE_DATABASE_H

#include <sqlite3.h>
#include "cluster/store/extension.h"
#include "stores/sqlite_file.h"
#include "stores/sqlite_hold.h"

enum { ESI_SQLITE_STATEMENTS_MAX = 20 };

/* A connection. All zero at first, but for `file` and `service`. */
struct esi_sqlite {
    sqlite3 *database;
    sqlite3_stmt *statements[ESI_SQLITE_STATEMENTS_MAX];
    struct esi_sqlite_copy *loaded; /* the bytes that the last load or listing has returned */
    char error[128];                /* of the last call of SQLite that has failed */
    struct esi_sqlite_hold hold;
    struct esi_sqlite_file file;
    char service[];
};

/* What an open has found. */
struct esi_sqlite_findings {
    int64_t format, shards, id; /* 0: there are no tables, or no id */
    bool has_created;
};

/* Call esi_sqlite_close() also after an error. It leaves `file` open. */
int esi_sqlite_open(struct esi_sqlite *c, int timeout_ms);
void esi_sqlite_close(struct esi_sqlite *c);

/* These two leave their transaction open, for esi_sqlite_commit(). The first creates what is missing only with a
 * `new_id` that is not 0. */
int esi_sqlite_register(struct esi_sqlite *c, int32_t shards, int64_t new_id,
                        struct esi_sqlite_findings *found);
int esi_sqlite_write(struct esi_sqlite *c, es_store_row *rows, size_t count);
int esi_sqlite_commit(struct esi_sqlite *c);

int esi_sqlite_raise(struct esi_sqlite *c, const int32_t *shards, size_t count, int64_t *fences);
int esi_sqlite_swap_mark(struct esi_sqlite *c, struct esi_store_mark *mark);
int esi_sqlite_next_busy_service(struct esi_sqlite *c, char *name, size_t size);
int esi_sqlite_migrate(struct esi_sqlite *c);
int esi_sqlite_load(struct esi_sqlite *c, es_store_row *rows, size_t count);
int esi_sqlite_list(struct esi_sqlite *c, es_bin after, es_store_row *rows, size_t *count);
int esi_sqlite_list_due(struct esi_sqlite *c, int32_t shard, const es_store_due *after, es_store_due *due,
                        size_t *count);

#endif
