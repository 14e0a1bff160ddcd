/* cli/observe/trace.h - runs the query `trace`, and writes its reply. */
#ifndef CLI_OBSERVE_TRACE_H
#define CLI_OBSERVE_TRACE_H

#include <jansson.h>
#include "cli/chart.h"
#include "cli/observe/target.h"

/* False: no memory, or `file` has an error. Any thread. */
bool esi_trace_write(FILE *file, const json_t *trace, enum esi_chart_format format);

/* Runs a trace with `arguments`, which it takes, until its bound or SIGINT. `second` is another connection to the
 * same node. With `is_live` the events go to stdout as text while they come. Tells start and end on stderr.
 * Returns the reply, or NULL. */
json_t *esi_trace_follow(struct esi_target *target, struct esi_target *second, json_t *arguments,
                         bool is_live, struct esi_target_error *error);

#endif
