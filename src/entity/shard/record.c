/* record.c - lists the records of this node's services of entities, and tells whether a lease still lasts.
 *
 * The list only grows while the node runs. An entry is complete before it is published, and its link, names and
 * number of shards never change. */
#include "entity/shard/record.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include "base/alloc.h"
#include "base/assert.h"
#include "proc/node/hooks.h"
#include "proc/schedule/schedule.h"

static struct esi_entities *_Atomic records;

static struct esi_entities *record_find_from(struct esi_entities *first, es_bin name)
{
    for (struct esi_entities *r = first; r; r = r->next)
        if (es_atom_length(r->name) == name.size && memcmp(es_atom_text(r->name), name.data, name.size) == 0)
            return r;
    return NULL;
}

struct esi_entities *esi_entities_find(es_bin name)
{
    return record_find_from(atomic_load(&records), name);
}

struct esi_entities *esi_entities_first(void)
{
    return atomic_load(&records);
}

static es_err record_name(const char *prefix, const char *name, const char *suffix, es_atom *out)
{
    char text[256];
    const int length = snprintf(text, sizeof text, "%s%s%s", prefix, name, suffix);
    return es_atom_make(text, (size_t)length, out);
}

/* Returns the record that is in the list afterwards. In the runtime, so that a kill leaks nothing. */
static struct esi_entities *record_add(const struct esi_entities *head, es_bin name)
{
    struct esi_entities *record =
        esi_alloc_zeroed(1, sizeof *record + (size_t)head->shard_count * sizeof *record->shards +
                                ESI_CLOSE_SLOTS * sizeof *record->last_closes);
    if (!record)
        return NULL;
    memcpy(record, head, sizeof *head);
    record->last_closes = (void *)&record->shards[head->shard_count];
    struct esi_entities *first = atomic_load(&records);
    do {
        struct esi_entities *found = record_find_from(first, name);
        if (found) {
            esi_free(record);
            return found;
        }
        record->next = first;
    } while (!atomic_compare_exchange_weak(&records, &first, record));
    return record;
}

es_err esi_entities_open(const char *name, int32_t shard_count, struct esi_entities **out)
{
    enum { NAME_BYTES_MAX = 200 };
    struct esi_entities head = {.shard_count = shard_count};
    esi_assert(shard_count > 0 && shard_count <= ESI_SHARDS_MAX);
    if (strlen(name) > NAME_BYTES_MAX)
        return es_fail(ES_ELIMIT, "its name may have at most %d bytes", NAME_BYTES_MAX);
    es_err error = record_name("", name, "", &head.name);
    if (error == ES_OK)
        error = record_name("service/", name, "", &head.process);
    if (error == ES_OK)
        error = record_name("service/", name, "/host", &head.host);
    if (error != ES_OK)
        return es_fail(error, "its names cannot be created: %s", es_strerror(error));
    esi_enter();
    struct esi_entities *record = record_add(&head, es_bytes(name, strlen(name)));
    esi_leave();
    if (!record)
        return es_fail(ES_ENOMEM, "there is no memory for its shards");
    if (record->shard_count != shard_count)
        return es_fail(ES_EINVAL, ".shards is %d, but the service has run with %d: the number never changes",
                       shard_count, record->shard_count);
    *out = record;
    return ES_OK;
}

/* The writer clears the number before it stores the end of a later lease, and sets the next one afterwards. So
 * an end that is read between two equal numbers belongs to that number. */
bool esi_shard_is_held(const struct esi_entities *service, int32_t shard, int64_t number)
{
    const struct esi_shard_lease *lease = &service->shards[shard];
    if (!number || atomic_load(&lease->number) != number)
        return false;
    const int64_t expires_ns = atomic_load(&lease->expires_ns);
    if (expires_ns != INT64_MAX && es_now_ns() >= expires_ns)
        return false;
    return atomic_load(&lease->number) == number;
}

static void records_free(void)
{
    for (struct esi_entities *r = atomic_exchange(&records, NULL), *next; r; r = next) {
        next = r->next;
        esi_free(r);
    }
}

__attribute__((constructor(150))) static void records_register(void)
{
    static struct esi_node_hooks hooks = {.without_processes = records_free};
    esi_node_hooks_add(&hooks);
}
