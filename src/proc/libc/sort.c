/* proc/libc/sort.c - replaces qsort(), to end a process whose stack has run out in it at the next
 * comparison. */
#include "proc/libc/sort.h"

#include <stdlib.h>
#include "proc/fault/facts.h"
#include "proc/fault/fault.h"
#include "proc/libc/check.h"

/* More than qsort() needs, with its recursion, malloc() and the loader's binding of a function. */
enum { SORT_STACK_BYTES = 16 << 10 };

typedef int plain_comparison(const void *left, const void *right);
typedef int comparison(const void *left, const void *right, void *argument);
typedef void sort_function(void *items, size_t count, size_t size, comparison *compare, void *argument);

static esi_function *original_qsort, *original_qsort_r;

struct sort {
    plain_comparison *plain; /* or else the next two */
    comparison *compare;
    void *argument;
    const struct esi_stack *stack;
    struct esi_frame caller;
};

/* Returns the stack of the calling process if it may run out in qsort(). NULL also if it has run out before: the
 * call that has the reserve may hold a lock. */
static const struct esi_stack *sort_stack_at_risk(uintptr_t sp)
{
    const struct esi_process *self = esi_fault_process_of(esi_worker_here());
    const struct esi_stack *stack = self ? self->fiber.stack : NULL;
    if (!stack || stack->is_reserve_open || sp - (uintptr_t)stack->low > SORT_STACK_BYTES)
        return NULL;
    return stack;
}

/* This call uses the stack that the call of the comparison needs. So the stack cannot run out between the two,
 * which would leave an endless recursion to use up the reserve. */
static __attribute__((noinline)) bool sort_has_overflowed(const struct sort *sort)
{
    return *(const volatile bool *)&sort->stack->is_reserve_open;
}

static int sort_compare(const void *left, const void *right, void *argument)
{
    const struct sort *sort = argument;
    if (sort_has_overflowed(sort))
        esi_fault_raise(&sort->caller, ESI_FAULT_STACK_OVERFLOW);
    return sort->plain ? sort->plain(left, right) : sort->compare(left, right, sort->argument);
}

static ESI_CHECK_CODE __attribute__((noinline)) void checked_qsort_r(void *items, size_t count, size_t size,
                                                                     comparison *compare, void *argument)
{
    struct sort sort = {.compare = compare, .argument = argument};
    esi_check_shadow((uintptr_t)items, count * size, true);
    sort.stack = sort_stack_at_risk((uintptr_t)__builtin_frame_address(0));
    if (!sort.stack) {
        ((sort_function *)original_qsort_r)(items, count, size, compare, argument);
        return;
    }
    sort.caller = ESI_FRAME_OF_CALLER();
    ((sort_function *)original_qsort_r)(items, count, size, sort_compare, &sort);
}

static ESI_CHECK_CODE __attribute__((noinline)) void checked_qsort(void *items, size_t count, size_t size,
                                                                   plain_comparison *compare)
{
    struct sort sort = {.plain = compare};
    esi_check_shadow((uintptr_t)items, count * size, true);
    sort.stack = sort_stack_at_risk((uintptr_t)__builtin_frame_address(0));
    if (!sort.stack) {
        ((void (*)(void *, size_t, size_t, plain_comparison *))original_qsort)(items, count, size, compare);
        return;
    }
    sort.caller = ESI_FRAME_OF_CALLER();
    qsort_r(items, count, size, sort_compare, &sort);
}

static const struct esi_import sort_rows[] = {
    {.name = "qsort", .replacement = (esi_function *)checked_qsort, .original = &original_qsort},
    {.name = "qsort_r", .replacement = (esi_function *)checked_qsort_r, .original = &original_qsort_r},
    {.name = NULL},
};

const struct esi_layer esi_sort_layer = {
    .purpose = "terminates the process after a stack overflow",
    .scope = ESI_SCOPE_MARKED,
    .rows = sort_rows,
    .only_checks = true,
};
