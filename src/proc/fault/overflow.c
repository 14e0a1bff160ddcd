/* proc/fault/overflow.c - see overflow.h. */
#include "proc/fault/overflow.h"

#include <ucontext.h>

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

static UNCHECKED void overflow_set_trap(struct esi_stack *stack, void *context, bool is_after_return)
{
    struct esi_return place;
    if (!esi_return_find(context, is_after_return, overflow_span(stack), &place))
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

/* On aarch64 the function may have moved the trap from the link register to the stack, so it is searched. */
UNCHECKED void esi_overflow_remove_trap(const struct esi_stack *stack, void *context)
{
    if (!stack->is_reserve_open)
        return;
    const struct esi_stack_span span = overflow_span(stack);
    if (esi_overflow_is_trap(stack, esi_without_signature(esi_frame_of_context(context).link)))
        context_set_link(context, stack->return_address);
    for (uintptr_t at = span.low, word; esi_stack_read(span, at, &word); at += sizeof word) {
        if (esi_overflow_is_trap(stack, esi_without_signature(word)))
            *(uintptr_t *)at = stack->return_address;
    }
}
