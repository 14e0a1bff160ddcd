/* proc/fault/libc_code.c - finds functions of libc by their names, and the call by which code entered
 * libc. */
#include "proc/fault/libc_code.h"

#include <dlfcn.h>
#include <string.h>
#include "backtrace/import_call.h"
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

/* Returns where the bytes at `at` lead if they are a direct jump that ends before `end`; otherwise 0. */
static uintptr_t libc_jump_target(uintptr_t at, uintptr_t end)
{
#if defined(__x86_64__)
    int32_t distance;
    if (end - at < 1 + sizeof distance || *(const uint8_t *)at != 0xe9)
        return 0;
    memcpy(&distance, (const void *)(at + 1), sizeof distance);
    return at + 1 + sizeof distance + (uintptr_t)(intptr_t)distance;
#elif defined(__aarch64__)
    if (at % 4 != 0 || end - at < 4 || *(const uint32_t *)at >> 26 != 5)
        return 0;
    int32_t distance = (int32_t)(*(const uint32_t *)at << 6) / 16;
    return at + (uintptr_t)(intptr_t)distance;
#else
    (void)at, (void)end;
    return 0;
#endif
}

/* The same for a conditional or a short jump. */
static uintptr_t libc_branch_target(uintptr_t at, uintptr_t end)
{
#if defined(__x86_64__)
    const uint8_t *code = (const uint8_t *)at;
    int32_t distance;
    if (end - at >= 2 && (code[0] == 0xeb || (code[0] & 0xf0) == 0x70))
        return at + 2 + (uintptr_t)(intptr_t)(int8_t)code[1];
    if (end - at < 2 + sizeof distance || code[0] != 0x0f || (code[1] & 0xf0) != 0x80)
        return 0;
    memcpy(&distance, code + 2, sizeof distance);
    return at + 2 + sizeof distance + (uintptr_t)(intptr_t)distance;
#elif defined(__aarch64__)
    const uint32_t code = at % 4 == 0 && end - at >= 4 ? *(const uint32_t *)at : 0;
    if ((code & 0xff000000) == 0x54000000 || (code & 0x7e000000) == 0x34000000) /* b.cond, cbz, cbnz */
        return at + (uintptr_t)((intptr_t)((int32_t)(code << 8) >> 13) * 4);
    if ((code & 0x7e000000) == 0x36000000) /* tbz, tbnz */
        return at + (uintptr_t)((intptr_t)((int32_t)(code << 13) >> 18) * 4);
    return 0;
#else
    (void)at, (void)end;
    return 0;
#endif
}

void esi_libc_set_add_branches(struct esi_libc_set *set, const struct esi_libc_set *from)
{
    enum { ALIGNMENT_MAX = 64 };
    const int count = from->count;
    for (int i = 0; i < count; i++) {
        const uintptr_t start = from->functions[i].start, end = from->functions[i].end;
        for (uintptr_t at = start; at < end; at++) {
            uintptr_t target = libc_jump_target(at, end);
            if (!target)
                target = libc_branch_target(at, end);
            if (target && (target < start || target >= end))
                libc_set_add_one(set, target);
        }
        /* It may also run on into the next function, through the padding before that. */
        for (uintptr_t alignment = 1; alignment <= ALIGNMENT_MAX; alignment *= 4)
            libc_set_add_one(set, (end + alignment - 1) & ~(alignment - 1));
    }
}

/* The bytes are not decoded in order. Those that only look like a jump do not lead to the first instruction
 * of a function. */
static void libc_set_add_tail_calls(struct esi_libc_set *set, uintptr_t from, uintptr_t to)
{
    for (uintptr_t at = from, start, end; at < to; at++) {
        uintptr_t target = libc_jump_target(at, to);
        if (target && esi_function_bounds(target, &start, &end) && target == start)
            libc_set_add_one(set, target);
    }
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
    for (int i = first; with_tail_calls && i < set->count; i++) /* the set grows meanwhile */
        libc_set_add_tail_calls(set, set->functions[i].start, set->functions[i].end);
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

/* What a call puts on the stack. */
#if defined(__x86_64__)
enum { CALL_BYTES = sizeof(uintptr_t) };
#else
enum { CALL_BYTES = 0 };
#endif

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
        if (out->count == 0)
            out->is_frameless = out->caller.sp == at.sp + CALL_BYTES;
        out->places[out->count++] = place;
    }
    out->words.high = out->caller.sp;
    if (out->count == 0 || out->words.high < out->words.low || out->words.high > stack.high)
        return false;
    out->imported = esi_import_called(out->caller.pc);
    return true;
}
