/* proc/libc/aborts.c - see aborts.h. */
#include "proc/libc/aborts.h"

#include <stddef.h>
#include <engset/libc.h>

const struct esi_import esi_assert_imports[] = {
    {.name = "__assert_fail", .replacement = (esi_function *)esi_assert_failed},
    {.name = NULL},
};

const struct esi_import esi_abort_imports[] = {
    {.name = "abort", .replacement = es_abort},
    {.name = NULL},
};
