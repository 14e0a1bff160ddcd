/* postgres.c - libengset-postgres: the store of a cluster. Each call is one statement of postgres_schema.h,
 * whose parameters are arrays in PostgreSQL's binary format. See engset/store.h. */
#include <endian.h>
#include <stdlib.h>
#include <string.h>
#include <engset/memory.h>
#include "stores/common.h"
#include "stores/postgres_schema.h"
#include "stores/postgres_session.h"

enum { BYTEA_OID = 17, INT8_OID = 20, CONNECTIONS = 4 };

struct connection {
    struct esi_pq_session session;
    char service[];
};

/* ---- parameters and results ---- */

struct array {
    uint8_t *bytes; /* of es_alloc() */
    size_t size;
};

static void array_put(struct array *array, const void *bytes, size_t size)
{
    if (size)
        memcpy(array->bytes + array->size, bytes, size);
    array->size += size;
}

/* The elements have `size_bytes` together. */
static struct array array_new(uint32_t type, size_t count, size_t size_bytes)
{
    /* one dimension, no NULL, the type, the length, the first index */
    const uint32_t header[] = {htobe32(1), 0, htobe32(type), htobe32((uint32_t)count), htobe32(1)};
    struct array array = {.bytes = es_alloc(sizeof header + count * sizeof(uint32_t) + size_bytes)};
    array_put(&array, header, sizeof header);
    return array;
}

static struct array array_new_numbers(size_t count)
{
    return array_new(INT8_OID, count, count * sizeof(int64_t));
}

static void array_add(struct array *array, es_bin element)
{
    const uint32_t size = htobe32((uint32_t)element.size);
    array_put(array, &size, sizeof size);
    array_put(array, element.data, element.size);
}

static void array_add_number(struct array *array, int64_t number)
{
    const uint64_t bytes = htobe64((uint64_t)number);
    array_add(array, es_bytes(&bytes, sizeof bytes));
}

static struct array array_of_keys(const es_store_row *rows, size_t count)
{
    size_t size_bytes = 0;
    for (size_t i = 0; i < count; i++)
        size_bytes += rows[i].key.size;
    struct array keys = array_new(BYTEA_OID, count, size_bytes);
    for (size_t i = 0; i < count; i++)
        array_add(&keys, rows[i].key);
    return keys;
}

static es_bin array_bytes(struct array array)
{
    return es_bytes(array.bytes, array.size);
}

static es_bin connection_service(const struct connection *c)
{
    return es_bytes(c->service, strlen(c->service));
}

/* Its data is NULL for NULL, and outside the result. A NUL follows it. */
static es_bin connection_field(const struct connection *c, size_t row, int column)
{
    const PGresult *result = c->session.result;
    if (PQgetisnull(result, (int)row, column))
        return (es_bin){0};
    return es_bytes(PQgetvalue(result, (int)row, column), (size_t)PQgetlength(result, (int)row, column));
}

/* The int8 at `index` of a field; 0: there is none. */
static int64_t field_number(es_bin field, size_t index)
{
    uint64_t bytes = 0;
    if (field.data && index < field.size / sizeof bytes)
        memcpy(&bytes, field.data + index * sizeof bytes, sizeof bytes);
    return (int64_t)be64toh(bytes);
}

static es_err result_check_size(size_t size, size_t expected)
{
    return size == expected
               ? ES_OK
               : es_fail(ES_EPROTO,
                         "PostgreSQL: an answer has the size %zu, not %zu: was a procedure engset_* changed?",
                         size, expected);
}

/* ---- the store ---- */

static void postgres_close(void *connection)
{
    struct connection *c = connection;
    esi_pq_fini(&c->session);
    free(c);
}

static es_err connection_set_up(struct connection *c, const char *uri, int32_t shards, int64_t deadline_ns)
{
    es_err error = esi_pq_connect(&c->session, uri, deadline_ns);
    if (error == ES_OK)
        error = esi_pq_run(&c->session, sql_session, NULL, 0, deadline_ns);
    if (error == ES_OK)
        error = esi_pq_run(&c->session, sql_schema, NULL, 0, deadline_ns);
    if (error != ES_OK)
        return error;
    const char *format = (const char *)connection_field(c, 0, 0).data;
    error = store_check_format("the database", format ? strtoll(format, NULL, 10) : 0);
    if (error != ES_OK)
        return error;
    const uint64_t shard_bytes = htobe64((uint64_t)shards);
    const es_bin parameters[] = {connection_service(c), es_bytes(&shard_bytes, sizeof shard_bytes)};
    error = esi_pq_run(&c->session, sql_open, parameters, 2, deadline_ns);
    if (error != ES_OK)
        return error;
    return store_check_shards("the database", field_number(connection_field(c, 0, 0), 0), shards);
}

static es_err postgres_open(const char *address, const char *service, int32_t shards, int64_t deadline_ns,
                            void **connection)
{
    const size_t name_size = strlen(service) + 1;
    struct connection *c = calloc(1, sizeof *c + name_size);
    if (!c || es_own(c, postgres_close) != ES_OK) {
        free(c);
        return es_fail(ES_ENOMEM, "no memory for a connection to PostgreSQL");
    }
    memcpy(c->service, service, name_size);
    const es_err error = connection_set_up(c, address, shards, deadline_ns);
    es_disown(c);
    if (error == ES_OK)
        *connection = c;
    else
        postgres_close(c);
    return error;
}

static es_err postgres_raise_fences(void *connection, const int32_t *shards, size_t count,
                                    int64_t deadline_ns, int64_t *fences)
{
    struct connection *c = connection;
    struct array numbers = array_new_numbers(count);
    for (size_t i = 0; i < count; i++)
        array_add_number(&numbers, shards[i]);
    const es_bin parameters[] = {connection_service(c), array_bytes(numbers)};
    const es_err error = esi_pq_run(&c->session, sql_raise, parameters, 2, deadline_ns);
    es_free(numbers.bytes);
    if (error != ES_OK)
        return error;
    const es_bin raised = connection_field(c, 0, 0);
    for (size_t i = 0; i < count; i++)
        fences[i] = field_number(raised, i);
    return result_check_size(raised.size, count * sizeof *fences);
}

static es_err postgres_load(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    struct connection *c = connection;
    const struct array keys = array_of_keys(rows, count);
    const uint64_t limit = htobe64(STORE_LOAD_BYTES);
    const es_bin parameters[] = {connection_service(c), array_bytes(keys), es_bytes(&limit, sizeof limit)};
    const es_err error = esi_pq_run(&c->session, sql_load, parameters, 3, deadline_ns);
    es_free(keys.bytes);
    if (error != ES_OK)
        return error;
    for (size_t i = 0; i < count; i++) {
        const es_bin version = connection_field(c, i, 0);
        rows[i].version = field_number(version, 0);
        rows[i].state = connection_field(c, i, 1);
        rows[i].result = ES_OK;
        if (version.data && rows[i].version < 1)
            rows[i].result = ES_EINVAL;
        else if (version.data && !rows[i].state.data)
            rows[i].result = ES_EFULL;
    }
    return result_check_size((size_t)PQntuples(c->session.result), count);
}

static es_err connection_write(struct connection *c, const es_store_row *rows, size_t count,
                               int64_t deadline_ns)
{
    enum { SHARDS, FENCES, KEYS, VERSIONS, STATES, ARRAYS };
    size_t size_bytes = 0;
    for (size_t i = 0; i < count; i++)
        size_bytes += rows[i].state.size;
    struct array arrays[ARRAYS] = {
        [SHARDS] = array_new_numbers(count),
        [FENCES] = array_new_numbers(count),
        [KEYS] = array_of_keys(rows, count),
        [VERSIONS] = array_new_numbers(count),
        [STATES] = array_new(BYTEA_OID, count, size_bytes),
    };
    for (size_t i = 0; i < count; i++) {
        array_add_number(&arrays[SHARDS], rows[i].shard);
        array_add_number(&arrays[FENCES], rows[i].fence);
        array_add_number(&arrays[VERSIONS], rows[i].version);
        array_add(&arrays[STATES], rows[i].state);
    }
    es_bin parameters[1 + ARRAYS] = {connection_service(c)};
    for (int i = 0; i < ARRAYS; i++)
        parameters[1 + i] = array_bytes(arrays[i]);
    const es_err error = esi_pq_run(&c->session, sql_write, parameters, 1 + ARRAYS, deadline_ns);
    for (int i = 0; i < ARRAYS; i++)
        es_free(arrays[i].bytes);
    return error;
}

static es_err result_of_letter(uint8_t letter)
{
    switch (letter) {
    case 'w':
        return ES_OK;
    case 'f':
        return ES_ECLOSED;
    case 'v':
        return ES_EEXIST;
    default:
        return ES_EINVAL;
    }
}

static es_err postgres_commit(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    struct connection *c = connection;
    const es_err error = connection_write(c, rows, count, deadline_ns);
    if (error != ES_OK)
        return error;
    const es_bin letters = connection_field(c, 0, 0), refusal = connection_field(c, 0, 1);
    for (size_t i = 0; i < count && i < letters.size; i++)
        rows[i].result = result_of_letter(letters.data[i]);
    if (refusal.size)
        es_fail(ES_EINVAL, "the database refuses the row: %s", (const char *)refusal.data);
    return result_check_size(letters.size, count);
}

const es_store es_postgres_store = {
    .is_shared = true,
    .connections = CONNECTIONS,
    .open = postgres_open,
    .close = postgres_close,
    .raise_fences = postgres_raise_fences,
    .load = postgres_load,
    .commit = postgres_commit,
};
