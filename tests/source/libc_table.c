/* libc_table.c - prints the registry of libc's replacements, for test_libc_table.py.
 *
 * A line has a function, a scope, a purpose and a note, with tabs between them. The lines of a function begin with
 * the replacement that is nearest to the caller. */
#include <stdio.h>
#include "base/assert.h"
#include "base/shadow.h"
#include "proc/libc/registry.h"

static const char *scope_name(enum esi_scope scope)
{
    switch (scope) {
    case ESI_SCOPE_DEFINED:
        return "guarded program";
    case ESI_SCOPE_ALL:
        return "all";
    case ESI_SCOPE_MARKED:
        return "marked";
    case ESI_SCOPE_CONTAINED:
        return "contained";
    case ESI_SCOPE_COOPERATING:
        return "cooperating";
    case ESI_SCOPE_VERSION:
        return "version";
    case ESI_SCOPE_GUARDED:
        return "guarded";
    case ESI_SCOPE_GUARDED_COOPERATING:
        return "guarded and cooperating";
    case ESI_SCOPE_HEADER:
        return "header";
    }
    return "unknown";
}

static void entry_print(const struct esi_libc_entry *entry)
{
    const struct esi_layer *layer = entry->layer;
    const bool only_observes = !entry->row->replacement && entry->row->original;
    if (only_observes)
        return;
    const char *note = esi_libc_list_has(layer->hides, entry->row->name) ? "hides" : "";
    printf("%s\t%s\t%s\t%s\n", entry->row->name, scope_name(layer->scope), layer->purpose, note);
}

int main(void)
{
    esi_assert(esi_shadow_is_on()); /* libengset-guarded has added its layers to this copy of the runtime */
    for (size_t i = 0; esi_libc_entry_at(i); i++) {
        const struct esi_libc_entry *entry = esi_libc_entry_at(i);
        if (entry != esi_libc_find(entry->row->name))
            continue;
        for (; entry; entry = entry->lower)
            entry_print(entry);
    }
    return 0;
}
