/* execute.c - runs a statement in one round trip, and prepares it if it is frequent. A prepared statement
 * must behave as its text does. prepared.h has the rules for its text and its parameters. These are the
 * others:
 *
 * Transactions. Nothing is prepared inside one, where the error of a stale statement would abort the
 * transaction. Outside, its text can run instead. Behind a pooler each statement may get another session, so
 * nothing is prepared.
 *
 * Time. All that the cache needs shares the round trip and the transaction of a statement, and takes no
 * further lock.
 *
 * Plans. The server plans the first five executions for their parameters, as it does for a text. After that
 * it may choose a generic plan, which is slow for a rare value, locks all partitions, and raises other
 * errors. So a statement is prepared again after five executions. Setting plan_cache_mode instead would also
 * replan each trigger and each check of a foreign key. A statement without parameters would keep its first
 * plan while its table grows, so it gets an unused parameter.
 *
 * Schemas. The server does not notice a new table that shadows the table of a prepared statement. So a
 * prepared statement runs only if the session searched one schema after the server last analysed it. Others
 * can appear at any time: that of "$user", or that of temporary tables. The server then analyses all
 * statements again. The *path check* is a statement whose analysis sends a notice: it is described, and never
 * run, after each prepared statement. */
#include "sql/postgres/execute.h"

#include <assert.h>
#include <limits.h>
#include <sys/param.h>

enum {
    FREQUENT_AT_USE = 5,
    CUSTOM_PLANS = 5, /* see PREPARE in PostgreSQL's manual */
    EXTRA_MS_MAX =
        150, /* with a cancel, this stays below the second that a caller waits after its deadline */
    NAME_BYTES = 40,
};

#define NAME_PREFIX  "engset_"
#define PATH_CHECK   NAME_PREFIX "path_check"
#define SENDS_NOTICE "''::pg_catalog.tsquery" /* "text-search query doesn't contain lexemes" */

enum { PATH_IS_SINGLE, PATH_NAMES, PATH_NOTICE, PATH_HAS_PLAN_MODE };
#define SQL_READ_PATH                                                                        \
    "SELECT pg_catalog.cardinality(current_schemas(false)) < 2 AND pg_my_temp_schema() = 0," \
    " ARRAY(SELECT name FROM pg_catalog.pg_prepared_statements WHERE NOT from_sql), " SENDS_NOTICE

/* This takes the server a millisecond, so only the first reading has it. */
#define SQL_READ_PLAN_MODE \
    ", EXISTS (SELECT FROM pg_catalog.pg_settings WHERE name = 'plan_cache_mode' AND source <> 'default')"

struct execution {
    struct esi_pq_client *client;
    const char *sql;
    const struct esi_pq_parameters *parameters;
    int64_t deadline_ns;
    struct esi_sql_rows *rows;
    struct esi_pq_prepared *prepared; /* this and `name` are those of its slot */
    char name[NAME_BYTES];
};

/* ---- sending and receiving ---- */

static bool command_send(const struct esi_pq_client *c, const char *sql)
{
    return PQsendQueryParams(c->session.connection, sql, 0, NULL, NULL, NULL, NULL, 0);
}

static bool execution_send_text(const struct execution *e)
{
    const struct esi_pq_parameters *p = e->parameters;
    return PQsendQueryParams(e->client->session.connection, e->sql, p->count, p->types,
                             (const char *const *)p->texts, p->sizes, p->formats, 0);
}

static bool execution_send_prepare(const struct execution *e)
{
    static const Oid unused_type = ESI_PQ_INT4;
    const struct esi_pq_parameters *p = e->parameters;
    PGconn *handle = e->client->session.connection;
    return PQsendPrepare(handle, e->name, e->sql, MAX(p->count, 1), p->count ? p->types : &unused_type) &&
           PQsendDescribePrepared(handle, e->name);
}

/* It also ends the pipeline. After an error the server skips the check. */
static bool execution_send_prepared(const struct execution *e)
{
    const struct esi_pq_parameters *p = e->parameters;
    PGconn *handle = e->client->session.connection;
    const bool is_sent = p->count
                             ? PQsendQueryPrepared(handle, e->name, p->count, (const char *const *)p->texts,
                                                   p->sizes, p->formats, 0)
                             : PQsendQueryPrepared(handle, e->name, 1, &(const char *){NULL}, NULL, NULL, 0);
    return is_sent && PQsendDescribePrepared(handle, PATH_CHECK) && esi_pq_send_pipeline(&e->client->session);
}

static es_err execution_receive_command(const struct execution *e, bool is_sent)
{
    return esi_pq_client_receive(e->client, is_sent, e->deadline_ns, NULL);
}

static es_err execution_receive_rows(const struct execution *e, bool is_sent)
{
    e->client->common.status = (es_sql_status){0};
    return esi_pq_client_receive(e->client, is_sent, e->deadline_ns, e->rows);
}

/* One of our commands before the statement has failed, so the server skips the statement. */
static es_err execution_abandon(const struct execution *e, es_err error)
{
    error = esi_pq_client_end_pipeline(e->client, error, e->deadline_ns);
    return error == ES_ETIMEOUT || e->client->common.state == ESI_SQL_LOST ? error : ES_ENOTFOUND;
}

/* ---- the three ways to run a frequent statement. ES_ENOTFOUND: it has not run ---- */

/* `names` are those of the server's prepared statements. A cancel or a DEALLOCATE can make our notes
 * wrong. */
static void client_note_names(struct esi_pq_client *c, const char *names)
{
    c->has_path_check = strstr(names, PATH_CHECK);
    for (int slot = 0; slot < ESI_SQL_CACHE_SLOTS; slot++)
        c->prepared[slot].is_on_server = false;
    for (const char *at = strstr(names, NAME_PREFIX); at; at = strstr(at, NAME_PREFIX)) {
        char *end;
        at += strlen(NAME_PREFIX);
        const unsigned long slot = strtoul(at, &end, 10);
        if (end > at && slot < ESI_SQL_CACHE_SLOTS)
            c->prepared[slot].is_on_server = true;
    }
}

/* Runs the text, after a query of the path. That query also tests that notices arrive. The check must exist
 * before it. */
static es_err execution_run_reading_path(const struct execution *e)
{
    struct esi_pq_client *c = e->client;
    const bool adds_check = !c->has_path_check;
    const char *read_path = adds_check ? SQL_READ_PATH SQL_READ_PLAN_MODE : SQL_READ_PATH;
    c->has_path_check = true; /* perhaps, after a cancel */
    c->tap.meter.skips_next_row = true;
    const bool is_sent =
        esi_pq_begin_pipeline(&c->session) &&
        (!adds_check || PQsendPrepare(c->session.connection, PATH_CHECK, "SELECT " SENDS_NOTICE, 0, NULL)) &&
        command_send(c, read_path) && execution_send_text(e) && esi_pq_send_pipeline(&c->session);
    c->session.has_notice = false;
    es_err error = adds_check ? execution_receive_command(e, is_sent) : ES_OK;
    if (error == ES_OK)
        error = execution_receive_command(e, is_sent);
    c->tap.meter.skips_next_row = false;
    if (error != ES_OK) {
        c->may_prepare = error == ES_ETIMEOUT;
        return execution_abandon(e, error);
    }
    const PGresult *path = c->session.held;
    c->may_prepare = *PQgetvalue(path, 0, PATH_IS_SINGLE) == 't' && c->session.has_notice;
    if (adds_check)
        c->has_own_plan_mode = *PQgetvalue(path, 0, PATH_HAS_PLAN_MODE) == 't';
    client_note_names(c, PQgetvalue(path, 0, PATH_NAMES));
    c->must_read_path = !c->has_path_check;
    return esi_pq_client_end_pipeline(c, execution_receive_rows(e, true), e->deadline_ns);
}

static es_err execution_finish_prepared(const struct execution *e, es_err error)
{
    struct esi_pq_client *c = e->client;
    error = esi_pq_client_end_pipeline(c, error, e->deadline_ns);
    c->must_read_path = error != ES_OK || c->session.has_notice;
    return error;
}

static void execution_note_types(const struct execution *e)
{
    struct esi_pq_prepared *prepared = e->prepared;
    for (int i = 0; i < prepared->count; i++)
        prepared->types[i] = PQparamtype(e->client->session.held, i);
    prepared->is_on_server = true;
    prepared->runs_left = e->client->has_own_plan_mode ? INT_MAX : CUSTOM_PLANS - 1;
}

/* Prepares the statement and runs it, which is what the server does with a text. The first command fails if a
 * function has dropped all statements. */
static es_err execution_run_preparing(const struct execution *e)
{
    struct esi_pq_client *c = e->client;
    char deallocate[2 * NAME_BYTES];
    stpcpy(stpcpy(deallocate, "DEALLOCATE "), e->name);
    e->prepared->runs_left = 0;
    c->must_read_path = true;
    c->session.has_notice = false;
    const bool is_sent =
        esi_pq_begin_pipeline(&c->session) &&
        (e->prepared->is_on_server ? command_send(c, deallocate)
                                   : PQsendDescribePrepared(c->session.connection, PATH_CHECK)) &&
        execution_send_prepare(e) && execution_send_prepared(e);
    es_err error = execution_receive_command(e, is_sent);
    if (error != ES_OK)
        return execution_abandon(e, error);
    error = execution_receive_command(e, true);
    if (error == ES_OK)
        error = execution_receive_command(e, true);
    if (error == ES_OK) {
        execution_note_types(e);
        error = execution_receive_rows(e, true);
    }
    return execution_finish_prepared(e, error);
}

static es_err execution_run_prepared(const struct execution *e)
{
    struct esi_pq_client *c = e->client;
    assert(e->prepared->runs_left > 0);
    e->prepared->runs_left--;
    c->session.has_notice = false;
    const bool is_sent = esi_pq_begin_pipeline(&c->session) && execution_send_prepared(e);
    const es_err error = execution_finish_prepared(e, execution_receive_rows(e, is_sent));
    const bool is_rejected = error == ES_EINVAL || error == ES_ERANGE;
    const bool has_rows = e->rows->value_count > 0 || c->tap.meter.bytes > 0;
    return is_rejected && c->is_stale && !has_rows ? ES_ENOTFOUND : error;
}

/* ---- the choice ---- */

static es_err execution_run_frequent(const struct execution *e)
{
    assert(e->client->session.is_direct);
    if (e->client->must_read_path)
        return execution_run_reading_path(e);
    if (!e->prepared->is_on_server || e->prepared->runs_left == 0)
        return execution_run_preparing(e);
    return execution_run_prepared(e);
}

/* ES_ENOTFOUND: it has not run. The text then gets back the time that a stale statement has taken. */
static es_err execution_try_cache(struct execution *e)
{
    struct esi_pq_client *c = e->client;
    const int64_t begin_ns = es_now_ns();
    const int slot = esi_sql_cache_use(&c->common.cache, e->sql, begin_ns);
    if (slot == ESI_SQL_NO_SLOT)
        return ES_ENOTFOUND;
    int64_t *use_count = &c->common.cache.slots[slot].use_count;
    if (*use_count < FREQUENT_AT_USE)
        return ES_ENOTFOUND;
    e->prepared = &c->prepared[slot];
    if (*use_count == FREQUENT_AT_USE) {
        esi_pq_prepared_plan(e->prepared, e->sql, e->parameters);
        c->must_read_path |= e->prepared->is_stable;
    }
    if (!esi_pq_prepared_accepts(e->prepared, e->parameters))
        return ES_ENOTFOUND;
    esi_sql_integer_print(slot, stpcpy(e->name, NAME_PREFIX));
    const es_err error = execution_run_frequent(e);
    if (error == ES_ENOTFOUND || error == ES_EINVAL || error == ES_ERANGE)
        *use_count = 0;
    if (error == ES_ENOTFOUND)
        e->deadline_ns += MIN(es_now_ns() - begin_ns, (int64_t)EXTRA_MS_MAX * ESI_SQL_NS_PER_MS);
    return error;
}

/* A new table or setting of this session can change what a text means, and the server would not notice. */
static bool statement_may_change_session(const char *sql)
{
    if (strcasestr(sql, "set_config"))
        return true;
    if (esi_sql_verb_of(sql) != ESI_SQL_OTHER || esi_sql_skip_word(&sql, "SAVEPOINT") ||
        esi_sql_skip_word(&sql, "RELEASE"))
        return false;
    return !esi_sql_skip_word(&sql, "SET") || !esi_sql_skip_word(&sql, "LOCAL");
}

es_err esi_pq_execute(struct esi_pq_client *c, const char *sql, const struct esi_pq_parameters *p,
                      int64_t deadline_ns, struct esi_sql_rows *rows)
{
    struct execution e = {.client = c, .sql = sql, .parameters = p, .deadline_ns = deadline_ns, .rows = rows};
    es_err error = ES_ENOTFOUND;
    if (c->may_prepare && PQtransactionStatus(c->session.connection) == PQTRANS_IDLE &&
        esi_sql_verb_of(sql) == ESI_SQL_QUERY)
        error = execution_try_cache(&e);
    if (error != ES_ENOTFOUND)
        return error;
    if (c->may_prepare && statement_may_change_session(sql)) {
        esi_sql_cache_clear(&c->common.cache); /* so this statement is never prepared either */
        c->may_prepare = !strcasestr(sql, "search_path");
    }
    return execution_receive_rows(&e, execution_send_text(&e));
}
