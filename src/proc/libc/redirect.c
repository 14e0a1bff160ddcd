/* proc/libc/redirect.c - chooses the replacement for each slot of a module.
 *
 * A module may be redirected several times, also by several threads, as it enters further scopes. So:
 *
 * I1  A slot only moves to a replacement of a higher scope. A later pass never undoes an earlier one.
 * I2  A replacement's `*original` is set before a slot leads to it, since another thread may call it at once.
 * I3  A slot that the loader has bound to another definition than the program's stays as it is. The
 *     replacement would call the wrong function. */
#include "proc/libc/redirect.h"

#include <dlfcn.h>
#include <gnu/lib-names.h>
#include <string.h>
#include "base/assert.h"
#include "base/uninterrupted.h"
#include "platform/import_uses.h"

/* The redirection of one module. */
struct pass {
    const struct esi_dso *dso;
    unsigned scopes;
    bool may_call_loader; /* false: the entries of these scopes are resolved */
    struct esi_import_uses uses;
};

/* ---- what a replacement calls ---- */

/* Threads that do this at the same time store the same values. */
static void entry_resolve(struct esi_libc_entry *entry)
{
    if (entry->definition)
        return;
    entry->canonical = esi_import_canonical(entry->row->name);
    entry->definition = esi_import_definition(entry->row->name);
}

/* By libengset-guarded, which then stands for libc. */
static bool function_is_defined_by_us(const char *name)
{
    const struct esi_libc_entry *entry = esi_libc_find(name);
    while (entry && entry->lower)
        entry = entry->lower;
    return entry && entry->layer->scope == ESI_SCOPE_DEFINED;
}

/* Returns the function with a va_list that a variadic replacement calls, or NULL. */
static esi_function *entry_find_va_list(const struct esi_libc_entry *entry, esi_function *definition)
{
    if (definition != esi_import_definition_below(LIBC_SO, entry->row->name))
        return NULL;
    if (function_is_defined_by_us(entry->row->va_list_name))
        return esi_import_definition(entry->row->va_list_name);
    return esi_import_definition_below(LIBC_SO, entry->row->va_list_name);
}

/* Sets `*original` of the entry and of those that it calls. False: it cannot be used. */
static bool entry_link(const struct esi_libc_entry *entry, esi_function *definition)
{
    /* Guards each `*original`. No lock is taken under it. */
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    if (entry->row->va_list_name)
        definition = entry_find_va_list(entry, definition);
    if (!definition)
        return false;
    pthread_mutex_lock(&lock);
    while (entry && entry->row->original) {
        const struct esi_libc_entry *next = esi_libc_next(entry);
        if (!*entry->row->original)
            *entry->row->original = next ? next->row->replacement : definition;
        entry = next;
    }
    pthread_mutex_unlock(&lock);
    return true;
}

/* ---- one slot ---- */

/* For a slot of ESI_SLOT_ADDRESS, and a layer that only checks. */
static bool slot_needs_check(struct pass *pass, const struct esi_import_slot *slot,
                             const struct esi_layer *layer)
{
    if (!esi_import_has_use(&pass->uses, slot, ESI_USE_CALL))
        return false;
    return !esi_libc_list_has(layer->compared, slot->name) ||
           !esi_import_has_use(&pass->uses, slot, ESI_USE_ADDRESS);
}

/* Does the module's code take the replacement for the address of `name`? */
static bool address_is_replaced(struct pass *pass, const char *name, const struct esi_layer *layer)
{
    struct esi_import_slot slot;
    struct esi_imports imports;
    esi_imports_begin(pass->dso, &imports);
    while (esi_imports_next(&imports, &slot)) {
        if (slot.kind == ESI_SLOT_ADDRESS && strcmp(slot.name, name) == 0)
            return slot_needs_check(pass, &slot, layer) &&
                   esi_import_has_use(&pass->uses, &slot, ESI_USE_ADDRESS);
    }
    return false;
}

/* A pointer in the module's data must equal the one that its code takes. */
static bool slot_takes(struct pass *pass, const struct esi_import_slot *slot, const struct esi_layer *layer)
{
    if (slot->kind == ESI_SLOT_CALLS || !layer->only_checks)
        return true;
    if (slot->kind == ESI_SLOT_DATA)
        return address_is_replaced(pass, slot->name, layer);
    return slot_needs_check(pass, slot, layer);
}

/* Returns the entry for a slot that has the replacement of `present`, or none if that is NULL. NULL: the slot
 * stays. */
static struct esi_libc_entry *slot_choose(struct pass *pass, const struct esi_import_slot *slot,
                                          struct esi_libc_entry *highest,
                                          const struct esi_libc_entry *present)
{
    const unsigned both = ESI_SCOPE_BIT(ESI_SCOPE_GUARDED) | ESI_SCOPE_BIT(ESI_SCOPE_COOPERATING);
    unsigned scopes = pass->scopes;
    if (present)
        scopes |= ESI_SCOPE_BIT(present->layer->scope);
    if ((scopes & both) == both)
        scopes |= ESI_SCOPE_BIT(ESI_SCOPE_GUARDED_COOPERATING);
    for (struct esi_libc_entry *entry = highest; entry && entry != present; entry = entry->lower) {
        const bool applies = (scopes & ESI_SCOPE_BIT(entry->layer->scope)) && esi_libc_is_active(entry);
        if (applies && slot_takes(pass, slot, entry->layer))
            return entry;
    }
    return NULL;
}

/* glibc keeps these versions for old modules: condition variables with another layout, a posix_spawn() that falls
 * back to the shell, and a pthread_kill() that fails for a thread which has ended. */
static const struct {
    const char *prefix, *version;
} old_functions[] = {
    {"pthread_cond_", "GLIBC_2.2.5"},
    {"posix_spawn", "GLIBC_2.2.5"},
    {"pthread_kill", "GLIBC_2.2.5"},
    {"pthread_kill", "GLIBC_2.17"},
};

/* A module gets the old function also if it was linked without versions. An executable lacks the version only if a
 * sanitizer defines the function. */
static bool slot_has_old_function(const struct pass *pass, const struct esi_import_slot *slot)
{
    for (size_t i = 0; i < sizeof old_functions / sizeof *old_functions; i++) {
        if (strncmp(slot->name, old_functions[i].prefix, strlen(old_functions[i].prefix)) != 0)
            continue;
        const char *version = esi_import_version(pass->dso, slot);
        if (!version)
            return !pass->dso->is_executable;
        if (strcmp(version, old_functions[i].version) == 0)
            return true;
    }
    return false;
}

/* Is a slot that holds `now` bound to the program's definition, or will the loader bind it so? */
static bool slot_leads_to_definition(const struct pass *pass, const struct esi_import_slot *slot,
                                     esi_function *now, const struct esi_libc_entry *entry)
{
    const enum esi_scope scope = entry->layer->scope;
    if (now == entry->definition)
        return true;
    /* The executable's stub leads to the executable's slot, which has what all modules get. */
    if (now == entry->canonical)
        return scope != ESI_SCOPE_ALL && !pass->dso->is_executable;
    if (slot->kind != ESI_SLOT_CALLS || !esi_dso_holds(pass->dso, (const void *)now))
        return false;
    if (slot_has_old_function(pass, slot))
        return false;
    /* These two scopes must have the call, also if a preloaded library defines the function. */
    if (pass->dso->is_executable || scope == ESI_SCOPE_ALL || scope == ESI_SCOPE_COOPERATING)
        return true;
    esi_function *below = esi_import_definition_below(pass->dso->path, slot->name);
    if (below == entry->definition)
        return true;
    return function_is_defined_by_us(slot->name) && below == esi_import_definition_below(LIBC_SO, slot->name);
}

static bool slot_redirect(struct pass *pass, const struct esi_import_slot *slot)
{
    struct esi_libc_entry *highest = esi_libc_find(slot->name);
    if (!highest)
        return true;
    esi_function *now = __atomic_load_n(slot->address, __ATOMIC_RELAXED); /* is only compared */
    if (!now)
        return true;
    const struct esi_libc_entry *present = highest;
    while (present && present->row->replacement != now)
        present = present->lower;

    struct esi_libc_entry *entry = slot_choose(pass, slot, highest, present);
    if (!entry)
        return true;
    if (pass->may_call_loader)
        entry_resolve(entry);
    if (!present && !slot_leads_to_definition(pass, slot, now, entry))
        return true;
    if (!entry_link(entry, entry->definition) || !entry->row->replacement)
        return true;
    if (present)
        esi_assert(entry->layer->scope > present->layer->scope); /* I1 */
    return esi_import_store(pass->dso, slot, now, entry->row->replacement);
}

/* ---- modules ---- */

static bool module_redirect(const struct esi_dso *dso, unsigned scopes, bool may_call_loader)
{
    struct pass pass = {dso, scopes, may_call_loader, {.dso = dso}};
    struct esi_import_slot slot;
    bool is_complete = true;
    struct esi_imports imports;
    esi_imports_begin(dso, &imports);
    while (esi_imports_next(&imports, &slot))
        is_complete &= slot_redirect(&pass, &slot);
    esi_import_uses_fini(&pass.uses);
    return is_complete;
}

bool esi_libc_redirect(const struct esi_dso *dso, unsigned scopes)
{
    const uint32_t before = esi_uninterrupted_begin();
    const bool is_complete = module_redirect(dso, scopes, true);
    esi_uninterrupted_end(before);
    return is_complete;
}

struct walk {
    unsigned (*scopes_of)(const struct esi_dso *dso);
    uint64_t load_count; /* the modules that were loaded by then are relocated */
    bool is_complete;
};

/* True: the walk must begin anew. */
static bool walk_visit(const struct esi_dso *dso, void *context)
{
    struct walk *walk = context;
    if (dso->load_count != walk->load_count)
        return true;
    const unsigned scopes = walk->scopes_of(dso);
    if (scopes)
        walk->is_complete &= module_redirect(dso, scopes, false);
    return false;
}

static void scopes_resolve(unsigned scopes)
{
    if (scopes & ESI_SCOPE_BIT(ESI_SCOPE_COOPERATING))
        scopes |= ESI_SCOPE_BIT(ESI_SCOPE_GUARDED_COOPERATING);
    for (size_t i = 0; esi_libc_entry_at(i); i++) {
        if (scopes & ESI_SCOPE_BIT(esi_libc_entry_at(i)->layer->scope))
            entry_resolve(esi_libc_entry_at(i));
    }
}

/* The loader lists a module before it relocates it. dladdr() waits until another thread's dlopen() is done. */
bool esi_libc_redirect_all(unsigned scopes, unsigned (*scopes_of)(const struct esi_dso *dso))
{
    struct walk walk = {.scopes_of = scopes_of, .is_complete = true};
    const uint32_t before = esi_uninterrupted_begin();
    for (bool begins = true; begins;) {
        walk.load_count = esi_dso_executable().load_count;
        (void)dladdr(NULL, &(Dl_info){0}); /* only its lock matters */
        scopes_resolve(scopes);
        begins = esi_dso_find(walk_visit, &walk, NULL);
    }
    esi_uninterrupted_end(before);
    return walk.is_complete;
}
