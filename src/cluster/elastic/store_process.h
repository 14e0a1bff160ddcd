/* cluster/elastic/store_process.h - the process that loads and swaps the rows of a service's members. It has
 * a connection of its own, to the service NAME/members, so no write of an entity delays a renewal.
 *
 * It answers each request of rules/member.h with {members_store, Pid, Result}:
 *   {loaded, Timeline, [{Row, Version, Bytes}]}   the map first, and the rows of applications last
 *   {swapped, Fence}
 *   {refused, IsFenced}                           the swap was not made
 *   {failed, Text}                                the connection is closed, and the next load opens one
 *   {invalid, Text}                               the store rejects the service
 *
 * Call from: the service's process. */
#ifndef CLUSTER_ELASTIC_STORE_PROCESS_H
#define CLUSTER_ELASTIC_STORE_PROCESS_H

#include <engset/store.h>
#include "cluster/elastic/rules/member.h"
#include "cluster/service/config.h"

ES_ATOM(esi_members_store, "members_store");

/* Chooses the store, as esi_store_choose() does, and starts the process, which is linked to the caller and
 * ends with it. Does not wait for the store. Errors have a detail. */
ES_CHECKED es_err esi_store_process_start(const struct esi_service_config *config, const es_store *own_store,
                                          const char *database, es_pid *out);

/* What a load does besides. */
struct esi_application_request {
    int own_seat; /* its application's row is to have `bytes`; ESI_NO_SEAT: nothing is written */
    size_t size;
    uint8_t bytes[ESI_MEMBER_ROW_BYTES_MAX];
    uint8_t seats[ESI_SEATS / 8]; /* the rows of their applications are loaded afterwards */
};

void esi_store_process_load(es_pid process, const struct esi_member_request *request,
                            const struct esi_application_request *applications);
void esi_store_process_swap(es_pid process, const struct esi_member_request *request);

/* After an upgrade: the old version's store closes its connection, and `own_store`, which may be NULL, opens
 * the next. */
void esi_store_process_renew(es_pid process, const es_store *own_store);

#endif
