/* connection.c - chooses the driver, and gives a connection to its process. */
#include "sql/connection.h"

static bool address_begins(const char *address, const char *prefix)
{
    return strncmp(address, prefix, strlen(prefix)) == 0;
}

/* For "" and ":memory:" SQLite would give each connection a database of its own. A mistyped URI, or the keywords
 * of libpq, must not become the name of a file. */
const struct esi_sql_driver *esi_sql_driver_of(const char *address)
{
    if (address_begins(address, "postgresql://") || address_begins(address, "postgres://"))
        return &esi_sql_postgres;
    return *address && !strpbrk(address, ":=") ? &esi_sql_sqlite : NULL;
}

static void connection_free(void *resource)
{
    struct esi_sql_connection *connection = resource;
    connection->driver->fini(connection);
    free(connection);
}

es_err esi_sql_open(const char *address, size_t result_bytes_max, int64_t deadline_ns,
                    struct esi_sql_connection **out)
{
    const struct esi_sql_driver *driver = esi_sql_driver_of(address);
    struct esi_sql_connection *connection = calloc(1, driver->connection_bytes);
    if (connection)
        *connection = (struct esi_sql_connection){driver, result_bytes_max};
    if (!connection || es_own(connection, connection_free) != ES_OK) {
        free(connection);
        return es_fail(ES_ENOMEM, "there is no memory for a connection to the database");
    }
    const es_err error = driver->open(connection, address, deadline_ns);
    if (error == ES_OK)
        *out = connection;
    else
        esi_sql_close(connection);
    return error;
}

void esi_sql_close(struct esi_sql_connection *connection)
{
    es_disown(connection);
    connection_free(connection);
}

static es_err parameters_check(es_term parameters)
{
    static const char *const rules[] = {
        [ESI_SQL_NULL] = "an integer has at most 64 bits",
        [ESI_SQL_TEXT] = "a text is UTF-8 without a zero byte; use ES_SQL_BLOB() for other bytes",
        [ESI_SQL_DECIMAL] = "a decimal is a text such as -19.99",
        [ESI_SQL_TIME] = "a time is in the years 1 to 9999",
        [ESI_SQL_JSON] = "the text is not JSON",
    };
    int number = 1;
    for (es_term term; es_get_cons(parameters, &term, &parameters); number++) {
        struct esi_sql_value value;
        const es_err error = esi_sql_value_read(term, &value);
        if (error != ES_OK)
            return es_fail(error, "$%d is invalid: %s", number,
                           error == ES_ERANGE ? rules[value.type] : "it is no value of engset/sql.h");
    }
    return es_is_nil(parameters) ? ES_OK : es_fail(ES_EINVAL, "the parameters are no list");
}

es_err esi_sql_execute(struct esi_sql_connection *connection, const char *sql, es_term parameters,
                       int64_t deadline_ns, es_term *rows)
{
    es_err error = parameters_check(parameters);
    if (error != ES_OK)
        return error;
    es_builder *builder = es_builder_new();
    es_build_list(builder);
    error = connection->driver->run(connection, sql, parameters, deadline_ns, builder);
    if (error != ES_OK) {
        es_builder_free(builder);
        return error;
    }
    es_build_end(builder);
    *rows = es_builder_finish(builder);
    return ES_OK;
}
