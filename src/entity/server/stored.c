/* stored.c - see stored.h. */
#include "entity/server/stored.h"

#include "base/assert.h"
#include "entity/key.h"
#include "entity/row.h"
#include "entity/store/writer.h"

ES_ATOMS(not_done);

/* The writer answers within a bounded time. After ES_OK the caller owns `*answer`. */
static es_err stored_ask(const struct esi_stored *stored, es_literal request, es_term *answer)
{
    es_atom outcome;
    es_bin text;
    *answer = es_none();
    es_err error = es_try_call(esi_writer_of(stored->service, stored->shard), request, ES_INFINITY, answer);
    if (error == ES_ECLOSED)
        error = es_fail(ES_ETIMEOUT, "the writer of the store has ended");
    else if (error == ES_OK && es_match(*answer, ES_TUPLE(&outcome, &text)))
        error = es_fail(es_atom_equal(outcome, not_done) ? ES_EBUSY : ES_ETIMEOUT, "%.*s", (int)text.size,
                        (const char *)text.data);
    if (error != ES_OK)
        es_drop(*answer);
    return error;
}

static es_term key_keep(es_term key)
{
    uint8_t bytes[ESI_KEY_BYTES_MAX];
    const int64_t size = esi_entity_key_encode(key, bytes);
    esi_assert(size > 0);
    return es_keep(es_bytes(bytes, (size_t)size));
}

static es_bin stored_row(const struct esi_stored *stored)
{
    es_bin row;
    return es_get_bin(stored->row, &row) ? row : (es_bin){0};
}

es_err esi_stored_load(struct esi_stored *stored, es_term key, void *state, int32_t *version, es_term *fields)
{
    es_term answer, row = es_none();
    stored->key = key_keep(key);
    stored->snapshot.bytes = es_alloc(stored->type->size);
    *fields = es_none();
    es_err error =
        stored_ask(stored, ES_TUPLE(es_am_load, stored->shard, stored->number, stored->key), &answer);
    if (error != ES_OK)
        return error;
    const bool is_row = es_match(answer, ES_TUPLE(es_am_ok, &stored->row_version, &row));
    esi_assert(is_row);
    stored->row = stored->row_version ? es_keep(row) : es_none();
    es_drop(answer);
    if (!stored->row_version)
        return ES_OK;

    error = esi_row_decode(stored->type, stored_row(stored), state, version, fields);
    if (error != ES_OK)
        return error;
    esi_snapshot_take(&stored->snapshot, stored->type, state);
    if (*version < stored->stored_version) {
        stored->snapshot.is_suspect = true; /* the row gets the new number, so that code_change runs once */
    } else {
        es_drop(*fields);
        *fields = es_none();
    }
    return ES_OK;
}

/* A missing row stands for the zeroed state. */
static bool stored_has_row(const struct esi_stored *stored, es_term row)
{
    if (stored->row_version)
        return es_equal(row, stored->row);
    es_term empty = es_none();
    void *zeroed = es_alloc(stored->type->size);
    const es_err error = esi_row_encode(stored->type, zeroed, stored->stored_version, (es_bin){0}, &empty);
    const bool is_same = error == ES_OK && es_equal(row, empty);
    es_free(zeroed);
    es_drop(empty);
    return is_same;
}

es_err esi_stored_save(struct esi_stored *stored, void *state)
{
    if (!stored->type || esi_snapshot_is_current(&stored->snapshot, stored->type, state))
        return ES_EEXIST;
    es_term row, answer;
    es_err error = esi_row_encode(stored->type, state, stored->stored_version, stored_row(stored), &row);
    if (error != ES_OK)
        return error;
    if (stored_has_row(stored, row))
        error = ES_EEXIST;
    else
        error = stored_ask(
            stored,
            ES_TUPLE(es_am_write, stored->shard, stored->number, stored->key, stored->row_version, row),
            &answer);
    if (error == ES_OK) {
        es_drop(stored->row);
        stored->row = row;
        stored->row_version++;
    } else {
        es_drop(row);
    }
    if (error == ES_OK || error == ES_EEXIST)
        esi_snapshot_take(&stored->snapshot, stored->type, state);
    return error;
}
