/* peers.c - asks other nodes which version they run, and answers that question. */
#include "upgrade/trial/peers.h"

#include <engset/cluster.h>
#include <engset/logger.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include "base/assert.h"
#include "cluster/conn/connection_table.h"
#include "cluster/service/roster.h"
#include "platform/clock.h"
#include "upgrade/release/snapshot.h"
#include "upgrade/release/starts.h"

ES_ATOMS(engset, release_state, members);

enum { ANSWER_MS = 2000, PAUSE_MIN_MS = 100, PAUSE_MAX_MS = 10000 };

static struct {
    char names[ESI_PEERS_BYTES];
    int64_t pause_ms, next_ns;
} peers;

void esi_peers_set(es_bin names)
{
    esi_assert(names.size < sizeof peers.names);
    memset(&peers, 0, sizeof peers);
    if (names.size > 0)
        memcpy(peers.names, names.data, names.size);
}

__attribute__((constructor(150))) static void peers_inherit(void)
{
    const char *names = secure_getenv("ES_SUCCESSOR_PEERS");
    if (names)
        esi_peers_set(es_bytes(names, strnlen(names, ESI_PEERS_BYTES - 1)));
    (void)unsetenv("ES_SUCCESSOR_PEERS"); /* it fails only for an invalid name */
}

static es_err peer_check(es_atom node)
{
    const char *version = esi_version_current->name;
    es_term state = es_none();
    es_err error = es_rpc(node, engset, release_state, ES_LIST(version), ANSWER_MS, &state);
    if (error != ES_OK)
        error = es_fail(ES_EBUSY, "%s does not answer", es_atom_text(node));
    else if (!es_match(state, ES_TUPLE(ES_ANY, version, ES_ANY, ES_ANY, es_am_false)))
        error = es_fail(ES_EBUSY, "%s does not run it", es_atom_text(node));
    else if (es_match(state, ES_TUPLE(ES_ANY, ES_ANY, ES_ANY, "start", ES_ANY)))
        error = es_fail(ES_EBUSY, "%s has not completed its start", es_atom_text(node));
    es_drop(state);
    return error;
}

/* With `only_connected` it leaves out the nodes that have gone. */
static es_err peers_check_named(bool only_connected)
{
    es_err error = ES_OK;
    for (const char *name = peers.names + strspn(peers.names, " "); *name && error == ES_OK;) {
        const size_t length = strcspn(name, " ");
        es_atom node;
        if (es_atom_make(name, length, &node) != ES_OK)
            error = es_fail(ES_EBUSY, "the name %.*s cannot be an atom", (int)length, name);
        else if (!es_atom_equal(node, es_node_name()) && (!only_connected || esi_conn_table_is_up(node)))
            error = peer_check(node);
        name += length + strspn(name + length, " ");
    }
    return error;
}

static es_err peers_check_members(es_term list)
{
    es_err error = ES_OK;
    es_term head;
    es_atom node;
    while (error == ES_OK && es_get_cons(list, &head, &list) && es_get_atom(head, &node))
        if (!es_atom_equal(node, es_node_name()))
            error = peer_check(node);
    return error;
}

/* Elastic members come and go, so those of this moment count instead of those that the command has named. */
es_err esi_peers_check(void)
{
    es_term roster = es_none();
    if (!peers.names[0])
        return ES_OK;
    es_err error = esi_services_roster(false, &roster);
    if (error == ES_ENOTFOUND)
        return peers_check_named(false);
    if (error == ES_OK)
        error = peers_check_members(es_tuple_get(roster, 1));
    es_drop(roster);
    return error == ES_OK ? peers_check_named(true) : error;
}

bool esi_peers_poll(void)
{
    if (peers.pause_ms > 0 && es_now_ns() < peers.next_ns)
        return false;
    if (esi_peers_check() == ES_OK)
        return true;
    const bool is_first = peers.pause_ms == 0;
    peers.pause_ms = MIN(2 * peers.pause_ms + PAUSE_MIN_MS, PAUSE_MAX_MS);
    peers.next_ns = es_now_ns() + peers.pause_ms * ESI_NS_PER_MS;
    if (is_first)
        es_log(ES_LOG_WARNING, "release: version %s stays on trial until all nodes run it: %s",
               esi_version_current->name, es_last_detail());
    return false;
}

/* engset:release_state(Version): see src/upgrade/command/protocol.md. It needs no release handler, which may
 * be asking the caller's node at this moment. */
static es_term peers_answer(es_term arguments)
{
    char version[ESI_VERSION_BYTES] = "";
    es_bin name;
    if (es_match(arguments, ES_LIST(&name)) && name.size > 0 && name.size < sizeof version)
        memcpy(version, name.data, name.size);
    struct esi_release_snapshot *release = es_alloc(sizeof *release);
    esi_release_snapshot_read(release);
    es_term state = es_from_atom(es_am_undefined);
    if (release->current) {
        const char *application = release->application,
                   *command = esi_starts_was_up() ? release->command : "start";
        const char *current = release->names[release->current - esi_versions];
        const char *good = esi_record_good(&release->record, 0);
        const bool is_refused = esi_record_refusal(&release->record, version);
        state = es_keep(ES_TUPLE(application, current, good ? good : current, command, is_refused));
    }
    es_free(release);
    return state;
}
ES_EXPORT(engset, release_state, 1, peers_answer);

/* engset:members(): see src/upgrade/command/protocol.md. */
static es_term peers_answer_members(es_term arguments)
{
    es_term roster = es_none();
    (void)arguments;
    return esi_services_roster(true, &roster) == ES_OK ? roster : es_from_atom(es_am_undefined);
}
ES_EXPORT(engset, members, 0, peers_answer_members);
