/* proc/fault/facts.c - gathers the facts about a signal, by which fault_rules.h decides. */
#include "proc/fault/facts.h"

#include <unistd.h>
#include "backtrace/import_call.h"
#include "proc/fault/contain_hint.h"
#include "proc/fault/cxx_call.h"
#include "proc/fault/error_trace.h"
#include "proc/fault/fortify.h"
#include "proc/fault/leaf.h"
#include "proc/fault/loader.h"
#include "proc/fault/overflow.h"
#include "proc/fault/panic.h"
#include "proc/fault/unlocked.h"
#include "proc/fault/wrong_free.h"
#include "proc/libc/check.h"

/* How far below its stack pointer a function may access the stack: a red zone of 128 bytes, or what an
 * instruction pushes. */
enum { BELOW_SP = 1024 };

/* ---- the stack ---- */

static struct esi_stack *facts_stack_at(const struct esi_process *p, uintptr_t sp)
{
    struct esi_stack *stack = p ? p->fiber.stack : NULL;
    return stack && sp >= (uintptr_t)stack->guard_low && sp <= (uintptr_t)stack->high ? stack : NULL;
}

/* During a switch the thread is still on the stack of the process that leaves. */
static void facts_find_stack(struct esi_fault_found *found, struct esi_worker *w, const struct esi_process *p)
{
    found->stack = facts_stack_at(p, found->at.sp);
    if (!found->stack && w && found->facts.in_runtime)
        found->stack = facts_stack_at(w->leaving, found->at.sp);
}

static void facts_find_overflow(struct esi_fault_found *found, void *context, bool knows_address)
{
    struct esi_fault_facts *f = &found->facts;
    found->is_return = knows_address && esi_overflow_is_trap(found->stack, found->at.pc);
    if (found->is_return) {
        found->at = esi_overflow_return(found->stack, context);
        f->is_overflow = true;
        return;
    }
    esi_overflow_remove_trap(found->stack, context);
    found->at = esi_frame_of_context(context);
    /* An address in the guard area is not enough: a wild pointer may point there, too. */
    f->is_overflow = knows_address && esi_stack_guard_holds(found->stack, found->address) &&
                     found->address + BELOW_SP >= found->at.sp;
    f->is_overrun = knows_address && esi_stack_upper_guard_holds(found->stack, found->address);
}

/* ---- the place ---- */

static uintptr_t frame_place(struct esi_frame frame)
{
    return frame.pc - (frame.is_call ? 1 : 0);
}

/* Finds where a jump to an address without code came from: the return address that the call has just
 * stored. Its pc is 0 if there is none. */
static struct esi_frame frame_before_jump(struct esi_frame frame, struct esi_stack_span span)
{
    struct esi_frame caller = {.pc = frame.link, .sp = frame.sp, .fp = frame.fp, .is_call = true};
#if defined(__x86_64__)
    caller.sp += sizeof(uintptr_t);
    if (!esi_stack_read(span, frame.sp, &caller.pc))
        caller.pc = 0;
#else
    (void)span;
#endif
    return caller;
}

static void facts_find_place(struct esi_fault_found *found, struct esi_stack_span span, bool knows_address)
{
    struct esi_fault_facts *f = &found->facts;
    struct esi_libc_call call;
    f->is_jump = knows_address && found->address == found->at.pc;
    f->at = esi_module_kind_of(frame_place(found->at));
    if (f->is_jump && f->at == ESI_MODULE_NONE) {
        found->caller = frame_before_jump(found->at, span);
    } else if (esi_libc_call_find(found->at, span, &call)) {
        f->at_leaf = esi_leaf_is(&call) || (!f->is_overflow && esi_unlocked_is(&call));
        if (f->at_leaf) {
            found->caller = call.caller;
            found->first = call.outermost;
            found->callee = frame_place(call.outermost);
        }
    }
}

/* libstdc++ counts as a function that holds no lock. A stack overflow lets the call finish instead. */
static void facts_leave_libstdcxx(struct esi_fault_found *found, struct esi_stack_span span)
{
    if (found->facts.is_overflow)
        return;
    struct esi_frame at = found->caller.pc ? found->caller : found->at;
    esi_frame_leave_checks(&at, span);
    if (!esi_cxx_caller_find(at, span, &found->caller))
        return;
    found->facts.at_leaf = true;
    found->callee = frame_place(at);
}

/* `call` is of abort(). The report begins where the program has called libstdc++. */
static void facts_find_cxx_abort(struct esi_fault_found *found, const struct esi_libc_call *call,
                                 struct esi_stack_span span)
{
    struct esi_frame caller;
    if (!esi_cxx_caller_find(call->caller, span, &caller))
        return;
    const enum esi_module_kind kind = esi_module_kind_of(frame_place(caller));
    if (!esi_module_is_ours(kind) && kind != ESI_MODULE_CONTAINED)
        return;
    found->first = found->caller = caller;
    found->facts.is_cxx_abort = true;
    found->facts.at_leaf = true;
    found->facts.at = ESI_MODULE_LIBC;
}

/* Has libc aborted because it refuses the arguments of a call, with no lock held and nothing damaged? */
static void facts_find_refusal(struct esi_fault_found *found, struct esi_process *p)
{
    struct esi_fault_facts *f = &found->facts;
    struct esi_libc_call call;
    if (!esi_libc_call_find(found->at, esi_span_of(p), &call))
        return;
    if (esi_contain_hint_is_abort(&call)) {
        found->culprit = frame_place(call.caller);
        facts_find_cxx_abort(found, &call, esi_span_of(p));
    }
    f->is_fortify = esi_fortify_has_refused(&call);
    f->is_wrong_free = !f->is_fortify && esi_wrong_free_find(p, &call);
    if (!f->is_fortify && !f->is_wrong_free)
        return;
    found->first = found->caller = call.caller; /* the report begins at the call, not in abort() */
    found->callee = frame_place(call.outermost);
    f->at_leaf = true;
    f->at = ESI_MODULE_LIBC;
}

uintptr_t esi_frame_leave_checks(struct esi_frame *frame, struct esi_stack_span span)
{
    uintptr_t check = 0;
    for (uintptr_t place = frame_place(*frame); esi_checks_hold(place) && esi_unwind_step(frame, span);
         place = frame_place(*frame))
        check = place;
    return check;
}

static void facts_leave_checks(struct esi_fault_found *found, struct esi_stack_span span)
{
    struct esi_frame frame = found->caller.pc ? found->caller : found->at;
    const uintptr_t check = esi_frame_leave_checks(&frame, span);
    if (check) {
        found->first = frame;
        found->callee = check;
    }
}

uintptr_t esi_tail_call_of(const struct esi_process *p, const struct esi_frame *caller, uintptr_t callee)
{
    if (!callee)
        return 0;
    const bool is_first_call = esi_place_is_below_all(caller->pc - 1);
    return esi_tail_call_find(is_first_call ? (uintptr_t)p->function : esi_function_called(caller->pc),
                              callee);
}

/* With libengset.a the checks lie in the program's module. */
static bool frame_is_of_runtime(struct esi_frame frame)
{
    return esi_module_kind_of(frame_place(frame)) == ESI_MODULE_RUNTIME ||
           esi_checks_hold(frame_place(frame));
}

/* A library without the mark calls replacements of libc, and may hold a lock meanwhile. In a guarded build
 * any library, also libc, comes there by malloc(), which counts as libc's. */
static bool frame_serves_library(struct esi_frame frame, struct esi_stack_span span)
{
    if (!frame_is_of_runtime(frame))
        return false;
    while (frame_is_of_runtime(frame)) {
        if (!esi_unwind_step(&frame, span))
            return false;
    }
    const enum esi_module_kind caller = esi_module_kind_of(frame_place(frame));
    return caller == ESI_MODULE_FOREIGN || caller == ESI_MODULE_LIBC;
}

/* A destructor runs without the count of the locks that the process's frames have taken. */
static void facts_find_audited(struct esi_fault_found *found, const void *context, const struct esi_worker *w,
                               const struct esi_process *p)
{
    struct esi_fault_facts *f = &found->facts;
    f->at_audited =
        esi_audited_call_find(f->at_leaf ? found->caller : found->at, context, p, &found->audited);
    f->is_near_null = found->address < ESI_NEAR_NULL_BYTES;
    f->holds_lock = w->use.lock_count > 0 || esi_held_locks_have(&w->fault->held, p->id);
    f->shares_thread = esi_node_has_one_thread() || esi_worker_is_shared(w, p);
}

struct esi_fault_found esi_fault_gather(const siginfo_t *info, void *context, struct esi_worker *w,
                                        bool is_nested)
{
    struct esi_fault_found found = {.at = esi_frame_of_context(context)};
    struct esi_fault_facts *f = &found.facts;
    struct esi_process *p = esi_fault_process_of(w);
    f->signo = info->si_signo;
    f->code = info->si_code;
    f->is_ours = info->si_code <= 0 && info->si_pid == getpid();
    f->has_process = p != NULL;
    f->in_runtime = !w || atomic_load_explicit(&w->in_runtime, memory_order_relaxed) != 0;
    f->is_nested = is_nested;
    f->is_static = esi_libc_is_static();
    found.address = info->si_code > 0 ? (uintptr_t)info->si_addr : 0;
    const bool is_raised = info->si_code > 0 || (info->si_signo == SIGABRT && f->is_ours);
    const bool knows_address = esi_fault_touch(info->si_signo, info->si_code) == ESI_TOUCH_ADDRESS;
    if (is_nested || !is_raised)
        return found;
    facts_find_stack(&found, w, p);
    if (found.stack)
        facts_find_overflow(&found, context, knows_address);
    /* A rule that does not need the place must not depend on it: the tables that give the place may be
     * damaged. */
    if (!p || f->in_runtime)
        return found;
    const struct esi_stack_span span = esi_span_of(p);
    found.first = found.at;
    if (info->si_code > 0)
        facts_find_place(&found, span, knows_address);
    else
        facts_find_refusal(&found, p);
    if (info->si_code > 0 || f->at_leaf)
        facts_leave_libstdcxx(&found, span);
    if (found.caller.pc)
        found.culprit = frame_place(found.caller);
    else if (info->si_code > 0)
        found.culprit = frame_place(found.at);
    facts_leave_checks(&found, span);
    f->caller = found.caller.pc ? esi_module_kind_of(frame_place(found.caller)) : ESI_MODULE_NONE;
    if (f->is_overflow && frame_serves_library(found.caller.pc ? found.caller : found.at, span))
        f->at = f->caller = ESI_MODULE_FOREIGN; /* the library must finish its call */
    if (knows_address && !f->is_overflow)
        facts_find_audited(&found, context, w, p);
    f->is_stack_shared = p->frame_refs != 0;
    f->is_for_loader = esi_loader_calls(found.caller.pc ? found.caller : found.at, span);
    return found;
}

bool esi_kill_may_leave(const struct esi_process *p, const void *context)
{
    const struct esi_frame at = esi_frame_of_context(context);
    struct esi_libc_call call;
    const bool at_leaf = esi_libc_call_find(at, esi_span_of(p), &call) && esi_leaf_is(&call);
    const enum esi_module_kind caller =
        at_leaf ? esi_module_kind_of(frame_place(call.caller)) : ESI_MODULE_NONE;
    if (frame_serves_library(at_leaf ? call.caller : at, esi_span_of(p)))
        return false;
    return esi_kill_decide(esi_module_kind_of(at.pc), at_leaf, caller) &&
           !esi_loader_calls(at, esi_span_of(p));
}
