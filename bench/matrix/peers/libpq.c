/* libpq.c - the rows of sql.c and entities.c with libpq alone. It converts each number of a result, and copies each
 * string. An entity is a row, and each write is a transaction of one statement. */
#include <libpq-fe.h>
#include "../programs/places.h"
#include "../programs/timing.h"

static PGconn *connection;
static volatile double sum;

static void consume(PGresult *result, long expected_rows)
{
    const ExecStatusType status = PQresultStatus(result);
    CHECK(status == (expected_rows ? PGRES_TUPLES_OK : PGRES_COMMAND_OK));
    CHECK(PQntuples(result) == expected_rows);
    for (int i = 0; i < expected_rows; i++) {
        char *volatile name = strdup(PQgetvalue(result, i, 1));
        sum +=
            atoi(PQgetvalue(result, i, 0)) + atof(PQgetvalue(result, i, 2)) + atoi(PQgetvalue(result, i, 3));
        free(name);
    }
    PQclear(result);
}

static void execute(const char *sql)
{
    consume(PQexec(connection, sql), 0);
}

static void prepare(const char *name, const char *sql)
{
    consume(PQprepare(connection, name, sql, 0, NULL), 0);
}

static void write_all(const char *statement)
{
    for (long i = 0; i < size; i++) {
        char id[32], latitude[32];
        const char *values[] = {id, PLACE_NAME, latitude, "3"};
        snprintf(id, sizeof id, "%ld", i);
        snprintf(latitude, sizeof latitude, "%.17g", place_latitude(i));
        consume(PQexecPrepared(connection, statement, 4, values, NULL, NULL, 0), 0);
    }
}

static void measure_entities(void)
{
    prepare("update", "UPDATE places SET name = $2, lat = $3, visits = $4 WHERE id = $1");
    timing_begin();
    write_all("insert");
    timing_end("entity_create", size);
    timing_begin();
    write_all("update");
    timing_end("entity_write", size);
}

static void measure_queries(void)
{
    const char *key[] = {"0"};
    prepare("all", PLACES_ALL);
    prepare("by_key", PLACES_BY_KEY);
    timing_begin();
    execute("BEGIN");
    write_all("insert");
    execute("COMMIT");
    timing_end("insert", size);
    while (repeats("select_all", size))
        consume(PQexecPrepared(connection, "all", 0, NULL, NULL, NULL, 0), size);
    while (repeats("select_key", 1))
        consume(PQexecPrepared(connection, "by_key", 1, key, NULL, NULL, 0), 1);
}

int main(int count, char **arguments)
{
    timing_init(count, arguments);
    connection = PQconnectdb(setting("BENCH_DATABASE"));
    execute(PLACES_CREATE);
    prepare("insert", PLACES_INSERT);
    if (wants("entity"))
        measure_entities();
    else
        measure_queries();
    PQfinish(connection);
}
