/* sqlite_reads.c - how much processor time does a read by key take with 16 callers? Usage: engset-bench-sqlite FILE */
#include <engset.h>
#include <engset/sql.h>
#include <limits.h>
#include <time.h>

enum { CALLERS = 16, READS = 5000, TIMEOUT_MS = 30000 };

static char path[PATH_MAX];
ES_SQL(database, .address = path,
       ES_MIGRATIONS({1, .sql = "CREATE TABLE world (id INTEGER PRIMARY KEY, number INTEGER);"
                                "WITH RECURSIVE n(i) AS (VALUES (0) UNION SELECT i + 1 FROM n LIMIT 10000)"
                                " INSERT INTO world SELECT i, i FROM n"}));

static void caller_main(es_term unused)
{
    (void)unused;
    for (int id = 0; id < READS; id++) {
        es_term rows;
        es_must(es_sql_query(&database, TIMEOUT_MS, &rows, "SELECT id, number FROM world WHERE id = $1", id));
        es_drop(rows);
    }
}

ES_MAIN(args)
{
    snprintf(path, sizeof path, "%s", args.count == 2 ? args.values[1] : "");
    es_start_link(&database, 0);
    const clock_t before = clock();
    es_par {
        for (int i = 0; i < CALLERS; i++)
            es_branch(caller_main, i);
    }
    printf("%.1f microseconds for each read\n",
           (double)(clock() - before) * 1e6 / CLOCKS_PER_SEC / CALLERS / READS);
}
