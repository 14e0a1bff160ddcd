/* cluster/store/choose.h - finds the store that a service names, and loads its library. */
#ifndef CLUSTER_STORE_CHOOSE_H
#define CLUSTER_STORE_CHOOSE_H

#include <engset/store.h>

enum {
    ESI_STORE_ADDRESS_BYTES = 4096,
    ESI_STORE_STACK_BYTES = 1 << 20,
    ESI_STORE_TEXT_BYTES = 256,
    ESI_STORE_TIMEOUT_MS = 4000,
    ESI_STORE_CONNECTIONS_MAX = 8,
    ESI_ELASTIC_NODES = -1, /* as a number of nodes: any */
};

/* The store of a simulated world; the module simulate sets it. */
extern const es_store *esi_simulated_store;

/* Writes the store of the service `name`, and the address for its open(). `own_store` and `database` may be
 * NULL. ES_EINVAL, ES_ENOMEM. The detail never quotes `database`. Process only. */
ES_CHECKED es_err esi_store_choose(es_atom name, const es_store *own_store, const char *database,
                                   int node_count, char address[ESI_STORE_ADDRESS_BYTES],
                                   const es_store **out);

/* Writes the cause of `error`, which a call of a store has just returned. */
void esi_store_cause(es_err error, char cause[ESI_STORE_TEXT_BYTES]);

/* Is each function there, and the number of connections valid? */
bool esi_store_is_complete(const es_store *store);

#endif
