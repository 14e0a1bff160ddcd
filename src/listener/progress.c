/* progress.c - measures for how long a client has taken no output. */
#include "listener/progress.h"

#include <engset/listener.h>
#include <sys/ioctl.h>
#include "base/assert.h"
#include "platform/os.h"

enum { NS_PER_MS = 1000000, CHECKS_A_TIMEOUT = 8, INTERVAL_MAX_MS = 1000 };

int64_t esi_progress_undelivered(int fd)
{
    int bytes = 0;
    if (esi_platform_is_sim())
        return 0;
    return ioctl(fd, TIOCOUTQ, &bytes) == 0 ? bytes : 0;
}

int64_t esi_progress_delivered(const struct esi_progress *p, int fd)
{
    return p->written_bytes - esi_progress_undelivered(fd);
}

int64_t esi_progress_stalled_ms(struct esi_progress *p, int fd)
{
    const int64_t now_ns = es_now_ns();
    const int64_t delivered = esi_progress_delivered(p, fd);
    if (!p->is_checked || delivered != p->delivered_bytes)
        p->since_ns = now_ns;
    p->delivered_bytes = delivered;
    p->is_checked = true;
    return (now_ns - p->since_ns) / NS_PER_MS;
}

int64_t esi_progress_interval_ms(int64_t timeout_ms)
{
    esi_assert(timeout_ms > 0);
    const int64_t interval_ms = 1 + timeout_ms / CHECKS_A_TIMEOUT;
    return interval_ms < INTERVAL_MAX_MS ? interval_ms : INTERVAL_MAX_MS;
}

static void progress_set_abort(int fd, bool is_on)
{
    const struct linger option = {.l_onoff = is_on, .l_linger = 0};
    (void)esi_os_setsockopt(fd, SOL_SOCKET, SO_LINGER, &option,
                            sizeof option); /* then the close is a plain one */
}

void esi_progress_abort(int fd)
{
    progress_set_abort(fd, true);
}

void esi_progress_revoke_abort(int fd)
{
    progress_set_abort(fd, false);
}
