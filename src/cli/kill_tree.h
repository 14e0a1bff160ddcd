/* cli/kill_tree.h - kills an OS process and its descendants. */
#ifndef CLI_KILL_TREE_H
#define CLI_KILL_TREE_H

#include <sys/types.h>

/* `pid` is a child that the caller has not waited for. Does not wait. Without /proc it kills only `pid`. */
void esi_kill_tree(pid_t pid);

#endif
