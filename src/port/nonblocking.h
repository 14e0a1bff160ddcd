/* port/nonblocking.h - system calls that must not block, on a descriptor of the program that may.
 *
 * The program's own calls rely on O_NONBLOCK, and so may other OS processes. But accept(2) has no flag against
 * blocking, and that of preadv2(2) works only on the pipes of Linux 6.4 and later. poll(2) alone would not do: another
 * thread may take what it has found. So the descriptor gets O_NONBLOCK when it is ready, for one call. Call in the
 * runtime. */
#ifndef PORT_NONBLOCKING_H
#define PORT_NONBLOCKING_H

#include <stdbool.h>
#include <sys/uio.h>

/* Calls on `fd` do not block until esi_nonblocking_end(), which gets the result. -1 and errno: make no call; with
 * EAGAIN `fd` is not ready for `events` of poll(2). A lock is held in between; a descriptor's may be held before. */
int esi_nonblocking_begin(int fd, short events);

/* Keeps errno. */
void esi_nonblocking_end(int fd, int flags);

/* As writev(2) or readv(2) on a pipe with O_NONBLOCK. */
ssize_t esi_nonblocking_transfer(int fd, bool is_write, const struct iovec *pieces, int count);

#endif
