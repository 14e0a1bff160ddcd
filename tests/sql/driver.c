/* driver.c - runs the commands of test_sql.py, one term a line, and prints "WHO\tERROR\tTERM\tJSON" for each.
 *
 *     {start, Address, Size, QueueLimit, IdleMs, ResultBytesMax, MigrationMs, NoCache, [{Number, Sql}]}
 *     {prepare, ...}     with the same elements: what an upgrade to that description does
 *     {kill, Name}
 *     {Who, Command}     the process Who, an atom, runs {Timeout, Sql, Parameters}, {count, Timeout, Sql},
 *                        {ignore, Timeout, Sql}, {ping, Timeout}, exit, is_open, status, begin_and_give
 *                        or delay_pool
 *
 * After an error the detail stands in place of the term. In SQLite the function end_worker() ends its process. */
#include <engset.h>
#include <engset/sql.h>
#include <sqlite3.h>

ES_ATOMS(status, ignore, ping, prepare, begin_and_give, delay_pool);
ES_ATOM(count_rows, "count");
ES_ATOM(pool, "database/pool");

static es_mutex lock = ES_MUTEX_INIT; /* of the standard output */
static es_sql_spec spec;
static void database_main(es_term args);
static const es_behaviour database = {.name = "database", .main = database_main, .calls = &spec};

static void database_main(es_term args)
{
    (void)args;
    esi_sql_main(&database);
}

/* A kill may also end a worker in a callback of SQLite, but no test can time that. */
static void worker_end(sqlite3_context *context, int count, sqlite3_value **values)
{
    (void)context, (void)count, (void)values;
    es_exit(es_am_shutdown);
}

static int connection_extend(sqlite3 *connection, char **error, const sqlite3_api_routines *routines)
{
    (void)error, (void)routines;
    return sqlite3_create_function(connection, "end_worker", 0, SQLITE_UTF8, NULL, worker_end, NULL, NULL);
}

static char *text_of(es_term term)
{
    es_bin bytes = {0};
    es_get_bin(term, &bytes);
    return memcpy(es_alloc(bytes.size + 1), bytes.data, bytes.size);
}

static void report(es_atom who, es_err error, es_term term, const char *json)
{
    es_must(es_mutex_lock(&lock));
    printf("%s\t%s\t", es_atom_text(who), es_err_name(error));
    if (es_is_none(term))
        fputs(es_last_detail(), stdout);
    else
        es_fprint(stdout, term);
    printf("\t%s\n", json);
    fflush(stdout);
    es_must(es_mutex_unlock(&lock));
}

/* Leaves the only worker as it is when the pool learns of a rollback before the worker does. */
static es_err session_begin_and_give(void)
{
    es_must(es_sql_query(&database, ES_INFINITY, NULL, "BEGIN"));
    return es_cast(pool, ES_TUPLE(es_am_rollback, es_self()));
}

static char *status_to_json(const es_sql_status *s)
{
    return es_sql_to_json(ES_MAP("changed_rows", s->changed_rows, "position", s->position, "sqlstate",
                                 s->sqlstate, "constraint", s->constraint, "table", s->table, "column",
                                 s->column));
}

static void session_delay_pool(es_atom who)
{
    const es_pid pid = es_whereis(pool);
    es_must(es_suspend(pid));
    report(who, ES_OK, es_nil(), "[]");
    es_sleep(200);
    es_must(es_resume(pid));
}

static void session_run(es_atom who, es_term command)
{
    int64_t timeout_ms;
    es_term sql, parameters, rows = es_none();
    if (es_is(command, es_am_exit))
        es_exit(es_am_normal);
    if (es_match(command, ES_TUPLE(ping, &timeout_ms))) {
        report(who, es_sql_ping(&database, timeout_ms), es_none(), "[]");
    } else if (es_is(command, status)) {
        report(who, ES_OK, es_nil(), status_to_json(es_sql_last_status()));
    } else if (es_is(command, delay_pool)) {
        session_delay_pool(who);
    } else if (es_is(command, begin_and_give)) {
        report(who, session_begin_and_give(), es_nil(), "[]");
    } else if (es_match(command, ES_TUPLE(count_rows, &timeout_ms, &sql))) {
        const es_err error = es_sql_run(&database, timeout_ms, text_of(sql), es_nil(), &rows);
        const es_term length = es_lend(error == ES_OK ? es_list_length(rows) : 0);
        report(who, error, error == ES_OK ? length : es_none(), "[]");
        es_drop(rows);
    } else if (es_match(command, ES_TUPLE(ignore, &timeout_ms, &sql))) {
        report(who, es_sql_run(&database, timeout_ms, text_of(sql), es_nil(), NULL), es_none(), "[]");
    } else if (es_match(command, ES_TUPLE(&timeout_ms, &sql, &parameters))) {
        const es_err error = es_sql_run(&database, timeout_ms, text_of(sql), parameters, &rows);
        report(who, error, rows, error == ES_OK ? es_sql_to_json(rows) : "");
        es_drop(rows);
    } else {
        report(who, ES_OK, es_nil(), es_sql_is_in_transaction(&database) ? "true" : "false");
    }
}

static void session_main(void)
{
    es_atom who;
    es_term command;
    for (;;)
        es_receive {
            es_case(ES_TUPLE(&who, &command))
                session_run(who, command);
        }
}

static void process_kill(es_atom name)
{
    const es_pid pid = es_whereis(name);
    const es_ref monitor = es_monitor(pid);
    es_unlink(pid);
    es_must(es_mutex_lock(&lock)); /* the process must not end in the middle of a line */
    es_must(es_send_exit(pid, es_am_kill));
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY))
            es_must(es_mutex_unlock(&lock));
    }
    report(es_am_kill, ES_OK, es_nil(), "[]");
}

static void database_run(es_term command)
{
    es_atom verb;
    es_term address, list, why = es_none();
    es_pid pid;
    if (!es_match(command,
                  ES_TUPLE(&verb, &address, &spec.size, &spec.queue_limit, &spec.transaction_idle_ms,
                           &spec.result_bytes_max, &spec.migration_ms, &spec.no_statement_cache, &list)))
        es_exit(es_am_badarg);
    es_sql_migration *migrations = es_alloc((size_t)es_list_length(list) * sizeof *migrations);
    spec.address = text_of(address);
    spec.migrations = migrations;
    spec.migration_count = es_list_length(list);
    for (es_term one; es_get_cons(list, &one, &list); migrations++) {
        es_get_int64(es_tuple_get(one, 0), &migrations->number);
        migrations->sql = text_of(es_tuple_get(one, 1));
        migrations->no_transaction = strstr(migrations->sql, "no transaction");
    }
    const es_err error = es_atom_equal(verb, prepare) ? esi_sql_prepare(&database)
                                                      : es_try_start(NULL, &database, es_nil(), &pid, &why);
    report(verb, error, why, "[]");
}

ES_MAIN(args)
{
    char *line = NULL;
    (void)args;
    sqlite3_auto_extension((void (*)(void))connection_extend);
    for (size_t size = 0;;) {
        ssize_t length;
        es_term command;
        es_atom who;
        ES_BLOCKING {
            length = getline(&line, &size, stdin);
        }
        if (length < 0)
            break;
        es_must(es_parse_term(line, &command));
        if (es_match(command, ES_TUPLE(es_am_kill, &who))) {
            process_kill(who);
        } else if (es_match(command, ES_TUPLE(&who, ES_ANY))) {
            if (es_pid_is_none(es_whereis(who)))
                es_spawn_opt(ES_WITH(.name = es_atom_text(who), .link = true), session_main);
            es_must(es_send(who, command));
        } else {
            database_run(command);
        }
        es_drop(command);
    }
    free(line);
}
