/* sqlite.c - the audit of libsqlite3.so.0. Threads share a connection. SQLite locks that in most of its
 * calls. */
#include <sqlite3.h>
#include "audit.h"

static sqlite3 *shared;

void audit_start(void)
{
    sqlite3_open(":memory:", &shared);
    sqlite3_exec(shared, "CREATE TABLE numbers (n); INSERT INTO numbers VALUES (1), (2)", NULL, NULL, NULL);
}

/* A connection for one thread has no lock. */
static sqlite3 *private_new(void)
{
    sqlite3 *database;
    sqlite3_open_v2(":memory:", &database, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL);
    return database;
}

static sqlite3_stmt *statement_new(sqlite3 *database, const char *text)
{
    sqlite3_stmt *statement;
    sqlite3_prepare_v2(database, text, -1, &statement, NULL);
    return statement;
}

const char *audit_check(void)
{
    sqlite3_stmt *sum = statement_new(shared, "SELECT sum(n), random() FROM numbers");
    CHECK(sqlite3_step(sum) == SQLITE_ROW && sqlite3_column_int(sum, 0) == 3);
    CHECK(sqlite3_finalize(sum) == SQLITE_OK);
    sqlite3 *database = private_new();
    CHECK(sqlite3_exec(database, "CREATE TABLE t (n); INSERT INTO t VALUES (1)", NULL, NULL, NULL) ==
          SQLITE_OK);
    CHECK(sqlite3_changes(database) == 1);
    CHECK(sqlite3_close(database) == SQLITE_OK);
    return NULL;
}

void audit_call(struct bad_call *call)
{
    sqlite3 *database;
    sqlite3_stmt *statement;
    BAD(sqlite3_open(":memory:", NIL));
    LOCKED(sqlite3_open(FIELD, &database));
    BAD(sqlite3_prepare_v2(shared, "SELECT 1", -1, NIL, NULL));
    LOCKED(sqlite3_prepare_v2(shared, NIL, -1, &statement, NULL));
    BAD(sqlite3_prepare_v2(private_new(), FIELD, -1, &statement, NULL));
    LOCKED(sqlite3_exec(shared, FIELD, NULL, NULL, NULL));
    BAD(sqlite3_exec(private_new(), FIELD, NULL, NULL, NULL));
    BAD(sqlite3_exec(FIELD, "SELECT 1", NULL, NULL, NULL));
    BAD(sqlite3_get_table(shared, "SELECT 1", NIL, NULL, NULL, NULL));
    LOCKED(sqlite3_bind_text(statement_new(shared, "SELECT ?"), 1, FIELD, -1, SQLITE_TRANSIENT));
    BAD(sqlite3_bind_text(statement_new(private_new(), "SELECT ?"), 1, FIELD, -1, SQLITE_TRANSIENT));
    BAD(sqlite3_bind_parameter_index(statement_new(shared, "SELECT :n"), FIELD));
    BAD(sqlite3_step(FIELD));
    BAD(sqlite3_column_int(FIELD, 0));
    BAD(sqlite3_changes(NIL));
    BAD(sqlite3_last_insert_rowid(NIL));
    BAD(sqlite3_busy_timeout(NIL, 9));
    BAD(sqlite3_value_int(NIL));
    BAD(sqlite3_mprintf(NIL));
    BAD(sqlite3_mprintf("%q", (char *)FIELD));
    LOCKED(sqlite3_randomness(9, FIELD));
}
