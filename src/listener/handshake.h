/* listener/handshake.h - what a connection does before its server starts: the PROXY header, and TLS. */
#ifndef LISTENER_HANDSHAKE_H
#define LISTENER_HANDSHAKE_H

#include "listener/transfer.h"

/* Sets `proxy` and `tls` as the options ask. After an error it logs the cause, and ends the process with
 * {shutdown, handshake}. The process is no behaviour yet, so no upgrade waits for the client. A client
 * that closes before the first byte of the header or of TLS is a health check, and is not logged. */
void esi_connection_handshake(struct esi_connection *c, const struct esi_connection_options *o);

#endif
