/* proc/fault/error_trace.c - stores return addresses, and finds among them where user code called the
 * runtime.
 *
 * In a static link the runtime's functions are in the user's own module. The names of its static functions do
 * not distinguish them from the user's. But on the stack they are further in than the public function that
 * was called, which is global and whose name begins with es_ or esi_. */
#include "proc/fault/error_trace.h"

#include <string.h>
#include "backtrace/symbol.h"
#include "proc/fault/module_kind.h"
#include "proc/libc/check.h"

__attribute__((noinline)) void esi_error_trace_note(struct esi_process *self)
{
    struct esi_frame frame = ESI_FRAME_OF_CALLER();
    struct esi_stack *stack = self->fiber.stack;
    struct esi_stack_span span = {0, 0};
    if (stack)
        span = (struct esi_stack_span){(uintptr_t)stack->low, (uintptr_t)stack->high};
    if (frame.sp < span.low || frame.sp >= span.high)
        return; /* not on the process's stack: a worker thread acts on its behalf */
    struct esi_process_extra *extra = esi_process_extra(self);
    if (!extra || extra->trace)
        return;
    struct esi_error_trace *trace = esi_block_alloc(sizeof *trace);
    if (!trace)
        return;
    trace->count = esi_unwind(frame, span, trace->frames, ESI_FAULT_FRAMES);
    extra->trace = trace;
}

void esi_error_trace_free(struct esi_process *p)
{
    if (!p->extra || !p->extra->trace)
        return;
    esi_block_free(p->extra->trace, sizeof *p->extra->trace);
    p->extra->trace = NULL;
}

/* ---- reading the addresses ---- */

enum whose { USERS, RUNTIMES, PUBLIC };

/* Between `throw` and the terminate handler lie functions of the C++ runtime, which may be linked statically. */
static bool is_of_cxx_runtime(const struct esi_symbol *symbol)
{
    static const char *const starts[] = {"__cxa_",        "__cxxabiv1::",           "__gxx_personality",
                                         "_Unwind_",      "__clang_call_terminate", "std::terminate",
                                         "std::__throw_", "std::rethrow_exception"};
    for (size_t i = 0; i < sizeof starts / sizeof *starts; i++)
        if (strncmp(symbol->function, starts[i], strlen(starts[i])) == 0)
            return true;
    return strncmp(symbol->module, "libstdc++.", 10) == 0 || strncmp(symbol->module, "libgcc_s.", 9) == 0;
}

static enum whose whose(uintptr_t frame)
{
    struct esi_symbol symbol;
    if (esi_place_is_below_all(frame - 1))
        return USERS;
    if (esi_module_kind_of(frame - 1) == ESI_MODULE_RUNTIME || esi_checks_hold(frame - 1))
        return PUBLIC;
    esi_symbol_find(frame - 1, false, &symbol);
    if (is_of_cxx_runtime(&symbol))
        return PUBLIC;
    if (strncmp(symbol.function, "es_", 3) != 0 && strncmp(symbol.function, "esi_", 4) != 0)
        return USERS;
    /* esi_rx_next() and esi_send_pid() may have jumped to a static function, which then has their frame. */
    if (strncmp(symbol.function, "esi_rx_", 7) == 0 || strncmp(symbol.function, "esi_tx_", 7) == 0)
        return PUBLIC;
    return symbol.is_global ? PUBLIC : RUNTIMES;
}

/* With a static libc all code counts as foreign. */
static bool frame_is_foreign(uintptr_t frame)
{
    return esi_module_kind_of(frame - 1) == ESI_MODULE_FOREIGN && !esi_libc_is_static();
}

int esi_error_trace_first_of_user(const struct esi_error_trace *trace)
{
    int first = 0, count = trace->count;
    while (first < count && whose(trace->frames[first]) != PUBLIC)
        first++;
    if (first == count) /* all were inlined into the user's function, or there are no names */
        first = 0;
    while (first < count && whose(trace->frames[first]) != USERS)
        first++;
    /* Of a library's frames only the outermost has a name, and the others would displace the program's. */
    while (first + 1 < count && frame_is_foreign(trace->frames[first]) &&
           frame_is_foreign(trace->frames[first + 1]))
        first++;
    return first;
}

int esi_error_trace_of_user(const struct esi_process *p, uintptr_t frames[ESI_FAULT_FRAMES])
{
    const struct esi_error_trace *trace = p->extra ? p->extra->trace : NULL;
    if (!trace)
        return 0;
    const int first = esi_error_trace_first_of_user(trace), count = trace->count;
    for (int i = first; i < count; i++)
        frames[i - first] = trace->frames[i];
    if (first < count)
        frames[0]--;
    return count - first;
}

/* ---- places ---- */

bool esi_place_is_below_all(uintptr_t pc)
{
    uintptr_t start, end;
    return esi_function_bounds((uintptr_t)esi_life.main, &start, &end) && pc >= start && pc < end;
}

uintptr_t esi_place_for_people(uintptr_t pc, void (*function)(void))
{
    return function && esi_place_is_below_all(pc) ? (uintptr_t)function : pc;
}
