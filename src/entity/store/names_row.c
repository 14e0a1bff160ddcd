/* names_row.c - reads the record of names, and replaces it unless another node was first. */
#include "entity/store/names_row.h"

#include <stdio.h>
#include <string.h>
#include "base/alloc.h"
#include "base/uninterrupted.h"
#include "behaviour/part.h"
#include "cluster/store/choose.h"
#include "entity/key.h"
#include "entity/names.h"

ES_ATOM(names_key, "names");

enum { ATTEMPTS_MAX = 8 };

/* It has copies of what it needs of a version, which may be unloaded during a wait. */
struct update {
    const es_store *store;
    void *connection;
    char *name, *address; /* with which the connection was opened */
    char *own, *dropped;
    bool is_checked;
    char *next; /* the record after this version; NULL: it is not known yet */
};

/* ---- the cache ---- */

es_err esi_names_cache_set(struct esi_names_cache *cache, const char *text)
{
    const size_t size = text ? strlen(text) : 0;
    const uint32_t before = esi_uninterrupted_lock(&cache->lock);
    esi_free(cache->text);
    cache->text = text ? esi_alloc(size + 1) : NULL;
    cache->size = cache->text ? size : 0;
    const bool is_set = cache->size == size;
    if (cache->text)
        memcpy(cache->text, text, size + 1);
    esi_uninterrupted_unlock(&cache->lock, before);
    return is_set ? ES_OK : es_fail(ES_ENOMEM, "no memory for the record of names");
}

char *esi_names_cache_copy(struct esi_names_cache *cache)
{
    for (size_t capacity = 0;;) {
        char *copy = es_alloc(capacity + 1);
        const uint32_t before = esi_uninterrupted_lock(&cache->lock);
        const size_t size = cache->size;
        if (size > 0 && size <= capacity)
            memcpy(copy, cache->text, size);
        esi_uninterrupted_unlock(&cache->lock, before);
        if (size <= capacity)
            return copy;
        es_free(copy);
        capacity = size;
    }
}

static const struct es_struct_descriptor *spec_type(const es_entities_spec *spec)
{
    return *esi_part_of(spec->server)->layout;
}

bool esi_names_cache_is_current(struct esi_names_cache *cache, const es_entities_spec *spec)
{
    char *own = esi_names_of_type(spec_type(spec));
    char *known = esi_names_cache_copy(cache);
    char *next = NULL;
    const es_err error = esi_names_merge(es_bytes(known, strlen(known)), own, &next);
    const bool is_current = error == ES_OK && strcmp(known, next) == 0;
    es_free(next);
    es_free(known);
    es_free(own);
    return is_current;
}

/* ---- the row ---- */

static char *text_join(const char *start, const char *end)
{
    const size_t size = strlen(start) + strlen(end) + 1;
    char *text = es_alloc(size);
    snprintf(text, size, "%s%s", start, end);
    return text;
}

/* ES_EEXIST: another node has written meanwhile. */
static es_err update_write(const struct update *u, es_store_row row)
{
    const int64_t deadline_ns = es_deadline_in_ms(ESI_STORE_TIMEOUT_MS);
    es_err error = u->store->raise_fences(u->connection, &row.shard, 1, deadline_ns, &row.fence);
    if (error != ES_OK)
        return error;
    row.state = es_bytes(u->next, strlen(u->next));
    error = u->store->commit(u->connection, &row, 1, deadline_ns);
    if (error == ES_EBUSY && row.result == ES_ETAKEN)
        return ES_ETAKEN;
    if (error != ES_OK || row.result == ES_OK)
        return error;
    return row.result == ES_EINVAL ? es_fail(ES_EBUSY, "cannot record its names: %s", es_last_detail())
                                   : ES_EEXIST;
}

static es_err update_open(struct update *u, const char *address, es_atom service)
{
    u->name = text_join(es_atom_text(service), "/names");
    u->address = text_join(address, ""); /* es_store_check_id() must not take it for the service */
    return u->store->open(u->address, u->name, 1, es_deadline_in_ms(ESI_STORE_TIMEOUT_MS), &u->connection);
}

static es_err update_load(const struct update *u, uint8_t key[static ESI_KEY_BYTES_MAX], es_store_row *out)
{
    *out = (es_store_row){.key = es_bytes(key, (size_t)esi_entity_key_encode(es_from_atom(names_key), key))};
    const es_err error = u->store->load(u->connection, out, 1, es_deadline_in_ms(ESI_STORE_TIMEOUT_MS));
    if (error == ES_OK && out->result != ES_OK)
        return es_fail(ES_EINVAL, "its record of names is damaged in the database: restore it from a backup");
    return error;
}

static es_err update_try(struct update *u)
{
    uint8_t key[ESI_KEY_BYTES_MAX];
    es_store_row row;
    es_err error = update_load(u, key, &row);
    if (error != ES_OK)
        return error;
    const es_bin record = row.version ? row.state : (es_bin){0};
    if (u->is_checked)
        error = esi_names_check(record, u->own, u->dropped);
    es_free(u->next);
    u->next = NULL;
    if (error == ES_OK)
        error = esi_names_merge(record, u->own, &u->next);
    if (error != ES_OK)
        return error;
    const bool is_same = record.size == strlen(u->next) && memcmp(record.data, u->next, record.size) == 0;
    return is_same ? ES_OK : update_write(u, row);
}

static void update_close(void *update)
{
    const struct update *u = update;
    u->store->close(u->connection);
}

static void update_free(struct update *u)
{
    es_free(u->name);
    es_free(u->address);
    es_free(u->next);
    es_free(u->dropped);
    es_free(u->own);
    es_free(u);
}

/* Closes the connection. */
static es_err update_run(struct update *u)
{
    es_err error = es_own(u, update_close);
    if (error != ES_OK) {
        update_close(u);
        return error;
    }
    error = update_try(u);
    for (int attempts = 1; error == ES_EEXIST && attempts < ATTEMPTS_MAX; attempts++)
        error = update_try(u);
    char cause[ESI_STORE_TEXT_BYTES];
    esi_store_cause(error, cause);
    es_disown(u);
    update_close(u);
    if (error == ES_EEXIST)
        return es_fail(ES_ETAKEN, "another client uses its record of names");
    return error == ES_OK ? ES_OK : es_fail(error, "%s", cause);
}

es_err esi_names_row_update(const es_store *store, const char *address, es_atom service,
                            const es_entities_spec *spec, struct esi_names_cache *cache)
{
    struct update *u = es_alloc(sizeof *u);
    u->store = store;
    u->own = esi_names_of_type(spec_type(spec));
    u->dropped = text_join(spec->dropped ? spec->dropped : "", "");
    u->is_checked = esi_names_are_declared(spec_type(spec)); /* otherwise it only adds its fields */
    es_err error = update_open(u, address, service);
    if (error == ES_OK)
        error = update_run(u);
    if (error == ES_OK)
        error = esi_names_cache_set(cache, u->next);
    update_free(u);
    return error;
}

es_term esi_names_row_read(const es_store *store, const char *address, es_atom service)
{
    uint8_t key[ESI_KEY_BYTES_MAX];
    es_store_row row = {0};
    es_bin record = {0};
    struct update *u = es_alloc(sizeof *u);
    u->store = store;
    const bool is_open = update_open(u, address, service) == ES_OK;
    const bool is_owned = is_open && es_own(u, update_close) == ES_OK;
    if (is_owned && update_load(u, key, &row) == ES_OK && row.version)
        record = row.state;
    const es_term copy = es_keep(record);
    if (is_owned)
        es_disown(u);
    if (is_open)
        update_close(u);
    update_free(u);
    return copy;
}

es_err esi_names_row_check(es_term record, const es_entities_spec *spec)
{
    es_bin bytes;
    if (!es_get_bin(record, &bytes) || !esi_names_are_declared(spec_type(spec)))
        return ES_OK;
    char *own = esi_names_of_type(spec_type(spec));
    const es_err error = esi_names_check(bytes, own, spec->dropped);
    es_free(own);
    return error;
}
