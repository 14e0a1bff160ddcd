/* platform/signal_set.c - takes pending signals out of the kernel. */
#include "platform/signal_set.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/signalfd.h>
#include "platform/bare.h"

static esi_signal_set signals_read_pending(void)
{
    static const char key[] = "\nSigPnd:";
    char text[2048];
    const long fd = syscall(SYS_openat, AT_FDCWD, "/proc/thread-self/status", O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return UINT64_MAX;
    const long length = syscall(SYS_read, fd, text, sizeof text - 1);
    (void)ESI_BARE_CLOSE(fd); /* it was only read */
    text[length > 0 ? length : 0] = '\0';
    const char *line = strstr(text, key);
    return line && strchr(line + 1, '\n') ? strtoull(line + strlen(key), NULL, 16) : UINT64_MAX;
}

esi_signal_set esi_signals_pending(void)
{
    const int saved_errno = errno;
    const esi_signal_set pending = signals_read_pending();
    errno = saved_errno;
    return pending;
}

/* A program's seccomp filter may allow neither rt_sigpending nor rt_sigtimedwait, and signalfd4 only if it starts child
 * programs. Direct calls are no cancellation points, and are not redirected. */
int esi_signals_discard(esi_signal_set signals)
{
    if (!(esi_signals_pending() & signals))
        return 0;
    const int saved_errno = errno;
    const long fd = syscall(SYS_signalfd4, -1, &signals, sizeof signals, SFD_CLOEXEC | SFD_NONBLOCK);
    int count = -1;
    if (fd >= 0) {
        struct signalfd_siginfo info;
        for (count = 0; syscall(SYS_read, fd, &info, sizeof info) > 0;)
            count++;
        (void)ESI_BARE_CLOSE(fd); /* it is closed whatever the call says */
    }
    errno = saved_errno;
    return count;
}
