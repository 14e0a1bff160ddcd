/* cluster/signal/old_peer.h - what becomes of a signal that the other node has not offered to read in the handshake.
 *
 * Such a node is one of erl_interface, or of another library. All functions: the connection process. */
#ifndef CLUSTER_SIGNAL_OLD_PEER_H
#define CLUSTER_SIGNAL_OLD_PEER_H

#include "cluster/conn/encode.h"

/* Returns the abilities that matter here and are missing in `flags`, those of the connection. */
uint64_t esi_older_lacks(uint64_t flags);

/* Does the other node lack the ability for `control`? Then this function does what Erlang does in its place:
 * a monitor watches only the connection, an unlink has the old form, a spawn request gets `notsup`, and a
 * message to an alias is dropped. */
bool esi_older_replace(uint64_t lacks, es_term control, struct esi_outgoing *out);

#endif
