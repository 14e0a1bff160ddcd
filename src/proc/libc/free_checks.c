/* proc/libc/free_checks.c - replaces free() and realloc(), to refuse an address on the caller's stack. */
#include "proc/libc/free_checks.h"

#include "platform/stack.h"
#include "proc/fault/facts.h"
#include "proc/fault/fault.h"
#include "proc/libc/check.h"

static esi_function *original_free, *original_realloc, *original_reallocarray;

ESI_CHECK_CODE __attribute__((noinline)) void esi_check_not_on_stack(const void *block)
{
    const struct esi_process *self = esi_fault_process_of(esi_worker_here());
    if (self && self->fiber.stack && esi_stack_holds(self->fiber.stack, (uintptr_t)block))
        esi_fault_refuse(ESI_FAULT_FREE_OF_STACK);
}

/* Most blocks are farther from the stack pointer than any stack is large. */
ESI_CHECK_INLINE void esi_check_block(const void *block)
{
    const uintptr_t sp = (uintptr_t)__builtin_dwarf_cfa();
    const size_t reach = atomic_load_explicit(&esi_stack_largest_bytes, memory_order_relaxed);
    if (__builtin_expect((uintptr_t)block - sp + reach < 2 * reach, 0))
        esi_check_not_on_stack(block);
}

static ESI_CHECK_CODE void esi_checked_free(void *block)
{
    esi_check_block(block);
    ((void (*)(void *))original_free)(block);
}

static ESI_CHECK_CODE void *esi_checked_realloc(void *block, size_t size)
{
    esi_check_block(block);
    return ((void *(*)(void *, size_t))original_realloc)(block, size);
}

static ESI_CHECK_CODE void *checked_reallocarray(void *block, size_t count, size_t size)
{
    esi_check_block(block);
    return ((void *(*)(void *, size_t, size_t))original_reallocarray)(block, count, size);
}

static const struct esi_import free_rows[] = {
    {.name = "free", .replacement = (esi_function *)esi_checked_free, .original = &original_free},
    {.name = "realloc", .replacement = (esi_function *)esi_checked_realloc, .original = &original_realloc},
    {.name = "reallocarray",
     .replacement = (esi_function *)checked_reallocarray,
     .original = &original_reallocarray},
    {.name = NULL},
};

const struct esi_layer esi_free_layer = {
    .purpose = "rejects a stack address",
    .scope = ESI_SCOPE_MARKED,
    .rows = free_rows,
    .only_checks = true,
};
