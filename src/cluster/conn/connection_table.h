/* cluster/conn/connection_table.h - maps each node to its connection process.
 *
 * A node has at most one connection process. It exists from the first attempt to connect until the connection
 * is lost; signals wait in its mailbox until the connection is up. All functions: any thread. */
#ifndef CLUSTER_CONN_CONNECTION_TABLE_H
#define CLUSTER_CONN_CONNECTION_TABLE_H

#include <engset/term.h>

/* Returns the pid of the connection process to `node`; ES_NO_PID: none. In the OS process of an isolated
 * child this is the connection process to the node that started it, for all nodes. */
es_pid esi_conn_table_find(es_atom node);

/* Registers `conn` for `node`, unless another process is registered. Returns the registered process;
 * ES_NO_PID: no memory. */
es_pid esi_conn_table_claim(es_atom node, es_pid conn);

/* Marks the node as connected. `is_visible`: neither node is hidden. */
void esi_conn_table_up(es_atom node, es_pid conn, bool is_visible);
bool esi_conn_table_is_up(es_atom node);

/* Marks the connection of `conn` as lost, before its links and monitors are notified. From then on the node has no
 * connection process, so a process that has been notified can make a new one. */
void esi_conn_table_lose(es_pid conn);

/* Returns a process whose connection to `node` is lost, and that has not ended yet; ES_NO_PID: none. */
es_pid esi_conn_table_find_lost(es_atom node);

/* The capability flags that both nodes have sent in the handshake (handshake.h); 0: there is no
 * connection. */
void esi_conn_table_set_flags(es_atom node, uint64_t flags);
uint64_t esi_conn_table_flags(es_atom node);

/* How far a connection process has come. Only arbiter.c changes the phase. */
enum esi_conn_phase {
    ESI_CONN_WAITING,       /* it has not begun to connect */
    ESI_CONN_DIALING,       /* it has no socket yet */
    ESI_CONN_GREETING,      /* it has a socket, but the peer cannot finish its handshake yet */
    ESI_CONN_PROVING,       /* it sends its proof, and waits for the acknowledgement */
    ESI_CONN_AUTHENTICATED, /* it has a socket of either direction, or is about to get one */
    ESI_CONN_FAILED,
};

struct esi_conn_attempt {
    es_pid conn;
    enum esi_conn_phase phase;
    uint64_t serial; /* of its handshake; 0: none yet */
};

/* Returns the attempt of the connection process to `node`; all zero: there is none. */
struct esi_conn_attempt esi_conn_table_attempt(es_atom node);
void esi_conn_table_set_attempt(struct esi_conn_attempt attempt);

/* Marks the connection as failed: a link or monitor signal was lost for lack of memory, or too many signals
 * are queued. The connection process polls esi_conn_table_has_failed() and closes the connection, which
 * notifies both nodes. */
void esi_conn_table_fail(uint64_t conn);
bool esi_conn_table_has_failed(uint64_t conn);

/* Returns the node of the connection process `conn`; w 0: it has none. */
es_atom esi_conn_table_node(uint64_t conn);

/* Adds `bytes` to the total size of the long messages that are queued for `conn`, and returns the total. It
 * may be negative for a moment, since a message may be written before it is counted. */
int64_t esi_conn_table_add_bytes(uint64_t conn, int64_t bytes);

/* Counts bytes that were read from and written to the connection of `conn`. */
void esi_conn_table_add_traffic(uint64_t conn, int64_t in_bytes, int64_t out_bytes);

/* What the urgent connections (urgent_reader.h) need to know of a node; all zero: it has no entry. */
struct esi_conn_urgent {
    es_pid sender; /* ES_NO_PID: none runs */
    bool is_up;    /* the sender takes messages */
    es_pid conn;   /* this and the rest are of the main connection */
    uint64_t flags;
    int64_t in_bytes, out_bytes;
};
struct esi_conn_urgent esi_conn_table_urgent(es_atom node);

/* Registers `sender` beside `conn`. False: another sender runs, or `conn` has no entry. */
bool esi_conn_table_set_urgent(es_pid conn, es_pid sender, bool is_up);

struct esi_conn_snapshot {
    es_atom node;
    es_pid conn;
    bool is_up, is_visible;
    int64_t up_ns, in_bytes, out_bytes, queued_bytes;
};

/* Copies at most `max` connections to nodes of the cluster, also those that are not up yet. Returns the number
 * of copies. */
size_t esi_conn_table_read(struct esi_conn_snapshot *out, size_t max);

/* Removes the entry of `conn`. The next signal to the node makes a new connection. */
void esi_conn_table_drop(es_atom node, es_pid conn);

/* Returns any connection process to a node of the cluster, and writes that node to `*node`; ES_NO_PID: there
 * is none. */
es_pid esi_conn_table_any(es_atom *node);

/* Removes all entries, when the node has stopped. Other threads may still read the table. */
void esi_conn_table_clear(void);

/* Writes at most `max` connected nodes, the visible or the hidden ones, to `nodes`, and their connection
 * processes to `conns`, which may be NULL. Returns the number of all such nodes. */
size_t esi_conn_table_list(bool is_visible, es_atom *nodes, es_pid *conns, size_t max);

#endif
