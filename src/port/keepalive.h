/* port/keepalive.h - makes the system notice a TCP peer that has vanished. */
#ifndef PORT_KEEPALIVE_H
#define PORT_KEEPALIVE_H

#include <stdint.h>

/* Sets the probes of a TCP socket. `keepalive_ms` is as in es_listen_options, and the connections of a listener
 * inherit it. Returns 0 or errno. Any thread. */
int esi_keepalive_set(int fd, int64_t keepalive_ms);

#endif
