/* keepalive.c - sets the keepalive probes of a TCP socket. */
#include "port/keepalive.h"

#include <engset/base.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include "platform/os.h"

enum { DEFAULT_MS = 60000, PROBES = 3 };

int esi_keepalive_set(int fd, int64_t keepalive_ms)
{
    if (keepalive_ms == ES_INFINITY)
        return 0;
    const int idle_s = (int)(((keepalive_ms ?: DEFAULT_MS) - 1) / 1000 + 1);
    const struct {
        int level, name, value;
    } all[] = {
        {IPPROTO_TCP, TCP_KEEPIDLE, idle_s},
        {IPPROTO_TCP, TCP_KEEPINTVL, (idle_s + PROBES - 1) / PROBES},
        {IPPROTO_TCP, TCP_KEEPCNT, PROBES},
        {SOL_SOCKET, SO_KEEPALIVE, 1},
    };
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        if (esi_os_setsockopt(fd, all[i].level, all[i].name, &all[i].value, sizeof all[i].value) != 0)
            return errno;
    return 0;
}
