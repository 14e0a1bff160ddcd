/* fences.c - raises the fences of a writer's shards, and compares the store with a witness for each. */
#include "entity/store/fences.h"

#include <engset/link.h>
#include <engset/stream.h>
#include <string.h>
#include <sys/param.h>
#include "base/assert.h"
#include "behaviour/retry.h"
#include "entity/key.h"
#include "cluster/store/extension.h"

ES_ATOMS(reload);

struct fence {
    int64_t value, run;
    int64_t lease;       /* under which it was raised; 0: it must be raised */
    int64_t last_lease;  /* under which `value` was confirmed */
    int64_t wanted;      /* the lease for which it is to be raised; 0: none */
    int64_t unconfirmed; /* raises that have failed, and may still commit */
    bool is_known;       /* the store has confirmed `value` */
    bool is_suspect;     /* the witness is to be checked */
    /* The last row that was written behind `value`. */
    int64_t version; /* 0: none */
    uint8_t *key;    /* ESI_KEY_BYTES_MAX of es_alloc(), or NULL */
    size_t key_size;
};

struct esi_fences {
    const struct esi_entities *service;
    const _Atomic(int64_t) *store_id;
    bool is_due; /* a fence may be wanted or suspect */
    bool is_alone, has_rival;
    int loss_count, known_count;
    struct fence all[];
};

struct esi_fences *esi_fences_new(const struct esi_entities *service, const _Atomic(int64_t) *store_id,
                                  bool is_alone)
{
    struct esi_fences *f = es_alloc(sizeof *f + (size_t)service->shard_count * sizeof *f->all);
    f->service = service;
    f->store_id = store_id;
    f->is_alone = is_alone;
    return f;
}

bool esi_fences_get(const struct esi_fences *f, int32_t shard, int64_t lease, int64_t *out)
{
    *out = f->all[shard].value;
    return f->all[shard].lease == lease;
}

int64_t esi_fences_run(const struct esi_fences *f, int32_t shard)
{
    return f->all[shard].run;
}

/* A node without the lease raises no fence: that would cost the holder a commit. */
void esi_fences_want(struct esi_fences *f, int32_t shard, int64_t lease)
{
    struct fence *fence = &f->all[shard];
    if (fence->lease == lease || !esi_shard_is_held(f->service, shard, lease))
        return;
    fence->lease = 0;
    fence->wanted = lease;
    f->is_due = true;
}

void esi_fences_invalidate(struct esi_fences *f, int32_t shard)
{
    f->all[shard].lease = 0;
}

void esi_fences_note_write(struct esi_fences *f, const es_store_row *row, int64_t version)
{
    struct fence *fence = &f->all[row->shard];
    esi_assert(row->key.size <= ESI_KEY_BYTES_MAX);
    esi_assert(version > 0);
    if (!fence->key)
        fence->key = es_alloc(ESI_KEY_BYTES_MAX);
    memcpy(fence->key, row->key.data, row->key.size);
    fence->key_size = row->key.size;
    fence->version = version;
}

void esi_fences_note_absence(struct esi_fences *f, const es_store_row *row, int64_t lease)
{
    struct fence *fence = &f->all[row->shard];
    if (fence->version && fence->key_size == row->key.size &&
        !memcmp(fence->key, row->key.data, row->key.size))
        fence->version = 0;
    esi_fences_invalidate(f, row->shard);
    esi_fences_want(f, row->shard, lease);
}

void esi_fences_suspect(struct esi_fences *f)
{
    for (int32_t shard = 0; shard < f->service->shard_count; shard++)
        f->all[shard].is_suspect = f->all[shard].is_known;
    f->is_due = true;
}

int64_t esi_fences_store_id(const struct esi_fences *f)
{
    return *f->store_id;
}

int esi_fences_take_losses(struct esi_fences *f)
{
    const int count = f->loss_count;
    f->loss_count = 0;
    return count;
}

static void fences_reload(struct esi_fences *f, int32_t shard)
{
    struct fence *fence = &f->all[shard];
    const es_pid host = es_whereis(f->service->host);
    if (fence->is_known)
        f->known_count--;
    fence->lease = fence->version = 0;
    fence->is_known = false;
    if (!es_pid_is_none(host))
        ESI_RETRY(es_send(host, ES_TUPLE(reload, shard)));
}

static void fences_on_loss(struct esi_fences *f, int32_t shard)
{
    f->loss_count++;
    fences_reload(f, shard);
}

/* Reloads the shard after `count` raises that this writer has not confirmed. They may be its own failed ones,
 * but those may also never commit, so they only prevent the report.
 *
 * Between two leases no entity has run here, and the successor of a failed restart may have had the shard. */
static void fences_check_raises(struct esi_fences *f, int32_t shard, int64_t lease, int64_t count)
{
    struct fence *fence = &f->all[shard];
    if (!f->is_alone || !fence->is_known || lease != fence->last_lease || count <= 0)
        return;
    if (count > fence->unconfirmed)
        f->has_rival = true;
    fence->unconfirmed -= MIN(count, fence->unconfirmed);
    fences_reload(f, shard);
}

bool esi_fences_are_known(const struct esi_fences *f)
{
    return f->known_count > 0;
}

es_err esi_fences_watch(struct esi_fences *f, struct esi_store_connection connection, int64_t deadline_ns)
{
    const struct esi_store_extension *extension = esi_store_extension_of(connection.store);
    int64_t values[ESI_SHARDS_MAX];
    const es_err error =
        extension->read_fences(connection.handle, (size_t)f->service->shard_count, deadline_ns, values);
    if (error != ES_OK)
        return error;
    for (int32_t shard = 0; shard < f->service->shard_count; shard++)
        fences_check_raises(f, shard, f->service->shards[shard].number, values[shard] - f->all[shard].value);
    return ES_OK;
}

bool esi_fences_take_rival(struct esi_fences *f)
{
    const bool has_rival = f->has_rival;
    f->has_rival = false;
    return has_rival;
}

/* Writes the witnesses that are rows, and returns their number. For the others it asks for a raise. */
static size_t fences_select_suspects(struct esi_fences *f, es_store_row rows[ESI_STORE_BATCH_ROWS_MAX])
{
    size_t count = 0;
    for (int32_t shard = 0; shard < f->service->shard_count && count < ESI_STORE_BATCH_ROWS_MAX; shard++) {
        struct fence *fence = &f->all[shard];
        const int64_t lease = f->service->shards[shard].number;
        if (!fence->is_suspect)
            continue;
        if (!esi_shard_is_held(f->service, shard, lease)) {
            fence->is_suspect = false;
        } else if (fence->version) {
            rows[count++] = (es_store_row){.shard = shard, .key = es_bytes(fence->key, fence->key_size)};
        } else {
            fence->lease = 0;
            esi_fences_want(f, shard, lease);
        }
    }
    return count;
}

static es_err fences_check_rows(struct esi_fences *f, struct esi_store_connection connection)
{
    es_store_row rows[ESI_STORE_BATCH_ROWS_MAX];
    for (size_t count; (count = fences_select_suspects(f, rows)) > 0;) {
        const es_err error =
            connection.store->load(connection.handle, rows, count, es_deadline_in_ms(ESI_STORE_TIMEOUT_MS));
        if (error != ES_OK)
            return error;
        for (size_t i = 0; i < count; i++) {
            struct fence *fence = &f->all[rows[i].shard];
            fence->is_suspect = rows[i].result == ES_EFULL && i > 0;
            if (rows[i].result == ES_OK && rows[i].version < fence->version)
                fences_on_loss(f, rows[i].shard);
        }
    }
    return ES_OK;
}

static size_t fences_select_wanted(struct esi_fences *f, int32_t shards[ESI_STORE_BATCH_ROWS_MAX])
{
    size_t count = 0;
    for (int32_t shard = 0; shard < f->service->shard_count && count < ESI_STORE_BATCH_ROWS_MAX; shard++) {
        struct fence *fence = &f->all[shard];
        if (fence->wanted && !esi_shard_is_held(f->service, shard, fence->wanted))
            fence->wanted = 0;
        if (fence->wanted)
            shards[count++] = shard;
    }
    return count;
}

/* A program's own store for one node may have no use for fences, and return the same one each time. It has no id. */
static void fences_on_raised(struct esi_fences *f, int32_t shard, int64_t value)
{
    struct fence *fence = &f->all[shard];
    const bool is_lost = *f->store_id ? value <= fence->value : value < fence->value;
    if (fence->is_known && is_lost)
        fences_on_loss(f, shard);
    fences_check_raises(f, shard, fence->wanted, value - fence->value - 1);
    if (!fence->is_known)
        f->known_count++;
    if (!fence->is_known || value != fence->value + 1)
        fence->run = value;
    fence->value = value;
    fence->lease = fence->last_lease = fence->wanted;
    fence->wanted = fence->version = 0;
    fence->is_known = true;
    fence->is_suspect = false;
}

static es_err fences_raise(struct esi_fences *f, struct esi_store_connection connection)
{
    int32_t shards[ESI_STORE_BATCH_ROWS_MAX];
    int64_t values[ESI_STORE_BATCH_ROWS_MAX];
    for (size_t count; (count = fences_select_wanted(f, shards)) > 0;) {
        const es_err error = connection.store->raise_fences(connection.handle, shards, count,
                                                            es_deadline_in_ms(ESI_STORE_TIMEOUT_MS), values);
        for (size_t i = 0; i < count; i++) {
            if (error == ES_OK) {
                fences_on_raised(f, shards[i], values[i]);
                continue;
            }
            f->all[shards[i]].wanted = 0;
            if (error != ES_EBUSY && error != ES_ETAKEN)
                f->all[shards[i]].unconfirmed++;
        }
        if (error != ES_OK)
            return error;
    }
    return ES_OK;
}

/* The rows come first, since a raise replaces its shard's witness. */
es_err esi_fences_update(struct esi_fences *f, struct esi_store_connection connection)
{
    if (!f->is_due)
        return ES_OK;
    es_err error = fences_check_rows(f, connection);
    if (error == ES_OK)
        error = fences_raise(f, connection);
    f->is_due = error != ES_OK;
    return error;
}
