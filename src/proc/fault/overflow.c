/* proc/fault/overflow.c - lets a call finish on the stack's reserve, where an overflow must not end the
 * process. */
#include "proc/fault/overflow.h"

#include <ucontext.h>
#include "backtrace/import_call.h"

#define UNCHECKED __attribute__((no_sanitize("address", "thread"))) /* a stack has red zones */

static struct esi_stack_span overflow_span(const struct esi_stack *stack)
{
    return (struct esi_stack_span){(uintptr_t)stack->low, (uintptr_t)stack->high};
}

#if defined(__aarch64__)

static void context_set_pc(ucontext_t *context, uintptr_t pc)
{
    context->uc_mcontext.pc = pc;
}

static void context_set_link(ucontext_t *context, uintptr_t link)
{
    context->uc_mcontext.regs[30] = link;
}

/* Signs `address` as the function has signed its own. A processor without signatures skips the instruction. */
static uintptr_t return_sign(const struct esi_return *place, uintptr_t address)
{
    register uintptr_t x17 __asm__("x17") = address;
    register uintptr_t x16 __asm__("x16") = place->cfa;
    if (place->key == ESI_KEY_A)
        __asm__("hint #8" : "+r"(x17) : "r"(x16)); /* pacia1716 */
    else if (place->key == ESI_KEY_B)
        __asm__("hint #10" : "+r"(x17) : "r"(x16)); /* pacib1716 */
    return x17;
}

#else

static void context_set_pc(ucontext_t *context, uintptr_t pc)
{
#if defined(__x86_64__)
    context->uc_mcontext.gregs[REG_RIP] = (greg_t)pc;
#else
    (void)context, (void)pc; /* no return address is found there, so no trap is set */
#endif
}

static void context_set_link(ucontext_t *context, uintptr_t link)
{
    (void)context, (void)link;
}

static uintptr_t return_sign(const struct esi_return *place, uintptr_t address)
{
    (void)place;
    return address;
}

#endif

enum { FRAMES_CHECKED = 3, FRAMES_MAX = 8192, STEPS_MAX = 100000 };

/* Makes the processor raise SIGTRAP after each instruction, or ends that. aarch64 has no such flag. */
static void context_set_stepping(ucontext_t *context, bool is_on)
{
#if defined(__x86_64__)
    const greg_t trap_flag = 0x100;
    context->uc_mcontext.gregs[REG_EFL] &= ~trap_flag;
    if (is_on)
        context->uc_mcontext.gregs[REG_EFL] |= trap_flag;
#else
    (void)context, (void)is_on;
#endif
}

/* The tables of assembly code may be wrong, as those of glibc's __mpn_addmul_1 are. They then lead to a saved
 * register, and from there to other data. Such code calls nothing. For a function that has made a call, the outer
 * frames prove nothing: an overrun may have damaged them. */
static bool overflow_confirms(const struct esi_return *place, struct esi_frame frame,
                              struct esi_stack_span span)
{
    if (!esi_is_behind_call(place->address))
        return false;
    if (frame.is_call || !place->slot)
        return true;
    for (int i = 0; i < FRAMES_CHECKED && esi_unwind_step(&frame, span); i++) {
        if (!esi_is_behind_call(frame.pc))
            return false;
    }
    return true;
}

/* Where the tables are wrong, the code goes on in single steps until they are right: at its return, at the latest. */
static UNCHECKED void overflow_set_trap(struct esi_stack *stack, void *context, bool is_after_return)
{
    struct esi_return place;
    struct esi_frame frame = esi_frame_of_context(context);
    frame.is_call = is_after_return;
    const bool is_found = esi_return_find(context, is_after_return, overflow_span(stack), &place);
    const bool is_confirmed = is_found && overflow_confirms(&place, frame, overflow_span(stack));
    const bool steps = !is_confirmed && (is_found || stack->step_count > 0) && stack->step_count < STEPS_MAX;
    stack->step_count = steps ? stack->step_count + 1 : 0;
    context_set_stepping(context, steps);
    if (!is_confirmed)
        return;
    const uintptr_t trap = return_sign(&place, (uintptr_t)stack->guard_low);
    stack->return_address = place.address;
    if (place.slot)
        *(uintptr_t *)place.slot = trap;
    else
        context_set_link(context, trap);
}

bool esi_overflow_lend_reserve(struct esi_stack *stack, void *context)
{
    if (!esi_stack_reserve_open(stack))
        return false;
    stack->step_count = 0;
    overflow_set_trap(stack, context, false);
    return true;
}

struct esi_frame esi_overflow_return(const struct esi_stack *stack, void *context)
{
    context_set_pc(context, stack->return_address);
    context_set_link(context, stack->return_address);
    struct esi_frame frame = esi_frame_of_context(context);
    frame.is_call = true;
    frame.link = 0;
    return frame;
}

void esi_overflow_go_on(struct esi_stack *stack, void *context)
{
    overflow_set_trap(stack, context, true);
}

bool esi_overflow_step(struct esi_stack *stack, const siginfo_t *info, void *context)
{
    if (info->si_code != TRAP_TRACE || !stack->is_reserve_open || stack->step_count == 0)
        return false;
    overflow_set_trap(stack, context, false);
    return true;
}

/* On aarch64 the function may have moved the trap from the link register to the stack, so the tables tell where it
 * is now. 0: they do not lead to it. */
static uintptr_t overflow_find_trap(const struct esi_stack *stack, void *context)
{
    const struct esi_stack_span span = overflow_span(stack);
    struct esi_return place;
    if (esi_return_find(context, false, span, &place) && esi_overflow_is_trap(stack, place.address))
        return place.slot;
    struct esi_frame frame = esi_frame_of_context(context);
    struct esi_frame callee = frame;
    for (int i = 0; i < FRAMES_MAX && esi_unwind_step(&frame, span); i++) {
        struct esi_frame_layout layout;
        if (esi_overflow_is_trap(stack, frame.pc))
            return esi_frame_layout_find(callee.pc, &layout) ? frame.sp - layout.back_below_cfa : 0;
        callee = frame;
    }
    return 0;
}

UNCHECKED void esi_overflow_remove_trap(const struct esi_stack *stack, void *context)
{
    if (!stack->is_reserve_open)
        return;
    const uintptr_t slot = overflow_find_trap(stack, context);
    if (slot)
        *(uintptr_t *)slot = stack->return_address;
    if (esi_overflow_is_trap(stack, esi_without_signature(esi_frame_of_context(context).link)))
        context_set_link(context, stack->return_address);
}
