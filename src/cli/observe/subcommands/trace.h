/* cli/observe/subcommands/trace.h - writes the reply of the query `trace` as a chart. */
#ifndef CLI_OBSERVE_SUBCOMMANDS_TRACE_H
#define CLI_OBSERVE_SUBCOMMANDS_TRACE_H

#include <jansson.h>
#include "cli/chart.h"

/* False: no memory, or `file` has an error. Any thread. */
bool esi_trace_write(FILE *file, const json_t *trace, enum esi_chart_format format);

#endif
