/* platform/signal_set.c - takes pending signals out of the kernel. */
#include "platform/signal_set.h"

#include <errno.h>
#include <sys/signalfd.h>

/* The seccomp filters of programs allow signalfd4, but not rt_sigtimedwait. Direct calls are no cancellation
 * points, and are not redirected. */
int esi_signals_discard(esi_signal_set signals)
{
    const int saved_errno = errno;
    const long fd = syscall(SYS_signalfd4, -1, &signals, sizeof signals, SFD_CLOEXEC | SFD_NONBLOCK);
    int count = -1;
    if (fd >= 0) {
        struct signalfd_siginfo info;
        for (count = 0; syscall(SYS_read, fd, &info, sizeof info) > 0;)
            count++;
        (void)syscall(SYS_close, fd); /* it is closed whatever the call says */
    }
    errno = saved_errno;
    return count;
}
