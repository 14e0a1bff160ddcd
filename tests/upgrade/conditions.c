/* conditions.c - in a large cluster, the comparison of versions asks a bounded number of nodes. Replacements
 * stand in for the cluster. */
#include "upgrade/release/conditions.h"

#include "expect.h"
#include "upgrade/load/version.h"

ES_ATOMS(peer);

enum { ASKED_MAX = 256 };

static size_t node_count, asked_count;

size_t __wrap_es_nodes(es_atom *out, size_t capacity);
es_term __wrap_esi_multi_call(es_term nodes, es_atom name, es_term request, int64_t timeout_ms);

size_t __wrap_es_nodes(es_atom *out, size_t capacity)
{
    for (size_t i = 0; i < node_count && i < capacity; i++)
        out[i] = peer;
    return node_count;
}

/* No node replies. */
es_term __wrap_esi_multi_call(es_term nodes, es_atom name, es_term request, int64_t timeout_ms)
{
    (void)name, (void)request, (void)timeout_ms;
    for (es_term node; es_get_cons(nodes, &node, &nodes);)
        asked_count++;
    return es_keep(ES_TUPLE(ES_NIL, ES_NIL));
}

static size_t count_asked_among(size_t count)
{
    static const es_application application = {.name = "shop"};
    static struct esi_version version = {.name = "1", .application = &application};
    node_count = count;
    asked_count = 0;
    esi_version_current = &version;
    esi_conditions_check_cluster();
    esi_version_current = NULL;
    return asked_count;
}

REAL_STORY(at_most_256_nodes_are_asked_for_their_versions, 1, "")
{
    EXPECT_INT(count_asked_among(3), 3);
    EXPECT_INT(count_asked_among(ASKED_MAX), ASKED_MAX);
    EXPECT_INT(count_asked_among(ASKED_MAX + 1), ASKED_MAX);
}
