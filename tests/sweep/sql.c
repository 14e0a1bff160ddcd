/* sql.c - the sweep over engset/sql.h, on SQLite. Any process of the database may be the one without memory. The
 * sweep leaves out SQLite's own allocations. */
#include <engset/sql.h>
#include "expect.h"
#include "sweep.h"

enum { WAIT_MS = 20000 };

static char path[64];
ES_SQL(database, .address = path, .size = 1, ES_MIGRATIONS({1, .sql = "CREATE TABLE t (v DECIMAL)"}));

static void files_remove(void)
{
    static const char *const endings[] = {"", "-wal", "-shm"};
    char file[sizeof path + 4];
    for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
        snprintf(file, sizeof file, "%s%s", path, endings[i]);
        unlink(file);
    }
}

__attribute__((constructor)) static void path_choose(void)
{
    snprintf(path, sizeof path, "/tmp/engset-sweep-%d.db", (int)getpid());
    atexit(files_remove);
}

static void start(void)
{
    EXPECT(!es_pid_is_none(es_start(&database, es_nil())));
}

static bool has_succeeded(es_err error)
{
    EXPECT(error == ES_OK || !had_memory());
    return error == ES_OK;
}

SWEEP(esi_sql_main, REAL)
{
    es_pid pid;
    if (has_succeeded(TRY(es_try_start(NULL, &database, es_nil(), &pid, NULL))) && had_memory())
        EXPECT_INT(es_sql_query(&database, WAIT_MS, NULL, "SELECT v FROM t"), ES_OK);
}

SWEEP(es_sql_run, REAL | MAY_END)
{
    es_term rows = es_none();
    start();
    if (has_succeeded(TRY(es_sql_query(&database, WAIT_MS, &rows, "SELECT $1 AS v", ES_SQL_DECIMAL("2.0")))))
        EXPECT(es_match(rows, ES_LIST(ES_MAP("v", 2))));
}

SWEEP(es_sql_ping, REAL | MAY_END)
{
    start();
    has_succeeded(TRY(es_sql_ping(&database, WAIT_MS)));
}

SWEEP(esi_sql_prepare, REAL | MAY_END)
{
    start();
    has_succeeded(TRY(esi_sql_prepare(&database)));
}

SWEEP(es_sql_is_in_transaction, REAL | TAKES_NOTHING)
{
    start();
    EXPECT_INT(es_sql_query(&database, WAIT_MS, NULL, "BEGIN"), ES_OK);
    EXPECT(TRY(es_sql_is_in_transaction(&database)));
    EXPECT_INT(es_sql_query(&database, WAIT_MS, NULL, "COMMIT"), ES_OK);
}

SWEEP(es_sql_last_status, TAKES_NOTHING)
{
    EXPECT_INT(TRY(es_sql_last_status())->changed_rows, 0);
}

SWEEP(es_sql_string, MAY_END)
{
    const es_term row = es_keep(ES_MAP("a", ES_SQL_DECIMAL("2")));
    EXPECT_TEXT(TRY(es_sql_string(row, "a")), "2");
}

SWEEP(es_sql_int, MAY_END)
{
    const es_term row = es_keep(ES_MAP("a", ES_SQL_DECIMAL("2")));
    EXPECT_INT(TRY(es_sql_int(row, "a", 0)), 2);
}

SWEEP(es_sql_double, MAY_END)
{
    const es_term row = es_keep(ES_MAP("a", ES_SQL_DECIMAL("2")));
    EXPECT(TRY(es_sql_double(row, "a", 0)) == 2);
}

SWEEP(esi_sql_to_json, MAY_END)
{
    const char *json =
        TRY(es_sql_to_json(ES_LIST(ES_SQL_NULL, ES_SQL_DECIMAL("1e1"), ES_SQL_BLOB("a"), ES_SQL_TIME(0),
                                   ES_SQL_JSON("{}"), ES_MAP(es_am_ok, ES_BINARY("a", "\xff")))));
    EXPECT_TEXT(json, "[null,10,\"YQ==\",\"1970-01-01T00:00:00Z\",{},{\"ok\":\"a\\ufffd\"}]");
}

int main(int argc, char **argv)
{
    return sweep_all(argc, argv);
}
