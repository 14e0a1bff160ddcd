/* linger.c - keeps a connection open until the peer's kernel has its last bytes. */
#include "cluster/conn/linger.h"

#include <engset/node.h>
#include <engset/port.h>
#include <engset/receive.h>
#include <linux/sock_diag.h>
#include <sys/socket.h>
#include "cluster/node/identity.h"
#include "platform/os.h"

static bool socket_has_unacknowledged(int fd)
{
    uint32_t memory[SK_MEMINFO_VARS] = {0};
    if (esi_os_getsockopt(fd, SOL_SOCKET, SO_MEMINFO, memory, &(socklen_t){sizeof memory}) != 0)
        return false;
    return memory[SK_MEMINFO_WMEM_QUEUED] > 0;
}

/* No event reports the last acknowledgement. But most peers close their end first, which ends the
 * reader. */
void esi_connection_linger(int fd)
{
    enum { POLL_MS = 2 };
    if (!socket_has_unacknowledged(fd) || es_shutdown(fd, SHUT_WR) != ES_OK)
        return;
    const int64_t deadline_ns = es_deadline_in_ms(esi_tick_ms());
    while (socket_has_unacknowledged(fd) && es_now_ns() < deadline_ns)
        es_receive {
            es_case(ES_TUPLE(es_am_EXIT, ES_ANY, ES_ANY))
                return;
            es_after(POLL_MS) {
            }
        }
}
