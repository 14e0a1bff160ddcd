/* cli/observe/metrics.h - a node's figures in the text format of Prometheus. */
#ifndef CLI_OBSERVE_METRICS_H
#define CLI_OBSERVE_METRICS_H

#include "cli/observe/target.h"

/* Writes nothing if a query fails. */
bool esi_metrics_write(FILE *out, struct esi_target *target, struct esi_target_error *error);

#endif
