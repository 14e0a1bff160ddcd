/* cluster/signal/peer_capabilities.h - replaces or drops the signals that the peer does not support.
 *
 * Such a node is one of erl_interface, or of another library. All functions: the connection process. */
#ifndef CLUSTER_SIGNAL_PEER_CAPABILITIES_H
#define CLUSTER_SIGNAL_PEER_CAPABILITIES_H

#include "cluster/conn/encode.h"

/* Returns the capability flags that matter here and are missing in `flags`, those of the connection. */
uint64_t esi_peer_capabilities_lacks(uint64_t flags);

/* Returns false if the peer supports `control`. Otherwise does what Erlang does instead: a monitor watches
 * only the connection, an unlink has the old form, a spawn request gets `notsup`, and a message to an alias
 * is dropped. */
bool esi_peer_capabilities_replace(uint64_t lacks, es_term control, struct esi_outgoing *out);

#endif
