/* proc/schedule/binding.c - notices who asks libc for the address of a thread's variable, and searches for it. */
#include "proc/schedule/binding.h"

#include <ctype.h>
#include <errno.h>
#include <netdb.h>
#include "platform/valgrind.h"
#include "proc/fault/panic.h"
#include "proc/libc/check.h"
#include "proc/schedule/enter.h"

/* clang-format off */
#define FUNCTIONS(X) \
    X(__errno_location) \
    X(__h_errno_location) \
    X(__ctype_b_loc) \
    X(__ctype_tolower_loc) \
    X(__ctype_toupper_loc)
/* clang-format on */
enum { FUNCTION_COUNT = 5 };

/* ---- the replacements ---- */

/* The server of children reads errno after it has unmapped most of .bss. relaxed: this thread writes
 * `in_runtime`. */
#define DEFINE(name)                                                          \
    static esi_function *original##name __attribute__((section(".data")));    \
    static ESI_CHECK_CODE void *noted##name(void)                             \
    {                                                                         \
        struct esi_worker *w = esi_worker_now();                              \
        if (w && !atomic_load_explicit(&w->in_runtime, memory_order_relaxed)) \
            w->use.address |= ESI_ADDRESS_ASKED;                              \
        return ((void *(*)(void))original##name)();                           \
    }
FUNCTIONS(DEFINE)

#define ROW(function) \
    {.name = #function, .replacement = (esi_function *)noted##function, .original = &original##function},
static const struct esi_import address_rows[] = {FUNCTIONS(ROW){.name = NULL}};

const struct esi_layer esi_address_layer = {
    .purpose = "binds the process to its thread while it keeps the result",
    .scope = ESI_SCOPE_MARKED,
    .rows = address_rows,
};

/* ---- the search ---- */

/* From errno, the same in each thread. Comparing these leaves no address on the stack for the next search. */
static uintptr_t distances[FUNCTION_COUNT];
static bool has_valgrind;

__attribute__((constructor(101))) static void binding_measure(void)
{
    size_t count = 0;
#define MEASURE(name) distances[count++] = (uintptr_t)name() - (uintptr_t)__errno_location();
    FUNCTIONS(MEASURE)
    has_valgrind = esi_valgrind_make_defined(&count, sizeof count);
}

/* Without sanitizers: the words may lie in red zones. */
static __attribute__((noinline, no_sanitize("address", "thread"))) bool
binding_search(const struct esi_worker *w, struct esi_stack_span stack)
{
    enum { NEAR_BYTES = 64 << 10 }; /* more than libc has for each thread */
    const uintptr_t sp = (uintptr_t)__builtin_dwarf_cfa();
    if (sp < stack.low || sp >= stack.high) /* a coroutine of the program */
        return true;
    for (const uintptr_t *word = (const uintptr_t *)sp; word < (const uintptr_t *)stack.high; word++) {
        uintptr_t distance = *word - (uintptr_t)w->errno_address;
        if (has_valgrind)
            esi_valgrind_make_defined(&distance, sizeof distance); /* it may never have been written */
        if (distance + NEAR_BYTES >= 2 * (uintptr_t)NEAR_BYTES)
            continue;
        for (size_t i = 0; i < FUNCTION_COUNT; i++) {
            if (distance == distances[i])
                return true;
        }
    }
    return false;
}

/* Stores all registers that its callers keep in its own frame. */
__attribute__((noinline)) bool esi_binding_finds_address(const struct esi_worker *w,
                                                         const struct esi_process *self)
{
    __builtin_unwind_init();
    if (self->extra && self->extra->is_on_big_stack) /* it has a second stack */
        return true;
    const bool is_found = binding_search(w, esi_span_of(self));
    __asm__ volatile("" ::: "memory"); /* no tail call */
    return is_found;
}
