/* cli/verb.h - the verbs of the `engset` command. Each is in its own file. */
#ifndef CLI_VERB_H
#define CLI_VERB_H

#include "cli/subcommands.h"

/* A verb returns the exit status. */
enum { ESI_DONE = 0, ESI_FAILED = 1, ESI_MISUSED = 2 };

/* `engset test ...`: argv[0] is the verb. */
#define ESI_VERB_DECLARATION(name, summary) int esi_verb_##name(int argc, char **argv);
ESI_SUBCOMMANDS(ESI_VERB_DECLARATION, ESI_NO_ROW)

/* The verbs that are a node, or speak with one. */
int esi_verb_of_node(int argc, char **argv);

/* The subcommands that look into a node, or act on its processes. */
int esi_verb_of_observe(int argc, char **argv);

#endif
