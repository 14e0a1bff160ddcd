/* fd_limit.c - raises the soft limit of descriptors while the node runs: fd_limit.h. */
#include "port/fd_limit.h"

#include <fcntl.h>
#include <stdatomic.h>
#include <sys/param.h>
#include <sys/select.h>
#include "platform/os.h"
#include "port/descriptor.h"
#include "proc/node/hooks.h"

/* The soft limit before and after the raise. `raised` is written last (seq_cst); 0: the node has not raised it. */
static _Atomic(rlim_t) original, raised;

/* It stays one below the hard limit. A program that wants the hard limit for its children sets exactly that, and its
 * choice must not look like ours. */
static void fd_limit_raise(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return;
    const rlim_t maximum = MIN(limit.rlim_max, (rlim_t)ESI_DESCRIPTORS_MAX);
    if (limit.rlim_cur + 1 >= maximum)
        return;
    original = limit.rlim_cur;
    limit.rlim_cur = maximum - 1;
    if (setrlimit(RLIMIT_NOFILE, &limit) == 0) /* a system call filter may forbid it */
        raised = limit.rlim_cur;
}

struct rlimit esi_fd_limit_original(void)
{
    struct rlimit limit = {0, 0};
    (void)getrlimit(RLIMIT_NOFILE, &limit); /* it cannot fail for this resource */
    if (raised != 0 && limit.rlim_cur == raised)
        limit.rlim_cur = original;
    return limit;
}

void esi_fd_limit_restore(void)
{
    if (raised == 0)
        return;
    const struct rlimit limit = esi_fd_limit_original();
    if (setrlimit(RLIMIT_NOFILE, &limit) == 0)
        raised = 0;
}

/* Connections get at most half of the low numbers, so a program with few of them pays nothing. */
int esi_fd_spare_low_number(int fd)
{
    if (fd < FD_SETSIZE / 2 || fd >= FD_SETSIZE || esi_platform_is_sim())
        return fd;
    const int high = fcntl(fd, F_DUPFD_CLOEXEC, FD_SETSIZE);
    if (high < 0) /* the limit leaves no high number */
        return fd;
    esi_os_close(fd);
    return high;
}

static struct esi_node_hooks hooks = {.started = fd_limit_raise, .after_threads = esi_fd_limit_restore};

__attribute__((constructor(150))) static void fd_limit_register(void)
{
    esi_node_hooks_add(&hooks);
}
