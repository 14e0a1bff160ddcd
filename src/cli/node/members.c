/* members.c - finds the nodes that run an application, and asks for their versions.
 *
 * src/upgrade/command/protocol.md has the remote calls. */
#include "cli/node/members.h"

#include <engset.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

ES_ATOMS(engset, release_state, services, erlang, nodes);
ES_ATOM(members_function, "members");

enum { ANSWER_MS = 10000, POLL_MS = 100, SEEN_MAX = 1024, NS_PER_MS = 1000000, EVICTION_LEASES = 3 };

/* The nodes that were named so far, members or not. */
struct seen {
    int count;
    es_atom all[SEEN_MAX];
    bool is_listed[SEEN_MAX]; /* a service has it */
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

/* What the elastic members that answer know of one node. */
struct standing {
    int64_t lease_ms; /* 0: none answers */
    bool is_present, is_evicted;
};

/* Asks all, since one that has just restarted has not seen the eviction, and one may lack the service. */
static struct standing members_ask_about(const struct esi_cluster_members *all, es_atom node)
{
    struct standing standing = {0};
    for (const struct esi_cluster_member *other = all->all; other < all->all + all->count; other++) {
        es_term answer = es_none(), present, evicted;
        int64_t lease_ms;
        if (other->is_lost)
            continue;
        const es_err error = es_rpc(other->node, engset, members_function, es_nil(), ANSWER_MS, &answer);
        if (error == ES_OK && es_match(answer, ES_TUPLE(&lease_ms, &present, &evicted))) {
            standing.lease_ms = MAX(standing.lease_ms, lease_ms);
            standing.is_present |= list_has(present, node);
            standing.is_evicted |= list_has(evicted, node);
        }
        es_drop(answer);
    }
    return standing;
}

bool esi_members_have_lost(const struct esi_cluster_members *all, const struct esi_cluster_member *member)
{
    if (!member->had_seat) /* nothing shows whether a client has stopped or crashed */
        return false;
    for (const int64_t begun_ns = es_now_ns();; es_sleep(POLL_MS)) {
        const struct standing standing = members_ask_about(all, member->node);
        if (!standing.lease_ms)
            return false;
        if (member->was_asked && standing.is_evicted) /* the new version may have killed it */
            return false;
        if (!standing.is_present)
            return true;
        if ((es_now_ns() - begun_ns) / NS_PER_MS > EVICTION_LEASES * standing.lease_ms)
            return false;
    }
}

static es_err seen_add(struct seen *seen, es_term list, bool is_listed)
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
        seen->is_listed[i] |= is_listed;
    }
    return ES_OK;
}

static bool seen_is_listed(const struct seen *seen, es_atom node)
{
    for (int i = 0; i < seen->count; i++)
        if (es_atom_equal(seen->all[i], node))
            return seen->is_listed[i];
    return false;
}

static es_err seen_add_peers(struct seen *seen, const struct esi_cluster_member *member)
{
    es_term connected = es_none(), answer = es_none(), listed = es_nil();
    es_err error = es_rpc(member->node, erlang, nodes, es_nil(), ANSWER_MS, &connected);
    if (error == ES_OK)
        error = es_rpc(member->node, engset, services, es_nil(), ANSWER_MS, &answer);
    if (error != ES_OK || !es_match(answer, ES_TUPLE(ES_ANY, &listed)))
        error = es_fail(ES_ECLOSED, "%s did not list its peers", member->name);
    if (error == ES_OK)
        error = seen_add(seen, connected, false);
    if (error == ES_OK)
        error = seen_add(seen, listed, true);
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
            return es_fail(ES_EINVAL, "the Engset of %s is too old for --all: run the command for each node",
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
    for (struct esi_cluster_member *member = out->all; member < out->all + out->count; member++)
        member->had_seat = seen_is_listed(seen, member->node);
    es_free(seen);
    if (out->count > 1)
        qsort(out->all + 1, (size_t)out->count - 1, sizeof *out->all, member_compare);
    return error;
}
