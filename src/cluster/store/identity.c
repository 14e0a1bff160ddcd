/* identity.c - refuses a database that is empty, or another one than that with which the service has started. Its
 * missing rows would look like new entities. */
#include "cluster/store/identity.h"

#include <engset/logger.h>
#include <engset/memory.h>
#include <stdatomic.h>

static const char identity_key;

void esi_store_identity_use(struct esi_store_identity *identity)
{
    if (es_set_specific(&identity_key, identity) != ES_OK)
        es_exit(es_am_system_limit);
}

es_err es_store_check_id(const char *address, int64_t id, const char *location)
{
    struct esi_store_identity *identity = es_get_specific(&identity_key);
    int64_t known = 0;
    if (!identity || address != identity->address || (!id && identity->may_create))
        return ES_OK;
    if (id && atomic_compare_exchange_strong(identity->id, &known, id)) {
        es_log(ES_LOG_NOTICE, "service %s: its rows are in %s", es_atom_text(identity->service), location);
        known = id;
    }
    if (!id || id != known)
        return es_fail(ES_ENOTFOUND,
                       "%.130s is %s: restore the store that the service has used, or restart the node to "
                       "accept this one",
                       location, id ? "another store" : "empty or gone");
    identity->may_create = false;
    return ES_OK;
}
