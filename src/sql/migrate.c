/* migrate.c - keeps the tables engset_migrations and engset_migration_starts, as docs/web/sql.md describes.
 *
 * A migration is due if the first table has no row with its number. The row is written in the migration's transaction,
 * under a lock that all nodes take. The first check needs no lock, and no privilege but to read the table. The second
 * table is optional, except for a migration without a transaction: there it shows an attempt that has not finished.
 * Each migration has a new connection, so that nothing of its session reaches the next one. */
#include "sql/migrate.h"

#include <assert.h>
#include "base/fnv.h"

enum { FORMAT = 1, LOCK_POLL_MS = 50, OPEN_ATTEMPTS = 20 };

static const char sql_create[] =
    "CREATE TABLE engset_migrations (number BIGINT PRIMARY KEY, format INTEGER NOT NULL, "
    "applied_at TIMESTAMPTZ NOT NULL DEFAULT CURRENT_TIMESTAMP)";
static const char sql_create_starts[] = "CREATE TABLE engset_migration_starts (number BIGINT PRIMARY KEY, "
                                        "format INTEGER NOT NULL, checksum BIGINT NOT NULL)";

/* As ESI_PQ_ON_PRIMARY of stores/postgres_session.h. For SQLite it is only a comment. */
#define ON_PRIMARY "/*NO LOAD BALANCE*/ "

struct migration {
    int64_t number, checksum;
    char *sql;
    bool has_no_transaction;
};

/* After an error each step does nothing. */
struct session {
    struct esi_sql_connection *connection;
    const char *address;
    struct esi_sql_options options;
    int64_t deadline_ns;
    es_err error;
    es_term applied, starts; /* the rows of the two tables; none: there is no such table */
};

/* ---- sessions ---- */

/* The connection before it may still count for a limit of the server. */
static struct session session_open(const struct session *model)
{
    struct session s = {
        .address = model->address, .options = model->options, .deadline_ns = model->deadline_ns};
    s.error = esi_sql_open(s.address, s.options, s.deadline_ns, &s.connection);
    for (int attempt = 1; s.error == ES_EBUSY && attempt < OPEN_ATTEMPTS; attempt++) {
        es_sleep(LOCK_POLL_MS);
        s.error = esi_sql_open(s.address, s.options, s.deadline_ns, &s.connection);
    }
    return s;
}

static void session_close(struct session *s)
{
    es_drop(s->applied);
    es_drop(s->starts);
    if (s->connection)
        esi_sql_close(s->connection);
}

static void session_script(struct session *s, const char *sql)
{
    if (s->error == ES_OK)
        s->error = esi_sql_run_script(s->connection, sql, s->deadline_ns);
}

/* The caller owns the rows. They are [] after an error. */
static es_term session_query(struct session *s, const char *sql)
{
    struct esi_sql_rows rows = {0};
    es_term list = es_nil();
    if (s->error == ES_OK)
        s->error = esi_sql_execute(s->connection, sql, es_nil(), s->deadline_ns, &rows, &list);
    list = es_keep(list);
    esi_sql_rows_fini(&rows);
    return list;
}

/* Ignores the rows. */
static void session_execute(struct session *s, const char *sql, es_literal parameters)
{
    struct esi_sql_rows rows = {.is_ignored = true};
    es_term list;
    if (s->error == ES_OK)
        s->error = esi_sql_execute(s->connection, sql, es_lend(parameters), s->deadline_ns, &rows, &list);
    esi_sql_rows_fini(&rows);
}

static bool session_finds(struct session *s, const char *sql)
{
    const es_term rows = session_query(s, sql);
    const bool has_row = !es_is_nil(rows);
    es_drop(rows);
    return has_row;
}

static void session_begin(struct session *s, const struct esi_sql_driver *driver)
{
    session_script(s, driver->begin_migration);
    if (driver->lift_timeouts)
        session_script(s, driver->lift_timeouts);
}

/* Begins a transaction that has the lock. A statement that waits for it would hold a snapshot, for which CREATE INDEX
 * CONCURRENTLY waits in turn. */
static void session_lock(struct session *s, const struct esi_sql_driver *driver)
{
    session_begin(s, driver);
    while (driver->find_rival && session_finds(s, driver->find_rival)) {
        session_script(s, "ROLLBACK");
        es_sleep(LOCK_POLL_MS);
        if (es_now_ns() >= s->deadline_ns)
            s->error = es_fail(ES_ETIMEOUT, "another node has not finished its migrations in time");
        session_begin(s, driver);
    }
}

/* ---- the tables ---- */

static void session_read_tables(struct session *s, const struct esi_sql_driver *driver)
{
    es_drop(s->applied);
    es_drop(s->starts);
    s->applied = s->starts = es_none();
    if (session_finds(s, driver->find_table))
        s->applied = session_query(s, ON_PRIMARY "SELECT * FROM engset_migrations ORDER BY 1");
    if (session_finds(s, driver->find_starts))
        s->starts = session_query(s, ON_PRIMARY "SELECT * FROM engset_migration_starts ORDER BY 1");
    for (es_term row, rest = s->applied; es_get_cons(rest, &row, &rest);) {
        if (!es_match(row, ES_MAP("format", FORMAT)))
            s->error = es_fail(
                ES_EINVAL,
                "the table engset_migrations has another format than %d: run the Engset that has written it",
                FORMAT);
    }
}

/* None: there is no such row. */
static es_term table_find(es_term rows, int64_t number)
{
    for (es_term row; es_get_cons(rows, &row, &rows);) {
        if (es_match(row, ES_MAP("number", number)))
            return row;
    }
    return es_none();
}

static bool session_lacks(const struct session *s, const struct migration *m)
{
    return s->error == ES_OK && es_is_none(table_find(s->applied, m->number));
}

static void session_record_start(struct session *s, const struct migration *m)
{
    if (es_is_none(s->starts))
        session_script(s, sql_create_starts);
    session_execute(s,
                    "INSERT INTO engset_migration_starts (number, format, checksum) VALUES ($1, $2, $3)"
                    " ON CONFLICT (number) DO UPDATE SET checksum = $3",
                    ES_LIST(m->number, FORMAT, m->checksum));
}

static void session_record_applied(struct session *s, const struct migration *m)
{
    session_execute(s, "INSERT INTO engset_migrations (number, format) VALUES ($1, $2)",
                    ES_LIST(m->number, FORMAT));
}

/* Takes rows from `*starts` up to that of the migration, and returns its checksum or `undefined`. */
static es_term starts_take_checksum(es_term *starts, int64_t wanted)
{
    int64_t number;
    es_term row, rest, checksum;
    while (es_get_cons(*starts, &row, &rest) && es_match(row, ES_MAP("number", &number)) &&
           number <= wanted) {
        *starts = rest;
        if (number == wanted && es_match(row, ES_MAP("format", FORMAT, "checksum", &checksum)))
            return checksum;
    }
    return es_from_atom(es_am_undefined);
}

es_err esi_sql_read_applied(struct esi_sql_connection *connection, int64_t deadline_ns, es_term *out)
{
    struct session s = {.connection = connection, .deadline_ns = deadline_ns};
    session_read_tables(&s, connection->driver);
    if (s.error == ES_OK) {
        es_builder *list = es_builder_new();
        es_term starts = s.starts;
        int64_t number;
        es_build_list(list);
        for (es_term row, rest = s.applied; es_get_cons(rest, &row, &rest);) {
            if (es_match(row, ES_MAP("number", &number)))
                es_build(list, ES_TUPLE(number, starts_take_checksum(&starts, number)));
        }
        es_build_end(list);
        *out = es_builder_finish(list);
    }
    session_close(&s);
    return s.error;
}

/* ---- a migration ---- */

/* The role may lack the privileges for the second table. */
static void session_try_to_record_start(struct session *s, const struct migration *m)
{
    session_script(s, "SAVEPOINT engset_start");
    if (s->error != ES_OK)
        return;
    session_record_start(s, m);
    if (s->error == ES_EINVAL) {
        s->error = ES_OK;
        session_script(s, "ROLLBACK TO engset_start");
    }
    session_script(s, "RELEASE engset_start");
}

/* The rows come first: the migration may change what their statements mean. */
static void session_apply_in_transaction(struct session *s, const struct migration *m)
{
    const struct esi_sql_driver *driver = s->connection->driver;
    es_bin table;
    session_try_to_record_start(s, m);
    session_record_applied(s, m);
    if (s->error == ES_OK)
        s->error = esi_sql_run_migration(s->connection, m->sql, s->deadline_ns);
    const es_term violations = driver->find_violation ? session_query(s, driver->find_violation) : es_nil();
    if (es_match(violations, ES_LIST(ES_MAP("table", &table))))
        s->error = es_fail(
            ES_EEXIST,
            "a row of the table %.*s violates a foreign key, perhaps from before the migration: see PRAGMA "
            "foreign_key_check",
            (int)table.size, (const char *)table.data);
    es_drop(violations);
    session_read_tables(s, driver);
    if (session_lacks(s, m))
        s->error = es_fail(ES_EINVAL, "it removes or hides the table engset_migrations");
    session_script(s, "COMMIT");
}

static void session_apply_alone(struct session *s, const struct migration *m)
{
    if (!es_is_none(table_find(s->starts, m->number)))
        s->error = es_fail(
            ES_EEXIST,
            "it has no transaction, and was interrupted. Undo its effects, such as an invalid index, and "
            "then DELETE FROM engset_migration_starts WHERE number = %lld",
            (long long)m->number);
    session_record_start(s, m);
    if (s->error == ES_OK)
        s->error = esi_sql_lift_time_limit(s->connection, s->deadline_ns);
    session_execute(s, m->sql, ES_NIL);
    if (s->error == ES_OK && s->connection->state != ESI_SQL_IDLE)
        s->error = es_fail(ES_EINVAL, "it has .no_transaction, and must not begin one");
    if (s->error != ES_OK)
        return;
    session_close(s);
    *s = session_open(s);
    session_record_applied(s, m);
}

/* Another connection holds the lock of a migration without a transaction. For SQLite that needs another file. */
static struct session lock_open(const struct session *model, const struct esi_sql_driver *driver)
{
    char *address = es_alloc(strlen(model->address) + strlen(driver->lock_suffix) + 1);
    stpcpy(stpcpy(address, model->address), driver->lock_suffix);
    struct session lock = *model;
    lock.address = address;
    lock.options.file_id = 0;
    lock = session_open(&lock);
    session_lock(&lock, driver);
    /* It replaces the last query, and so releases its snapshot. */
    session_script(&lock, ON_PRIMARY "SELECT 1");
    return lock;
}

static es_err migration_run(const struct migration *m, const struct session *books)
{
    const struct esi_sql_driver *driver = esi_sql_driver_of(books->address);
    struct session lock = m->has_no_transaction ? lock_open(books, driver) : (struct session){0};
    struct session s = lock.error == ES_OK ? session_open(books) : (struct session){.error = lock.error};
    if (!m->has_no_transaction)
        session_lock(&s, driver);
    session_read_tables(&s, driver);
    const bool is_due = session_lacks(&s, m); /* another node may have had the lock before */
    if (is_due && es_is_none(s.applied))
        session_script(&s, sql_create);
    if (is_due && m->has_no_transaction)
        session_apply_alone(&s, m);
    else if (is_due)
        session_apply_in_transaction(&s, m);
    if (s.error != ES_OK && s.connection && s.connection->error_line)
        es_fail(s.error, "migration %lld has failed: line %d: %s", (long long)m->number,
                s.connection->error_line, es_last_detail());
    else if (s.error != ES_OK)
        es_fail(s.error, "migration %lld has failed: %s", (long long)m->number, es_last_detail());
    else if (is_due)
        es_log(ES_LOG_NOTICE, "sql: migration %lld is done", (long long)m->number);
    session_close(&s);
    session_close(&lock);
    return s.error;
}

void esi_sql_warn_of_edit(int64_t number)
{
    es_log(ES_LOG_WARNING,
           "sql: migration %lld has run with another text, and does not run again: put the change into a new "
           "one",
           (long long)number);
}

es_err esi_sql_migrate(struct esi_sql_connection *connection, const char *address, es_term migrations,
                       int64_t deadline_ns)
{
    struct session books = {.connection = connection,
                            .address = address,
                            .options = connection->options,
                            .deadline_ns = deadline_ns};
    struct migration m;
    int64_t checksum;
    es_bin text;
    assert(connection->state == ESI_SQL_IDLE);
    session_read_tables(&books, connection->driver);
    esi_sql_close(connection);
    books.connection = NULL;
    while (books.error == ES_OK &&
           es_match(migrations, ES_CONS(ES_TUPLE(&m.number, &text, &m.has_no_transaction), &migrations))) {
        m.sql = esi_sql_string(text);
        m.checksum = (int64_t)(esi_fnv(text.data, text.size) >> 1);
        if (session_lacks(&books, &m))
            books.error = migration_run(&m, &books);
        else if (es_match(table_find(books.starts, m.number),
                          ES_MAP("format", FORMAT, "checksum", &checksum)) &&
                 checksum != m.checksum)
            esi_sql_warn_of_edit(m.number);
        esi_sql_cache_next_generation(); /* also if another node has just run the migration */
        es_free(m.sql);
    }
    session_close(&books);
    return books.error;
}
