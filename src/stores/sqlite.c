/* sqlite.c - libengset-sqlite: the store of one node, in a file. It takes turns, and runs the calls of
 * sqlite_database.h in ES_BLOCKING. */
#include <stdlib.h>
#include <string.h>
#include <engset/blocking.h>
#include <engset/doctor.h>
#include <engset/stream.h>
#include "stores/common.h"
#include "stores/sqlite_database.h"

enum { NS_PER_MS = 1000000 };
enum { HELD_SHARE = 4 }; /* a commit is held for at most this fraction of its time */

static int deadline_left_ms(int64_t deadline_ns)
{
    const int64_t left_ms = (deadline_ns - es_now_ns()) / NS_PER_MS;
    if (left_ms < 0)
        return 0;
    return left_ms < INT_MAX ? (int)left_ms : INT_MAX;
}

static void connection_begin_call(struct esi_sqlite *c, int64_t deadline_ns)
{
    c->error[0] = '\0';
    sqlite3_busy_timeout(c->database, deadline_left_ms(deadline_ns));
}

/* Each holder of the turn has a deadline, unless the disk hangs. One that was killed has left nothing to repair. */
static void connection_take_turn(struct esi_sqlite *c)
{
    if (es_mutex_lock(c->file.turn) == ES_ENOMEM)
        es_exit(es_am_system_limit);
}

static void connection_report_long_log(struct esi_sqlite *c, int frames)
{
    esi_sqlite_hold_warn(&c->hold, frames, c->file.path);
    esi_doctor_notice(es_self(), "database", 0, ESI_SQLITE_NOTICE_MS, ESI_SQLITE_PINNED_ADVICE,
                      "The write-ahead log of %.400s has %d pages, and cannot be restarted while it is read.",
                      c->file.path, frames);
}

/* Waits out the gap of sqlite_hold.h, if one is due. SQLite's checkpoints after the commits serve the other phases. The caller
 * does not have the turn, so the gaps of several services overlap instead of adding up. */
static void connection_hold(struct esi_sqlite *c, int64_t deadline_ns)
{
    const int64_t now_ns = es_now_ns(), release_ns = now_ns + (deadline_ns - now_ns) / HELD_SHARE;
    /* The last commit, and so the last checkpoint, may be long ago. */
    const bool needs_checkpoint = esi_sqlite_hold_is_futile(&c->hold, now_ns);
    const struct esi_sqlite_log log =
        needs_checkpoint ? esi_sqlite_log_checkpoint(c->database) : esi_sqlite_log_peek(c->database);
    esi_sqlite_hold_advance(&c->hold, log, now_ns);
    if (esi_sqlite_hold_is_futile(&c->hold, now_ns))
        connection_report_long_log(c, log.frames);
    while (c->hold.phase == ESI_SQLITE_GAP && es_now_ns() < release_ns) {
        const struct esi_sqlite_log after = esi_sqlite_log_checkpoint(c->database);
        esi_sqlite_hold_advance(&c->hold, after, es_now_ns());
        if (c->hold.phase == ESI_SQLITE_GAP)
            es_sleep(esi_sqlite_hold_pause_ms(&c->hold, es_now_ns()));
    }
}

static es_err connection_fail(const struct esi_sqlite *c, es_err error)
{
    return es_fail(error, "SQLite: %.120s: %s", c->file.path, c->error);
}

static es_err connection_result(const struct esi_sqlite *c, int code)
{
    if (code == SQLITE_OK)
        return ES_OK;
    return connection_fail(c, code == SQLITE_BUSY ? ES_ETAKEN : ES_EOS);
}

/* The checkpoint blocks. But ES_BLOCKING may wait, which a destructor must not, and a kill there would leave
 * the file locked. */
static void sqlite_close(void *connection)
{
    struct esi_sqlite *c = connection;
    store_note_connection(c, false);
    esi_sqlite_close(c);
    esi_sqlite_file_close(&c->file);
    free(c);
}

static es_err connection_check(const struct esi_sqlite *c, int code, const struct esi_sqlite_findings *found,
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
        error = es_store_check_id(c->file.address, 0, path);
    if (error == ES_OK)
        error = store_check_format(path, found->format);
    if (error == ES_OK && !found->id)
        error = es_store_check_id(c->file.address, 0, path);
    return error == ES_OK ? store_check_shards(path, found->shards, shards) : error;
}

/* With the turn. An id counts only when it is durable. */
static es_err connection_register(struct esi_sqlite *c, int32_t shards, int64_t deadline_ns)
{
    struct esi_sqlite_findings found = {0};
    const int64_t new_id = es_store_check_id(c->file.address, 0, c->file.path) == ES_OK ? store_new_id() : 0;
    const int timeout_ms = deadline_left_ms(deadline_ns);
    int code;
    ES_BLOCKING {
        code = esi_sqlite_open(c, timeout_ms);
        if (code == SQLITE_OK)
            code = esi_sqlite_register(c, shards, new_id, &found);
        esi_sqlite_file_remember(&c->file);
    }
    es_err error = connection_check(c, code, &found, shards);
    if (error != ES_OK)
        return error;
    ES_BLOCKING {
        code = esi_sqlite_commit(c);
    }
    error = connection_result(c, code);
    if (error == ES_OK && found.has_created)
        store_log_creation(c->service, c->file.path);
    return error == ES_OK ? es_store_check_id(c->file.address, found.id, c->file.path) : error;
}

static es_err sqlite_open(const char *address, const char *service, int32_t shards, int64_t deadline_ns,
                          void **connection)
{
    const size_t name_size = strlen(service) + 1;
    struct esi_sqlite *c = calloc(1, sizeof *c + name_size);
    if (c)
        c->file.lock_fd = -1;
    if (!c || es_own(c, sqlite_close) != ES_OK) {
        free(c);
        return es_fail(ES_ENOMEM, "no memory for a connection to SQLite");
    }
    memcpy(c->service, service, name_size);
    es_err error = esi_sqlite_file_open(&c->file, address, service, deadline_ns);
    if (error == ES_OK) {
        connection_take_turn(c);
        error = connection_register(c, shards, deadline_ns);
        es_mutex_unlock(c->file.turn);
    }
    if (error == ES_OK)
        error = store_note_connection(c, true);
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
    struct esi_sqlite *c = connection;
    int code;
    connection_take_turn(c);
    connection_begin_call(c, deadline_ns);
    ES_BLOCKING {
        code = esi_sqlite_raise(c, shards, count, fences);
    }
    es_mutex_unlock(c->file.turn);
    return connection_result(c, code);
}

static es_err sqlite_load(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    struct esi_sqlite *c = connection;
    int code;
    connection_begin_call(c, deadline_ns);
    ES_BLOCKING {
        code = esi_sqlite_load(c, rows, count);
    }
    return connection_result(c, code);
}

static es_err sqlite_commit(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    struct esi_sqlite *c = connection;
    es_err error = ES_EBUSY;
    int code;
    connection_hold(c, deadline_ns);
    connection_take_turn(c);
    connection_begin_call(c, deadline_ns);
    ES_BLOCKING {
        code = esi_sqlite_write(c, rows, count);
        if (code == SQLITE_OK)
            error = esi_sqlite_commit(c) == SQLITE_OK ? ES_OK : ES_EOS;
    }
    es_mutex_unlock(c->file.turn);
    if (error != ES_OK) {
        connection_fail(c, error);
        return code == SQLITE_BUSY ? store_fail_locked(rows, count) : error;
    }
    if (c->error[0])
        es_fail(ES_EINVAL, "the database rejects the row: %s", c->error);
    return ES_OK;
}

static es_err sqlite_list(void *connection, es_bin after, es_store_row *rows, size_t *count,
                          int64_t deadline_ns)
{
    if (store_check_connection(connection, "list") != ES_OK)
        return ES_EINVAL;
    struct esi_sqlite *c = connection;
    int code;
    connection_begin_call(c, deadline_ns);
    ES_BLOCKING {
        code = esi_sqlite_list(c, after, rows, count);
    }
    return connection_result(c, code);
}

static es_err sqlite_migrate(void *connection, int64_t deadline_ns)
{
    if (store_check_connection(connection, "migrate") != ES_OK)
        return ES_EINVAL;
    struct esi_sqlite *c = connection;
    int code;
    connection_take_turn(c);
    connection_begin_call(c, deadline_ns);
    ES_BLOCKING {
        code = esi_sqlite_migrate(c);
    }
    es_mutex_unlock(c->file.turn);
    return connection_result(c, code);
}

static es_err sqlite_list_due(void *connection, int32_t shard, const es_store_due *after, es_store_due *due,
                              size_t *count, int64_t deadline_ns)
{
    if (store_check_connection(connection, "list_due") != ES_OK)
        return ES_EINVAL;
    struct esi_sqlite *c = connection;
    int code;
    connection_begin_call(c, deadline_ns);
    ES_BLOCKING {
        code = esi_sqlite_list_due(c, shard, after, due, count);
    }
    return connection_result(c, code);
}

static int64_t sqlite_timeline(const void *connection)
{
    const struct esi_sqlite *c = connection;
    return c->file.timeline;
}

static es_err sqlite_swap_mark(void *connection, struct esi_store_mark *mark, int64_t deadline_ns)
{
    struct esi_sqlite *c = connection;
    int code;
    connection_take_turn(c);
    connection_begin_call(c, deadline_ns);
    ES_BLOCKING {
        code = esi_sqlite_swap_mark(c, mark);
    }
    es_mutex_unlock(c->file.turn);
    return connection_result(c, code);
}

static es_err sqlite_next_busy_service(void *connection, char *name, size_t size, int64_t deadline_ns)
{
    struct esi_sqlite *c = connection;
    int code;
    connection_begin_call(c, deadline_ns);
    ES_BLOCKING {
        code = esi_sqlite_next_busy_service(c, name, size);
    }
    return connection_result(c, code);
}

static const struct esi_store_extension sqlite_extension = {
    .store = &es_sqlite_store,
    .timeline = sqlite_timeline,
    .swap_mark = sqlite_swap_mark,
    .next_busy_service = sqlite_next_busy_service,
};

const es_store es_sqlite_store = {
    .connections = 1,
    .open = sqlite_open,
    .close = sqlite_close,
    .raise_fences = sqlite_raise_fences,
    .load = sqlite_load,
    .commit = sqlite_commit,
    .list = sqlite_list,
    .migrate = sqlite_migrate,
    .list_due = sqlite_list_due,
    .esi_extension = &sqlite_extension,
};
