/* backtrace/demangle.c - calls the demangler on a stack of its own.
 *
 * It uses about a hundred bytes of stack for each character of a symbol, and more for nested templates. The
 * caller may be a process with 16 KiB. */
#include "backtrace/demangle.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "backtrace/short_name.h"
#include "platform/context.h"
#include "platform/stack.h"

enum { SYMBOL_BYTES_MAX = 1024, STACK_BYTES = 1 << 20 };

static _Atomic(esi_demangler *) the_demangler; /* relaxed: it points to code */

struct job {
    esi_demangler *demangler;
    const char *symbol;
    char *name; /* of malloc(); NULL: none */
    void *caller_sp;
};

void esi_demangler_set(esi_demangler *demangler)
{
    atomic_store_explicit(&the_demangler, demangler, memory_order_relaxed);
}

static void **demangle_main(void *argument)
{
    struct job *job = argument;
    int status;
    job->name = job->demangler(job->symbol, NULL, NULL, &status);
    return &job->caller_sp;
}

/* clang mangles the overloads of engset/overload.h, also in a program in C: _ZL11esi_as_termP8esi_celli. Reports
 * recognize Engset's functions by their prefix. False: `symbol` is not one of them. */
static bool demangle_overload(const char *symbol, char *name, size_t size)
{
    char *start;
    if (strncmp(symbol, "_ZL", 3) != 0)
        return false;
    const size_t length = strtoul(symbol + 3, &start, 10);
    if (strncmp(start, "esi_", 4) != 0 || length >= size || length > strlen(start))
        return false;
    memcpy(name, start, length);
    name[length] = '\0';
    return true;
}

/* Returns a block of malloc(), or NULL. */
static char *demangle_in_full(const char *symbol)
{
    struct job job = {.demangler = atomic_load_explicit(&the_demangler, memory_order_relaxed),
                      .symbol = symbol};
    struct esi_stack *stack;
    if (job.demangler && strlen(symbol) <= SYMBOL_BYTES_MAX &&
        esi_stack_open(NULL, STACK_BYTES, &stack) == ES_OK) {
        /* No fiber: all calls on that stack return, in this thread, so the sanitizers' records stay right. */
        esi_context_switch(&job.caller_sp, esi_context_make(stack->low, stack->high, demangle_main, &job));
        esi_stack_close(NULL, &stack);
    }
    return job.name;
}

void esi_demangle_type(const char *symbol, char *name, size_t size)
{
    char *full = demangle_in_full(symbol);
    snprintf(name, size, "%s", full ? full : symbol);
    free(full);
}

void esi_demangle_function(const char *symbol, char *name, size_t size)
{
    if (demangle_overload(symbol, name, size))
        return;
    char *full = demangle_in_full(symbol);
    esi_short_name(full ? full : symbol, name, size);
    free(full);
}
