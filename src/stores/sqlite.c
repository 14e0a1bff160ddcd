/* sqlite.c - libengset-sqlite: the store of one node, in a file.
 *
 * The functions `database_*` block. They run in ES_BLOCKING, and make no call of Engset, which would take a
 * scheduler back. A transaction locks the whole file, and so its fences. */
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <engset/blocking.h>
#include <engset/stream.h>
#include "stores/common.h"
#include "stores/sqlite_file.h"

enum { NS_PER_MS = 1000000 };

static const char schema[] =
    "CREATE TABLE engset_format (format INTEGER NOT NULL);"
    "INSERT INTO engset_format VALUES (1);"
    "CREATE TABLE engset_services (service TEXT PRIMARY KEY, shards INTEGER NOT NULL) WITHOUT ROWID;"
    "CREATE TABLE engset_fences (service TEXT, shard INTEGER, fence INTEGER NOT NULL,"
    " PRIMARY KEY (service, shard)) WITHOUT ROWID;"
    "CREATE TABLE engset_rows (service TEXT NOT NULL, key BLOB NOT NULL, version INTEGER NOT NULL,"
    " state BLOB NOT NULL, PRIMARY KEY (service, key));";

enum { REGISTER, READ_ID, CREATE_ID, RAISE, FENCE, LOAD, INSERT, UPDATE, STATEMENT_COUNT };

static const char *const statement_texts[STATEMENT_COUNT] = {
    [REGISTER] = "INSERT INTO engset_services VALUES (?1, ?2) ON CONFLICT DO UPDATE SET shards = shards "
                 "RETURNING shards",
    [READ_ID] = "SELECT fence FROM engset_fences WHERE service = ?1 AND shard = " STORE_ID_SHARD,
    [CREATE_ID] = "INSERT INTO engset_fences VALUES (?1, " STORE_ID_SHARD ", ?2) RETURNING fence",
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
    struct state_copy *loaded;
    char error[128]; /* of the last call of SQLite that has failed */
    struct esi_sqlite_file file;
};

/* What an open has found. */
struct findings {
    int64_t format, shards, id; /* 0: there are no tables, or no id */
    bool has_created;
};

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

static int database_ask(struct connection *c, int statement, int64_t argument, int64_t *out)
{
    sqlite3_bind_int64(c->statements[statement], 2, argument);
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

static int database_open(struct connection *c, int timeout_ms)
{
    int64_t page_bytes = 0;
    int code = database_note(
        c, sqlite3_open_v2(c->file.path, &c->database, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL));
    if (code != SQLITE_OK)
        return code;
    sqlite3_busy_timeout(c->database, timeout_ms);
    code = database_ask_once(c, "PRAGMA page_size", &page_bytes);
    if (code != SQLITE_OK)
        return code;
    if (esi_sqlite_file_is_cut(&c->file, page_bytes)) {
        snprintf(c->error, sizeof c->error, "the file is incomplete, or not a database");
        return SQLITE_CORRUPT;
    }
    return database_run(c,
                        "PRAGMA synchronous = FULL; PRAGMA journal_mode = WAL; PRAGMA cell_size_check = ON;"
                        "PRAGMA journal_size_limit = 67108864");
}

static int database_prepare(struct connection *c, const char *service)
{
    for (int i = 0; i < STATEMENT_COUNT; i++) {
        int code = sqlite3_prepare_v2(c->database, statement_texts[i], -1, &c->statements[i], NULL);
        if (code == SQLITE_OK)
            code = sqlite3_bind_text(c->statements[i], 1, service, -1, SQLITE_TRANSIENT);
        if (code != SQLITE_OK)
            return database_note(c, code);
    }
    return SQLITE_OK;
}

/* Leaves a transaction open. It creates what is missing only with a `new_id` that is not 0. */
static int database_register(struct connection *c, const char *service, int32_t shards, int64_t new_id,
                             struct findings *found)
{
    int64_t tables = 0;
    int code = database_run(c, "BEGIN IMMEDIATE");
    if (code == SQLITE_OK)
        code =
            database_ask_once(c, "SELECT count(*) FROM sqlite_master WHERE name = 'engset_format'", &tables);
    if (code != SQLITE_OK || (tables == 0 && !new_id))
        return code;
    found->has_created = tables == 0;
    if (found->has_created)
        code = database_run(c, schema);
    if (code == SQLITE_OK)
        code = database_ask_once(c, "SELECT format FROM engset_format", &found->format);
    if (code != SQLITE_OK || found->format != STORE_FORMAT)
        return code;
    code = database_prepare(c, service);
    if (code == SQLITE_OK)
        code = database_ask(c, REGISTER, shards, &found->shards);
    if (code == SQLITE_OK)
        code = database_step_to_number(c, c->statements[READ_ID], &found->id);
    if (code == SQLITE_OK && !found->id && new_id)
        code = database_ask(c, CREATE_ID, new_id, &found->id);
    return code;
}

/* SQLite goes on with a file that has lost its name. The checkpoint brings the answered writes into that file,
 * wherever it is now, and empties the log, which would otherwise be applied to a file that takes its place. */
static int database_check_path(struct connection *c)
{
    if (!esi_sqlite_file_has_moved(&c->file))
        return SQLITE_OK;
    (void)sqlite3_wal_checkpoint_v2(c->database, NULL, SQLITE_CHECKPOINT_TRUNCATE, NULL,
                                    NULL); /* as far as it can */
    snprintf(c->error, sizeof c->error, "the file or its write-ahead log has been removed or replaced");
    return SQLITE_IOERR;
}

static int database_begin(struct connection *c, const char *text)
{
    const int code = database_check_path(c);
    return code == SQLITE_OK ? database_run(c, text) : code;
}

static int database_commit(struct connection *c)
{
    const int code = database_run(c, "COMMIT");
    return code == SQLITE_OK ? database_check_path(c) : code;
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
    int code = database_begin(c, "BEGIN IMMEDIATE");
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

static void connection_begin_call(struct connection *c, int64_t deadline_ns)
{
    connection_free_loaded(c);
    c->error[0] = '\0';
    sqlite3_busy_timeout(c->database, deadline_left_ms(deadline_ns));
}

/* Each holder of the turn has a deadline, unless the disk hangs. One that was killed has left nothing to repair. */
static void connection_take_turn(struct connection *c)
{
    if (es_mutex_lock(c->file.turn) == ES_ENOMEM)
        es_exit(es_am_system_limit);
}

static es_err connection_fail(const struct connection *c, es_err error)
{
    return es_fail(error, "SQLite: %.120s: %s", c->file.path, c->error);
}

static es_err connection_result(const struct connection *c, int code)
{
    if (code == SQLITE_OK)
        return ES_OK;
    return connection_fail(c, code == SQLITE_BUSY ? ES_ETAKEN : ES_EOS);
}

/* The checkpoint blocks. But ES_BLOCKING may wait, which a destructor must not, and a kill there would leave
 * the file locked. */
static void sqlite_close(void *connection)
{
    struct connection *c = connection;
    for (int i = 0; i < STATEMENT_COUNT; i++)
        sqlite3_finalize(c->statements[i]);
    (void)sqlite3_close(c->database); /* it fails only while a statement is left */
    esi_sqlite_file_close(&c->file);
    connection_free_loaded(c);
    free(c);
}

static es_err connection_check(const struct connection *c, int code, const struct findings *found,
                               int32_t shards)
{
    const char *path = c->file.path;
    if (code == SQLITE_NOTADB || code == SQLITE_CORRUPT || code == SQLITE_ERROR)
        return es_fail(ES_EINVAL, "%.110s: %.70s. Restore it from a backup, or give `database` another file",
                       path, c->error);
    if (code == SQLITE_READONLY)
        return connection_fail(c, ES_EINVAL);
    es_err error = connection_result(c, code);
    if (error == ES_OK && !found->format)
        error = es_store_check_id(0, path);
    if (error == ES_OK)
        error = store_check_format(path, found->format);
    if (error == ES_OK && !found->id)
        error = es_store_check_id(0, path);
    return error == ES_OK ? store_check_shards(path, found->shards, shards) : error;
}

/* With the turn. An id counts only when it is durable. */
static es_err connection_register(struct connection *c, const char *service, int32_t shards,
                                  int64_t deadline_ns)
{
    struct findings found = {0};
    const int64_t new_id = es_store_check_id(0, c->file.path) == ES_OK ? store_new_id() : 0;
    const int timeout_ms = deadline_left_ms(deadline_ns);
    int code;
    ES_BLOCKING {
        code = database_open(c, timeout_ms);
        if (code == SQLITE_OK)
            code = database_register(c, service, shards, new_id, &found);
        esi_sqlite_file_remember(&c->file);
    }
    es_err error = connection_check(c, code, &found, shards);
    if (error != ES_OK)
        return error;
    ES_BLOCKING {
        code = database_commit(c);
    }
    error = connection_result(c, code);
    if (error == ES_OK && found.has_created)
        store_log_creation(service, c->file.path);
    return error == ES_OK ? es_store_check_id(found.id, c->file.path) : error;
}

static es_err sqlite_open(const char *address, const char *service, int32_t shards, int64_t deadline_ns,
                          void **connection)
{
    struct connection *c = calloc(1, sizeof *c);
    if (c)
        c->file.lock_fd = -1;
    if (!c || es_own(c, sqlite_close) != ES_OK) {
        free(c);
        return es_fail(ES_ENOMEM, "no memory for a connection to SQLite");
    }
    es_err error = esi_sqlite_file_open(&c->file, address, service, deadline_ns);
    if (error == ES_OK) {
        connection_take_turn(c);
        error = connection_register(c, service, shards, deadline_ns);
        es_mutex_unlock(c->file.turn);
    }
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
    struct connection *c = connection;
    int code;
    connection_take_turn(c);
    connection_begin_call(c, deadline_ns);
    ES_BLOCKING {
        code = database_begin(c, "BEGIN IMMEDIATE");
        for (size_t i = 0; i < count && code == SQLITE_OK; i++)
            code = database_ask(c, RAISE, shards[i], &fences[i]);
        if (code == SQLITE_OK)
            code = database_commit(c);
    }
    es_mutex_unlock(c->file.turn);
    return connection_result(c, code);
}

static es_err sqlite_load(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    struct connection *c = connection;
    size_t size_bytes = 0;
    int code;
    connection_begin_call(c, deadline_ns);
    ES_BLOCKING {
        code = database_begin(c, "BEGIN");
        for (size_t i = 0; i < count && code == SQLITE_OK; i++) {
            rows[i] = (es_store_row){.shard = rows[i].shard, .key = rows[i].key, .result = ES_EFULL};
            if (size_bytes < STORE_LOAD_BYTES)
                code = database_load_row(c, &rows[i]);
            size_bytes += rows[i].state.size;
        }
        if (code == SQLITE_OK)
            code = database_run(c, "ROLLBACK"); /* COMMIT would fail after a damaged row */
    }
    return connection_result(c, code);
}

static es_err sqlite_commit(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    struct connection *c = connection;
    es_err error = ES_EBUSY;
    int code;
    connection_take_turn(c);
    connection_begin_call(c, deadline_ns);
    ES_BLOCKING {
        code = database_write(c, rows, count);
        if (code == SQLITE_OK)
            error = database_commit(c) == SQLITE_OK ? ES_OK : ES_EOS;
    }
    es_mutex_unlock(c->file.turn);
    if (error != ES_OK) {
        connection_fail(c, error);
        return code == SQLITE_BUSY ? store_fail_locked(rows, count) : error;
    }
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
