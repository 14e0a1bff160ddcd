/* rollout.c - checks all nodes, changes them one by one, and takes them back if one fails. The nodes themselves
 * put off the promotion (upgrade/trial/peers.h), so this program may end at any point. */
#include "cli/node/rollout.h"

#include <engset.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include "cli/node/interrupt.h"
#include "cli/node/members.h"
#include "cli/node/shared_lines.h"

enum { LINE_BYTES = 1024, BUSY_POLL_MS = 500, WAIT_MS = 600000 };

/* These belong to the process of rollout_main() while it lives. */
static es_release_command given;
static struct esi_cluster_members members;
static char peers[ESI_LIST_MAX * ESI_NODE_TEXT];
static char failure[LINE_BYTES] = "the command was interrupted"; /* "": it has succeeded */

static bool has_omitted_lines;

static void __attribute__((format(printf, 1, 2))) rollout_print(const char *format, ...)
{
    char line[LINE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof line, format, arguments); /* a long line is cut */
    va_end(arguments);
    given.say(line, NULL);
}

/* Prints a line of a node's dry run, unless another node has had it. */
static void rollout_say_plan(const char *line, void *node)
{
    if (esi_shared_lines_add(node, line))
        given.say(line, node);
    else
        has_omitted_lines = true;
}

/* Prints a line of a node's upgrade, unless the plan has had it. */
static void rollout_say_news(const char *line, void *node)
{
    if (!esi_shared_lines_has(node, line))
        given.say(line, node);
}

static int64_t rollout_wait_ms(void)
{
    return given.timeout_ms ? given.timeout_ms : WAIT_MS;
}

/* ---- one node ---- */

static bool state_runs_version(const struct esi_member_state *state)
{
    return strcmp(state->current, given.version) == 0;
}

static bool state_is_on_trial(const struct esi_member_state *state)
{
    return strcmp(state->current, state->good) != 0;
}

static es_err member_command(const struct esi_cluster_member *member, es_release_command command)
{
    char name[ESI_NODE_TEXT];
    snprintf(name, sizeof name, "%s", member->name);
    command.node = name;
    command.say = given.say;
    if (command.version == given.version && command.verb == ES_RELEASE_UPGRADE && command.brief &&
        !command.json)
        command.say = command.dry_run ? rollout_say_plan : rollout_say_news;
    command.context = name;
    const es_err error = es_release_do(&command);
    if (error == ES_OK)
        return ES_OK;
    rollout_print("%s: %s", name, es_last_detail());
    return es_fail(error, "%s %s", name, error == ES_ECLOSED ? "is lost" : "has failed");
}

/* The next node may restart only when this one votes again. */
static es_err member_change(const struct esi_cluster_member *member, es_release_command command)
{
    const es_err error = member_command(member, command);
    return error == ES_OK && command.restart ? esi_member_await_services(member, WAIT_MS) : error;
}

static es_err member_check(const struct esi_cluster_member *member)
{
    es_release_command check = given;
    if (member->last.is_refused && !given.again)
        return es_fail(ES_EINVAL, "%s refuses version %s: engset status shows why, and --again retries it",
                       member->name, given.version);
    if (!given.restart) {
        check.dry_run = true;
        return member_command(member, check);
    }
    /* A module that this OS process cannot load may be the reason for the restart. */
    const es_err error =
        member_command(member, (es_release_command){.verb = ES_RELEASE_LOAD, .version = given.version});
    return error == ES_EINVAL || error == ES_EEXIST || error == ES_ELIMIT ? ES_OK : error;
}

/* Each node may have other losses, so a rejection does not end the checks. The result is the first error. */
static es_err members_check(void)
{
    char detail[LINE_BYTES] = "";
    es_err first = ES_OK;
    for (int i = 0; i < members.count && (first == ES_OK || first == ES_EINVAL); i++) {
        const es_err error = members.all[i].has_left ? ES_OK : member_check(&members.all[i]);
        if (error == ES_OK || first != ES_OK)
            continue;
        first = error;
        snprintf(detail, sizeof detail, "%s", es_last_detail());
    }
    return first == ES_OK ? ES_OK : es_fail(first, "%s", detail);
}

static void member_take_back(struct esi_cluster_member *member)
{
    es_release_command back = {.verb = ES_RELEASE_ROLLBACK,
                               .version = given.version,
                               .extra = given.extra,
                               .timeout_ms = given.proxy.service ? 0 : given.timeout_ms,
                               .skip_busy = !given.restart,
                               .unchecked = given.unchecked,
                               .restart_children = given.restart_children,
                               .json = given.json,
                               .brief = given.brief};
    /* A rollback stays in the OS process, and leads only to the known good version. */
    if (given.restart || state_is_on_trial(&member->before)) {
        back.verb = ES_RELEASE_UPGRADE;
        back.version = member->before.current;
        back.restart = given.restart;
        back.peers = peers;
    }
    for (int64_t waited_ms = 0; waited_ms <= rollout_wait_ms(); waited_ms += BUSY_POLL_MS) {
        if (esi_member_refresh(member, given.version) != ES_OK)
            return;
        const bool is_busy = member->last.command[0];
        if (!is_busy && (!state_runs_version(&member->last) || member_change(member, back) != ES_EBUSY))
            return;
        es_sleep(BUSY_POLL_MS);
    }
}

static void member_report(const struct esi_cluster_member *member)
{
    const struct esi_member_state *state = &member->last;
    const bool is_on_trial = state_is_on_trial(state);
    if (member->has_left)
        rollout_print("  %s has left the cluster", member->name);
    else if (!member->is_lost)
        rollout_print("  %s runs version %s, %s%s%s%s", member->name, state->current,
                      is_on_trial ? "on trial; its known good version is " : "known good",
                      is_on_trial ? state->good : "", state->command[0] ? "; under way: " : "",
                      state->command);
    else if (!state->application[0])
        rollout_print("  %s does not answer, and was not changed", member->name);
    else if (member->was_asked)
        rollout_print(
            "  %s is lost: it may run version %s or %s; its known good version, in which it starts, was %s",
            member->name, member->before.current, given.version, state->good);
    else
        rollout_print("  %s is lost: it last ran version %s", member->name, state->current);
}

/* ---- all nodes ---- */

/* Renews what is known of a member. ES_OK also if it has left an elastic service, which is no failure. */
static es_err rollout_refresh(struct esi_cluster_member *member)
{
    if (member->has_left || esi_member_refresh(member, given.version) == ES_OK)
        return ES_OK;
    member->has_left = esi_members_have_lost(&members, member);
    if (!member->has_left)
        return es_fail(ES_ECLOSED, "%s cannot be reached, or has ended", member->name);
    rollout_print("%s has left the cluster, and is left out", member->name);
    return ES_OK;
}

/* No node is changed after one was lost, or has gone back by itself. */
static es_err rollout_verify(void)
{
    for (struct esi_cluster_member *member = members.all; member < members.all + members.count; member++) {
        const es_err error = rollout_refresh(member);
        if (error != ES_OK)
            return error;
        if (member->was_asked && !member->has_left && !state_runs_version(&member->last))
            return es_fail(ES_EPROTO, "%s has gone back to version %s: engset status shows why", member->name,
                           member->last.current);
    }
    return ES_OK;
}

static es_err rollout_upgrade(void)
{
    size_t length = 0;
    for (struct esi_cluster_member *member = members.all; member < members.all + members.count; member++)
        length += (size_t)snprintf(peers + length, sizeof peers - length, "%s%.255s", length ? " " : "",
                                   member->name);
    given.peers = peers;

    es_err error = rollout_verify();
    if (error == ES_OK)
        error = members_check();
    if (has_omitted_lines)
        rollout_print("a line that several nodes share is printed for the first one; --verbose prints all");
    if (error != ES_OK || given.dry_run)
        return error;

    for (int i = 0; i < members.count && error == ES_OK; i++) {
        if (members.all[i].has_left)
            continue;
        rollout_print("%s changes now (%d of %d)", members.all[i].name, i + 1, members.count);
        members.all[i].was_asked = true;
        error = member_change(&members.all[i], given);
        if (error == ES_OK)
            error = rollout_verify();
    }
    return error;
}

static es_err rollout_check_promotion(void)
{
    if (!given.version)
        given.version = members.all[0].before.current;
    for (struct esi_cluster_member *member = members.all; member < members.all + members.count; member++)
        if (member->is_lost || !state_runs_version(&member->last))
            return es_fail(ES_EBUSY, "%s does not run version %s, so no node has promoted it now",
                           member->name, given.version);
    return ES_OK;
}

/* Goes on after a failure. */
static es_err rollout_each(void)
{
    int failed = 0;
    for (struct esi_cluster_member *member = members.all; member < members.all + members.count; member++)
        if (member->is_lost || member_command(member, given) != ES_OK)
            failed++;
    return failed ? es_fail(ES_ECLOSED, "%d of %d nodes have failed or do not answer", failed, members.count)
                  : ES_OK;
}

static es_err rollout_reload(void)
{
    es_release_command check = given;
    check.dry_run = true;
    for (struct esi_cluster_member *member = members.all; member < members.all + members.count; member++) {
        if (member->is_lost)
            return es_fail(ES_ECLOSED, "%s does not answer, so no node was reloaded", member->name);
        if (member_command(member, check) != ES_OK)
            return es_fail(ES_EINVAL, "%s has failed the check, so no node was reloaded", member->name);
    }
    for (int i = 0; i < members.count && !given.dry_run; i++) {
        if (member_command(&members.all[i], given) != ES_OK)
            return es_fail(
                ES_EINVAL,
                "%s has failed, after %d of %d nodes were reloaded: fix the cause, and repeat the command",
                members.all[i].name, i, members.count);
    }
    return ES_OK;
}

static es_err rollout_command(void)
{
    if (given.verb == ES_RELEASE_UPGRADE)
        return rollout_upgrade();
    return given.verb == ES_RELEASE_RELOAD ? rollout_reload() : rollout_each();
}

static void rollout_main(void)
{
    es_err error = esi_members_find(&given, &members);
    if (error == ES_OK && given.verb == ES_RELEASE_PROMOTE)
        error = rollout_check_promotion();
    if (error == ES_OK)
        error = rollout_command();
    snprintf(failure, sizeof failure, "%s", error == ES_OK ? "" : es_last_detail());
    if (error == ES_OK || !members.all[0].was_asked)
        return;
    rollout_print("rolling back the nodes: %s", failure);
    for (int i = members.count - 1; i >= 0; i--)
        if (members.all[i].was_asked && !state_runs_version(&members.all[i].before))
            member_take_back(&members.all[i]);
}

static void rollout_report(void)
{
    bool may_be_changed = false;
    rollout_print("the nodes now:");
    for (struct esi_cluster_member *member = members.all; member < members.all + members.count; member++) {
        const bool answers = !member->is_lost && esi_member_refresh(member, given.version) == ES_OK;
        member_report(member);
        if (member->was_asked && !member->has_left)
            may_be_changed |= !answers || member->last.command[0] ||
                              strcmp(member->last.current, member->before.current) != 0;
    }
    if (given.verb != ES_RELEASE_UPGRADE || !failure[0])
        return;
    if (may_be_changed) {
        rollout_print("no node promotes version %s before all run it", given.version);
        rollout_print(
            "to continue, repeat this command with --again; to roll back: engset rollback %s %s --all",
            given.node, given.version);
    } else {
        rollout_print("%s", members.all[0].was_asked ? "each node that was changed is back"
                                                     : "no node was changed");
    }
}

es_err esi_rollout_run(const es_release_command *command)
{
    given = *command;
    const es_err error = esi_interrupt_run(rollout_main);
    if (error != ES_OK)
        return error;
    if (members.count > 0 && given.verb != ES_RELEASE_RELOAD)
        rollout_report();
    return failure[0] ? es_fail(ES_ECLOSED, "%s", failure) : ES_OK;
}
