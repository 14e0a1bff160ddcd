/* port/terminal.h - makes a terminal, such as a serial line, read and write as a stream socket does. Call in
 * the runtime. */
#ifndef PORT_TERMINAL_H
#define PORT_TERMINAL_H

#include <stdbool.h>
#include <sys/uio.h>

/* Is the character device `fd` a terminal? Unlike isatty(3), this is true after a hang-up too. */
bool esi_is_terminal(int fd);

/* As recv(2) with MSG_DONTWAIT. 0: the terminal has hung up, or its user has typed the end-of-file
 * character. */
ssize_t esi_terminal_read(int fd, void *buffer, size_t size);

/* As sendmsg(2) with MSG_DONTWAIT. Fails with EPIPE if the terminal has hung up. */
ssize_t esi_terminal_write(int fd, const struct iovec *pieces, int count);

#endif
