/* application.c - the tables, the supervision tree, and the defaults of the settings. The Makefile defines VERSION. */
#include "chat.h"

/* Each migration runs once, at a start or an upgrade. To change the tables, add one with the next number. */
ES_SQL(database, .setting = "database",
       ES_MIGRATIONS({1, .sql = "CREATE TABLE sessions (token TEXT PRIMARY KEY, name TEXT NOT NULL);"
                                "CREATE TABLE rooms (name TEXT PRIMARY KEY, last BIGINT NOT NULL);"
                                "INSERT INTO rooms VALUES ('lobby', 0);"
                                "CREATE TABLE messages (room TEXT, number BIGINT, author TEXT NOT NULL,"
                                " text TEXT NOT NULL, sent TIMESTAMPTZ DEFAULT CURRENT_TIMESTAMP,"
                                " PRIMARY KEY (room, number))"}));

/* A wrong statement is a crash, which counts against a version on trial. A database that is away is none. */
es_term query_run(const char *sql, es_term parameters)
{
    es_term rows = es_nil();
    const es_err error = es_sql_run(&database, QUERY_MS, sql, parameters, &rows);
    if (error != ES_OK && error != ES_EINVAL)
        es_exit(ES_TUPLE(es_am_shutdown, es_last_detail()));
    es_must(error);
    return rows;
}

ES_SUPERVISOR(root, .intensity = 5, .period_s = 10,
              ES_CHILDREN({.id = "database", ES_START(database)},
                          {.id = "listener", ES_START(web, .name = "listener"), .shutdown_ms = ES_INFINITY}));

ES_APPLICATION(my_app, .version = VERSION, .supervisor = &root, .reads_environment = true,
               .strict_upgrades = true, .env = "#{database => \"my_app.db\"}");
