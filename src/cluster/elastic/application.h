/* cluster/elastic/application.h - the application to which a member belongs: whether it still starts, and
 * whether the other members have the same one.
 *
 * Members are found by the name of their service alone, so two programs on one database merge. That is
 * reported, but not rejected: a program may be renamed in a rollout. Call from: the service's process. */
#ifndef CLUSTER_ELASTIC_APPLICATION_H
#define CLUSTER_ELASTIC_APPLICATION_H

#include "cluster/elastic/state.h"
#include "cluster/elastic/store_process.h"

void esi_elastic_application_init(struct esi_elastic *e);

/* Sets .is_starting of the intent, for at most two leases. Returns when to call it again. */
int64_t esi_elastic_application_poll(struct esi_elastic *e, int64_t now_ns);

/* Writes what the load that is under way is to do with the rows of applications. */
void esi_elastic_application_plan(const struct esi_elastic *e, struct esi_application_request *out);

void esi_elastic_application_on_row(struct esi_elastic *e, int seat, es_bin bytes);

/* Returns the seat of a member that belongs to another application, or ESI_NO_SEAT. */
int esi_elastic_application_find_other(const struct esi_elastic *e);

#endif
