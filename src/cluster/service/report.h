/* cluster/service/report.h - what an operator learns about a service: its status, and warnings in the log. */
#ifndef CLUSTER_SERVICE_REPORT_H
#define CLUSTER_SERVICE_REPORT_H

#include "cluster/service/process.h"

/* Counts the changes of holder, and logs new problems. Call it after each decision. */
void esi_service_observe(struct esi_service *s, int64_t now_ns);

/* Returns why this node is not ready, as es_service_check() defines it, or NULL. The cause may be in
 * `text`. */
const char *esi_service_unready_cause(const struct esi_service *s, char *text, size_t size);

/* Returns the map that answers the call `status`. The caller owns it. */
es_term esi_service_status(const struct esi_service *s, int64_t now_ns);

#endif
