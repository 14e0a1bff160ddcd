/* sql.c - inserts and reads SIZE rows in $BENCH_DATABASE, and passes parameters with SIZE elements. */
#include <engset.h>
#include <engset/sql.h>
#include <limits.h>
#include "places.h"
#include "timing.h"

#define QUERY(rows, ...) es_must(es_sql_query(&database, TIMEOUT_MS, rows, __VA_ARGS__))

enum { ELEMENT_BYTES_MAX = 64 };

static char address[PATH_MAX];
ES_SQL(database, .address = address);

static void measure_rows(void)
{
    es_term rows;
    QUERY(NULL, PLACES_CREATE);
    timing_begin();
    QUERY(NULL, "BEGIN");
    for (long i = 0; i < size; i++)
        QUERY(NULL, PLACES_INSERT, i, PLACE_NAME, place_latitude(i), 3);
    QUERY(NULL, "COMMIT");
    timing_end("insert", size);
    while (repeats("select_all", size)) {
        QUERY(&rows, PLACES_ALL);
        es_drop(rows);
    }
    while (repeats("select_key", 1)) {
        QUERY(&rows, PLACES_BY_KEY, 0);
        es_drop(rows);
    }
}

static void measure_parameters(void)
{
    char *json = es_alloc(ELEMENT_BYTES_MAX * (size_t)(size + 1));
    char *end = json;
    for (long i = 0; i < size; i++)
        end += sprintf(end, "%c{\"id\": %ld, \"name\": \"" PLACE_NAME "\"}", i ? ',' : '[', i);
    *end = ']';
    while (repeats("json_parameter", size))
        QUERY(NULL, "SELECT $1 = 'x' WHERE false", ES_SQL_JSON(json));
    while (repeats("text_parameter", size))
        QUERY(NULL, "SELECT $1 = 'x' WHERE false", json);
}

ES_MAIN(args)
{
    timing_init(args.count, args.values);
    snprintf(address, sizeof address, "%s", setting("BENCH_DATABASE"));
    es_start_link(&database, es_nil());
    measure_rows();
    measure_parameters();
}
