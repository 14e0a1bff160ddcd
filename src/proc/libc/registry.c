/* proc/libc/registry.c - keeps the replacements in a hash table by name, each name's in the order of scopes. */
#include "proc/libc/registry.h"

#include <string.h>
#include "base/assert.h"

enum { ENTRIES_MAX = 768, BUCKETS = 1024 };

static struct esi_libc_entry entries[ENTRIES_MAX];
static size_t entry_count;
static struct esi_libc_entry *buckets[BUCKETS];

static struct esi_libc_entry **bucket_of(const char *name)
{
    size_t hash = 0;
    for (const char *at = name; *at; at++)
        hash = hash * 31 + (unsigned char)*at;
    while (buckets[hash % BUCKETS] && strcmp(buckets[hash % BUCKETS]->row->name, name) != 0)
        hash++;
    return &buckets[hash % BUCKETS];
}

static bool scope_implies(enum esi_scope scope, enum esi_scope lower)
{
    if (lower == ESI_SCOPE_MARKED)
        return scope == ESI_SCOPE_VERSION;
    if (lower == ESI_SCOPE_COOPERATING)
        return scope == ESI_SCOPE_GUARDED_COOPERATING;
    return lower == ESI_SCOPE_ALL;
}

/* Would a module in both scopes miss the work of `lower`? A guarded module that cooperates has a third
 * replacement, which does the work of both. */
static bool entry_hides(const struct esi_libc_entry *entry, const struct esi_libc_entry *lower)
{
    const bool has_third = esi_libc_find(entry->row->name)->layer->scope == ESI_SCOPE_GUARDED_COOPERATING;
    if (has_third || !entry->row->replacement || !lower->row->replacement)
        return false;
    if (entry->row->replacement == lower->row->replacement)
        return false;
    return !entry->row->original || !scope_implies(entry->layer->scope, lower->layer->scope);
}

static void function_check(const char *name)
{
    for (const struct esi_libc_entry *entry = esi_libc_find(name); entry; entry = entry->lower) {
        for (const struct esi_libc_entry *lower = entry->lower; lower; lower = lower->lower) {
            esi_assert(lower->layer->scope < entry->layer->scope); /* I1 */
            if (entry_hides(entry, lower))
                esi_assert(esi_libc_list_has(entry->layer->hides, name)); /* I2 */
        }
    }
}

void esi_libc_register(const struct esi_layer *layer)
{
    for (const struct esi_import *row = layer->rows; row->name; row++) {
        esi_assert(entry_count < ENTRIES_MAX);
        struct esi_libc_entry **link = bucket_of(row->name);
        while (*link && (*link)->layer->scope > layer->scope)
            link = &(*link)->lower;
        entries[entry_count] = (struct esi_libc_entry){.layer = layer, .row = row, .lower = *link};
        *link = &entries[entry_count++];
        function_check(row->name);
    }
}

struct esi_libc_entry *esi_libc_find(const char *name)
{
    return *bucket_of(name);
}

bool esi_libc_is_active(const struct esi_libc_entry *entry)
{
    const struct esi_libc_entry *lowest = entry;
    while (lowest->lower)
        lowest = lowest->lower;
    if (lowest->layer->scope != ESI_SCOPE_DEFINED || entry->lower != lowest)
        return true;
    return !esi_libc_list_has(lowest->layer->hides, entry->row->name);
}

struct esi_libc_entry *esi_libc_next(const struct esi_libc_entry *entry)
{
    for (struct esi_libc_entry *lower = entry->lower; lower; lower = lower->lower) {
        if (lower->row->replacement && scope_implies(entry->layer->scope, lower->layer->scope) &&
            esi_libc_is_active(lower))
            return lower;
    }
    return NULL;
}

struct esi_libc_entry *esi_libc_entry_at(size_t index)
{
    return index < entry_count ? &entries[index] : NULL;
}

bool esi_libc_list_has(const char *list, const char *name)
{
    while (list && *list) {
        const size_t length = strcspn(list, " ");
        if (strncmp(list, name, length) == 0 && !name[length])
            return true;
        list += length;
        list += strspn(list, " ");
    }
    return false;
}
