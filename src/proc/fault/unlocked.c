/* proc/fault/unlocked.c - lists the functions of libc that hold no lock while they follow their caller's
 * pointers. */
#include "proc/fault/unlocked.h"

#include <stddef.h>
#include "backtrace/module.h"
#include "base/shadow.h"

/* clang-format off */
/* Not in this list: the functions that lock a stream, or that would leak their buffer. proc/libc/stdio_checks.c
 * checks their arguments beforehand. */
static const char *const names[] = {
    /* Their stream is their own, and in no list. */
    "sprintf", "snprintf", "vsprintf", "vsnprintf", "swprintf", "vswprintf",
    "__sprintf_chk", "__snprintf_chk", "__vsprintf_chk", "__vsnprintf_chk", "__swprintf_chk", "__vswprintf_chk",
    "sscanf", "vsscanf", "swscanf", "vswscanf",
    "__isoc99_sscanf", "__isoc99_vsscanf", "__isoc99_swscanf", "__isoc99_vswscanf",
    "__isoc23_sscanf", "__isoc23_vsscanf", "__isoc23_swscanf", "__isoc23_vswscanf",
    /* Text. */
    "strdup", "strndup", "wcsdup", "strcoll", "strxfrm", "strverscmp", "strtold", "strtoimax", "strtoumax",
    "basename", "__xpg_basename", "dirname", "fnmatch", "getenv", "secure_getenv", "mbstowcs", "wcstombs",
    "inet_addr", "inet_aton", "inet_pton", "inet_ntop",
    /* They use the pointer before or after the lock of the time zone. */
    "strftime", "strptime", "mktime", "timegm", "asctime_r", "clock_gettime", "gettimeofday", "time",
    /* The only lock is in the object whose address is bad. */
    "pthread_mutex_lock", "pthread_mutex_trylock", "pthread_mutex_unlock", "readdir", "readdir64",
    "qsort", "qsort_r", NULL};

/* The others call these. A fault in the allocator shows a damaged heap, and an arena may be locked. strptime()
 * passes its caller's pointer to localtime_r(), which holds the lock of the time zone. */
static const char *const locking_names[] = {
    "localtime_r", "gmtime_r",
    "malloc", "calloc", "realloc", "reallocarray", "free", "memalign", "aligned_alloc", "posix_memalign", NULL};
/* clang-format on */

static struct esi_libc_set unlocked, locking;

void esi_unlocked_start(void)
{
    if (unlocked.count > 0)
        return;
    esi_libc_set_add(&locking, locking_names, true);
    esi_libc_set_add_branches(&locking);
    esi_libc_set_add(&unlocked, names, true);
}

bool esi_unlocked_is(const struct esi_libc_call *call)
{
    const struct esi_module *allocator = esi_module_of(esi_shadow.checks_start); /* of a guarded build */
    for (int i = 0; i < call->count; i++) {
        if (esi_libc_set_holds(&locking, call->places[i]) ||
            (allocator && esi_module_holds(allocator, call->places[i])))
            return false;
    }
    return esi_libc_set_holds(&unlocked, call->places[call->count - 1]) ||
           esi_libc_set_holds(&unlocked, call->imported);
}
