/* registry.c - names and groups whose keys are terms: three maps under one lock.
 *
 * I1  A key exists while it has entries. Of the entries of a name, all but the last belong to processes that
 *     are ending: a name is free as soon as a monitor of its process can say `noproc`.
 * I2  An entry is made and removed by its process, or by the starter before that process runs.
 * I3  No process ends or waits under the lock, and the caller's terms are read once before it is taken.
 * I4  No visible order depends on a hash, so a simulated run repeats. */
#include "link/registry.h"

#include <engset/link.h>
#include <engset/receive.h>
#include <engset/registry.h>
#include <pthread.h>
#include <sys/auxv.h>
#include "base/alloc.h"
#include "base/uninterrupted.h"
#include "link/known.h"
#include "proc/mailbox/send.h"
#include "proc/node/hooks.h"
#include "proc/process/memory.h"
#include "proc/schedule/schedule.h"
#include "term/builder.h"
#include "term/compare.h"
#include "term/scan.h"

/* The term of a group, which differs from that of any name. */
#define REGISTRY_GROUP(registry, key) es_lend(ES_TUPLE(es_am_members, registry, key))

struct registry_key {
    struct esi_map_node in_keys; /* under {hash, serial} */
    struct esi_message *copy;    /* of ES_VIA() or REGISTRY_GROUP() */
};

enum entry_state { ENTRY_RESERVED, ENTRY_STARTING, ENTRY_READY };

/* One process with one key. */
struct esi_registry_entry {
    struct esi_map_node by_key;     /* under {the key's serial, its own serial} */
    struct esi_map_node by_process; /* under {process, the key's serial} */
    struct registry_key *key;
    struct esi_message *value;   /* NULL for a name */
    struct esi_message *waiters; /* messages for the aliases of those who wait for the start */
    enum entry_state state;
};

static struct {
    pthread_mutex_t lock; /* guards the rest; no other lock of link/ is taken under it */
    struct esi_map keys, by_key, by_process;
    uint64_t serial;       /* the last one */
    _Atomic(bool) is_used; /* relaxed: by I2 a process that has an entry sees true */
} registries = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* Keeps clients from choosing keys that collide. */
static uint64_t registry_secret[2];

/* Not from esi_random_bytes(): only the first of several simulated worlds would draw from its seed. */
__attribute__((constructor(150))) static void registry_choose_secret(void)
{
    memcpy(registry_secret, (const void *)getauxval(AT_RANDOM), sizeof registry_secret);
}

/* ---- the maps, under the lock ---- */

/* Returns the first node behind {a, b} that has the same `a`, or NULL. */
static struct esi_map_node *registry_next(const struct esi_map *map, uint64_t a, uint64_t b)
{
    struct esi_map_node *node = esi_map_next_after(map, (struct esi_key){a, b});
    return node && node->key.a == a ? node : NULL;
}

/* `key` may be NULL. */
static uint64_t registry_serial_of(const struct registry_key *key)
{
    return key ? key->in_keys.key.b : 0;
}

static uint64_t entry_process(const struct esi_registry_entry *entry)
{
    return entry->by_process.key.a;
}

/* Returns the first entry of a key behind `*cursor` (0 at first) whose process is alive, or NULL. */
static struct esi_registry_entry *entry_next_of_key(uint64_t key_serial, uint64_t *cursor)
{
    for (struct esi_map_node *node; (node = registry_next(&registries.by_key, key_serial, *cursor));) {
        struct esi_registry_entry *entry = ESI_CONTAINER_OF(node, struct esi_registry_entry, by_key);
        *cursor = node->key.b;
        if (esi_known_alive(entry_process(entry)))
            return entry;
    }
    return NULL;
}

/* Returns the first entry of a process behind `*cursor` (0 at first), or NULL. */
static struct esi_registry_entry *entry_next_of_process(uint64_t id, uint64_t *cursor)
{
    struct esi_map_node *node = registry_next(&registries.by_process, id, *cursor);
    if (!node)
        return NULL;
    *cursor = node->key.b;
    return ESI_CONTAINER_OF(node, struct esi_registry_entry, by_process);
}

static struct esi_registry_entry *entry_of_name(const struct registry_key *key)
{
    return entry_next_of_key(registry_serial_of(key), &(uint64_t){0});
}

static struct esi_registry_entry *entry_of_process(const struct registry_key *key, uint64_t id)
{
    struct esi_map_node *node =
        esi_map_find(&registries.by_process, (struct esi_key){id, registry_serial_of(key)});
    return node ? ESI_CONTAINER_OF(node, struct esi_registry_entry, by_process) : NULL;
}

/* relaxed: by I2 the process reads the flag after this, when it ends. */
static void entry_assign(struct esi_registry_entry *entry, struct esi_process *p)
{
    atomic_fetch_or_explicit(&p->flags, ESI_FLAG_KNOWN, memory_order_relaxed);
    const bool is_new = esi_map_insert(&registries.by_process, &entry->by_process,
                                       (struct esi_key){p->id, registry_serial_of(entry->key)});
    esi_assert(is_new);
}

/* A term that is looked up. */
struct registry_lookup {
    es_term term;
    uint64_t hash;
    struct registry_key *key; /* NULL: there is none */
};

static struct registry_key *registry_key_new(const struct registry_lookup *lookup)
{
    struct registry_key *key = esi_alloc(sizeof *key);
    if (!key || esi_message_copy(lookup->term, &key->copy) != ES_OK) {
        esi_free(key);
        return NULL;
    }
    esi_map_insert(&registries.keys, &key->in_keys, (struct esi_key){lookup->hash, ++registries.serial});
    return key;
}

static es_err entry_add(const struct registry_lookup *lookup, struct esi_process *self,
                        enum entry_state state, struct esi_registry_entry **out)
{
    struct esi_registry_entry *entry = esi_alloc_zeroed(1, sizeof *entry);
    if (!entry)
        return ES_ENOMEM;
    entry->key = lookup->key ? lookup->key : registry_key_new(lookup);
    if (!entry->key) {
        esi_free(entry);
        return ES_ENOMEM;
    }
    entry->state = state;
    esi_map_insert(&registries.by_key, &entry->by_key,
                   (struct esi_key){registry_serial_of(entry->key), ++registries.serial});
    entry_assign(entry, self);
    atomic_store_explicit(&registries.is_used, true, memory_order_relaxed);
    *out = entry;
    return ES_OK;
}

/* Returns the entry's waiters, for registry_unlock(). */
static struct esi_message *entry_remove(struct esi_registry_entry *entry)
{
    struct registry_key *key = entry->key;
    struct esi_message *waiters = entry->waiters;
    esi_map_remove(&registries.by_key, &entry->by_key);
    esi_map_remove(&registries.by_process, &entry->by_process);
    if (entry->value)
        esi_message_free(entry->value);
    esi_free(entry);
    if (!registry_next(&registries.by_key, registry_serial_of(key), 0)) {
        esi_map_remove(&registries.keys, &key->in_keys);
        esi_message_free(key->copy);
        esi_free(key);
    }
    return waiters;
}

/* ---- the lock ---- */

/* Takes the lock and looks `term` up. After ES_EINVAL or ES_ENOMEM the lock is not held. */
static es_err registry_lock(es_term term, struct registry_lookup *out)
{
    size_t words;
    bool has_failed = false;
    *out = (struct registry_lookup){.term = term};
    es_err error = esi_scan_digest(term, registry_secret, &words, &out->hash);
    if (error != ES_OK)
        return error;
    pthread_mutex_lock(&registries.lock);
    for (struct esi_map_node *node = registry_next(&registries.keys, out->hash, 0); node;
         node = registry_next(&registries.keys, out->hash, node->key.b)) {
        struct registry_key *key = ESI_CONTAINER_OF(node, struct registry_key, in_keys);
        if (esi_compare_try(term, key->copy->term, true, &has_failed) == 0) {
            out->key = key;
            break;
        }
    }
    if (!has_failed)
        return ES_OK;
    pthread_mutex_unlock(&registries.lock);
    return ES_ENOMEM;
}

/* Releases the lock, and wakes `waiters` (may be NULL). */
static void registry_unlock(struct esi_message *waiters)
{
    pthread_mutex_unlock(&registries.lock);
    while (waiters) {
        struct esi_message *waiter = waiters;
        waiters = waiter->next;
        esi_send_to_alias(waiter->to, waiter->words[0], waiter, false);
    }
}

/* Ends a public function: describes `error`, and leaves the runtime. */
static es_err registry_return(struct esi_process *self, const char *function, es_err error)
{
    if (error != ES_OK)
        esi_fail(self, error, "%s: %s", function,
                 error == ES_EINVAL    ? "a key or a value cannot be a pattern"
                 : error == ES_ENOPROC ? "only a process may call this"
                                       : es_strerror(error));
    if (self) {
        esi_charge(self, 4);
        esi_leave();
    }
    return error;
}

/* ---- names ---- */

static es_err registry_add_name(struct esi_process *self, es_term name, enum entry_state state,
                                struct esi_registry_entry **out)
{
    struct registry_lookup lookup;
    es_err error = self ? registry_lock(name, &lookup) : ES_ENOPROC;
    if (error != ES_OK)
        return error;
    error = entry_of_name(lookup.key) ? ES_EEXIST : entry_add(&lookup, self, state, out);
    registry_unlock(NULL);
    return error;
}

es_err esi_registry_register(es_atom registry, es_term key)
{
    struct esi_registry_entry *entry;
    const es_term name = ES_VIA(registry, key);
    struct esi_process *self = esi_enter();
    es_err error = registry_add_name(self, name, ENTRY_READY, &entry);
    return registry_return(self, "registry_register", error == ES_EEXIST ? ES_ETAKEN : error);
}

static es_err registry_remove(const char *function, es_term term)
{
    struct registry_lookup lookup;
    struct esi_process *self = esi_enter();
    es_err error = self ? registry_lock(term, &lookup) : ES_ENOPROC;
    if (error == ES_OK) {
        struct esi_registry_entry *entry = entry_of_process(lookup.key, self->id);
        error = entry ? ES_OK : ES_ENOTFOUND;
        registry_unlock(entry ? entry_remove(entry) : NULL);
    }
    return registry_return(self, function, error);
}

es_err esi_registry_unregister(es_atom registry, es_term key)
{
    return registry_remove("registry_unregister", ES_VIA(registry, key));
}

static es_err registry_find(es_term name, uint64_t *out)
{
    struct registry_lookup lookup;
    es_err error = registry_lock(name, &lookup);
    if (error != ES_OK)
        return error;
    const struct esi_registry_entry *entry = entry_of_name(lookup.key);
    *out = entry && entry->state != ENTRY_RESERVED ? entry_process(entry) : 0;
    registry_unlock(NULL);
    return *out ? ES_OK : ES_ENAME;
}

uint64_t esi_registry_find(es_term name)
{
    uint64_t id;
    return registry_find(name, &id) == ES_OK ? id : 0;
}

es_pid esi_registry_whereis(es_atom registry, es_term key)
{
    es_pid pid = ES_NO_PID;
    const es_term name = ES_VIA(registry, key);
    struct esi_process *self = esi_enter();
    registry_return(self, "registry_whereis", registry_find(name, &pid.id));
    return pid;
}

/* ---- the start of a process under a name ---- */

es_err esi_registry_reserve(struct esi_process *self, es_term name, struct esi_registry_entry **out)
{
    return registry_add_name(self, name, ENTRY_RESERVED, out);
}

es_err esi_registry_pass(struct esi_process *child, void *entry)
{
    struct esi_registry_entry *reserved = entry;
    pthread_mutex_lock(&registries.lock);
    esi_assert(reserved->state == ENTRY_RESERVED);
    esi_map_remove(&registries.by_process, &reserved->by_process);
    entry_assign(reserved, child);
    reserved->state = ENTRY_STARTING;
    registry_unlock(NULL);
    return ES_OK;
}

void esi_registry_cancel(struct esi_registry_entry *entry)
{
    pthread_mutex_lock(&registries.lock);
    esi_assert(entry->state == ENTRY_RESERVED);
    registry_unlock(entry_remove(entry));
}

/* relaxed: see entry_assign() and is_used. */
static bool registry_may_know(struct esi_process *self)
{
    return atomic_load_explicit(&registries.is_used, memory_order_relaxed) &&
           (atomic_load_explicit(&self->flags, memory_order_relaxed) & ESI_FLAG_KNOWN);
}

void esi_registry_ready(struct esi_process *self)
{
    struct esi_message *waiters = NULL;
    uint64_t cursor = 0;
    if (!registry_may_know(self))
        return;
    pthread_mutex_lock(&registries.lock);
    for (struct esi_registry_entry *entry; (entry = entry_next_of_process(self->id, &cursor));)
        if (entry->state == ENTRY_STARTING) {
            entry->state = ENTRY_READY;
            waiters = entry->waiters;
            entry->waiters = NULL;
            break;
        }
    registry_unlock(waiters);
}

static es_err entry_add_waiter(struct esi_registry_entry *entry, es_ref alias)
{
    struct esi_message *waiter;
    es_err error = esi_message_copy_behind(sizeof(uint64_t), es_lend(alias), &waiter);
    if (error != ES_OK)
        return error;
    waiter->to = alias.pid;
    waiter->words[0] = alias.id;
    waiter->next = entry->waiters;
    entry->waiters = waiter;
    return ES_OK;
}

/* As esi_registry_await(), but returns ES_EBUSY while a process is being started. Then `*alias` (may be NULL)
 * is sent to itself when that start is over. */
static es_err registry_poll(es_term name, const es_ref *alias, es_pid *out)
{
    struct registry_lookup lookup;
    struct esi_process *self = esi_enter();
    es_err error = self ? registry_lock(name, &lookup) : ES_ENOPROC;
    if (error != ES_OK)
        return registry_return(self, "start", error);
    struct esi_registry_entry *entry = entry_of_name(lookup.key);
    if (!entry)
        error = ES_ENAME;
    else if (entry->state == ENTRY_READY || entry_process(entry) == self->id)
        *out = (es_pid){.id = entry_process(entry)};
    else
        error = !alias || entry_add_waiter(entry, *alias) == ES_OK ? ES_EBUSY : ES_ENOMEM;
    registry_unlock(NULL);
    return registry_return(self, "start", error);
}

es_err esi_registry_await(es_term name, int64_t timeout_ms, es_pid *out)
{
    if (!esi_is_via(name))
        return es_fail(ES_EINVAL, "start: the name must be ES_VIA(registry, key), with an atom as registry");
    es_err error = registry_poll(name, NULL, out);
    if (error != ES_EBUSY)
        return error;
    const es_ref alias = es_alias(ES_ALIAS_EXPLICIT_UNALIAS);
    while (error == ES_EBUSY && (error = registry_poll(name, &alias, out)) == ES_EBUSY)
        es_receive {
            es_case(alias) {
            }
            es_after(timeout_ms)
                error = es_fail(ES_ETIMEOUT, "start: the process with this name was not ready in time");
        }
    es_unalias(alias);
    es_receive {
        es_case(alias) {
        }
        es_after(0) {
        }
    }
    return error;
}

/* ---- groups ---- */

/* Exchanges `*value` with the member's value, which is NULL for a new member. */
static es_err registry_add_member(struct esi_process *self, es_term group, struct esi_message **value)
{
    struct registry_lookup lookup;
    es_err error = registry_lock(group, &lookup);
    if (error != ES_OK)
        return error;
    struct esi_registry_entry *entry = entry_of_process(lookup.key, self->id);
    error = entry ? ES_EEXIST : entry_add(&lookup, self, ENTRY_READY, &entry);
    if (entry) {
        struct esi_message *old = entry->value;
        entry->value = *value;
        *value = old;
    }
    registry_unlock(NULL);
    return error;
}

es_err esi_registry_join(es_atom registry, es_term key, es_term value)
{
    struct esi_message *copy = NULL;
    const es_term group = REGISTRY_GROUP(registry, key);
    struct esi_process *self = esi_enter();
    es_err error = self ? esi_message_copy(value, &copy) : ES_ENOPROC;
    if (error == ES_OK)
        error = registry_add_member(self, group, &copy);
    if (copy)
        esi_message_free(copy);
    return registry_return(self, "registry_join", error);
}

es_err esi_registry_leave(es_atom registry, es_term key)
{
    return registry_remove("registry_leave", REGISTRY_GROUP(registry, key));
}

/* Gives the caller the open list in `list`, unless there was an `error`. Frees the builder. */
static es_err registry_keep_list(struct esi_process *self, struct esi_builder *list, es_err error,
                                 es_term *out)
{
    if (error == ES_OK)
        error = esi_builder_close(list, NULL) ? esi_keep_begin(self, list->values[0], out) : ES_ENOMEM;
    esi_builder_fini(list);
    if (error == ES_OK)
        esi_keep_finish(self, *out);
    return error;
}

es_err esi_registry_members(es_atom registry, es_term key, es_term *out)
{
    struct esi_builder list = {0};
    struct registry_lookup lookup;
    const es_term group = REGISTRY_GROUP(registry, key);
    struct esi_process *self = esi_enter();
    es_err error = esi_builder_open(&list, ESI_IN_LIST) ? registry_lock(group, &lookup) : ES_ENOMEM;
    if (error == ES_OK) {
        const struct esi_registry_entry *entry;
        uint64_t cursor = 0;
        while (error == ES_OK && (entry = entry_next_of_key(registry_serial_of(lookup.key), &cursor)))
            error = esi_builder_copy(
                &list, es_lend(ES_TUPLE(esi_from_local_pid(entry_process(entry)), entry->value->term)));
        registry_unlock(NULL);
    }
    return registry_return(self, "registry_members", registry_keep_list(self, &list, error, out));
}

/* Returns the next member of a group whose serial is at most `last`, or ES_NO_PID. Outside the runtime. */
static es_pid registry_next_member(uint64_t key_serial, uint64_t *cursor, uint64_t last)
{
    const uint32_t before = esi_uninterrupted_lock(&registries.lock);
    const struct esi_registry_entry *entry = entry_next_of_key(key_serial, cursor);
    const es_pid pid = {.id = entry && *cursor <= last ? entry_process(entry) : 0};
    esi_uninterrupted_unlock(&registries.lock, before);
    return pid;
}

/* Holds nothing while it sends, so the caller may yield or be killed between two members. */
int64_t esi_registry_send(es_atom registry, es_term key, es_term message)
{
    struct registry_lookup lookup;
    const es_term group = REGISTRY_GROUP(registry, key);
    uint64_t key_serial = 0, last = 0, cursor = 0;
    int64_t count = 0;
    struct esi_process *self = esi_enter();
    es_err error = registry_lock(group, &lookup);
    if (error == ES_OK) {
        key_serial = registry_serial_of(lookup.key);
        last = registries.serial;
        registry_unlock(NULL);
    }
    registry_return(self, "registry_send", error);
    for (es_pid to; error == ES_OK && (to = registry_next_member(key_serial, &cursor, last)).id; count++)
        error = esi_send_pid(to, message);
    return error == ES_OK ? count : error;
}

/* ---- the entries of a process ---- */

es_err es_registry_keys(es_atom registry, es_pid pid, es_term *out)
{
    struct esi_builder list = {0};
    const struct esi_registry_entry *entry;
    uint64_t cursor = 0;
    struct esi_process *self = esi_enter();
    es_err error = esi_builder_open(&list, ESI_IN_LIST) ? ES_OK : ES_ENOMEM;
    pthread_mutex_lock(&registries.lock);
    while (error == ES_OK && !pid.node && (entry = entry_next_of_process(pid.id, &cursor))) {
        const es_term term = entry->key->copy->term;
        if (entry->state != ENTRY_RESERVED && es_is(es_tuple_get(term, 1), registry) &&
            esi_known_alive(pid.id))
            error = esi_builder_copy(&list, es_tuple_get(term, 2));
    }
    registry_unlock(NULL);
    return registry_return(self, "registry_keys", registry_keep_list(self, &list, error, out));
}

void esi_registry_forget(struct esi_process *self)
{
    uint64_t cursor = 0;
    for (bool has_more = registry_may_know(self); has_more;) {
        pthread_mutex_lock(&registries.lock);
        struct esi_registry_entry *entry = entry_next_of_process(self->id, &cursor);
        has_more = entry != NULL;
        registry_unlock(entry ? entry_remove(entry) : NULL);
    }
}
