/* proc/fault/leaf.c - lists the leaf functions of libc.
 *
 * A variant in assembly may jump into the code of another variant. So a call is recognised by the function that
 * the caller has named, wherever that has gone since. After a tail call or a call through a pointer there is no
 * such name. Then the frames decide, so the set also has the code that the string functions reach. */
#include <stddef.h>
#include "proc/fault/leaf.h"
#include "proc/fault/libc_code.h"

/* clang-format off */
/* Not in this list: strdup and similar functions, which allocate; strtok, strerror and strcoll, which have
 * state. */
static const char *const names[] = {
    "memcpy", "memmove", "mempcpy", "memset", "memcmp", "memchr", "memrchr", "rawmemchr", "memccpy", "memmem",
    "bcmp", "bcopy", "bzero", "explicit_bzero", "memset_explicit", "__memcmpeq", "strlen", "strnlen",
    "strcpy", "strncpy", "stpcpy", "stpncpy", "strcat", "strncat", "strlcpy", "strlcat", "strcmp", "strncmp",
    "strcasecmp", "strncasecmp", "strcasecmp_l", "strncasecmp_l",
    "strchr", "strchrnul", "strrchr", "strstr", "strspn", "strcspn", "strpbrk",
    "strsep", "strcasestr", "strtok_r", "wcslen", "wcsnlen", "wcscpy", "wcsncpy", "wcpcpy", "wcpncpy",
    "wcscat", "wcsncat", "wcslcpy", "wcslcat", "wcscmp", "wcsncmp", "wcschr", "wcsrchr", "wmemcpy",
    "wmemmove", "wmempcpy", "wmemset", "wmemcmp", "wmemchr", NULL};

/* What _FORTIFY_SOURCE calls in their place. */
static const char *const fortified_names[] = {
    "__memcpy_chk", "__memmove_chk", "__mempcpy_chk", "__memset_chk", "__explicit_bzero_chk",
    "__memset_explicit_chk", "__strcpy_chk", "__stpcpy_chk", "__strncpy_chk", "__stpncpy_chk", "__strcat_chk",
    "__strncat_chk", "__strlcpy_chk", "__strlcat_chk", "__wcscpy_chk", "__wcsncpy_chk", "__wcpcpy_chk",
    "__wcpncpy_chk", "__wcscat_chk", "__wcsncat_chk", "__wcslcpy_chk", "__wcslcat_chk", "__wmemcpy_chk",
    "__wmemmove_chk", "__wmempcpy_chk", "__wmemset_chk", NULL};

/* These only read the locale. They jump to functions that do the work. */
static const char *const number_names[] = {
    "atoi", "atol", "atoll", "atof", "strtol", "strtoul", "strtoll", "strtoull", "strtod", "strtof",
    "__isoc23_strtol", "__isoc23_strtoul", "__isoc23_strtoll", "__isoc23_strtoull", NULL};

/* These only call their caller's function. */
static const char *const search_names[] = {"bsearch", "lfind", "tfind", "twalk", "twalk_r", NULL};
/* clang-format on */

static struct esi_libc_set leaves;

void esi_leaves_start(void)
{
    if (leaves.count > 0)
        return;
    esi_libc_set_add(&leaves, names, false);
    esi_libc_set_add(&leaves, fortified_names, false);
    esi_libc_set_add_callees(&leaves);
    esi_libc_set_add(&leaves, search_names, true);
    esi_libc_set_add(&leaves, number_names, true);
}

bool esi_leaf_holds(uintptr_t pc)
{
    return esi_libc_set_holds(&leaves, pc);
}

bool esi_leaf_is(const struct esi_libc_call *call)
{
    if (esi_leaf_holds(call->imported))
        return true;
    for (int i = 0; i < call->count; i++) {
        if (!esi_leaf_holds(call->places[i]))
            return false;
    }
    return true;
}
