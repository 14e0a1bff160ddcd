/* cli/verb.h - the verbs of the `engset` command. Each is in its own file. */
#ifndef CLI_VERB_H
#define CLI_VERB_H

/* A verb returns the exit status. */
enum { ESI_DONE = 0, ESI_FAILED = 1, ESI_MISUSED = 2 };

/* `engset test ...`: argv[0] is the verb. */
int esi_verb_certs(int argc, char **argv);
int esi_verb_contract(int argc, char **argv);
int esi_verb_test(int argc, char **argv);

/* The verbs that are a node, or speak with one. */
int esi_verb_of_node(int argc, char **argv);

#endif
