/* proc/fault/libc_code.c - see libc_code.h. */
#include "proc/fault/libc_code.h"

#include <dlfcn.h>
#include <string.h>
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

bool esi_libc_call_find(struct esi_frame at, struct esi_stack_span stack, struct esi_libc_call *out)
{
    *out = (struct esi_libc_call){.words.low = at.sp, .caller = at};
    for (;;) {
        /* If a call is a function's last instruction, its return address is the end of the function. */
        uintptr_t place = out->caller.pc - (out->caller.is_call ? 1 : 0);
        if (esi_module_kind_of(place) != ESI_MODULE_LIBC)
            break;
        if (out->count == ESI_LIBC_CALL_FRAMES || !esi_unwind_step(&out->caller, stack))
            return false;
        out->places[out->count++] = place;
    }
    out->words.high = out->caller.sp;
    return out->count > 0 && out->words.low >= stack.low && out->words.high <= stack.high;
}
