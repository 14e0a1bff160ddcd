/* cli/observe/transport/local_node.h - the hidden node that the command is while it has targets by name. Any
 * thread outside the runtime. */
#ifndef CLI_OBSERVE_TRANSPORT_LOCAL_NODE_H
#define CLI_OBSERVE_TRANSPORT_LOCAL_NODE_H

#include <engset/term.h>
#include "cli/observe/target.h"

/* The first reference starts the node and joins. `*out` is the whole name of the target. */
bool esi_local_node_ref(const struct esi_target_options *options, es_atom *out,
                        struct esi_target_error *error);
void esi_local_node_unref(void);

/* Takes the last warning of the node's log, which has the cause of a failed connection. False: none. */
bool esi_local_node_take_warning(char *out, size_t size);

#endif
