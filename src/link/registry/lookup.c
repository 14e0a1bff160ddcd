/* lookup.c - finds the process of a name, reads the counts, and sends to the members of a group. */
#include <engset/memory.h>
#include <engset/registry.h>
#include "base/uninterrupted.h"
#include "link/known.h"
#include "link/registry.h"
#include "link/registry/store.h"
#include "proc/node/hooks.h"
#include "proc/process/memory.h"
#include "proc/process/own.h"
#include "proc/schedule/schedule.h"
#include "term/copy.h"

/* ---- names ---- */

static es_err name_find(es_term name, uint64_t *out)
{
    struct esi_registry_lookup lookup;
    const es_err error = esi_registries_lock_key(name, &lookup);
    if (error != ES_OK)
        return error;
    const struct esi_registry_entry *entry = esi_registry_entry_first(lookup.key);
    *out = entry && entry->state != ESI_REGISTRY_RESERVED ? esi_registry_entry_process(entry) : 0;
    esi_registries_unlock(lookup.hash);
    return *out ? ES_OK : ES_ENAME;
}

uint64_t esi_registry_find(es_term name)
{
    uint64_t id;
    return name_find(name, &id) == ES_OK ? id : 0;
}

es_pid esi_registry_whereis(es_atom registry, es_term key)
{
    es_pid pid = ES_NO_PID;
    const es_term name = ES_VIA(registry, key);
    struct esi_process *self = esi_enter();
    const es_err error = name_find(name, &pid.id);
    esi_registry_return(self, "registry_whereis", error);
    if (error == ES_OK)
        pid.id = esi_name_resolve(name, pid.id, 0);
    return pid;
}

/* ---- counts ---- */

int64_t es_registry_key_count(es_atom registry)
{
    struct esi_process *self = esi_enter();
    const struct esi_registry *found = esi_registries_find(es_from_atom(registry).w);
    const int64_t count = found ? atomic_load(&found->key_count) : 0;
    esi_registry_return(self, "registry_key_count", ES_OK);
    return count;
}

int64_t esi_registry_member_count(es_atom registry, es_term key)
{
    struct esi_registry_lookup lookup;
    const es_term group = ESI_REGISTRY_GROUP(registry, key);
    struct esi_process *self = esi_enter();
    const es_err error = esi_registries_lock_key(group, &lookup);
    if (error != ES_OK)
        return esi_registry_return(self, "registry_member_count", error);
    const int64_t count = lookup.key ? lookup.key->entry_count : 0;
    esi_registries_unlock(lookup.hash);
    esi_registry_return(self, "registry_member_count", ES_OK);
    return count;
}

/* ---- sending ---- */

enum { BATCH_MEMBERS = 32 };

/* The members of a group, which a send reads in batches. */
struct recipients {
    struct esi_key key_id;
    uint64_t cursor, last; /* serials; a newer member than `last` is left out */
    es_pid except;
    int count;
    uint64_t ids[BATCH_MEMBERS];
};

/* Reads the next batch. With the lock. */
static void recipients_read(struct recipients *r, const struct esi_registry_key *key)
{
    for (r->count = 0; r->count < BATCH_MEMBERS; r->count++) {
        const struct esi_registry_entry *entry = esi_registry_entry_next(key, &r->cursor);
        if (!entry || r->cursor > r->last)
            return;
        r->ids[r->count] = esi_registry_entry_process(entry);
    }
}

/* Holds no lock while it sends, so the caller may yield or be killed between two members. Outside the runtime. */
static int64_t group_send(struct recipients *r, es_term message)
{
    for (int64_t count = 0;;) {
        for (int i = 0; i < r->count; i++) {
            const es_pid to = {.id = r->ids[i]};
            if (es_pid_equal(to, r->except) || !esi_known_is_alive(to.id))
                continue;
            const es_err error = esi_send_pid(to, message);
            if (error != ES_OK)
                return error;
            count++;
        }
        if (r->count < BATCH_MEMBERS)
            return count;
        const uint32_t before = esi_uninterrupted_begin();
        recipients_read(r, esi_registries_lock_id(r->key_id));
        esi_registries_unlock(r->key_id.a);
        esi_uninterrupted_end(before);
    }
}

static void copy_free(void *copy)
{
    esi_enter();
    esi_message_free(copy);
    esi_leave();
}

/* Returns a copy of `message`, in which the long binaries of a literal have become shared ones. Unlike that of
 * es_keep(), it does not count against the caller's memory limit. NULL: no memory. */
static struct esi_message *copy_new(struct esi_process *self, es_term message)
{
    struct esi_message *copy = NULL;
    if (esi_message_copy(message, &copy) != ES_OK)
        return NULL;
    if (esi_own(self, copy, copy_free) == ES_OK)
        return copy;
    esi_message_free(copy);
    return NULL;
}

/* As group_send(), but copies the bytes of a literal once for all members, if there is memory for that. */
static int64_t group_send_shared(struct recipients *r, es_term message)
{
    struct esi_process *self = esi_enter();
    if (!self) {
        es_term kept = es_none();
        const bool is_kept = esi_keep_try(message, &kept) == ES_OK;
        const int64_t count = group_send(r, is_kept ? kept : message);
        es_drop(kept);
        return count;
    }
    struct esi_message *copy = copy_new(self, message);
    esi_leave();
    const int64_t count = group_send(r, copy ? copy->term : message);
    if (copy) {
        esi_disown(esi_enter(), copy, copy_free);
        esi_message_free(copy);
        esi_leave();
    }
    return count;
}

int64_t esi_registry_send_except(es_atom registry, es_term key, es_pid except, es_term message)
{
    size_t words;
    struct esi_registry_lookup lookup;
    const es_term group = ESI_REGISTRY_GROUP(registry, key);
    struct esi_process *self = esi_enter();
    es_err error = esi_term_measure(message, &words); /* es_send() would end the caller for a pattern */
    if (error == ES_OK)
        error = esi_registries_lock_key(group, &lookup);
    if (error != ES_OK)
        return esi_registry_return(self, "registry_send", error);
    struct recipients r; /* `ids` is not cleared */
    r.key_id = lookup.key ? lookup.key->by_hash.key : (struct esi_key){0, 0};
    r.cursor = 0;
    r.last = lookup.key ? lookup.key->last_serial : 0;
    r.except = except;
    recipients_read(&r, lookup.key);
    esi_registries_unlock(lookup.hash);
    esi_registry_return(self, "registry_send", ES_OK);

    if (r.count > 1 && words >= ESI_SHARED_WORDS)
        return group_send_shared(&r, message);
    return group_send(&r, message);
}

int64_t esi_registry_send(es_atom registry, es_term key, es_term message)
{
    return esi_registry_send_except(registry, key, ES_NO_PID, message);
}
