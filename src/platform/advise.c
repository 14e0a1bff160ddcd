/* platform/advise.c - calls madvise(2) for many ranges in one system call. */
#include "platform/advise.h"

#include <errno.h>
#include <stdatomic.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "platform/valgrind.h"

#ifndef SYS_process_madvise
#define SYS_process_madvise 440
#endif
#ifndef PIDFD_SELF
#define PIDFD_SELF (-10000)
#endif

static atomic_bool is_unavailable; /* relaxed: it only saves system calls */

bool esi_advise_may_work(void)
{
    return !atomic_load_explicit(&is_unavailable, memory_order_relaxed);
}

bool esi_advise_ranges(const struct iovec *ranges, size_t count, int advice)
{
    if (!esi_advise_may_work())
        return false;
    const int before = errno;
    /* A filter may kill for a call that it does not list, and a program may install one at any time. */
    const bool may_try = !esi_valgrind_is_running() && prctl(PR_GET_SECCOMP, 0, 0, 0, 0) == 0;
    long bytes = may_try ? syscall(SYS_process_madvise, PIDFD_SELF, ranges, count, advice, 0) : -1;
    if (!may_try || (bytes < 0 && (errno == ENOSYS || errno == EBADF)))
        atomic_store_explicit(&is_unavailable, true, memory_order_relaxed);
    errno = before;
    for (size_t i = 0; i < count; i++)
        bytes -= (long)ranges[i].iov_len;
    return bytes == 0;
}
