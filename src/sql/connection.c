/* connection.c - chooses the driver, gives a connection to its process, and follows its state. */
#include "sql/connection.h"

#include <assert.h>
#include "base/database_address.h"

const struct esi_sql_driver *esi_sql_driver_of(const char *address)
{
    const enum esi_database_kind kind = esi_database_kind_of(address);
    if (kind == ESI_DATABASE_POSTGRES)
        return &esi_sql_postgres;
    return kind == ESI_DATABASE_PATH ? &esi_sql_sqlite : NULL;
}

static void connection_free(void *resource)
{
    struct esi_sql_connection *connection = resource;
    connection->driver->fini(connection);
    esi_sql_cache_clear(&connection->cache);
    free(connection);
}

es_err esi_sql_open(const char *address, struct esi_sql_options options, int64_t deadline_ns,
                    struct esi_sql_connection **out)
{
    const struct esi_sql_driver *driver = esi_sql_driver_of(address);
    struct esi_sql_connection *connection = calloc(1, driver->connection_bytes);
    if (connection) {
        connection->driver = driver;
        connection->options = options;
    }
    if (!connection || es_own(connection, connection_free) != ES_OK) {
        free(connection);
        return es_fail(ES_ENOMEM, "there is no memory for a connection to the database");
    }
    const es_err error = driver->open(connection, address, deadline_ns);
    if (error != ES_OK) {
        esi_sql_close(connection);
        return error;
    }
    esi_sql_set_state(connection, ESI_SQL_IDLE);
    *out = connection;
    return ES_OK;
}

void esi_sql_close(struct esi_sql_connection *connection)
{
    es_disown(connection);
    connection_free(connection);
}

static es_err parameters_check(es_term parameters)
{
    static const char *const rules[] = {
        [ESI_SQL_NULL] = "an integer must fit in 64 bits",
        [ESI_SQL_TEXT] = "a string must be UTF-8 without a zero byte; use ES_SQL_BLOB() for other bytes",
        [ESI_SQL_DECIMAL] = "a decimal must be a string such as -19.99",
        [ESI_SQL_TIME] = "a time must be in the years 1 to 9999",
        [ESI_SQL_JSON] = "the string is not JSON",
    };
    int number = 1;
    for (es_term term; es_get_cons(parameters, &term, &parameters); number++) {
        struct esi_sql_value value;
        const es_err error = esi_sql_value_read(term, &value);
        if (error != ES_OK)
            return es_fail(error, "$%d is invalid: %s", number,
                           error == ES_ERANGE ? rules[value.type] : "it is not a value type of engset/sql.h");
    }
    return es_is_nil(parameters) ? ES_OK : es_fail(ES_EINVAL, "the parameters are not a list");
}

static es_err statement_begin(struct esi_sql_connection *connection)
{
    connection->status = (es_sql_status){0};
    connection->error_line = 0;
    if (connection->state == ESI_SQL_LOST)
        return es_fail(ES_ECLOSED, "the connection to the database was closed");
    esi_sql_set_state(connection, ESI_SQL_RUNNING);
    return ES_OK;
}

static void statement_end(struct esi_sql_connection *connection)
{
    if (connection->state != ESI_SQL_LOST)
        esi_sql_set_state(connection, connection->driver->is_in_transaction(connection)
                                          ? ESI_SQL_IN_TRANSACTION
                                          : ESI_SQL_IDLE);
}

es_err esi_sql_execute(struct esi_sql_connection *connection, const char *sql, es_term parameters,
                       int64_t deadline_ns, struct esi_sql_rows *rows, es_term *list)
{
    es_err error = statement_begin(connection);
    if (error == ES_OK)
        error = parameters_check(parameters);
    if (error == ES_OK)
        error = connection->driver->run(connection, sql, parameters, deadline_ns, rows);
    statement_end(connection);
    if (error != ES_OK) {
        connection->status.changed_rows = 0;
        return error;
    }
    error = esi_sql_rows_finish(rows, list);
    if (error != ES_OK) /* the driver has checked the names before the schema changed */
        esi_sql_cache_next_generation();
    return error;
}

static es_err script_run(struct esi_sql_connection *connection, esi_sql_script_runner *runner,
                         const char *sql, int64_t deadline_ns)
{
    es_err error = statement_begin(connection);
    if (error == ES_OK)
        error = runner(connection, sql, deadline_ns);
    statement_end(connection);
    return error;
}

es_err esi_sql_run_script(struct esi_sql_connection *connection, const char *sql, int64_t deadline_ns)
{
    return script_run(connection, connection->driver->run_script, sql, deadline_ns);
}

es_err esi_sql_run_migration(struct esi_sql_connection *connection, const char *sql, int64_t deadline_ns)
{
    return script_run(connection, connection->driver->run_migration, sql, deadline_ns);
}

bool esi_sql_reset(struct esi_sql_connection *connection, int64_t deadline_ns)
{
    assert(connection->state == ESI_SQL_IDLE);
    if (!connection->driver->reset || es_now_ns() >= deadline_ns)
        return false;
    esi_sql_set_state(connection, ESI_SQL_RUNNING);
    connection->needs_reset = connection->driver->reset(connection, deadline_ns) != ES_OK;
    statement_end(connection);
    return !connection->needs_reset;
}

bool esi_sql_is_lost(struct esi_sql_connection *connection)
{
    if (connection->driver->is_closed && connection->driver->is_closed(connection))
        esi_sql_set_state(connection, ESI_SQL_LOST);
    return connection->state == ESI_SQL_LOST;
}

void esi_sql_verify_role(struct esi_sql_connection *connection, int64_t deadline_ns)
{
    const struct esi_sql_driver *driver = connection->driver;
    if (connection->state == ESI_SQL_IDLE && driver->still_suits &&
        !driver->still_suits(connection, deadline_ns))
        esi_sql_set_state(connection, ESI_SQL_LOST);
}

es_err esi_sql_lift_time_limit(struct esi_sql_connection *connection, int64_t deadline_ns)
{
    es_err error = statement_begin(connection);
    if (error == ES_OK && connection->driver->lift_time_limit)
        error = connection->driver->lift_time_limit(connection, deadline_ns);
    statement_end(connection);
    return error;
}
