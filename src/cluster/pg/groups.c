/* groups.c - stores the members of process groups.
 *
 * The members of a group are a tree by node, then by id: those of this node, whose `node` is 0, come
 * first. */
#include "cluster/pg/groups.h"

#include <engset/match.h>
#include <engset/memory.h>
#include "base/assert.h"
#include "base/list.h"

struct group {
    struct esi_entry entry;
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
        esi_term_map_add(&groups->by_name, &group->entry, name);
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

void esi_groups_remove_node(struct esi_groups *groups, uint32_t node)
{
    struct esi_entry *entry = esi_term_map_first(&groups->by_name);
    while (entry) {
        struct group *group = (struct group *)(void *)entry;
        const es_pid first = {.node = node};
        entry = esi_term_map_next(&groups->by_name, entry);
        for (struct member *m; (m = member_after(group, first)) && m->pid.node == node;)
            member_free(group, m);
        group_free_if_empty(groups, group);
    }
}

static void build_members(const struct group *group, bool is_local, es_builder *b)
{
    es_build_list(b);
    for (const struct member *m = group ? member_of(esi_map_first(&group->members)) : NULL;
         m && !(is_local && m->pid.node); m = member_after(group, m->pid))
        for (int64_t i = 0; i < m->count; i++)
            es_build(b, m->pid);
    es_build_end(b);
}

void esi_groups_build_members(const struct esi_groups *groups, es_term name, bool is_local, es_builder *b)
{
    build_members((const struct group *)(const void *)esi_term_map_find(&groups->by_name, name), is_local, b);
}

void esi_groups_build_local(const struct esi_groups *groups, es_builder *b)
{
    es_build_list(b);
    for (const struct esi_entry *e = esi_term_map_first(&groups->by_name); e;
         e = esi_term_map_next(&groups->by_name, e)) {
        const struct group *group = (const struct group *)(const void *)e;
        const struct member *first = member_of(esi_map_first(&group->members));
        esi_assert(first);
        if (first->pid.node)
            continue;
        es_build_tuple(b);
        es_build(b, e->key);
        build_members(group, true, b);
        es_build_end(b);
    }
    es_build_end(b);
}
