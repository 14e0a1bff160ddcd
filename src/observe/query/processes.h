/* observe/query/processes.h - the fields that a process has in the list and in its details. */
#ifndef OBSERVE_QUERY_PROCESSES_H
#define OBSERVE_QUERY_PROCESSES_H

#include <engset/process.h>
#include "backtrace/symbol.h"
#include "observe/query.h"

/* Writes them into the open map. */
void esi_put_process_row(struct esi_query *query, const es_info *info, int64_t cpu_permille);

/* Finds the function with which the process was spawned. For a behaviour the result has its name. */
void esi_process_function(const es_info *info, struct esi_symbol *out);

#endif
