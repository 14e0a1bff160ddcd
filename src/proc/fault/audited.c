/* proc/fault/audited.c - lists the audited libraries, and checks the callers of a fault in one. */
#include "proc/fault/audited.h"

#include <stdlib.h>
#include <string.h>
#include "backtrace/import_call.h"
#include "backtrace/symbol.h"
#include "base/log.h"
#include "platform/context.h"
#include "proc/affinity/callers.h"
#include "proc/fault/module_kind.h"
#include "proc/fault/panic.h"

/* Another soname is another library, until the audit has passed with it. */
static const char *const sonames[] = {
    "libcrypto.so.3",  "libssl.so.3",  "libz.so.1",       "libpq.so.5",
    "libsodium.so.23", "libcurl.so.4", "libjansson.so.4", "libxml2.so.2",
};

/* relaxed: single flags. */
static _Atomic(bool) is_on, is_distrusted;

es_err esi_audited_start(void)
{
    const char *value = getenv("ES_CONTAIN_AUDITED");
    const bool is_off = value && strcmp(value, "0") == 0;
    if (value && value[0] && !is_off && strcmp(value, "1") != 0) {
        esi_log(ESI_LOG_ERROR, "ES_CONTAIN_AUDITED must be 0 or 1");
        return ES_EINVAL;
    }
    atomic_store_explicit(&is_on, !is_off, memory_order_relaxed);
    return ES_OK;
}

void esi_audited_distrust(void)
{
    atomic_store_explicit(&is_distrusted, true, memory_order_relaxed);
}

bool esi_module_is_audited(const struct esi_module *module)
{
    const size_t length = strcspn(module->name, "@"); /* a version's library has the name SONAME@VERSION */
    for (size_t i = 0; i < sizeof sonames / sizeof *sonames; i++) {
        if (strlen(sonames[i]) == length && memcmp(sonames[i], module->name, length) == 0)
            return true;
    }
    return false;
}

static bool place_is_audited(uintptr_t place)
{
    const struct esi_module *module = esi_module_of(place);
    return module && esi_module_is_audited(module);
}

/* The functions curl_global_*() hold a spin lock that is not counted. */
static bool function_may_hide_lock(uintptr_t function)
{
    static const char library[] = "libcurl.", prefix[] = "curl_global_";
    if (strncmp(esi_module_of(function)->name, library, strlen(library)) != 0)
        return false;
    struct esi_symbol symbol;
    esi_symbol_find_mapped(function, &symbol);
    return !symbol.function[0] || strncmp(symbol.function, prefix, strlen(prefix)) == 0;
}

static uintptr_t frame_place(const struct esi_frame *frame)
{
    return frame->pc - frame->is_call;
}

/* A step that does not move up the stack could repeat forever. `context` may be NULL. */
static bool frame_step(struct esi_frame *frame, const void *context, struct esi_stack_span stack)
{
    const struct esi_frame callee = *frame;
    return esi_unwind_step_by_context(frame, context, stack) && (!callee.is_call || frame->sp > callee.sp);
}

/* The chain must reach the entry of the stack, so that no caller is missed. That of a coroutine ends in libc,
 * at an address that follows no call. So does every chain in a runtime that switches by ucontext. */
static bool callers_are_trusted(struct esi_frame frame, struct esi_stack_span stack)
{
    enum { OUTERMOST_BYTES = 256 };
    while (frame.pc != esi_context_outermost_pc) {
        const enum esi_module_kind kind = esi_module_kind_of(frame_place(&frame));
        if (kind == ESI_MODULE_LIBC && !esi_is_behind_call(frame.pc))
            return !esi_context_outermost_pc && stack.high - frame.sp <= OUTERMOST_BYTES;
        if (!esi_module_is_ours(kind) && kind != ESI_MODULE_LIBC && !place_is_audited(frame_place(&frame)))
            return false;
        if (!frame_step(&frame, NULL, stack))
            return false;
    }
    return true;
}

bool esi_audited_call_find(struct esi_frame frame, const void *context, const struct esi_process *p,
                           struct esi_audited_call *out)
{
    if (!atomic_load_explicit(&is_on, memory_order_relaxed) ||
        atomic_load_explicit(&is_distrusted, memory_order_relaxed))
        return false;
    if (!place_is_audited(frame_place(&frame)))
        return false;
    if (p->extra && p->extra->earlier_callers) /* on the stack that it has left for a big one */
        return false;

    const struct esi_stack_span stack = esi_span_of(p);
    out->caller = frame;
    while (place_is_audited(frame_place(&out->caller))) {
        out->function = frame_place(&out->caller);
        if (!frame_step(&out->caller, context, stack))
            return false;
    }
    /* After a tail call, the frame belongs to a function without a name. */
    const uintptr_t imported = esi_import_called(out->caller.pc);
    if (place_is_audited(imported))
        out->function = imported;
    if (function_may_hide_lock(out->function))
        return false;

    /* esi_callers_at() would skip frames of libc at the caller itself, such as those of pthread_once(). */
    if (!esi_module_is_ours(esi_module_kind_of(frame_place(&out->caller))))
        return false;
    if (esi_callers_at(&out->caller, stack).kinds & ESI_CALLER_LOCKING)
        return false;
    return callers_are_trusted(out->caller, stack);
}
