/* port/adopt.h - finds out what a descriptor is that the program has made itself, and fills in its record.
 *
 * If a process owns the descriptor, the record holds until it is closed. Otherwise a close may go unnoticed, so each
 * call adopts the descriptor again. Call from: the process itself, in the runtime. */
#ifndef PORT_ADOPT_H
#define PORT_ADOPT_H

#include "port/descriptor.h"

/* Returns the record of `fd`, a stream socket, a pipe or a terminal. The error text names `call`. ES_EINVAL:
 * it is something else. ES_ECLOSED: it is not open. ES_ELIMIT, ES_ENOMEM. */
ES_CHECKED es_err esi_adopt_stream(struct esi_process *self, const char *call, int fd,
                                   struct esi_descriptor **out);

/* The same for a listener. ES_EINVAL also if it is not open. */
ES_CHECKED es_err esi_adopt_listener(struct esi_process *self, int fd, struct esi_descriptor **out);

/* Is `fd` a real stream socket that listens? Any thread. */
bool esi_is_listening(int fd);

#endif
