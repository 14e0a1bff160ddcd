/* cluster/signal/deliver.h - links, monitors and exit signals of another node's processes to local ones.
 *
 * `conn` is the connection process, `from` the other node's process, and `to` the id of the local one. Each
 * function returns ES_ENOMEM if the signal was lost: then the connection must end. Process only. */
#ifndef CLUSTER_SIGNAL_DELIVER_H
#define CLUSTER_SIGNAL_DELIVER_H

#include <engset/term.h>

ES_CHECKED es_err esi_deliver_link(es_pid conn, es_pid from, uint64_t to);
ES_CHECKED es_err esi_deliver_unlink(es_pid from, uint64_t to, uint64_t id);
ES_CHECKED es_err esi_deliver_unlink_ack(es_pid conn, es_pid from, uint64_t to, uint64_t id);

/* `from`, which is linked to `to`, has ended; or it calls es_send_exit(). */
ES_CHECKED es_err esi_deliver_exit(es_pid conn, es_pid from, uint64_t to, es_term reason);
ES_CHECKED es_err esi_deliver_exit_sent(es_pid from, uint64_t to, es_term reason);

/* The same through an alias of a local process. `has_priority`: if that process traps exits, the message
 * comes before those that wait. */
ES_CHECKED es_err esi_deliver_exit_to_alias(es_pid from, es_ref to, es_term reason, bool has_priority);

/* `object` is a pid of this node, also of an earlier incarnation, or a name; `there` is the other node's
 * reference. */
ES_CHECKED es_err esi_deliver_monitor(es_pid conn, es_pid from, es_term object, es_ref there);

#endif
