/* proc/fault/fortify.c - recognises the SIGABRT by which a check of _FORTIFY_SOURCE refuses a call.
 *
 * Two things are read from the callers of abort(). One of them must be a check, because the allocator and
 * the stack protector also abort. The outermost must be known to hold no lock, because a libc that was itself
 * built with _FORTIFY_SOURCE has checks everywhere. */
#include "proc/fault/fortify.h"

#include <stddef.h>
#include "proc/fault/leaf.h"

/* These abort only when their check fails. Functions in assembly, such as __memcpy_chk, jump to
 * __chk_fail(). */
static const char *const check_names[] = {"__chk_fail", "__fdelt_chk",  "__open_2", "__open64_2",
                                          "__openat_2", "__openat64_2", NULL};

/* These hold no lock when they call __chk_fail(), nor do the leaf functions. __fread_chk checks before it
 * locks its stream. Not in this list: __fgets_chk, __fgetws_chk and __gets_chk, which check with the stream
 * locked; the printf functions that write to a stream. */
static const char *const unlocked_names[] = {
    "__sprintf_chk",   "__snprintf_chk",  "__vsnprintf_chk",      "__swprintf_chk",
    "__vswprintf_chk", "__fread_chk",     "__fread_unlocked_chk", "__read_chk",
    "__pread_chk",     "__pread64_chk",   "__recv_chk",           "__recvfrom_chk",
    "__poll_chk",      "__ppoll_chk",     "__readlink_chk",       "__readlinkat_chk",
    "__getcwd_chk",    "__realpath_chk",  "__confstr_chk",        "__gethostname_chk",
    "__getgroups_chk", "__ttyname_r_chk", "__ptsname_r_chk",      "__getlogin_r_chk",
    "__inet_ntop_chk", "__inet_pton_chk", "__mbstowcs_chk",       "__mbsrtowcs_chk",
    "__wcstombs_chk",  "__wcsrtombs_chk", "__mbsnrtowcs_chk",     "__wcsnrtombs_chk",
    "__wctomb_chk",    "__wcrtomb_chk",   "__getdomainname_chk",  NULL};

static struct esi_libc_set checks, unlocked;

void esi_fortify_start(void)
{
    if (checks.count > 0)
        return;
    esi_libc_set_add(&checks, check_names, false);
    esi_libc_set_add(&unlocked, unlocked_names, false);
    esi_libc_set_add(&unlocked, (const char *const[]){"__vsprintf_chk", NULL}, true);
}

bool esi_fortify_has_refused(const struct esi_libc_call *call)
{
    uintptr_t called = call->places[call->count - 1];
    bool has_check = false;
    for (int i = 0; i < call->count; i++)
        has_check |= esi_libc_set_holds(&checks, call->places[i]);
    return has_check && (esi_libc_set_holds(&checks, called) || esi_libc_set_holds(&unlocked, called) ||
                         esi_leaf_holds(called));
}
