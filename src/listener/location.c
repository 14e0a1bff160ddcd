/* location.c - prints the innermost frames of the program that a process has on its stack. */
#include "listener/location.h"

#include <engset/memory.h>
#include <engset/process.h>
#include <stdio.h>
#include <string.h>
#include "inspect/backtrace.h"
#include "platform/platform.h"
#include "proc/process/memory.h"

enum { FRAMES_MAX = 4, CALLS_PER_SECOND = 10, NS_PER_S = 1000000000 };

/* A race admits a few more calls. A simulated world must not depend on the worlds before it. */
static bool location_is_admitted(void)
{
    static _Atomic int64_t second, count;
    const int64_t now_s = es_now_ns() / NS_PER_S;
    if (atomic_exchange(&second, now_s) != now_s || esi_platform_is_sim())
        count = 0;
    return atomic_fetch_add(&count, 1) < CALLS_PER_SECOND;
}

static void location_append(char *out, const struct esi_symbol *symbol)
{
    const size_t used = strlen(out);
    const char *lead = used ? ", called by" : "; it was in";
    if (symbol->line)
        snprintf(out + used, ESI_LOCATION_BYTES - used, "%s %s (%s:%d)", lead, symbol->function, symbol->file,
                 symbol->line);
    else
        snprintf(out + used, ESI_LOCATION_BYTES - used, "%s %s (%s)", lead, symbol->function, symbol->module);
}

void esi_location_find(es_pid pid, struct esi_location *out)
{
    *out = (struct esi_location){0};
    struct esi_source_stack *stack = location_is_admitted() ? esi_alloc_try(sizeof *stack) : NULL;
    const int count = stack && esi_process_stack(pid, stack) ? stack->count : 0;
    for (int i = 0, printed = 0; i < count && printed < FRAMES_MAX; i++) {
        const struct esi_source_frame *frame = &stack->frames[i];
        if (frame->is_program && strncmp(frame->symbol.module, "libengset-", strlen("libengset-")) != 0) {
            if (printed == 0)
                snprintf(out->function, sizeof out->function, "%.*s", (int)sizeof out->function - 1,
                         frame->symbol.function);
            location_append(out->text, &frame->symbol);
            printed++;
        }
    }
    es_free(stack);
}
