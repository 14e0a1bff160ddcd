/* await.c - waits for a process that another caller is starting under a name.
 *
 * A waiter stays in the queue of the name until it finds the name free or its process ready. A start that
 * succeeds wakes all waiters. One that fails wakes only the first, so n failures cost O(n) wake-ups. */
#include "link/registry.h"
#include "link/registry/store.h"
#include "link/step.h"
#include "platform/clock.h"
#include "proc/node/hooks.h"
#include "proc/process/own.h"

/* As esi_registry_await(), but returns ES_EBUSY while a process is being started; `*out` is then that process
 * or its starter. With the lock. */
static es_err name_poll(const struct esi_registry_key *key, const struct esi_process *self, uint64_t *out)
{
    const struct esi_registry_entry *entry = esi_registry_entry_first(key);
    if (!entry)
        return ES_ENAME;
    *out = esi_registry_entry_process(entry);
    return entry->state == ESI_REGISTRY_READY || *out == self->id ? ES_OK : ES_EBUSY;
}

/* With the lock. */
static void waiter_free(struct esi_registry_waiter *waiter)
{
    esi_registry_waiter_remove(waiter);
    esi_block_free(waiter, sizeof *waiter);
}

/* Destructor: the process ends while it waits. */
static void waiter_abandoned(void *resource)
{
    struct esi_registry_waiter *waiter = resource;
    const struct esi_process *self = esi_enter();
    esi_assert(waiter->process == self);
    const uint64_t hash = esi_registry_key_hash(waiter->key);
    esi_registries_lock(hash);
    waiter_free(waiter);
    esi_registries_unlock(hash);
    esi_leave();
}

/* With the lock, which it releases while it sleeps. */
static es_err name_await(struct esi_registry_key *key, struct esi_process *self, uint64_t deadline_ns,
                         uint64_t *out)
{
    struct esi_registry_waiter *waiter = esi_block_alloc(sizeof *waiter);
    if (!waiter)
        return ES_ENOMEM;
    if (esi_own(self, waiter, waiter_abandoned) != ES_OK) {
        esi_block_free(waiter, sizeof *waiter);
        return ES_ENOMEM;
    }
    *waiter = (struct esi_registry_waiter){.key = key, .process = self};
    esi_registry_waiter_add(waiter);
    es_err error = ES_EBUSY;
    while (error == ES_EBUSY && esi_clock_now_ns() < deadline_ns) {
        esi_registries_unlock(esi_registry_key_hash(key));
        esi_wait(self, deadline_ns);
        esi_registries_lock(esi_registry_key_hash(key));
        error = name_poll(key, self, out);
    }
    esi_disown(self, waiter, waiter_abandoned);
    waiter_free(waiter);
    return error == ES_EBUSY ? ES_ETIMEOUT : error;
}

es_err esi_registry_await(es_term name, uint64_t deadline_ns, es_pid *out)
{
    if (!esi_is_via(name))
        return es_fail(ES_EINVAL, "start: the name must be ES_VIA(registry, key), with an atom as registry");
    uint64_t id = 0;
    struct esi_registry_lookup lookup;
    struct esi_process *self = esi_enter();
    es_err error = self ? esi_registries_lock_key(name, &lookup) : ES_ENOPROC;
    if (error != ES_OK)
        return esi_registry_return(self, "start", error);
    error = name_poll(lookup.key, self, &id);
    if (error == ES_EBUSY)
        error = name_await(lookup.key, self, deadline_ns, &id);
    esi_registries_unlock(lookup.hash);
    esi_registry_return(self, "start", error);
    if (error == ES_ETIMEOUT)
        return es_fail(error, "start: other callers were starting a process with this name, and none was "
                              "ready within .start_timeout_ms");
    if (error == ES_OK)
        *out = (es_pid){.id = id};
    return error;
}

/* If `self` is killed between two steps, the remaining waiters wake each other. */
static __attribute__((noinline)) void name_make_ready(struct esi_process *self)
{
    struct esi_registry_entry *entry = esi_registry_entry_starting(self);
    if (!entry)
        return;
    const uint64_t hash = esi_registry_key_hash(entry->key);
    uint64_t cursor = 0;
    int64_t count = 0;
    esi_registries_lock(hash);
    esi_registry_entry_ready(entry);
    for (struct esi_process *p; (p = esi_registry_waiter_next(entry->key, &cursor));) {
        esi_wake(p);
        if (++count % ESI_STEP_ENTRIES == 0) {
            esi_registries_unlock(hash);
            esi_step_done(self);
            esi_registries_lock(hash);
        }
    }
    esi_registries_unlock(hash);
}

void esi_registry_ready(struct esi_process *self)
{
    if (esi_registries_may_know(self))
        name_make_ready(self);
}

/* A process acquires nothing while it waits, so the record is its newest resource. */
uint64_t esi_registry_awaited(struct esi_process *p, uint32_t **cycle_mark)
{
    struct esi_list *newest = p->extra ? esi_list_first(&p->extra->owned) : NULL;
    const struct esi_owned *owned = newest ? ESI_CONTAINER_OF(newest, struct esi_owned, in_owned) : NULL;
    if (!owned || owned->destructor != waiter_abandoned)
        return 0;
    struct esi_registry_waiter *waiter = owned->resource;
    esi_assert(waiter->process == p);
    uint64_t id = 0;
    esi_registries_lock(esi_registry_key_hash(waiter->key));
    const es_err error = name_poll(waiter->key, p, &id);
    esi_registries_unlock(esi_registry_key_hash(waiter->key));
    *cycle_mark = &waiter->cycle_mark;
    return error == ES_EBUSY ? id : 0;
}
