/* entries.c - a process takes and frees names, joins and leaves groups, and ends. */
#include <engset/registry.h>
#include "link/registry.h"
#include "link/registry/store.h"
#include "link/step.h"
#include "proc/process/charge.h"
#include "proc/process/end_state.h"

static es_err entry_remove_own(const char *function, es_term term)
{
    struct esi_registry_lookup lookup;
    struct esi_process *self = esi_enter();
    const es_err error = self ? esi_registries_lock_key(term, &lookup) : ES_ENOPROC;
    if (error != ES_OK)
        return esi_registry_return(self, function, error);
    struct esi_registry_entry *entry = esi_registry_entry_find(lookup.key, self->id);
    const bool is_found = entry != NULL;
    if (is_found)
        esi_registry_entry_remove(entry);
    esi_registries_unlock(lookup.hash);
    return esi_registry_return(self, function, is_found ? ES_OK : ES_ENOTFOUND);
}

/* ---- names ---- */

static es_err name_add(struct esi_process *self, es_term name, enum esi_registry_state state,
                       struct esi_registry_entry **out)
{
    struct esi_registry_lookup lookup;
    es_err error = self ? esi_registries_lock_key(name, &lookup) : ES_ENOPROC;
    if (error != ES_OK)
        return error;
    /* A destructor of a process that was stranded may have the name, and does not count as alive. */
    if (esi_registry_entry_first(lookup.key) || esi_registry_entry_find(lookup.key, self->id))
        error = ES_EEXIST;
    else
        error = esi_registry_entry_add(&lookup, self, state, out);
    esi_registries_unlock(lookup.hash);
    return error;
}

es_err esi_registry_register(es_atom registry, es_term key)
{
    struct esi_registry_entry *entry;
    const es_term name = ES_VIA(registry, key);
    struct esi_process *self = esi_enter();
    const es_err error = name_add(self, name, ESI_REGISTRY_READY, &entry);
    if (self)
        esi_memory_enforce(self);
    return esi_registry_return(self, "registry_register", error == ES_EEXIST ? ES_ETAKEN : error);
}

es_err esi_registry_unregister(es_atom registry, es_term key)
{
    return entry_remove_own("registry_unregister", ES_VIA(registry, key));
}

es_err esi_registry_reserve(struct esi_process *self, es_term name, struct esi_registry_entry **out)
{
    return name_add(self, name, ESI_REGISTRY_RESERVED, out);
}

es_err esi_registry_pass(struct esi_process *child, void *reserved)
{
    struct esi_registry_entry *entry = reserved;
    const uint64_t hash = esi_registry_key_hash(entry->key);
    esi_registries_lock(hash);
    esi_registry_entry_pass(entry, child);
    esi_registries_unlock(hash);
    return ES_OK;
}

void esi_registry_cancel(struct esi_registry_entry *entry)
{
    const uint64_t hash = esi_registry_key_hash(entry->key);
    esi_registries_lock(hash);
    esi_assert(entry->state == ESI_REGISTRY_RESERVED);
    esi_registry_entry_remove(entry);
    esi_registries_unlock(hash);
}

/* ---- groups ---- */

/* Exchanges `*value` with the member's value, which is NULL for a new member. */
static es_err member_add(struct esi_process *self, es_term group, struct esi_message **value)
{
    struct esi_registry_lookup lookup;
    es_err error = esi_registries_lock_key(group, &lookup);
    if (error != ES_OK)
        return error;
    struct esi_registry_entry *entry = esi_registry_entry_find(lookup.key, self->id);
    error = entry ? ES_EEXIST : esi_registry_entry_add(&lookup, self, ESI_REGISTRY_READY, &entry);
    if (entry)
        esi_registry_entry_swap(entry, value);
    esi_registries_unlock(lookup.hash);
    return error;
}

es_err esi_registry_join(es_atom registry, es_term key, es_term value)
{
    struct esi_message *copy = NULL;
    const es_term group = ESI_REGISTRY_GROUP(registry, key);
    struct esi_process *self = esi_enter();
    es_err error = self ? esi_message_copy(value, &copy) : ES_ENOPROC;
    if (error == ES_OK)
        error = member_add(self, group, &copy);
    if (copy)
        esi_message_free(copy);
    if (self)
        esi_memory_enforce(self);
    return esi_registry_return(self, "registry_join", error);
}

es_err esi_registry_leave(es_atom registry, es_term key)
{
    return entry_remove_own("registry_leave", ESI_REGISTRY_GROUP(registry, key));
}

/* ---- the end of a process ---- */

void esi_registry_forget(struct esi_process *self)
{
    if (!esi_registries_may_know(self))
        return;
    esi_assert(esi_process_is_ending(self)); /* so no kill cuts the steps short */
    while (esi_registry_entries_remove_step(self->id))
        esi_step_done(self);
}
