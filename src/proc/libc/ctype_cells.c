/* proc/libc/ctype_cells.c - copies the thread's pointers to the tables of ctype.h into the cells of a stack. */
#include "proc/libc/ctype_cells.h"

#include <ctype.h>
#include <locale.h>
#include "proc/libc/check.h"
#include "proc/schedule/enter.h"

enum cell { CELL_CLASS, CELL_LOWER, CELL_UPPER, CELLS };
_Static_assert((int)CELLS == ESI_STACK_CTYPE_CELLS, "a stack has a cell for each table");

typedef const void **cell_function(void);
static esi_function *originals[CELLS];
static esi_function *original_setlocale;

/* Counts the changes of the global locale. relaxed: the program orders setlocale() against its other calls. */
static _Atomic(uint32_t) locale_generation;

/* setlocale() updates the cells of its own thread only, and the process may have left that thread since. */
static __attribute__((noinline)) void thread_follow_global_locale(struct esi_worker *w)
{
    w->locale_generation = atomic_load_explicit(&locale_generation, memory_order_relaxed);
    (void)uselocale(uselocale((locale_t)0)); /* cannot fail */
}

/* relaxed: this thread writes `in_runtime` and `current`. */
ESI_CHECK_INLINE const void **cell_get(enum cell cell)
{
    const void **of_thread = ((cell_function *)originals[cell])();
    struct esi_worker *w = esi_worker_now();
    if (!w || atomic_load_explicit(&w->in_runtime, memory_order_relaxed))
        return of_thread;
    if (w->locale_generation != atomic_load_explicit(&locale_generation, memory_order_relaxed))
        thread_follow_global_locale(w);
    struct esi_stack *stack = atomic_load_explicit(&w->current, memory_order_relaxed)->fiber.stack;
    stack->ctype_cells[cell] = *of_thread;
    return &stack->ctype_cells[cell];
}

static ESI_CHECK_CODE const void **cell_class(void)
{
    return cell_get(CELL_CLASS);
}

static ESI_CHECK_CODE const void **cell_lower(void)
{
    return cell_get(CELL_LOWER);
}

static ESI_CHECK_CODE const void **cell_upper(void)
{
    return cell_get(CELL_UPPER);
}

/* A function without an original is not redirected in any module, so nobody has its cell. */
ESI_CHECK_CODE void esi_ctype_cells_update(void)
{
    for (enum cell cell = 0; cell < CELLS; cell++) {
        if (__atomic_load_n(&originals[cell], __ATOMIC_RELAXED))
            cell_get(cell);
    }
}

static ESI_CHECK_CODE char *cell_setlocale(int category, const char *name)
{
    char *result = ((__typeof__(setlocale) *)original_setlocale)(category, name);
    if (name && result) {
        atomic_fetch_add_explicit(&locale_generation, 1, memory_order_relaxed);
        esi_ctype_cells_update();
    }
    return result;
}

static const struct esi_import ctype_rows[] = {
    {"__ctype_b_loc", (esi_function *)cell_class, &originals[CELL_CLASS], NULL},
    {"__ctype_tolower_loc", (esi_function *)cell_lower, &originals[CELL_LOWER], NULL},
    {"__ctype_toupper_loc", (esi_function *)cell_upper, &originals[CELL_UPPER], NULL},
    {"setlocale", (esi_function *)cell_setlocale, &original_setlocale, NULL},
    {.name = NULL},
};

const struct esi_layer esi_ctype_layer = {
    .purpose = "gives each process its own pointers to the tables of ctype.h",
    .scope = ESI_SCOPE_ALL,
    .rows = ctype_rows,
};
