/* cluster/conn/reader.h - the process that reads what another node writes. */
#ifndef CLUSTER_CONN_READER_H
#define CLUSTER_CONN_READER_H

#include <engset/term.h>

/* The function of that process. `about` is {Fd, Node, Creation, Conn, Flags, Names}; the process is linked to
 * the connection process, and ends with {connection, Reason} when the connection is lost. Names is `none`, or
 * {Node, Here, There} on the connection to an isolated child: see struct esi_alias. */
void esi_read_frames(es_term about);

/* Ends the process that reads, and waits until it has ended. The connection process calls this before it
 * breaks the remote links, so that no signal follows their `noconnection`. Process only. */
void esi_read_end(es_pid reader);

#endif
