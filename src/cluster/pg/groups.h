/* cluster/pg/groups.h - stores the members of process groups. The calling process owns all the memory. */
#ifndef CLUSTER_PG_GROUPS_H
#define CLUSTER_PG_GROUPS_H

#include <engset/build.h>
#include "cluster/term_map.h"

struct esi_groups {
    struct esi_map by_name; /* a group exists as long as it has members */
};

/* Adds a membership: a process may have several in one group. */
void esi_groups_add(struct esi_groups *groups, es_term group, es_pid pid);

/* Removes one membership. False: the process is not in the group. */
bool esi_groups_remove(struct esi_groups *groups, es_term group, es_pid pid);

/* Removes all members of another node. */
void esi_groups_remove_node(struct esi_groups *groups, uint32_t node);

/* Adds the list of the members of a group to `b`; `is_local`: of this node alone. */
void esi_groups_build_members(const struct esi_groups *groups, es_term group, bool is_local, es_builder *b);

/* Adds the list [{Group, [Pid]}] of the members of this node. */
void esi_groups_build_local(const struct esi_groups *groups, es_builder *b);

#endif
