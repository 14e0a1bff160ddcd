/* cluster/elastic/store_process.h - the process that loads and swaps the rows of a service's members. It has
 * a connection of its own, to the service NAME/members, so no write of an entity delays a renewal.
 *
 * It answers each request of rules/member.h with {members_store, Pid, Result}:
 *   {loaded, Timeline, [{Row, Version, Bytes}]}   the map first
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

void esi_store_process_request(es_pid process, const struct esi_member_request *request);

/* After an upgrade: the old version's store closes its connection, and `own_store`, which may be NULL, opens
 * the next. */
void esi_store_process_renew(es_pid process, const es_store *own_store);

#endif
