/* sqlite.c - the rows of sql.c with SQLite alone. It converts each number of a result, and copies each string. */
#include <sqlite3.h>
#include "../programs/places.h"
#include "../programs/timing.h"

static sqlite3 *database;
static volatile double sum;

static void execute(const char *sql)
{
    const int status = sqlite3_exec(database, sql, NULL, NULL, NULL);
    CHECK(status == SQLITE_OK);
}

static sqlite3_stmt *prepare(const char *sql)
{
    sqlite3_stmt *statement;
    const int status = sqlite3_prepare_v2(database, sql, -1, &statement, NULL);
    CHECK(status == SQLITE_OK);
    return statement;
}

static void run(sqlite3_stmt *statement, long expected_rows)
{
    long count = 0;
    for (; sqlite3_step(statement) == SQLITE_ROW; count++) {
        char *volatile name = strdup((const char *)sqlite3_column_text(statement, 1));
        sum += sqlite3_column_int(statement, 0) + sqlite3_column_double(statement, 2) +
               sqlite3_column_int(statement, 3);
        free(name);
    }
    const int status = sqlite3_reset(statement);
    CHECK(status == SQLITE_OK);
    CHECK(count == expected_rows);
}

int main(int count, char **arguments)
{
    const int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX;
    timing_init(count, arguments);
    sqlite3_open_v2(setting("BENCH_DATABASE"), &database, flags, NULL);
    execute("PRAGMA journal_mode = WAL");
    execute(PLACES_CREATE);
    sqlite3_stmt *insert = prepare(PLACES_INSERT);
    sqlite3_stmt *all = prepare(PLACES_ALL);
    sqlite3_stmt *by_key = prepare(PLACES_BY_KEY);

    timing_begin();
    execute("BEGIN");
    for (long i = 0; i < size; i++) {
        sqlite3_bind_int64(insert, 1, i);
        sqlite3_bind_text(insert, 2, PLACE_NAME, -1, SQLITE_STATIC);
        sqlite3_bind_double(insert, 3, place_latitude(i));
        sqlite3_bind_int64(insert, 4, 3);
        run(insert, 0);
    }
    execute("COMMIT");
    timing_end("insert", size);
    while (repeats("select_all", size))
        run(all, size);
    while (repeats("select_key", 1)) {
        sqlite3_bind_int64(by_key, 1, 0);
        run(by_key, 1);
    }
}
