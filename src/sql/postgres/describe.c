/* describe.c - checks a query against the server's description of its text.
 *
 * Parameters travel as text, and the server infers their types. So an integer suits a column of any numeric
 * type, and a string suits a UUID or a date. But where the statement implies no type, the server assumes
 * text, and 100 sorts before 20. There we declare the value's own type. The server then treats the value as
 * it treats a literal: it compares numbers, converts one for a text column, or rejects the statement. */
#include "sql/postgres/describe.h"

/* With separate round trips a pooler could send Describe to another session than Parse. */
es_err esi_pq_parse(const struct esi_pq_query *q, const char *name)
{
    PGconn *handle = q->client->session.connection;
    const bool is_sent = PQenterPipelineMode(handle) &&
                         PQsendPrepare(handle, name, q->sql, q->parameters->count, q->parameters->types) &&
                         PQsendDescribePrepared(handle, name) && PQpipelineSync(handle);
    return esi_pq_client_receive(q->client, is_sent, q->deadline_ns, NULL);
}

/* ---- columns ---- */

static bool query_needs_columns(const struct esi_pq_query *q)
{
    if (q->rows->is_ignored || q->statement->has_valid_columns)
        return false;
    const bool may_have_several = strpbrk(q->sql, ",*");
    return may_have_several || q->client->rounds_floats;
}

static es_err query_check_columns(const struct esi_pq_query *q, PGresult *description)
{
    const int count = PQnfields(description);
    for (int column = 0; column < count && q->client->rounds_floats; column++) {
        const Oid type = PQftype(description, column);
        if (type == ESI_PQ_FLOAT4 || type == ESI_PQ_FLOAT8)
            return es_fail(ES_EINVAL,
                           "the server would round the column \"%s\": ALTER ROLE ... SET "
                           "extra_float_digits = 1",
                           PQfname(description, column));
    }
    const es_err error = esi_sql_check_names(count, esi_pq_column_name, description);
    q->statement->has_valid_columns = error == ES_OK;
    return error;
}

/* ---- parameters ---- */

/* Returns the type of a value that means something else as text, or 0. As for a literal, an integer has the
 * smallest type that the server's functions and operators accept. */
static Oid value_own_type(const struct esi_sql_value *value)
{
    switch (value->type) {
    case ESI_SQL_INTEGER:
        return value->integer == (int32_t)value->integer ? ESI_PQ_INT4 : ESI_PQ_INT8;
    case ESI_SQL_FLOAT:
        return ESI_PQ_FLOAT8;
    case ESI_SQL_DECIMAL:
        return ESI_PQ_NUMERIC;
    case ESI_SQL_TIME:
        return ESI_PQ_TIMESTAMPTZ;
    default:
        return 0;
    }
}

static bool type_is_text(Oid type)
{
    return type == ESI_PQ_TEXT || type == ESI_PQ_VARCHAR || type == ESI_PQ_BPCHAR || type == ESI_PQ_NAME;
}

/* For the type bytea a backslash begins an escape. */
static bool value_has_backslash(const struct esi_sql_value *value)
{
    const bool is_string = value->type == ESI_SQL_TEXT || value->type == ESI_SQL_JSON;
    return is_string && value->bytes.size > 0 && memchr(value->bytes.data, '\\', value->bytes.size);
}

static bool query_needs_types(const struct esi_pq_query *q)
{
    for (int i = 0; i < q->parameters->count; i++) {
        const struct esi_sql_value *value = &q->parameters->values[i];
        if (!q->statement->types[i].inferred && (value_own_type(value) || value_has_backslash(value)))
            return true;
    }
    return false;
}

static es_err query_declare_types(const struct esi_pq_query *q)
{
    struct esi_pq_parameters *p = q->parameters;
    for (int i = 0; i < p->count; i++) {
        const Oid inferred = q->statement->types[i].inferred;
        if (inferred == ESI_PQ_BYTEA && value_has_backslash(&p->values[i]))
            return es_fail(ES_EINVAL,
                           "$%d is a string for a BYTEA, so its backslashes would be escapes: "
                           "pass ES_SQL_BLOB()",
                           i + 1);
        if (type_is_text(inferred) && p->values[i].type != ESI_SQL_BLOB)
            p->types[i] = value_own_type(&p->values[i]);
    }
    return ES_OK;
}

/* ---- a query ---- */

/* The server only repeats the type of a blob, which is declared. */
static es_err query_describe(const struct esi_pq_query *q)
{
    const es_err error = esi_pq_parse(q, "");
    if (error != ES_OK)
        return error;
    PGresult *description = q->client->session.held;
    for (int i = 0; i < q->parameters->count && i < PQnparams(description); i++) {
        if (!q->parameters->types[i])
            q->statement->types[i].inferred = PQparamtype(description, i);
    }
    return q->rows->is_ignored ? ES_OK : query_check_columns(q, description);
}

es_err esi_pq_check(const struct esi_pq_query *q)
{
    const es_err error = query_needs_types(q) || query_needs_columns(q) ? query_describe(q) : ES_OK;
    return error == ES_OK ? query_declare_types(q) : error;
}

static bool parameter_has_own_type(const struct esi_pq_parameters *p, int index)
{
    return p->types[index] && p->values[index].type != ESI_SQL_BLOB;
}

void esi_pq_forget_description(const struct esi_pq_query *q)
{
    q->statement->has_valid_columns = false;
    for (int i = 0; i < q->parameters->count; i++) {
        q->statement->types[i].inferred = 0;
        if (parameter_has_own_type(q->parameters, i))
            q->parameters->types[i] = 0;
    }
}

/* The server has accepted the text without our types. So if it now rejects it at some position, the cause is
 * one of them, or a change of the schema. */
es_err esi_pq_explain(const struct esi_pq_query *q, es_err error)
{
    if ((error != ES_EINVAL && error != ES_ERANGE) || q->client->common.status.position == 0)
        return error;
    for (int i = 0; i < q->parameters->count; i++) {
        if (!parameter_has_own_type(q->parameters, i))
            continue;
        esi_pq_forget_description(q);
        return es_fail(ES_EINVAL, "where text is needed, pass a string or write $%d::text: %s", i + 1,
                       es_last_detail());
    }
    return error;
}
