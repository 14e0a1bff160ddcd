/* worker.c - a server that has one connection to the database.
 *
 * A worker connects at its first query, so the service also starts without its database. */
#include <string.h>
#include "worker.h"

ES_ATOMS(bad_setting);

enum { IDLE_MS = 60000, ROLLBACK_MS = 1000 };

typedef struct {
    void *connection; /* NULL: there is none */
    bool is_postgres, is_in_transaction;
    bool was_unavailable; /* the log has the cause already */
    char version[64];     /* the one that has connected, and has run its schema */
} worker_state;

static bool has_prefix(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

bool database_is_postgres(void)
{
    char *address = es_setting_text("old_http", "database");
    const bool is_postgres = has_prefix(address, "postgresql://") || has_prefix(address, "postgres://");
    /* SQLite would give each worker a database of its own for "" and ":memory:". */
    if (!is_postgres && (!*address || strpbrk(address, ":=")))
        es_exit(ES_TUPLE(bad_setting, "old_http.database must begin with postgresql://, or be the path of "
                                      "an SQLite file without : and ="));
    es_free(address);
    return is_postgres;
}

/* The state has no pointer to its driver, since an upgrade replaces that. */
static const struct driver *worker_driver(const worker_state *self)
{
    return self->is_postgres ? &postgres_driver : &sqlite_driver;
}

static void worker_disconnect(worker_state *self)
{
    if (self->connection) {
        es_disown(self->connection);
        worker_driver(self)->close(self->connection);
    }
    self->connection = NULL;
    self->is_in_transaction = false;
}

/* Returns a Result. */
static es_term worker_connect(worker_state *self, int64_t deadline_ns)
{
    self->is_postgres = database_is_postgres();
    snprintf(self->version, sizeof self->version, "%s", VERSION);
    char *address = es_setting_text("old_http", "database");
    const struct driver *driver = worker_driver(self);
    self->connection = driver->open(address);
    if (!self->connection || es_own(self->connection, driver->close) != ES_OK) {
        driver->close(self->connection);
        es_exit(es_am_system_limit);
    }
    es_free(address);
    return driver->prepare(self->connection, deadline_ns);
}

/* Returns a Result. A query is never repeated: one that has failed may have changed the data. */
static es_term worker_run(worker_state *self, const char *sql, es_term parameters, int64_t deadline_ns)
{
    if (self->connection && !self->is_in_transaction &&
        (strcmp(self->version, VERSION) != 0 || worker_driver(self)->is_lost(self->connection)))
        worker_disconnect(self);
    if (!self->connection) {
        const es_term result = worker_connect(self, deadline_ns);
        if (!es_match(result, ES_TUPLE(es_am_ok, ES_ANY))) {
            worker_disconnect(self);
            return result;
        }
        es_drop(result);
    }
    const es_term result = worker_driver(self)->run(self->connection, sql, parameters, deadline_ns);
    self->is_in_transaction = worker_driver(self)->is_in_transaction(self->connection);
    return result;
}

static void worker_log(worker_state *self, es_term result)
{
    es_bin text;
    const bool is_unavailable = es_match(result, ES_TUPLE(unavailable, &text));
    if (is_unavailable && !self->was_unavailable)
        es_log(ES_LOG_WARNING, "the database is not available: %.*s", (int)text.size,
               (const char *)text.data);
    self->was_unavailable = is_unavailable;
}

static es_answer worker_call(worker_state *self, es_term call, es_from from)
{
    es_bin sql;
    es_term parameters;
    int64_t deadline_ns;
    if (!es_match(call, ES_TUPLE(query, &sql, &parameters, &deadline_ns)))
        return es_unknown(call);
    const es_term result = worker_run(self, (const char *)sql.data, parameters, deadline_ns);
    es_reply_to(from, ES_TUPLE(result, self->is_in_transaction));
    worker_log(self, result);
    es_drop(result);
    return es_with_timeout(es_noreply(), self->is_in_transaction ? ES_INFINITY : IDLE_MS);
}

static es_answer worker_cast(worker_state *self, es_term message)
{
    if (!es_is(message, rollback))
        return es_unknown(message);
    if (self->is_in_transaction)
        es_drop(worker_run(self, "ROLLBACK", es_nil(), es_deadline_in_ms(ROLLBACK_MS)));
    if (self->is_in_transaction)
        worker_disconnect(self);
    return es_with_timeout(es_noreply(), IDLE_MS);
}

/* The destructor of an idle connection would keep an old version loaded. */
static es_answer worker_timeout(worker_state *self)
{
    worker_disconnect(self);
    return es_noreply();
}

ES_SERVER(worker_server, worker_state, .call = worker_call, .cast = worker_cast, .timeout = worker_timeout);
