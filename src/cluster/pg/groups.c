/* groups.c - stores the members of process groups. Those of one group are a tree by pid. */
#include "cluster/pg/groups.h"

#include <engset/build.h>
#include <engset/match.h>
#include <engset/memory.h>
#include "base/assert.h"
#include "base/list.h"

struct group {
    struct esi_term_entry entry;
    struct esi_map_node age_node;
    struct esi_map members;
};
_Static_assert(offsetof(struct group, entry) == 0, "an entry is cast to its group");

struct member {
    struct esi_map_node node;
    es_pid pid;
    int64_t count;
};

static struct esi_key key_of(es_pid pid)
{
    return (struct esi_key){(uint64_t)pid.node << 32 | pid.creation, pid.id};
}

static struct group *group_of(struct esi_map_node *age_node)
{
    return age_node ? ESI_CONTAINER_OF(age_node, struct group, age_node) : NULL;
}

static struct member *member_of(struct esi_map_node *node)
{
    return node ? ESI_CONTAINER_OF(node, struct member, node) : NULL;
}

/* Returns the member after `pid`, in the order of the tree. */
static struct member *member_after(const struct group *group, es_pid pid)
{
    return member_of(esi_map_next_after(&group->members, key_of(pid)));
}

void esi_groups_add(struct esi_groups *groups, es_term name, es_pid pid)
{
    struct group *group = (struct group *)(void *)esi_term_map_find(&groups->by_name, name);
    if (!group) {
        group = es_alloc(sizeof *group);
        esi_term_map_add(&groups->by_name, &group->entry, es_keep(name));
        esi_map_insert(&groups->by_age, &group->age_node, (struct esi_key){++groups->serial, 0});
    }
    struct member *member = member_of(esi_map_find(&group->members, key_of(pid)));
    if (!member) {
        member = es_alloc(sizeof *member);
        member->pid = pid;
        esi_map_insert(&group->members, &member->node, key_of(pid));
    }
    member->count++;
}

static void member_free(struct group *group, struct member *member)
{
    esi_map_remove(&group->members, &member->node);
    es_free(member);
}

static void group_free_if_empty(struct esi_groups *groups, struct group *group)
{
    if (esi_map_first(&group->members))
        return;
    esi_term_map_remove(&groups->by_name, &group->entry);
    esi_map_remove(&groups->by_age, &group->age_node);
    es_drop(group->entry.key);
    es_free(group);
}

bool esi_groups_remove(struct esi_groups *groups, es_term name, es_pid pid)
{
    struct group *group = (struct group *)(void *)esi_term_map_find(&groups->by_name, name);
    struct member *member = group ? member_of(esi_map_find(&group->members, key_of(pid))) : NULL;
    if (!member)
        return false;
    esi_assert(member->count > 0);
    if (--member->count == 0) {
        member_free(group, member);
        group_free_if_empty(groups, group);
    }
    return true;
}

void esi_groups_clear(struct esi_groups *groups)
{
    for (struct group *group; (group = group_of(esi_map_first(&groups->by_age)));) {
        for (struct member *m; (m = member_of(esi_map_first(&group->members)));)
            member_free(group, m);
        group_free_if_empty(groups, group);
    }
}

static void build_members(const struct group *group, es_builder *b)
{
    es_build_list(b);
    for (const struct member *m = member_of(esi_map_first(&group->members)); m;
         m = member_after(group, m->pid))
        for (int64_t i = 0; i < m->count; i++)
            es_build(b, m->pid);
    es_build_end(b);
}

es_term esi_groups_list(const struct esi_groups *groups)
{
    es_builder *b = es_builder_new();
    es_build_list(b);
    for (const struct group *group = group_of(esi_map_first(&groups->by_age)); group;
         group = group_of(esi_map_next_after(&groups->by_age, group->age_node.key))) {
        es_build_tuple(b);
        es_build(b, group->entry.key);
        build_members(group, b);
        es_build_end(b);
    }
    es_build_end(b);
    return es_builder_finish(b);
}
