/* contract/compiler/moved_endpoints.h - which endpoints may be arguments of messages. */
#ifndef CONTRACT_COMPILER_MOVED_ENDPOINTS_H
#define CONTRACT_COMPILER_MOVED_ENDPOINTS_H

#include "contract/compiler/model.h"

/* Reports arguments by which an endpoint could get into its own queue, where nobody could ever use or close
 * it. The sides of all contracts are made. */
void esi_check_travel(const struct esi_file *file, struct esi_memory *memory, struct esi_report *report);

#endif
