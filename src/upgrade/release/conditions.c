/* conditions.c - looks for the directory of the known good version, and asks the other nodes for their versions. */
#include "upgrade/release/conditions.h"

#include <engset/build.h>
#include <engset/cluster.h>
#include <engset/request.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>
#include "proc/node/status.h"
#include "upgrade/release/notes.h"
#include "upgrade/release/state.h"

ES_ATOMS(rex, call, engset, release_state, user);

enum { ANSWER_MS = 500, ASKED_MAX = 256 };

void esi_conditions_check_directory(void)
{
    char path[PATH_MAX + ESI_VERSION_BYTES];
    const char *name = esi_release_good();
    const struct esi_version *good = esi_version_named(name);
    if (esi_node_is_simulated())
        return;
    snprintf(path, sizeof path, "%s/%s", esi_release_options.folder, name);
    const bool is_gone = !(good && good->is_builtin) && access(path, F_OK) != 0 && errno == ENOENT;
    if (is_gone)
        esi_release_note_set(ESI_NOTE_GOOD_IS_GONE,
                             "the directory of the known good version %s is missing, and the next start "
                             "needs it: restore %.200s",
                             name, path);
    else
        esi_release_note_clear(ESI_NOTE_GOOD_IS_GONE);
}

/* The caller owns the list. */
static es_term cluster_list_nodes(void)
{
    es_atom nodes[ASKED_MAX];
    const size_t count = es_nodes(nodes, ASKED_MAX);
    es_builder *list = es_builder_new();
    es_build_list(list);
    for (size_t i = 0; i < count && i < ASKED_MAX; i++)
        es_build(list, nodes[i]);
    es_build_end(list);
    return es_builder_finish(list);
}

void esi_conditions_check_cluster(void)
{
    const char *application = esi_version_current->application->name, *own = esi_version_current->name;
    const es_term nodes = cluster_list_nodes();
    const es_term result =
        es_multi_call(nodes, rex, ES_TUPLE(call, engset, release_state, ES_LIST(own), user), ANSWER_MS);
    es_atom node, other = {0};
    es_bin version, other_version = {0};
    long long count = 0;
    for (es_term replies = es_tuple_get(result, 0), reply; es_get_cons(replies, &reply, &replies);) {
        if (!es_match(reply, ES_TUPLE(&node, ES_TUPLE(application, &version, ES_ANY, ES_ANY, ES_ANY))) ||
            es_match(reply, ES_TUPLE(ES_ANY, ES_TUPLE(ES_ANY, own, ES_ANY, ES_ANY, ES_ANY))))
            continue;
        other = node;
        other_version = version;
        count++;
    }
    if (count > 0)
        esi_release_note_set(
            ESI_NOTE_OTHER_VERSIONS,
            "the nodes run different versions: this one %s, and %s %.*s (%lld in all differ). "
            "engset upgrade NODE VERSION --all changes all of them",
            own, es_atom_text(other), (int)other_version.size, (const char *)other_version.data, count);
    else
        esi_release_note_clear(ESI_NOTE_OTHER_VERSIONS);
    es_drop(result);
    es_drop(nodes);
}
