/* cluster/pg/groups.h - stores the members of process groups. The calling process owns all the memory. */
#ifndef CLUSTER_PG_GROUPS_H
#define CLUSTER_PG_GROUPS_H

#include "term/term_map.h"

struct esi_groups {
    struct esi_map by_name; /* a group exists as long as it has members */
    struct esi_map by_age;  /* the same groups, oldest first */
    uint64_t serial;        /* of the newest */
};

/* Adds a membership: a process may have several in one group. */
void esi_groups_add(struct esi_groups *groups, es_term group, es_pid pid);

/* Removes one membership. False: the process is not in the group. */
bool esi_groups_remove(struct esi_groups *groups, es_term group, es_pid pid);

/* Returns the list [{Group, [Pid]}] of all memberships, which the caller owns until es_drop(). */
es_term esi_groups_list(const struct esi_groups *groups);

/* Removes all memberships. */
void esi_groups_clear(struct esi_groups *groups);

#endif
