/* sql/driver.h - what the library needs of SQLite and of PostgreSQL.
 *
 * Errors are those of es_sql_query(), with a detail. A deadline is never ES_INFINITY. Call from: a process with a
 * stack of ESI_SQL_STACK_BYTES. */
#ifndef SQL_DRIVER_H
#define SQL_DRIVER_H

#include "sql/value.h"

enum {
    ESI_SQL_STACK_BYTES = 1 << 20,
    ESI_SQL_VALUE_BYTES = 64, /* what a value counts for in a result, beside its bytes */
    ESI_SQL_NS_PER_MS = 1000000,
};

/* Each driver's own struct begins with it. */
struct esi_sql_connection {
    const struct esi_sql_driver *driver;
    size_t result_bytes_max;
};

struct esi_sql_driver {
    size_t connection_bytes; /* it is zeroed before open() */
    /* Call fini() also after an error. ES_EINVAL: another attempt would fail, too. */
    es_err (*open)(void *connection, const char *address, int64_t deadline_ns);
    void (*fini)(void *connection); /* it may run in a destructor */
    /* Runs one statement with valid parameters, and adds its rows. */
    es_err (*run)(void *connection, const char *sql, es_term parameters, int64_t deadline_ns,
                  es_builder *rows);
    es_err (*run_script)(void *connection, const char *sql, int64_t deadline_ns);
    /* As run_script(), inside a transaction that `sql` cannot commit. On PostgreSQL the statements after a ROLLBACK
     * in `sql` take effect, although the migration fails. */
    es_err (*run_migration)(void *connection, const char *sql, int64_t deadline_ns);
    bool (*is_in_transaction)(void *connection);
    bool (*is_lost)(void *connection); /* it is of no further use */

    /* Statements for migrations. */
    const char *find_table;      /* has a row if engset_migrations exists */
    const char *begin_migration; /* begins a transaction that excludes those of other nodes */
    const char *find_violation;  /* has a row if the transaction must not commit; may be NULL */
};

extern const struct esi_sql_driver esi_sql_sqlite, esi_sql_postgres;

/* Returns the time that is left, rounded up; 0: none. */
static inline int64_t esi_sql_ms_until(int64_t deadline_ns)
{
    const int64_t left_ns = deadline_ns - es_now_ns();
    return left_ns > 0 ? (left_ns - 1) / ESI_SQL_NS_PER_MS + 1 : 0;
}

/* Limits a time to ten years, which also stand for ES_INFINITY. */
static inline int64_t esi_sql_deadline_in_ms(int64_t timeout_ms)
{
    const int64_t most_ms = INT64_C(10) * 365 * 24 * 3600 * 1000;
    return es_now_ns() + (timeout_ms < 0 || timeout_ms > most_ms ? most_ms : timeout_ms) * ESI_SQL_NS_PER_MS;
}

static inline es_err esi_sql_fail_too_large(const struct esi_sql_connection *connection)
{
    return es_fail(ES_ELIMIT, "the rows have more than %zu bytes: add a LIMIT, or raise .result_bytes_max",
                   connection->result_bytes_max);
}

static inline es_err esi_sql_fail_ends_transaction(void)
{
    return es_fail(ES_EINVAL, "it is one transaction already: remove COMMIT, ROLLBACK and BEGIN");
}

/* Skips white space and comments. */
static inline const char *esi_sql_skip_blanks(const char *sql)
{
    for (;;) {
        sql += strspn(sql, " \t\r\n\f");
        const char *end = strncmp(sql, "/*", 2) == 0 ? strstr(sql + 2, "*/") : NULL;
        if (end)
            sql = end + 2;
        else if (strncmp(sql, "--", 2) == 0)
            sql += strcspn(sql, "\n");
        else
            return sql;
    }
}

/* Returns whether `rest` has only the end of a statement. */
static inline bool esi_sql_is_over(const char *rest)
{
    rest = esi_sql_skip_blanks(rest);
    return *esi_sql_skip_blanks(rest + (*rest == ';')) == '\0';
}

/* Skips the keyword `word`, in either case, if it is the next one. */
static inline bool esi_sql_skip_word(const char **sql, const char *word)
{
    const char *at = esi_sql_skip_blanks(*sql);
    for (; *word; word++, at++)
        if (*at != *word && *at != *word - 'A' + 'a')
            return false;
    if (*at && !strchr(" \t\r\n\f;/-", *at))
        return false;
    *sql = at;
    return true;
}

#endif
