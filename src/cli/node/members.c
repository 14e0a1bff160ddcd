/* members.c - finds the nodes that run an application, and asks for their versions.
 *
 * docs/reference/release-folder.md has the remote calls. */
#include "cli/node/members.h"

#include <engset.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

ES_ATOMS(engset, release_state, services, erlang, nodes);
ES_ATOM(members_function, "members");

enum { ANSWER_MS = 10000, POLL_MS = 100, SEEN_MAX = 1024, NS_PER_MS = 1000000, EVICTION_LEASES = 3 };

/* The nodes that were named so far, members or not. */
struct seen {
    int count;
    es_atom all[SEEN_MAX];
};

static void text_copy(es_bin text, char out[static ESI_NODE_TEXT])
{
    snprintf(out, ESI_NODE_TEXT, "%.*s", (int)text.size, (const char *)text.data);
}

static es_err member_fail_lost(const struct esi_cluster_member *member)
{
    return es_fail(ES_ECLOSED, "%s cannot be reached, or has ended", member->name);
}

es_err esi_member_refresh(struct esi_cluster_member *member, const char *version)
{
    struct esi_member_state *state = &member->last;
    es_term answer = es_none();
    es_bin application, current, good, command;
    const es_err error =
        es_rpc(member->node, engset, release_state, ES_LIST(version ? version : ""), ANSWER_MS, &answer);
    if (error == ES_OK &&
        es_match(answer, ES_TUPLE(&application, &current, &good, &command, &state->is_refused))) {
        text_copy(application, state->application);
        text_copy(current, state->current);
        text_copy(good, state->good);
        text_copy(command, state->command);
        member->is_lost = false;
    } else {
        const bool is_alive =
            error == ES_OK || es_match(answer, ES_TUPLE(es_am_EXIT, ES_TUPLE(es_am_undef, ES_ANY)));
        member->is_lost = !is_alive || state->application[0];
    }
    es_drop(answer);
    return member->is_lost ? member_fail_lost(member) : ES_OK;
}

es_err esi_member_await_services(const struct esi_cluster_member *member, int64_t timeout_ms)
{
    for (const int64_t begun_ns = es_now_ns(); (es_now_ns() - begun_ns) / NS_PER_MS < timeout_ms;) {
        es_term answer = es_none();
        const es_err error = es_rpc(member->node, engset, services, es_nil(), ANSWER_MS, &answer);
        const bool is_ready = es_match(answer, ES_TUPLE(es_am_true, ES_ANY));
        es_drop(answer);
        if (error != ES_OK)
            return member_fail_lost(member);
        if (is_ready)
            return ES_OK;
        es_sleep(POLL_MS);
    }
    return es_fail(ES_ETIMEOUT, "the services of %s are not ready: see engset services", member->name);
}

static bool list_has(es_term list, es_atom node)
{
    for (es_term head; es_get_cons(list, &head, &list);)
        if (es_is(head, node))
            return true;
    return false;
}

/* Returns what engset:members() has on the first node that has an elastic service; es_none(): none answers
 * so. */
static es_term members_ask_roster(const struct esi_cluster_members *all)
{
    for (const struct esi_cluster_member *other = all->all; other < all->all + all->count; other++) {
        es_term answer = es_none();
        if (other->is_lost)
            continue;
        if (es_rpc(other->node, engset, members_function, es_nil(), ANSWER_MS, &answer) == ES_OK &&
            es_tuple_size(answer) == 3)
            return answer;
        es_drop(answer);
    }
    return es_none();
}

bool esi_members_have_lost(const struct esi_cluster_members *all, const struct esi_cluster_member *member)
{
    for (const int64_t begun_ns = es_now_ns();; es_sleep(POLL_MS)) {
        const es_term roster = members_ask_roster(all);
        es_term present, evicted;
        int64_t lease_ms;
        if (!es_match(roster, ES_TUPLE(&lease_ms, &present, &evicted))) {
            es_drop(roster);
            return false;
        }
        const bool is_present = list_has(present, member->node);
        const bool may_have_crashed = member->was_asked && list_has(evicted, member->node);
        es_drop(roster);
        if (!is_present)
            return !may_have_crashed;
        if ((es_now_ns() - begun_ns) / NS_PER_MS > EVICTION_LEASES * lease_ms)
            return false;
    }
}

static es_err seen_add(struct seen *seen, es_term list)
{
    es_term head;
    es_atom node;
    while (es_get_cons(list, &head, &list) && es_get_atom(head, &node)) {
        int i = 0;
        while (i < seen->count && !es_atom_equal(seen->all[i], node))
            i++;
        if (i == SEEN_MAX)
            return es_fail(ES_ELIMIT, "the cluster has more than %d nodes", SEEN_MAX);
        if (i == seen->count)
            seen->all[seen->count++] = node;
    }
    return ES_OK;
}

static es_err seen_add_peers(struct seen *seen, const struct esi_cluster_member *member)
{
    es_term connected = es_none(), answer = es_none(), listed = es_nil();
    es_err error = es_rpc(member->node, erlang, nodes, es_nil(), ANSWER_MS, &connected);
    if (error == ES_OK)
        error = es_rpc(member->node, engset, services, es_nil(), ANSWER_MS, &answer);
    if (error != ES_OK || !es_match(answer, ES_TUPLE(ES_ANY, &listed)))
        error = es_fail(ES_ECLOSED, "%s has not named its peers", member->name);
    if (error == ES_OK)
        error = seen_add(seen, connected);
    if (error == ES_OK)
        error = seen_add(seen, listed);
    es_drop(answer);
    es_drop(connected);
    return error;
}

static es_err members_consider(struct esi_cluster_members *members, es_atom node, struct seen *seen,
                               const es_release_command *command)
{
    struct esi_cluster_member member = {.node = node, .name = es_atom_text(node)};
    const bool is_first = members->count == 0;
    const bool answers = esi_member_refresh(&member, command->version) == ES_OK;
    if (is_first && !answers)
        return es_fail(ES_ECLOSED, "%s does not answer: check its name and its cookie", member.name);
    if (answers && !member.last.application[0]) {
        const es_err error =
            es_release_do(&(es_release_command){.verb = ES_RELEASE_STATUS, .node = member.name});
        if (error != ES_ECLOSED)
            return es_fail(ES_EINVAL, "the Engset of %s is too old for --all: give each node its command",
                           member.name);
        if (is_first)
            return error;
    }
    if (answers && !is_first && strcmp(member.last.application, members->all[0].last.application) != 0) {
        char line[3 * ESI_NODE_TEXT];
        snprintf(line, sizeof line, "%s is left out: it runs no release of %s", member.name,
                 members->all[0].last.application);
        command->say(line, NULL);
        return ES_OK;
    }
    if (members->count == ESI_LIST_MAX)
        return es_fail(ES_ELIMIT, "--all takes at most %d nodes", ESI_LIST_MAX);
    member.before = member.last;
    members->all[members->count++] = member;
    return answers ? seen_add_peers(seen, &member) : ES_OK;
}

static int member_compare(const void *left, const void *right)
{
    const struct esi_cluster_member *a = left, *b = right;
    return strcmp(a->name, b->name);
}

es_err esi_members_find(const es_release_command *command, struct esi_cluster_members *out)
{
    struct seen *seen = es_alloc(sizeof *seen);
    es_err error = es_atom_make(command->node, strlen(command->node), &seen->all[0]);
    seen->count = 1;
    out->count = 0;
    for (int i = 0; i < seen->count && error == ES_OK; i++)
        error = members_consider(out, seen->all[i], seen, command);
    es_free(seen);
    if (out->count > 1)
        qsort(out->all + 1, (size_t)out->count - 1, sizeof *out->all, member_compare);
    return error;
}
