/* cli/node/shared_lines.h - prints a line of the plan only once, although each node of a rolling upgrade sends it for
 * its dry run and again for its upgrade. A line that counts the states of a node is not shared with other nodes. */
#ifndef CLI_NODE_SHARED_LINES_H
#define CLI_NODE_SHARED_LINES_H

#include <stdbool.h>

/* Remembers a line of a dry run. True: it is new, or does not belong to the plan. */
bool esi_shared_lines_add(const char *node, const char *line);

/* Has a dry run had this line in its plan? */
bool esi_shared_lines_has(const char *node, const char *line);

#endif
