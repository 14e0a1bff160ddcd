/* proc/node/old_binary.h - recognizes code that was compiled with Engset 0.4.0.
 *
 * Where 0.4.0 and 0.5.0 conflict, a field selects the behaviour of 0.4.0. A binary of that release cannot set the
 * field, so it implies it. CHANGELOG.md lists the conflicts. */
#ifndef PROC_NODE_OLD_BINARY_H
#define PROC_NODE_OLD_BINARY_H

#include <stdbool.h>
#include <stdint.h>

/* Was the code at `address` compiled with 0.4.0? Code that does not include engset.h, such as the runtime's, counts
 * as such if the node has any. Any thread, while a node runs. */
bool esi_code_is_of_0_4(uintptr_t address);

/* Is any such module loaded? Any thread. */
bool esi_has_code_of_0_4(void);

/* ---- for the table of modules ---- */

struct esi_module;

/* Were all objects of this marked module compiled with 0.4.0? Call from: an esi_module_describe. */
bool esi_module_is_of_0_4(const struct esi_module *module);

void esi_set_has_code_of_0_4(bool has_any);

#endif
