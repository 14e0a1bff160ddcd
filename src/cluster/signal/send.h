/* cluster/signal/send.h - sends to another node without back-pressure. */
#ifndef CLUSTER_SIGNAL_SEND_H
#define CLUSTER_SIGNAL_SEND_H

#include <engset/send.h>

/* As es_send(), but does not wait for a busy connection. The caller limits how much it sends. Process only. */
es_err esi_remote_send_exempt(es_name to, es_term message);

#endif
