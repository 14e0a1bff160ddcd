/* cluster/store/identity.h - the id of the store that a service has found first: es_store_check_id(). */
#ifndef CLUSTER_STORE_IDENTITY_H
#define CLUSTER_STORE_IDENTITY_H

#include <engset/store.h>

/* A writer's view of it. */
struct esi_store_identity {
    es_atom service;
    const char *address;  /* that the writer gives to open */
    _Atomic(int64_t) *id; /* shared by the writers; 0: none has found a store. It is set once */
    /* The caller sets this before each open. Another writer may create the store while this one finds it empty. */
    bool may_create;
};

/* Makes es_store_check_id() use `identity` in the calling process, for as long as that lives. */
void esi_store_identity_use(struct esi_store_identity *identity);

#endif
