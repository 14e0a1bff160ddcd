/* platform/loopback.c - reads the flags of the interface `lo`.
 *
 * An attempt to connect would not tell: while `lo` is down, a packet for 127.0.0.1 takes the default
 * route. */
#include "platform/loopback.h"

#include <net/if.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>
#include "platform/platform.h"

bool esi_loopback_is_down(void)
{
    struct ifreq request = {.ifr_name = "lo"};
    if (esi_platform_is_sim())
        return false;
    const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    const bool is_known = ioctl(fd, SIOCGIFFLAGS, &request) == 0;
    close(fd);
    return is_known && !(request.ifr_flags & IFF_UP);
}
