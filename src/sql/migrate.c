/* migrate.c - keeps the table engset_migrations, whose format is in docs/how-to/sql.md.
 *
 * A migration is due if the table has no row with its number. The row is written in the migration's transaction,
 * under a lock that all nodes take. The first check needs no lock, and no right but to read the table. */
#include "sql/migrate.h"

enum { FORMAT = 1 };

static const char sql_create[] =
    "CREATE TABLE engset_migrations (number BIGINT PRIMARY KEY, format INTEGER NOT NULL, "
    "applied_at TIMESTAMPTZ NOT NULL DEFAULT CURRENT_TIMESTAMP)";

struct run {
    struct esi_sql_connection *connection;
    int64_t deadline_ns;
    es_term applied; /* the rows of the table. es_none(): there is no table */
};

static es_err run_script(const struct run *r, const char *sql)
{
    return r->connection->driver->run_script(r->connection, sql, r->deadline_ns);
}

static es_err run_query(const struct run *r, const char *sql, es_term parameters, bool *has_rows)
{
    es_term rows = es_nil();
    const es_err error = esi_sql_execute(r->connection, sql, parameters, r->deadline_ns, &rows);
    *has_rows = !es_is_nil(rows);
    es_drop(rows);
    return error;
}

static es_err run_read_table(struct run *r)
{
    bool exists;
    es_drop(r->applied);
    r->applied = es_none();
    es_err error = run_query(r, r->connection->driver->find_table, es_nil(), &exists);
    if (error != ES_OK || !exists)
        return error;
    error = esi_sql_execute(r->connection, "SELECT * FROM engset_migrations", es_nil(), r->deadline_ns,
                            &r->applied);
    for (es_term row, rest = r->applied; es_get_cons(rest, &row, &rest);)
        if (!es_match(row, ES_MAP("format", FORMAT)))
            return es_fail(
                ES_EINVAL,
                "the table engset_migrations has another format than %d: run the Engset that has written it",
                FORMAT);
    return error;
}

static bool run_has_applied(const struct run *r, int64_t number)
{
    for (es_term row, rest = r->applied; es_get_cons(rest, &row, &rest);)
        if (es_match(row, ES_MAP("number", number)))
            return true;
    return false;
}

/* In the transaction. */
static es_err run_apply(const struct run *r, int64_t number, es_bin statements)
{
    const struct esi_sql_driver *driver = r->connection->driver;
    bool has_rows = false;
    es_err error = es_is_none(r->applied) ? run_script(r, sql_create) : ES_OK;
    char *sql = esi_sql_string(statements);
    if (error == ES_OK)
        error = driver->run_migration(r->connection, sql, r->deadline_ns);
    es_free(sql);
    if (error == ES_OK && driver->find_violation)
        error = run_query(r, driver->find_violation, es_nil(), &has_rows);
    if (error == ES_OK && has_rows)
        error = es_fail(ES_EEXIST, "it leaves a row that violates a foreign key");
    if (error != ES_OK)
        return error;
    return run_query(r, "INSERT INTO engset_migrations (number, format) VALUES ($1, $2)",
                     es_lend(ES_LIST(number, FORMAT)), &has_rows);
}

static es_err run_migration(struct run *r, int64_t number, es_bin statements)
{
    es_err error = run_script(r, r->connection->driver->begin_migration);
    if (error == ES_OK)
        error = run_read_table(r);
    const bool is_due = !run_has_applied(r, number); /* another node may have had the lock before */
    if (error == ES_OK && is_due)
        error = run_apply(r, number, statements);
    if (error == ES_OK)
        error = run_script(r, "COMMIT");
    if (error != ES_OK)
        return es_fail(error, "migration %lld has failed: %s", (long long)number, es_last_detail());
    if (is_due)
        es_log(ES_LOG_NOTICE, "sql: migration %lld is done", (long long)number);
    return ES_OK;
}

es_err esi_sql_migrate(struct esi_sql_connection *connection, es_term migrations, int64_t deadline_ns)
{
    struct run r = {connection, deadline_ns, es_none()};
    es_err error = run_read_table(&r);
    int64_t number;
    es_bin statements;
    for (es_term migration; error == ES_OK && es_get_cons(migrations, &migration, &migrations);)
        if (es_match(migration, ES_TUPLE(&number, &statements)) && !run_has_applied(&r, number))
            error = run_migration(&r, number, statements);
    es_drop(r.applied);
    return error;
}
