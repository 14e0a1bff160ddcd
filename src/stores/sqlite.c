/* sqlite.c - libengset-sqlite: the store of one node, in a file. See engset/store.h.
 *
 * The functions `file_*` and `database_*` block. They run in ES_BLOCKING, and make no call of Engset, which
 * would take a scheduler back. A transaction locks the whole file, and so its fences. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <engset/blocking.h>
#include <engset/release.h>
#include <engset/stream.h>
#include "stores/common.h"

enum { LOCK_WAIT_MS = 2000, LOCK_POLL_MS = 10, NS_PER_MS = 1000000 };

static const char schema[] =
    "CREATE TABLE engset_format (format INTEGER NOT NULL);"
    "INSERT INTO engset_format VALUES (1);"
    "CREATE TABLE engset_services (service TEXT PRIMARY KEY, shards INTEGER NOT NULL) WITHOUT ROWID;"
    "CREATE TABLE engset_fences (service TEXT, shard INTEGER, fence INTEGER NOT NULL,"
    " PRIMARY KEY (service, shard)) WITHOUT ROWID;"
    "CREATE TABLE engset_rows (service TEXT NOT NULL, key BLOB NOT NULL, version INTEGER NOT NULL,"
    " state BLOB NOT NULL, PRIMARY KEY (service, key));";

enum { REGISTER, RAISE, FENCE, LOAD, INSERT, UPDATE, STATEMENT_COUNT };

static const char *const statement_texts[STATEMENT_COUNT] = {
    [REGISTER] = "INSERT INTO engset_services VALUES (?1, ?2) ON CONFLICT DO UPDATE SET shards = shards "
                 "RETURNING shards",
    [RAISE] = "INSERT INTO engset_fences VALUES (?1, ?2, 1) ON CONFLICT DO UPDATE SET fence = fence + 1 "
              "RETURNING fence",
    [FENCE] = "SELECT fence FROM engset_fences WHERE service = ?1 AND shard = ?2",
    [LOAD] = "SELECT version, state FROM engset_rows WHERE service = ?1 AND key = ?2",
    [INSERT] = "INSERT INTO engset_rows (service, key, version, state) VALUES (?1, ?2, ?3 + 1, ?4) ON "
               "CONFLICT (service, key) DO NOTHING",
    [UPDATE] = "UPDATE engset_rows SET version = ?3 + 1, state = ?4 WHERE service = ?1 AND key = ?2 AND "
               "version = ?3",
};

struct state_copy {
    struct state_copy *next;
    uint8_t bytes[];
};

struct connection {
    sqlite3 *database;
    sqlite3_stmt *statements[STATEMENT_COUNT];
    int lock_fd;
    struct state_copy *loaded;
    char error[128]; /* of the last call of SQLite that has failed */
    char path[PATH_MAX];
};

/* ---- the file and its lock ---- */

/* Returns an errno, or 0. A close(2) of the database's file would release the locks that SQLite has on it in
 * this OS process. So that file is never opened here, and our lock has its own. */
static int file_create(struct connection *c, const char *path)
{
    char lock_path[PATH_MAX + sizeof "-lock"];
    struct stat status;
    if (mknod(path, S_IFREG | 0600, 0) != 0 && errno != EEXIST)
        return errno;
    if (!realpath(path, c->path) || stat(c->path, &status) != 0)
        return errno;
    if (!S_ISREG(status.st_mode))
        return S_ISDIR(status.st_mode) ? EISDIR : ENOTSUP;
    snprintf(lock_path, sizeof lock_path, "%s-lock", c->path);
    c->lock_fd = open(lock_path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    return c->lock_fd < 0 ? errno : 0;
}

static int64_t file_size(const struct connection *c, const char *suffix)
{
    char path[PATH_MAX + sizeof "-journal"];
    struct stat status;
    snprintf(path, sizeof path, "%s%s", c->path, suffix);
    return stat(path, &status) == 0 ? status.st_size : 0;
}

/* SQLite would read zeros for the rest of a page, and overwrite a file of one byte. A log may complete the
 * page. */
static bool file_is_cut(const struct connection *c, int64_t page_bytes)
{
    return page_bytes > 0 && file_size(c, "") % page_bytes != 0 && file_size(c, "-wal") == 0 &&
           file_size(c, "-journal") == 0;
}

/* Each service locks one byte, at a hash of its name (FNV-1a). Returns an errno, or 0. */
static int lock_try(const struct connection *c, const char *service)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325);
    for (const char *at = service; *at; at++)
        hash = (hash ^ (uint8_t)*at) * UINT64_C(0x100000001b3);
    struct flock lock = {.l_type = F_WRLCK, .l_start = (off_t)(hash >> 2), .l_len = 1};
    return fcntl(c->lock_fd, F_OFD_SETLK, &lock) == 0 ? 0 : errno;
}

/* It waits a little: after a restart the last owner may still be closing the file. */
static es_err lock_take(const struct connection *c, const char *service, int64_t deadline_ns)
{
    const int64_t until_ns = es_deadline_in_ms(LOCK_WAIT_MS);
    for (;;) {
        const int code = lock_try(c, service);
        if (code == 0)
            return ES_OK;
        if (code != EAGAIN && code != EACCES)
            return es_fail(ES_EOS, "cannot lock %.160s-lock: %s", c->path, strerror(code));
        if (es_release_predecessor().w)
            return es_fail(ES_ETAKEN, "the OS process before this one still has %.160s", c->path);
        if (es_now_ns() >= until_ns || es_now_ns() >= deadline_ns)
            return es_fail(
                ES_EINVAL,
                "another OS process runs this service on %.150s: stop it, or give `database` another file",
                c->path);
        es_sleep(LOCK_POLL_MS);
    }
}

/* ---- calls of SQLite; each returns its code ---- */

static int database_note(struct connection *c, int code)
{
    if (code == SQLITE_OK || code == SQLITE_ROW || code == SQLITE_DONE)
        return SQLITE_OK;
    const bool has_text = c->database && sqlite3_errcode(c->database) == code;
    snprintf(c->error, sizeof c->error, "%s", has_text ? sqlite3_errmsg(c->database) : sqlite3_errstr(code));
    return code;
}

static int database_run(struct connection *c, const char *text)
{
    return database_note(c, sqlite3_exec(c->database, text, NULL, NULL, NULL));
}

/* Without a row the number is 0. */
static int database_step_to_number(struct connection *c, sqlite3_stmt *statement, int64_t *out)
{
    *out = sqlite3_step(statement) == SQLITE_ROW ? sqlite3_column_int64(statement, 0) : 0;
    return database_note(c, sqlite3_reset(statement));
}

static int database_ask(struct connection *c, int statement, int32_t argument, int64_t *out)
{
    sqlite3_bind_int(c->statements[statement], 2, argument);
    return database_step_to_number(c, c->statements[statement], out);
}

static int database_ask_once(struct connection *c, const char *text, int64_t *out)
{
    sqlite3_stmt *statement = NULL;
    int code = database_note(c, sqlite3_prepare_v2(c->database, text, -1, &statement, NULL));
    if (code == SQLITE_OK)
        code = database_step_to_number(c, statement, out);
    sqlite3_finalize(statement);
    return code;
}

/* Leaves a transaction open. */
static int database_open(struct connection *c, int timeout_ms, int64_t *format)
{
    int64_t tables = 0, page_bytes = 0;
    int code = database_note(
        c, sqlite3_open_v2(c->path, &c->database, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL));
    if (code != SQLITE_OK)
        return code;
    sqlite3_busy_timeout(c->database, timeout_ms);
    code = database_ask_once(c, "PRAGMA page_size", &page_bytes);
    if (code != SQLITE_OK)
        return code;
    if (file_is_cut(c, page_bytes)) {
        snprintf(c->error, sizeof c->error, "the file is incomplete, or not a database");
        return SQLITE_CORRUPT;
    }
    code =
        database_run(c, "PRAGMA synchronous = FULL; PRAGMA journal_mode = WAL; PRAGMA cell_size_check = ON;"
                        "PRAGMA journal_size_limit = 67108864; BEGIN IMMEDIATE");
    if (code == SQLITE_OK)
        code =
            database_ask_once(c, "SELECT count(*) FROM sqlite_master WHERE name = 'engset_format'", &tables);
    if (code == SQLITE_OK && tables == 0)
        code = database_run(c, schema);
    return code == SQLITE_OK ? database_ask_once(c, "SELECT format FROM engset_format", format) : code;
}

static int database_register(struct connection *c, const char *service, int32_t shards,
                             int64_t *stored_shards)
{
    for (int i = 0; i < STATEMENT_COUNT; i++) {
        int code = sqlite3_prepare_v2(c->database, statement_texts[i], -1, &c->statements[i], NULL);
        if (code == SQLITE_OK)
            code = sqlite3_bind_text(c->statements[i], 1, service, -1, SQLITE_TRANSIENT);
        if (code != SQLITE_OK)
            return database_note(c, code);
    }
    const int code = database_ask(c, REGISTER, shards, stored_shards);
    return code == SQLITE_OK ? database_run(c, "COMMIT") : code;
}

/* SQLite would take a null pointer for NULL. */
static void statement_bind(sqlite3_stmt *statement, int index, es_bin bytes)
{
    sqlite3_bind_blob64(statement, index, bytes.size ? (const void *)bytes.data : "", bytes.size,
                        SQLITE_STATIC);
}

static int database_copy_row(struct connection *c, sqlite3_stmt *statement, es_store_row *row)
{
    if (sqlite3_column_type(statement, 0) != SQLITE_INTEGER || sqlite3_column_int64(statement, 0) < 1 ||
        sqlite3_column_type(statement, 1) != SQLITE_BLOB)
        return SQLITE_CORRUPT;
    const void *bytes = sqlite3_column_blob(statement, 1);
    const size_t size = (size_t)sqlite3_column_bytes(statement, 1);
    struct state_copy *copy = bytes || size == 0 ? malloc(sizeof *copy + size) : NULL;
    if (!copy)
        return SQLITE_NOMEM;
    if (size)
        memcpy(copy->bytes, bytes, size);
    copy->next = c->loaded;
    c->loaded = copy;
    row->version = sqlite3_column_int64(statement, 0);
    row->state = es_bytes(copy->bytes, size);
    return SQLITE_OK;
}

static int database_load_row(struct connection *c, es_store_row *row)
{
    sqlite3_stmt *statement = c->statements[LOAD];
    statement_bind(statement, 2, row->key);
    const int found = sqlite3_step(statement);
    const int code = database_note(c, found == SQLITE_ROW ? database_copy_row(c, statement, row) : found);
    sqlite3_reset(statement);
    row->result = code == SQLITE_CORRUPT ? ES_EINVAL : ES_OK;
    return code == SQLITE_CORRUPT ? SQLITE_OK : code;
}

static int database_write_row(struct connection *c, es_store_row *row)
{
    sqlite3_stmt *statement = c->statements[row->version ? UPDATE : INSERT];
    int64_t fence, unused;
    int code = database_ask(c, FENCE, row->shard, &fence);
    row->result = ES_ECLOSED;
    if (code != SQLITE_OK || fence != row->fence)
        return code;
    statement_bind(statement, 2, row->key);
    sqlite3_bind_int64(statement, 3, row->version);
    statement_bind(statement, 4, row->state);
    code = database_step_to_number(c, statement, &unused);
    row->result = sqlite3_changes(c->database) ? ES_OK : ES_EEXIST;
    return code;
}

/* Leaves the transaction open. It begins again after a row that is refused, since a trigger may have ended
 * it, or have left that row written. */
static int database_write(struct connection *c, es_store_row *rows, size_t count)
{
    for (size_t i = 0; i < count; i++)
        rows[i].result = ES_OK;
    int code = database_run(c, "BEGIN IMMEDIATE");
    size_t next = 0;
    while (code == SQLITE_OK && next < count) {
        es_store_row *row = &rows[next++];
        if (row->result != ES_EINVAL)
            code = database_write_row(c, row);
        if (code == SQLITE_CONSTRAINT || code == SQLITE_TOOBIG || code == SQLITE_CORRUPT) {
            row->result = ES_EINVAL;
            code = database_run(c, sqlite3_get_autocommit(c->database) ? "BEGIN IMMEDIATE"
                                                                       : "ROLLBACK; BEGIN IMMEDIATE");
            next = 0;
        }
    }
    return code;
}

/* ---- the store ---- */

static int deadline_left_ms(int64_t deadline_ns)
{
    const int64_t left_ms = (deadline_ns - es_now_ns()) / NS_PER_MS;
    if (left_ms < 0)
        return 0;
    return left_ms < INT_MAX ? (int)left_ms : INT_MAX;
}

static void connection_free_loaded(struct connection *c)
{
    while (c->loaded) {
        struct state_copy *copy = c->loaded;
        c->loaded = copy->next;
        free(copy);
    }
}

static struct connection *connection_begin_call(void *connection, int64_t deadline_ns)
{
    struct connection *c = connection;
    connection_free_loaded(c);
    c->error[0] = '\0';
    sqlite3_busy_timeout(c->database, deadline_left_ms(deadline_ns));
    return c;
}

static es_err connection_fail(const struct connection *c, es_err error)
{
    return es_fail(error, "SQLite: %.120s: %s", c->path, c->error);
}

/* The checkpoint blocks. But ES_BLOCKING may wait, which a destructor must not, and a kill there would leave
 * the file locked. */
static void sqlite_close(void *connection)
{
    struct connection *c = connection;
    for (int i = 0; i < STATEMENT_COUNT; i++)
        sqlite3_finalize(c->statements[i]);
    (void)sqlite3_close(c->database); /* it fails only while a statement is left */
    if (c->lock_fd >= 0) {
        /* A child may share the descriptor. If this fails, the last close(2) unlocks. */
        (void)fcntl(c->lock_fd, F_OFD_SETLK, &(struct flock){.l_type = F_UNLCK});
        close(c->lock_fd);
    }
    connection_free_loaded(c);
    free(c);
}

static es_err connection_set_up(struct connection *c, const char *path, const char *service, int32_t shards,
                                int64_t deadline_ns)
{
    int64_t format = 0, stored_shards = 0;
    int code;
    ES_BLOCKING {
        code = file_create(c, path);
    }
    if (code) {
        const bool may_pass = code == EMFILE || code == ENFILE || code == ENOMEM || code == ENOSPC ||
                              code == EDQUOT || code == EIO || code == EINTR;
        return es_fail(may_pass ? ES_EOS : ES_EINVAL,
                       "cannot open %.140s: %s. `database` names a file in a writable folder", path,
                       strerror(code));
    }
    es_err error = lock_take(c, service, deadline_ns);
    if (error != ES_OK)
        return error;
    const int timeout_ms = deadline_left_ms(deadline_ns);
    ES_BLOCKING {
        code = database_open(c, timeout_ms, &format);
        if (code == SQLITE_OK && format == STORE_FORMAT)
            code = database_register(c, service, shards, &stored_shards);
    }
    if (code == SQLITE_NOTADB || code == SQLITE_CORRUPT || code == SQLITE_ERROR)
        return es_fail(ES_EINVAL, "%.110s: %.70s. Restore it from a backup, or give `database` another file",
                       c->path, c->error);
    if (code != SQLITE_OK)
        return connection_fail(c, code == SQLITE_READONLY ? ES_EINVAL : ES_EOS);
    error = store_check_format(c->path, format);
    return error == ES_OK ? store_check_shards(c->path, stored_shards, shards) : error;
}

static es_err sqlite_open(const char *address, const char *service, int32_t shards, int64_t deadline_ns,
                          void **connection)
{
    struct connection *c = calloc(1, sizeof *c);
    if (c)
        c->lock_fd = -1;
    if (!c || es_own(c, sqlite_close) != ES_OK) {
        free(c);
        return es_fail(ES_ENOMEM, "no memory for a connection to SQLite");
    }
    const es_err error = connection_set_up(c, address, service, shards, deadline_ns);
    es_disown(c);
    if (error == ES_OK)
        *connection = c;
    else
        sqlite_close(c);
    return error;
}

static es_err sqlite_raise_fences(void *connection, const int32_t *shards, size_t count, int64_t deadline_ns,
                                  int64_t *fences)
{
    struct connection *c = connection_begin_call(connection, deadline_ns);
    int code;
    ES_BLOCKING {
        code = database_run(c, "BEGIN IMMEDIATE");
        for (size_t i = 0; i < count && code == SQLITE_OK; i++)
            code = database_ask(c, RAISE, shards[i], &fences[i]);
        if (code == SQLITE_OK)
            code = database_run(c, "COMMIT");
    }
    return code == SQLITE_OK ? ES_OK : connection_fail(c, ES_EOS);
}

static es_err sqlite_load(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    struct connection *c = connection_begin_call(connection, deadline_ns);
    size_t size_bytes = 0;
    int code;
    ES_BLOCKING {
        code = database_run(c, "BEGIN");
        for (size_t i = 0; i < count && code == SQLITE_OK; i++) {
            rows[i] = (es_store_row){.shard = rows[i].shard, .key = rows[i].key, .result = ES_EFULL};
            if (size_bytes < STORE_LOAD_BYTES)
                code = database_load_row(c, &rows[i]);
            size_bytes += rows[i].state.size;
        }
        if (code == SQLITE_OK)
            code = database_run(c, "ROLLBACK"); /* COMMIT would fail after a damaged row */
    }
    return code == SQLITE_OK ? ES_OK : connection_fail(c, ES_EOS);
}

static es_err sqlite_commit(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    struct connection *c = connection_begin_call(connection, deadline_ns);
    es_err error = ES_EBUSY;
    ES_BLOCKING {
        if (database_write(c, rows, count) == SQLITE_OK)
            error = database_run(c, "COMMIT") == SQLITE_OK ? ES_OK : ES_EOS;
    }
    if (error != ES_OK)
        return connection_fail(c, error);
    if (c->error[0])
        es_fail(ES_EINVAL, "the database refuses the row: %s", c->error);
    return ES_OK;
}

const es_store es_sqlite_store = {
    .connections = 1,
    .open = sqlite_open,
    .close = sqlite_close,
    .raise_fences = sqlite_raise_fences,
    .load = sqlite_load,
    .commit = sqlite_commit,
};
