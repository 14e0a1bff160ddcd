/* cli/node/numbered_name.h - joins a cluster under one of a bounded set of names. A command without --name does
 * that, since each name stays an atom in the nodes that it connects to. */
#ifndef CLI_NODE_NUMBERED_NAME_H
#define CLI_NODE_NUMBERED_NAME_H

#include <engset/cluster.h>

/* As esi_command_join(), with the name PREFIXnumber@HOST. The host and the certificate are those of the node
 * `target`. The number stays reserved until esi_numbered_name_release(), or until the program ends. One caller at
 * a time. */
es_err esi_numbered_name_join(const char *prefix, const char *target, const es_join_options *options,
                              const char *certs);

void esi_numbered_name_release(void);

#endif
