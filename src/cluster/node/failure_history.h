/* cluster/node/failure_history.h - keeps why the connection to a peer last failed, for the peers that failed
 * last. Names are text, since a peer that has not proved the cookie gets no atom. Any thread. */
#ifndef CLUSTER_NODE_FAILURE_HISTORY_H
#define CLUSTER_NODE_FAILURE_HISTORY_H

#include "cluster/conn/handshake.h"

enum { ESI_FAILURES_KEPT = 64 };

struct esi_peer_failure {
    char name[ESI_NODE_NAME_MAX + 1]; /* "": callers that gave no name */
    char reason[256];
    int64_t at_ns;
    bool is_logged; /* as the failure of an attempt to connect */
};

void esi_failure_history_add(const char *name, const char *reason);

/* Adds the failure of this node's attempt to connect. Returns whether to log it: false if it repeats the last. */
bool esi_failure_history_add_attempt(const char *name, const char *reason);

/* The next failed attempt is to be logged, whatever its reason. */
void esi_failure_history_log_next(const char *name);

/* Copies the failures, and returns their number. */
size_t esi_failure_history_read(struct esi_peer_failure out[ESI_FAILURES_KEPT]);

#endif
