/* port/fd_limit.h - the node's soft limit of descriptors.
 *
 * The usual soft limit is 1,024 only because select() cannot take a higher number. A node needs more, so it raises the
 * limit when it starts, as Go does, and restores it when it stops. Code that uses select() is protected in two ways:
 * child programs get the original limit, and connections leave low numbers free. Any thread. */
#ifndef PORT_FD_LIMIT_H
#define PORT_FD_LIMIT_H

#include <sys/resource.h>

/* Returns the limit without the node's change. If another has changed it since, that is the present one. */
struct rlimit esi_fd_limit_original(void);

/* Sets that limit. */
void esi_fd_limit_restore(void);

/* Returns `fd`, a new connection or served file, or a duplicate that replaces it and has a number that select() cannot
 * use. Call in the runtime. */
int esi_fd_spare_low_number(int fd);

#endif
