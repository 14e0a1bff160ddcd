/* stored.c - asks the writer for an entity's row, and gives it the next one when the state has changed. */
#include "entity/server/stored.h"

#include <engset/stream.h>
#include <sys/param.h>
#include "base/assert.h"
#include "entity/key.h"
#include "entity/row.h"
#include "entity/store/writer.h"
#include "platform/clock.h"
#include "proc/schedule/schedule.h"

ES_ATOMS(not_done, locked);

enum { LOCK_PATIENCE_MS = 30000, LOCK_PAUSE_MS = 100 };

/* The writer answers within a bounded time. After ES_OK the caller owns `*answer`.
 *   ES_ETAKEN    not done, because of a lock
 *   ES_ETIMEOUT  the outcome is unknown
 *   others       not done */
static es_err stored_ask_once(const struct esi_stored *stored, es_literal request, es_term *answer)
{
    es_atom outcome;
    es_bin text;
    *answer = es_none();
    es_err error = es_try_call(esi_writer_of(stored->service, stored->shard), request, ES_INFINITY, answer);
    if (error == ES_ECLOSED) {
        error = es_fail(ES_ETIMEOUT, "the writer of the store has ended");
    } else if (error == ES_OK && es_match(*answer, ES_TUPLE(&outcome, &text))) {
        error = ES_ETIMEOUT;
        if (es_atom_equal(outcome, not_done))
            error = ES_EBUSY;
        else if (es_atom_equal(outcome, locked))
            error = ES_ETAKEN;
        es_fail(error, "%.*s", (int)text.size, (const char *)text.data);
    }
    if (error != ES_OK)
        es_drop(*answer);
    return error;
}

/* It gives up when another attempt may end after the deadline, so that the caller learns "not done" in time. */
static es_err stored_ask(const struct esi_stored *stored, es_literal request, uint64_t deadline_ns,
                         es_term *answer)
{
    const uint64_t until_ns = MIN(deadline_ns, esi_deadline_in_ms(LOCK_PATIENCE_MS));
    for (;;) {
        const uint64_t begin_ns = esi_clock_now_ns();
        const es_err error = stored_ask_once(stored, request, answer);
        if (error != ES_ETAKEN)
            return error;
        const uint64_t attempt_ns = esi_clock_now_ns() - begin_ns;
        if (esi_deadline_in_ms(LOCK_PAUSE_MS) + 2 * attempt_ns >= until_ns)
            return error;
        es_sleep(LOCK_PAUSE_MS);
    }
}

static void stored_note_bad_row(const struct esi_stored *stored, enum esi_store_access access)
{
    es_bin key = {0};
    es_get_bin(stored->key, &key);
    esi_health_note_bad_row(esi_writers_health(stored->service), access, key, es_last_detail());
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

static es_err stored_load(struct esi_stored *stored, void *state, int32_t *version, es_term *fields)
{
    es_term answer, row = es_none();
    es_err error = stored_ask(stored, ES_TUPLE(es_am_load, stored->shard, stored->number, stored->key),
                              ESI_NO_DEADLINE, &answer);
    if (error != ES_OK)
        return error;
    row = es_tuple_get(answer, 2);
    const bool is_row = es_get_int64(es_tuple_get(answer, 1), &stored->row_version);
    esi_assert(is_row);
    stored->row = stored->row_version ? es_keep(row) : es_none();
    es_drop(answer);
    if (!stored->row_version)
        return ES_OK;

    error = esi_row_decode(stored->type, stored_row(stored), state, version, fields);
    if (error != ES_OK) {
        stored_note_bad_row(stored, ESI_STORE_LOAD);
        return error;
    }
    esi_health_note_success(esi_writers_health(stored->service), ESI_STORE_LOAD, true);
    esi_snapshot_take(&stored->snapshot, stored->type, state);
    if (*version < stored->stored_version) {
        stored->snapshot.is_suspect = true; /* the row gets the new number, so that code_change runs once */
    } else {
        es_drop(*fields);
        *fields = es_none();
    }
    return ES_OK;
}

es_err esi_stored_load(struct esi_stored *stored, es_term key, void *state, int32_t *version, es_term *fields)
{
    const int64_t begin_ns = es_now_ns();
    stored->key = key_keep(key);
    stored->snapshot.bytes = es_alloc(stored->type->size);
    *fields = es_none();
    const es_err error = stored_load(stored, state, version, fields);
    esi_health_count(esi_writers_health(stored->service), ESI_STORE_LOAD, begin_ns, error != ES_OK);
    return error;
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

static enum esi_save stored_write(struct esi_stored *stored, const void *state, uint64_t deadline_ns)
{
    es_term row, answer;
    if (esi_row_encode(stored->type, state, stored->stored_version, stored_row(stored), &row) != ES_OK) {
        stored_note_bad_row(stored, ESI_STORE_COMMIT);
        return ESI_SAVE_REFUSED;
    }
    if (stored_has_row(stored, row)) {
        es_drop(row);
        return ESI_SAVE_UNCHANGED;
    }
    const es_err error = stored_ask(
        stored, ES_TUPLE(es_am_write, stored->shard, stored->number, stored->key, stored->row_version, row),
        deadline_ns, &answer);
    if (error != ES_OK) {
        es_drop(row);
        return error == ES_ETIMEOUT ? ESI_SAVE_UNKNOWN : ESI_SAVE_REFUSED;
    }
    es_drop(stored->row);
    stored->row = row;
    stored->row_version++;
    return ESI_SAVE_WRITTEN;
}

enum esi_save esi_stored_save(struct esi_stored *stored, void *state, uint64_t deadline_ns)
{
    if (!stored->type || esi_snapshot_is_current(&stored->snapshot, stored->type, state))
        return ESI_SAVE_UNCHANGED;
    const int64_t begin_ns = es_now_ns();
    const enum esi_save outcome = stored_write(stored, state, deadline_ns);
    const bool has_failed = outcome == ESI_SAVE_REFUSED || outcome == ESI_SAVE_UNKNOWN;
    if (outcome != ESI_SAVE_UNCHANGED)
        esi_health_count(esi_writers_health(stored->service), ESI_STORE_COMMIT, begin_ns, has_failed);
    if (!has_failed)
        esi_snapshot_take(&stored->snapshot, stored->type, state);
    return outcome;
}
