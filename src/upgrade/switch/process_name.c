/* process_name.c - names a process by its registered name, its label, and its behaviour or function. */
#include "upgrade/switch/process_name.h"

#include <engset/event.h>
#include <stdio.h>
#include <string.h>
#include "backtrace/symbol.h"
#include "upgrade/load/version.h"
#include "proc/call/call.h"
#include "proc/schedule/schedule.h"

const char *esi_behaviour_name_of(const void *function)
{
    const struct esi_version *version = esi_version_at((uintptr_t)function);
    for (size_t i = 0; version && i < version->part_count; i++) {
        const struct esi_part *part = version->parts[i];
        const bool is_behaviour = part->kind == ESI_PART_SERVER || part->kind == ESI_PART_STATEM ||
                                  part->kind == ESI_PART_SUPERVISOR;
        if (is_behaviour && (uintptr_t)((const es_behaviour *)part->what)->main == (uintptr_t)function)
            return part->name;
    }
    return (uintptr_t)function == (uintptr_t)es_event_manager.main ? "event manager" : NULL;
}

void esi_process_describe(es_pid pid, char *out, size_t size)
{
    struct esi_symbol symbol;
    es_info info;
    esi_print_whom(out, size, es_lend(pid));
    if (!es_process_info(pid, &info))
        return;
    const char *code = esi_behaviour_name_of(info.function);
    if (!code) {
        esi_enter();
        esi_symbol_find((uintptr_t)info.function, false, &symbol);
        esi_leave();
        code = *symbol.function ? symbol.function : symbol.module;
    }
    if (*info.label)
        snprintf(out + strlen(out), size - strlen(out), " \"%s\"", info.label);
    if (*code)
        snprintf(out + strlen(out), size - strlen(out), " (%s)", code);
}
