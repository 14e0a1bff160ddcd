/* cluster/conn/linger.h - the end of a connection without TLS, when this node leaves its cluster.
 *
 * After close(2) the kernel discards what it has not delivered if the peer sends anything, or if the node's
 * container ends. */
#ifndef CLUSTER_CONN_LINGER_H
#define CLUSTER_CONN_LINGER_H

/* Waits until the peer has acknowledged all that was written to `fd`, or has closed its end, for at most the
 * tick time. Call from: the connection process, after its last write. */
void esi_connection_linger(int fd);

#endif
