/* postgres.c - libengset-postgres: the store of a cluster. Each call is one statement of postgres_schema.h,
 * whose parameters are arrays in PostgreSQL's binary format. */
#include <endian.h>
#include <string.h>
#include <engset/memory.h>
#include <engset/stream.h>
#include "stores/postgres_open.h"
#include "stores/postgres_schema.h"

enum { BYTEA_OID = 17, INT8_OID = 20, CONNECTIONS = 4 };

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

/* Returns a text of es_alloc() for SQL_LOAD. */
static char *keys_to_hex(const es_store_row *rows, size_t count)
{
    size_t size_bytes = 1;
    for (size_t i = 0; i < count; i++)
        size_bytes += 2 * rows[i].key.size + 1;
    char *text = es_alloc(size_bytes);
    char *end = text;
    for (size_t i = 0; i < count; i++) {
        if (i > 0)
            *end++ = ',';
        end = esi_pq_put_hex(end, rows[i].key);
    }
    return text;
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

static es_err postgres_raise_fences(void *connection, const int32_t *shards, size_t count,
                                    int64_t deadline_ns, int64_t *fences)
{
    struct esi_pq_connection *c = connection;
    struct array numbers = array_new_numbers(count);
    for (size_t i = 0; i < count; i++)
        array_add_number(&numbers, shards[i]);
    es_bin parameters[] = {[2] = array_bytes(numbers)};
    const es_err error = esi_pq_call(c, sql_raise, parameters, 3, deadline_ns);
    es_free(numbers.bytes);
    if (error != ES_OK)
        return error;
    const es_bin raised = esi_pq_field(c, 0, 0);
    for (size_t i = 0; i < count; i++)
        fences[i] = esi_pq_number(raised, i);
    return result_check_size(raised.size, count * sizeof *fences);
}

/* The tables may have been emptied or replaced under an open connection. The next open then says what is wrong. */
static es_err load_check_source(const struct esi_pq_connection *c)
{
    const es_bin server = esi_pq_field(c, 0, LOAD_SERVER);
    if (!server.data || strcmp((const char *)server.data, c->server) != 0)
        return es_fail(ES_ECLOSED, "PostgreSQL: the connection now leads to another server");
    return es_store_check_id(esi_pq_number(esi_pq_field(c, 0, LOAD_ID), 0), c->location);
}

static es_err postgres_load(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    struct esi_pq_connection *c = connection;
    if (count == 0)
        return ES_OK;
    char *keys = keys_to_hex(rows, count);
    es_err error = esi_pq_run_formatted(c, deadline_ns, SQL_LOAD, STORE_LOAD_BYTES, c->service_hex, keys,
                                        c->service_hex);
    es_free(keys);
    if (error == ES_OK)
        error = load_check_source(c);
    if (error != ES_OK)
        return error;
    for (size_t i = 0; i < count; i++) {
        const es_bin version = esi_pq_field(c, i, LOAD_VERSION);
        rows[i].version = esi_pq_number(version, 0);
        rows[i].state = esi_pq_field(c, i, LOAD_STATE);
        rows[i].result = ES_OK;
        if (version.data && rows[i].version < 1)
            rows[i].result = ES_EINVAL;
        else if (version.data && !rows[i].state.data)
            rows[i].result = ES_EFULL;
    }
    return result_check_size((size_t)PQntuples(c->session.result), count);
}

static es_err connection_write(struct esi_pq_connection *c, const es_store_row *rows, size_t count,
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
    es_bin parameters[2 + ARRAYS] = {0};
    for (int i = 0; i < ARRAYS; i++)
        parameters[2 + i] = array_bytes(arrays[i]);
    const es_err error = esi_pq_call(c, sql_write, parameters, 2 + ARRAYS, deadline_ns);
    for (int i = 0; i < ARRAYS; i++)
        es_free(arrays[i].bytes);
    return error;
}

/* Of a refused row the procedure gives only the message. In another language than English, the time tells. A wrong
 * answer here costs a repetition, or the patience of one call: the row is not written either way. */
static bool refusal_is_of_lock(const struct esi_pq_connection *c, const char *refusal, bool has_waited)
{
    if (!c->is_english && has_waited)
        return true;
    return strstr(refusal, "due to lock timeout") || strstr(refusal, "could not serialize");
}

static es_err result_of_letter(uint8_t letter, bool is_locked)
{
    switch (letter) {
    case 'w':
        return ES_OK;
    case 'f':
        return ES_ECLOSED;
    case 'v':
        return ES_EEXIST;
    default:
        return is_locked ? ES_ETAKEN : ES_EINVAL;
    }
}

static es_err postgres_commit(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    struct esi_pq_connection *c = connection;
    const int64_t lock_timeout_ns = es_deadline_in_ms(LOCK_TIMEOUT_MS);
    const es_err error = connection_write(c, rows, count, deadline_ns);
    if (error != ES_OK)
        return error == ES_ETAKEN ? store_fail_locked(rows, count) : error;
    const es_bin letters = esi_pq_field(c, 0, 0);
    const es_bin refusal = esi_pq_field(c, 0, 1);
    const bool is_locked =
        refusal.size && refusal_is_of_lock(c, (const char *)refusal.data, es_now_ns() >= lock_timeout_ns);
    for (size_t i = 0; i < count && i < letters.size; i++)
        rows[i].result = result_of_letter(letters.data[i], is_locked);
    if (refusal.size)
        es_fail(ES_EINVAL, "the database refuses the row: %s", (const char *)refusal.data);
    return result_check_size(letters.size, count);
}

const es_store es_postgres_store = {
    .is_shared = true,
    .connections = CONNECTIONS,
    .open = esi_pq_connection_open,
    .close = esi_pq_connection_close,
    .raise_fences = postgres_raise_fences,
    .load = postgres_load,
    .commit = postgres_commit,
};
