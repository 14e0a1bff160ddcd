/* socket.c - creates a socket for an address. */
#include "port/socket.h"

#include <errno.h>
#include <netinet/in.h>
#include <string.h>
#include "platform/os.h"

static int socket_open_socket(const es_address *address, int type)
{
    return esi_os_socket(address->storage.ss_family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
}

/* Changes "[::]" to "0.0.0.0". False: it is another address. */
static bool make_any_4(es_address *address)
{
    struct sockaddr_in6 six;
    memcpy(&six, &address->storage, sizeof six);
    if (six.sin6_family != AF_INET6 || !IN6_IS_ADDR_UNSPECIFIED(&six.sin6_addr))
        return false;
    struct sockaddr_in four = {.sin_family = AF_INET, .sin_port = six.sin6_port};
    *address = (es_address){.length = sizeof four};
    memcpy(&address->storage, &four, sizeof four);
    return true;
}

int esi_socket_new(es_address *address, int type, bool only_v6)
{
    int fd = socket_open_socket(address, type), only = only_v6;
    if (fd < 0 && *es_errno() == EAFNOSUPPORT && !only_v6 && make_any_4(address))
        fd = socket_open_socket(address, type);
    if (fd < 0 || address->storage.ss_family != AF_INET6 ||
        esi_os_setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &only, sizeof only) == 0)
        return fd;
    int code = *es_errno();
    esi_os_close(fd);
    *es_errno() = code;
    return -1;
}
