/* delayed.c - makes one checkpoint of shop.db, which its VFS delays twice, as preemption may. Its argument says whose.
 *
 * At each delay, and when it is done, it prints a line and waits for one. */
#include <engset.h>
#include <engset/sql.h>
#include <engset/store.h>
#include <sqlite3.h>
#include <stdio.h>
#include <string.h>

enum {
    WRITE_LOCK = 0,
    CHECKPOINT_LOCK = 1,
    LARGE_BYTES = 5000000
}; /* a commit of that size makes a checkpoint */

static _Atomic(enum {UNARMED, BEFORE_LOCK, AFTER_LOCK}) stage;
static sqlite3_vfs vfs, *real_vfs;
static sqlite3_io_methods methods, real_methods;

ES_SQL(shop, .address = "shop.db", .size = 1);
ES_SQL(other, .address = "other.db", .size = 1);

static void delay(const char *where)
{
    char line[8];
    puts(where);
    fflush(stdout);
    if (!fgets(line, sizeof line, stdin))
        abort();
}

static void delay_after_lock(void)
{
    if (stage != AFTER_LOCK)
        return;
    stage = UNARMED;
    delay("after lock");
}

static int file_lock(sqlite3_file *file, int offset, int count, int flags)
{
    if (stage == BEFORE_LOCK && offset == CHECKPOINT_LOCK && count == 1) {
        delay("before lock");
        stage = AFTER_LOCK;
    } else if (offset == WRITE_LOCK) {
        delay_after_lock();
    }
    return real_methods.xShmLock(file, offset, count, flags);
}

/* A checkpoint calls this when it has read the log's header. */
static int file_unfetch(sqlite3_file *file, sqlite3_int64 offset, void *page)
{
    delay_after_lock();
    return real_methods.xUnfetch(file, offset, page);
}

static int vfs_open(sqlite3_vfs *self, const char *path, sqlite3_file *file, int flags, int *out_flags)
{
    const int code = real_vfs->xOpen(real_vfs, path, file, flags, out_flags);
    if (self != &vfs)
        abort();
    if (code != SQLITE_OK || !(flags & SQLITE_OPEN_MAIN_DB))
        return code;
    if (!methods.iVersion) {
        methods = real_methods = *file->pMethods;
        methods.xShmLock = file_lock;
        methods.xUnfetch = file_unfetch;
    }
    file->pMethods = &methods;
    return code;
}

#define QUERY(database, ...) es_must(es_sql_query(database, ES_INFINITY, NULL, __VA_ARGS__))

static void commit_in_store(void)
{
    static char state[LARGE_BYTES];
    es_store_row row = {.key = es_bytes("k", 1), .state = es_bytes(state, sizeof state)};
    void *connection;
    es_must(es_sqlite_store.open("shop.db", "photos", 1, INT64_MAX, &connection));
    es_must(es_sqlite_store.raise_fences(connection, &row.shard, 1, INT64_MAX, &row.fence));
    stage = BEFORE_LOCK;
    es_must(es_sqlite_store.commit(connection, &row, 1, INT64_MAX));
    es_must(row.result);
    es_sqlite_store.close(connection);
}

static void commit_in_attached_file(void)
{
    QUERY(&other, "BEGIN");
    QUERY(&other, "ATTACH 'shop.db' AS shop");
    QUERY(&other, "INSERT INTO shop.photos VALUES (zeroblob($1))", (int)LARGE_BYTES);
    stage = BEFORE_LOCK;
    QUERY(&other, "COMMIT");
}

static void run_pragma(const char *sql)
{
    es_term rows;
    QUERY(&shop, "INSERT INTO photos VALUES (zeroblob($1))", LARGE_BYTES / 10);
    stage = BEFORE_LOCK;
    es_must(es_sql_run(&shop, 20000, sql, es_nil(), &rows));
    if (!es_match(rows, ES_LIST(ES_MAP("busy", 0))))
        es_exit(rows);
}

ES_MAIN(args)
{
    const char *kind = args.values[1];
    real_vfs = sqlite3_vfs_find(NULL);
    vfs = *real_vfs;
    vfs.zName = "delaying";
    vfs.xOpen = vfs_open;
    sqlite3_vfs_register(&vfs, true);
    es_start_link(&shop, 0);
    es_start_link(&other, 0);
    if (strcmp(kind, "store") == 0) {
        commit_in_store();
    } else if (strcmp(kind, "attached") == 0) {
        commit_in_attached_file();
    } else if (strcmp(kind, "pool") == 0) {
        stage = BEFORE_LOCK;
        QUERY(&shop, "INSERT INTO photos VALUES (zeroblob($1))", (int)LARGE_BYTES);
    } else {
        run_pragma(kind);
    }
    delay("done");
}
