/* descriptor.c - gives a server its socket. This is a file of its own, so that a static link has it only if the
 * program calls it: raw_access.c. */
#include "listener/transfer.h"

int es_connection_fd(void)
{
    return esi_connection_self()->descriptor->fd;
}
