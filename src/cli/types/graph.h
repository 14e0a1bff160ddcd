/* cli/types/graph.h - questions about one type and all types that can be reached from it. */
#ifndef CLI_TYPES_GRAPH_H
#define CLI_TYPES_GRAPH_H

#include "cli/types/debug_info.h"

/* Returns a hash of the layout, with the names of members and enumerators. */
uint64_t esi_type_hash(Dwarf_Die type);

/* Returns the name of a member that may point into a `state`, as the back link of a list points to the list's
 * head. NULL: there is none. */
const char *esi_type_back_link(Dwarf_Die state);

#endif
