/* proc/fault/libc_code.c - finds functions of libc by their names, and the call by which code entered
 * libc. */
#include "proc/fault/libc_code.h"

#include <dlfcn.h>
#include <stddef.h>
#include "backtrace/import_call.h"
#include "proc/fault/instruction.h"
#include "proc/fault/module_kind.h"

/* Adds the function that holds `address`. A function that is missing in a set makes a fault end the node,
 * which is safe. */
static void libc_set_add_one(struct esi_libc_set *set, uintptr_t address)
{
    uintptr_t start, end;
    if (set->count == ESI_LIBC_SET_MAX || esi_libc_set_holds(set, address) ||
        esi_module_kind_of(address) != ESI_MODULE_LIBC || !esi_function_bounds(address, &start, &end))
        return;
    set->functions[set->count].start = start;
    set->functions[set->count++].end = end;
}

/* Does a function whose last instruction, apart from padding, has this flow continue in the next function?
 * A call in that position does not return. */
static bool libc_falls_through(enum esi_flow last)
{
    return last == ESI_FLOW_NEXT || last == ESI_FLOW_BRANCH;
}

/* Returns the function after the padding at `end`, or 0. */
static uintptr_t libc_next_function(uintptr_t end)
{
    enum { PADDING_BYTES_MAX = 64 };
    for (uintptr_t at = end, next_start, next_end; at < end + PADDING_BYTES_MAX; at++) {
        if (esi_function_bounds(at, &next_start, &next_end))
            return at;
    }
    return 0;
}

/* False: execution leaves the function that holds `address` only by calls, as in __stack_chk_fail(). */
static bool libc_may_return(uintptr_t address)
{
    uintptr_t start, end;
    if (!esi_function_bounds(address, &start, &end))
        return false;
    enum esi_flow last = ESI_FLOW_NEXT;
    for (uintptr_t at = start; at < end;) {
        const struct esi_instruction instruction = esi_instruction_decode(at, end);
        const bool is_jump = instruction.flow == ESI_FLOW_JUMP || instruction.flow == ESI_FLOW_BRANCH;
        if (instruction.flow == ESI_FLOW_RETURN)
            return true;
        if (is_jump && (instruction.target < start || instruction.target >= end))
            return true;
        if (instruction.flow != ESI_FLOW_PADDING)
            last = instruction.flow;
        at = instruction.next;
    }
    return libc_falls_through(last);
}

enum follow { FOLLOW_TAIL_CALLS, FOLLOW_BRANCHES, FOLLOW_CALLEES };

static bool libc_is_followed(enum follow follow, enum esi_flow flow, uintptr_t target)
{
    uintptr_t start, end;
    if (follow == FOLLOW_CALLEES)
        return libc_may_return(target);
    if (follow == FOLLOW_BRANCHES)
        return flow != ESI_FLOW_CALL;
    return flow == ESI_FLOW_JUMP && esi_function_bounds(target, &start, &end) && target == start;
}

/* Adds what the functions from index `first` on reach, in any number of steps. Instructions are decoded in
 * order: an operand that looks like a jump could lead to any code, including code that takes a lock. */
static void libc_set_follow(struct esi_libc_set *set, int first, enum follow follow)
{
    for (int i = first; i < set->count; i++) { /* the set grows meanwhile */
        const uintptr_t start = set->functions[i].start, end = set->functions[i].end;
        enum esi_flow last = ESI_FLOW_NEXT;
        for (uintptr_t at = start; at < end;) {
            const struct esi_instruction instruction = esi_instruction_decode(at, end);
            const uintptr_t target = instruction.target;
            if (target && (target < start || target >= end) &&
                libc_is_followed(follow, instruction.flow, target))
                libc_set_add_one(set, target);
            if (instruction.flow != ESI_FLOW_PADDING)
                last = instruction.flow;
            at = instruction.next;
        }
        const uintptr_t next = libc_falls_through(last) ? libc_next_function(end) : 0;
        if (next && libc_is_followed(follow, ESI_FLOW_NEXT, next))
            libc_set_add_one(set, next);
    }
}

void esi_libc_set_add_branches(struct esi_libc_set *set)
{
    libc_set_follow(set, 0, FOLLOW_BRANCHES);
}

void esi_libc_set_add_callees(struct esi_libc_set *set)
{
    libc_set_follow(set, 0, FOLLOW_CALLEES);
}

void esi_libc_set_add(struct esi_libc_set *set, const char *const names[], bool with_tail_calls)
{
    /* Looked up in libc itself, not in an interceptor or another allocator that precedes it. */
    void *libc = dlopen("libc.so.6", RTLD_LAZY | RTLD_NOLOAD);
    if (!libc)
        return;
    int first = set->count;
    for (; *names; names++)
        libc_set_add_one(set, (uintptr_t)dlsym(libc, *names));
    if (with_tail_calls)
        libc_set_follow(set, first, FOLLOW_TAIL_CALLS);
    dlclose(libc);
}

bool esi_libc_set_holds(const struct esi_libc_set *set, uintptr_t pc)
{
    for (int i = 0; i < set->count; i++) {
        if (pc >= set->functions[i].start && pc < set->functions[i].end)
            return true;
    }
    return false;
}

bool esi_libc_call_find(struct esi_frame at, struct esi_stack_span stack, struct esi_libc_call *out)
{
    /* If the stack is used up, the stack pointer is below it. */
    *out = (struct esi_libc_call){.words.low = at.sp < stack.low ? stack.low : at.sp, .caller = at};
    for (;;) {
        /* If a call is a function's last instruction, its return address is the end of the function. */
        uintptr_t place = out->caller.pc - (out->caller.is_call ? 1 : 0);
        if (esi_module_kind_of(place) != ESI_MODULE_LIBC)
            break;
        out->outermost = out->caller;
        if (out->count == ESI_LIBC_CALL_FRAMES || !esi_unwind_step(&out->caller, stack))
            return false;
        out->places[out->count++] = place;
    }
    out->words.high = out->caller.sp;
    if (out->count == 0 || out->words.high < out->words.low || out->words.high > stack.high)
        return false;
    out->imported = esi_import_called(out->caller.pc);
    return true;
}
