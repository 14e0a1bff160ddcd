/* contract/compiler/moved_endpoints.h - checks which endpoints may be arguments of messages. */
#ifndef CONTRACT_COMPILER_MOVED_ENDPOINTS_H
#define CONTRACT_COMPILER_MOVED_ENDPOINTS_H

#include "contract/compiler/model.h"

/* Reports arguments by which an endpoint could get into its own queue, where no process could use or close
 * it. Call it after esi_make_sides(). */
void esi_check_moved_endpoints(const struct esi_file *file, struct esi_arena *arena,
                               struct esi_diagnostics *report);

#endif
