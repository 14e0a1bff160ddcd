/* proc/affinity/errno_search.c - compares each word of a stack with the two addresses. */
#include "proc/affinity/errno_search.h"

#include <errno.h>
#include <netdb.h>
#include "platform/valgrind.h"
#include "proc/fault/panic.h"
#include "proc/schedule/worker.h"

/* From errno to h_errno, the same in each thread. Comparing distances leaves no address on the stack for the next
 * search to find. */
static uintptr_t h_errno_distance;
static bool has_valgrind;

__attribute__((constructor(101))) static void search_init(void)
{
    h_errno_distance = (uintptr_t)__h_errno_location() - (uintptr_t)__errno_location();
    has_valgrind = esi_valgrind_make_defined(&h_errno_distance, sizeof h_errno_distance);
}

/* Without sanitizers: the words may lie in red zones. */
static __attribute__((noinline, no_sanitize("address", "thread"))) bool
search_stack(const struct esi_worker *w, struct esi_stack_span stack)
{
    const uintptr_t sp = (uintptr_t)__builtin_dwarf_cfa();
    if (sp < stack.low || sp >= stack.high) /* a coroutine of the program */
        return true;
    for (const uintptr_t *word = (const uintptr_t *)sp; word < (const uintptr_t *)stack.high; word++) {
        uintptr_t distance = *word - (uintptr_t)w->errno_address;
        if (has_valgrind)
            esi_valgrind_make_defined(&distance, sizeof distance); /* it may never have been written */
        if (distance == 0 || distance == h_errno_distance)
            return true;
    }
    return false;
}

/* Stores all registers that its callers keep in its own frame. */
__attribute__((noinline)) bool esi_errno_search(const struct esi_worker *w, const struct esi_process *self)
{
    __builtin_unwind_init();
    if (self->extra && self->extra->is_on_big_stack) /* it has a second stack */
        return true;
    const bool is_found = search_stack(w, esi_span_of(self));
    __asm__ volatile("" ::: "memory"); /* no tail call */
    return is_found;
}
