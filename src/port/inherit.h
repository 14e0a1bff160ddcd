/* port/inherit.h - descriptors that two OS processes share. Call in the runtime. */
#ifndef PORT_INHERIT_H
#define PORT_INHERIT_H

#include "port/fd.h"

/* Returns a duplicate of `fd` that `self` owns. A listener, a connection or a pipe that does not block works as
 * if this module had opened it, but closing it removes no path. ES_EOS, ES_ENOMEM, ES_ELIMIT. */
int64_t esi_inherit_duplicate(struct esi_process *self, int fd, const char *call);

/* Is `fd` a listener or a datagram socket? Its address is in use while any OS process has it. */
bool esi_inherit_holds_address(int fd);

/* If `fd` is a Unix listener, closing it no longer removes its path. */
void esi_inherit_keep_path(int fd);

#endif
