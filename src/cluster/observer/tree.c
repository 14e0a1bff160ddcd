/* tree.c - lists the running applications, and arranges the processes of one as a tree by their parents. */
#include "cluster/observer/tree.h"

#include <engset/application.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <stdlib.h>
#include "base/assert.h"
#include "cluster/observer/process_info.h"

ES_ATOMS(engset);

static int tree_compare_pids(const void *a, const void *b)
{
    const uint64_t x = ((const es_info *)a)->pid.id, y = ((const es_info *)b)->pid.id;
    return (x > y) - (x < y);
}

static struct esi_tree_node *tree_find(const struct esi_tree *tree, es_pid pid)
{
    const es_info wanted = {.pid = pid};
    const es_info *found = bsearch(&wanted, tree->infos, tree->count, sizeof wanted, tree_compare_pids);
    return found && !pid.node ? &tree->nodes[found - tree->infos] : NULL;
}

static bool tree_is_master(const es_info *info)
{
    return es_pid_equal(info->group_leader, info->pid);
}

void esi_tree_init(struct esi_tree *tree, es_atom application)
{
    size_t all_count;
    *tree = (struct esi_tree){.infos = esi_all_processes(&all_count)};
    for (size_t i = 0; i < all_count; i++)
        if (es_atom_equal(application, engset) ||
            es_atom_equal(es_application_of(tree->infos[i].pid), application))
            tree->infos[tree->count++] = tree->infos[i];
    qsort(tree->infos, tree->count, sizeof *tree->infos, tree_compare_pids);
    tree->nodes = es_alloc((tree->count + 1) * sizeof *tree->nodes);
    for (size_t i = 0; i < tree->count; i++) {
        const es_info *info = &tree->infos[i];
        struct esi_tree_node *node = &tree->nodes[i], *parent = tree_find(tree, info->parent);
        *node = (struct esi_tree_node){.info = info, .parent = parent != node ? parent : NULL};
        if (!node->parent && (!tree->root || (tree_is_master(info) && !tree_is_master(tree->root->info))))
            tree->root = node;
    }
    esi_assert(tree->root || tree->count == 0);
    for (size_t i = tree->count; i-- > 0;) {
        struct esi_tree_node *node = &tree->nodes[i];
        if (node != tree->root) {
            node->parent = node->parent ? node->parent : tree->root;
            node->next_sibling = node->parent->first_child;
            node->parent->first_child = node;
        }
    }
}

void esi_tree_fini(struct esi_tree *tree)
{
    es_free(tree->nodes);
    es_free(tree->infos);
}

size_t esi_running_applications(struct esi_running_application out[ESI_APPLICATIONS_MAX])
{
    size_t process_count, count = 0;
    es_info *all = esi_all_processes(&process_count);
    out[count++] = (struct esi_running_application){engset, all[0].pid}; /* the caller exists */
    for (size_t i = 0; i < process_count && count < ESI_APPLICATIONS_MAX; i++) {
        const es_atom name = es_application_of(all[i].pid);
        size_t at = 0;
        while (at < count && !es_atom_equal(out[at].name, name))
            at++;
        if (name.w && at == count)
            out[count++] = (struct esi_running_application){name, all[i].group_leader};
    }
    es_free(all);
    return count;
}
