/* proc/fault/where.c - caches the texts of places by their address. */
#include "proc/fault/where.h"

#include <string.h>
#include "backtrace/module.h"
#include "backtrace/symbol.h"
#include "proc/fault/error_trace.h"

static bool is_it(const struct esi_where *where, uintptr_t pc, void (*function)(void))
{
    return where->pc == pc && pc && where->function == function &&
           where->generation == esi_modules_generation();
}

const struct esi_where *esi_where_of(struct esi_where *known, uintptr_t pc, void (*function)(void))
{
    for (int i = 0; i < ESI_WHERE_KNOWN; i++) {
        if (is_it(&known[i], pc, function))
            return &known[i];
    }
    /* The oldest entry goes. If the address chose the entry, two places could evict each other at each crash. */
    memmove(&known[1], &known[0], (ESI_WHERE_KNOWN - 1) * sizeof *known);
    struct esi_where *where = &known[0];
    struct esi_symbol symbol;
    struct esi_text text;
    uintptr_t place = esi_place_for_people(pc, function);
    /* Read before the search: if the modules change during it, the entry is invalid. */
    unsigned generation = esi_modules_generation();
    esi_text_init(&text, where->text, sizeof where->text);
    esi_symbol_find(place, false, &symbol);
    esi_symbol_text(&symbol, place, &text);
    /* Not cached if the place is in no module: it may be in one the next time. */
    where->pc = symbol.module[0] ? pc : 0;
    where->function = function;
    where->generation = generation;
    where->length = (uint32_t)text.length;
    return where;
}
