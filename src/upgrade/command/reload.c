/* reload.c - the command `reload`: gives the running version the values of the node's files.
 *
 *   read --> check --> preview --> apply --> configure
 *
 * The check compares each new value with what the program has expected when it read the key. It cannot run .setup,
 * which would overwrite the static variables of code that is serving.
 *
 * A .configure may still crash on a value that has passed. If all code saw that value, each restart would crash too,
 * and the supervisors would stop the node. So in the preview the processes run .configure one at a time, and only that
 * callback sees the new values. The first crash ends the reload, and that process restarts with the old ones. A process
 * that passes returns to the old values before its next message, since a later one may still fail.
 *
 * Afterwards each process runs .configure again, with the values that hold. That also serves a callback that has left
 * the reading to a later message, or to another process. */
#include <engset/event.h>
#include <stdio.h>
#include <string.h>
#include "behaviour/retry.h"
#include "proc/node/hooks.h"
#include "proc/process/kin.h"
#include "proc/process/memory.h"
#include "proc/schedule/schedule.h"
#include "supervise/reconfigure.h"
#include "supervise/setting_reads.h"
#include "supervise/snapshot.h"
#include "upgrade/command/commands.h"
#include "upgrade/command/transition.h"
#include "upgrade/plan/print.h"
#include "upgrade/plan/rules.h"
#include "upgrade/release/client_output.h"
#include "upgrade/release/reload.h"
#include "upgrade/steps/certificates.h"
#include "upgrade/switch/member_safe_point.h"
#include "upgrade/switch/process_name.h"
#include "upgrade/trial/trial.h"

enum { PREVIEWS_MAX = 64 }; /* for each behaviour: there may be a million connections */

/* ---- processes ---- */

/* Returns the behaviour of `pid` in the version that it runs, or NULL. */
static const struct esi_part *process_find_part(es_pid pid)
{
    es_info info;
    if (!es_process_info(pid, &info))
        return NULL;
    const struct esi_version *version = esi_version_at((uintptr_t)info.function);
    return version ? esi_version_part_by_main(version, info.function) : NULL;
}

static bool behaviour_has_process(es_atom behaviour)
{
    uint64_t cursor = 0;
    for (struct esi_kin process; esi_kin_next(&cursor, &process);) {
        const struct esi_part *part = process_find_part(process.pid);
        if (part && strcmp(part->name, es_atom_text(behaviour)) == 0)
            return true;
    }
    return false;
}

/* Such a process must not end in its .configure. Each restart would end there too, until the node stops. */
static bool process_is_permanent(es_pid pid)
{
    es_info info;
    if (!es_process_info(pid, &info))
        return false;
    const struct esi_part *parent = process_find_part(info.parent);
    if (parent && parent->kind == ESI_PART_POOL)
        return true;
    esi_enter();
    const bool is_permanent = esi_sup_has_permanent_child(info.parent, pid);
    esi_leave();
    return is_permanent;
}

/* ---- one key ---- */

struct change {
    es_atom name, key;
    struct esi_setting setting; /* the new one */
};

#define EACH_READ(read, change) \
    for (struct esi_setting_read read = {0}; esi_setting_reads_next_of((change)->name, (change)->key, &read);)

/* Checks the value against the rules of the current version. */
static es_err change_check(const struct change *change)
{
    const bool is_removed = es_is_none(change->setting.value);
    EACH_READ(read, change)
    {
        for (const struct esi_versioned_rule *slot = read.rules; slot < read.rules + 2; slot++) {
            if (!es_atom_equal(slot->version, esi_version_current->atom))
                continue;
            if (is_removed && slot->is_optional)
                continue;
            const es_err error = esi_setting_check(es_atom_text(change->name), es_atom_text(change->key),
                                                   &change->setting, slot->rule);
            if (error != ES_OK)
                return error;
        }
    }
    return ES_OK;
}

/* An upgrade runs no init, so only an earlier version may have a rule for the key. That says nothing about the rule of
 * the current one, whose init may fail at the next restart of a process, and stop the node. The first version
 * has run its own inits, so after a rollback to it the reads of later versions mean nothing. */
static bool change_has_unknown_rule(const struct change *change)
{
    if (esi_setting_reads_began_in(esi_version_current->atom))
        return false;
    bool has_other_rule = false;
    EACH_READ(read, change)
    {
        if (read.time == ESI_READ_BY_LIBRARY)
            continue;
        for (const struct esi_versioned_rule *slot = read.rules; slot < read.rules + 2; slot++) {
            if (es_atom_equal(slot->version, esi_version_current->atom))
                return false;
            if (slot->rule.type != ESI_SETTING_ANY)
                has_other_rule = true;
        }
    }
    return has_other_rule;
}

/* Does any process read the key again, or one of this behaviour? */
static bool change_is_read_later(const struct change *change, es_atom behaviour)
{
    EACH_READ(read, change)
    {
        if (read.time == ESI_READ_LATER && (!behaviour.w || es_atom_equal(read.behaviour, behaviour)))
            return true;
    }
    return false;
}

/* The table has only one of the readers, but each process of a behaviour has run its init. */
static bool read_has_holder(const struct esi_setting_read *read)
{
    if (esi_setting_read_is_held(read))
        return true;
    return read->time == ESI_READ_IN_INIT && behaviour_has_process(read->behaviour);
}

/* Names those who keep the old value. That is certain only for the library. */
static void change_add_holders(const struct change *change, struct esi_upgrade_plan *plan)
{
    const char *name = es_atom_text(change->name), *key = es_atom_text(change->key);
    EACH_READ(read, change)
    {
        if (read.time == ESI_READ_LATER || !read_has_holder(&read))
            continue;
        if (read.time == ESI_READ_BY_LIBRARY) {
            if (esi_reload_is_http_limit(change->key))
                continue;
            esi_plan_add(plan, ESI_PLAN_PENDING, name, key, 0, "the setting %s needs a restart", key);
            plan->needs_new_node = true;
        } else if (!change_is_read_later(change, read.behaviour)) {
            esi_plan_add(plan, ESI_PLAN_WARNING, name, key, 1,
                         "the setting %s needs a restart to reach %s%s, which has read it once", key,
                         read.behaviour.w ? "the init of " : ".setup, .start or a start phase",
                         read.behaviour.w ? es_atom_text(read.behaviour) : "");
        }
    }
}

/* A key may be added with the value of its default. A value may be a secret, so the plan shows only the key. */
static es_err change_add(es_atom name, es_atom key, struct esi_upgrade_plan *plan)
{
    struct change change = {.name = name, .key = key};
    struct esi_setting old;
    const char *application = es_atom_text(name);
    ESI_RETRY(esi_application_read_in(NULL, application, key, &old));
    ESI_RETRY(esi_application_read_in(esi_application_find(application), application, key, &change.setting));
    const bool is_new = es_is_none(old.value), is_removed = es_is_none(change.setting.value);
    es_err error = ES_OK;
    if (is_new || is_removed || !es_equal(old.value, change.setting.value)) {
        error = change_check(&change);
        const char *verb = is_new ? "is new" : "changes";
        esi_plan_add(plan, ESI_PLAN_UPDATE, application, es_atom_text(key), 0, "the setting %s %s",
                     es_atom_text(key), is_removed ? "is removed" : verb);
        /* The current version may have dropped the key, and then it must be possible to remove it. */
        if (!is_removed && change_has_unknown_rule(&change)) {
            esi_plan_add(
                plan, ESI_PLAN_PENDING, application, es_atom_text(key), 0,
                "the setting %s needs a restart: only another version has read it, so it cannot be checked",
                es_atom_text(key));
            plan->needs_new_node = true;
        } else {
            change_add_holders(&change, plan);
        }
    }
    es_drop(old.owner);
    es_drop(change.setting.owner);
    return error;
}

/* ---- the steps ---- */

/* A canary is a command in progress, so the server has rejected this one already. */
static es_err reload_check_node(void)
{
    const struct esi_version *current = esi_version_current;
    if (!es_application_runs(current->application->name))
        return es_fail(ES_EBUSY, "the application is not running: wait for its start");
    if (esi_version_is_on_trial())
        return es_fail(ES_EBUSY,
                       "version %s is on trial, and would be blamed for a bad value: wait until it is known "
                       "good, or use engset promote or engset rollback first",
                       current->name);
    return ES_OK;
}

static es_err reload_check(struct esi_upgrade_plan *plan)
{
    es_term name_and_key, entry;
    es_atom name, key;
    es_err error = esi_reload_check_http(plan->to);
    for (size_t i = 0; error == ES_OK && es_map_at(esi_reload_changes(), i, &name_and_key, &entry); i++) {
        if (es_match(name_and_key, ES_TUPLE(&name, &key)))
            error = change_add(name, key, plan);
    }
    if (error != ES_OK || !plan->needs_new_node)
        return error;
    return es_fail(
        ES_EINVAL,
        "the settings marked with ! need a restart: restore them, or use engset upgrade NODE %s --restart",
        plan->to->name);
}

/* Neither the handlers of an event manager nor their callbacks are visible from here. But each handler has run its
 * .configure when it was added, so the table of reads shows whether the changes concern any of them. */
static bool reload_concerns_event_handlers(void)
{
    const es_atom manager = {esi_value_of_name(es_event_manager.name)};
    es_term name_and_key, entry;
    struct change change = {0};
    for (size_t i = 0; es_map_at(esi_reload_changes(), i, &name_and_key, &entry); i++) {
        if (es_match(name_and_key, ES_TUPLE(&change.name, &change.key)) &&
            change_is_read_later(&change, manager))
            return true;
    }
    return false;
}

static es_err reload_preview(struct esi_upgrade_plan *plan, int64_t timeout_ms)
{
    char process[ESI_DESCRIPTION_BYTES];
    int *counts = esi_plan_alloc(plan, (plan->to->part_count + 1) * sizeof *counts);
    es_pid pid;
    size_t part_index;
    const bool concerns_handlers = reload_concerns_event_handlers();
    esi_reload_begin_preview();
    for (uint64_t cursor = 0; esi_reload_next_process(&cursor, &pid, &part_index);) {
        if (counts[part_index] == PREVIEWS_MAX)
            continue;
        if (plan->to->parts[part_index]->kind == ESI_PART_HANDLER && !concerns_handlers)
            continue;
        counts[part_index]++;
        esi_process_describe(pid, process, sizeof process);
        const es_err error = esi_reconfigure_preview(pid, !process_is_permanent(pid), timeout_ms);
        if (error != ES_OK)
            return esi_fail_within(error, "%s", process);
    }
    return ES_OK;
}

/* The log gets only the changes that are made. */
static es_err reload_run(struct esi_upgrade_plan *plan, int64_t timeout_ms)
{
    char cause[ESI_DETAIL_BYTES];
    es_err error = esi_reload_begin(plan->to, ESI_RELOAD_IN_PLACE, timeout_ms);
    if (error == ES_OK)
        error = reload_check(plan);
    if (error == ES_OK && !plan->is_dry)
        error = reload_preview(plan, timeout_ms);
    if (error == ES_OK && !plan->is_dry)
        esi_reload_accept();
    snprintf(cause, sizeof cause, "%s", es_last_detail());
    esi_reload_end();
    if (error == ES_OK)
        esi_certificates_renew(plan);
    else
        plan->is_dry = true;
    esi_plan_print(plan);
    return error == ES_OK ? ES_OK : es_fail(error, "%s", cause);
}

es_err esi_command_reload(const struct esi_release_request *request)
{
    const es_release_command *command = &request->command;
    struct esi_upgrade_plan plan = {
        .from = esi_version_current, .to = esi_version_current, .is_dry = command->dry_run};
    esi_upgrade_plan_init(&plan);
    es_err error = reload_check_node();
    if (error == ES_OK)
        error = reload_run(&plan, command->timeout_ms ?: ESI_CHANGE_VERSION_MS);
    const bool has_changes = plan.printed_counts[ESI_PLAN_UPDATE] > 0;
    esi_upgrade_plan_fini(&plan);
    if (error != ES_OK)
        return esi_fail_within(error, "the old settings stay");
    if (command->dry_run)
        esi_release_reply("dry run: the files have passed the check; nothing has changed");
    else
        esi_release_log("the settings are reloaded%s", has_changes ? "" : ", and none has changed");
    return ES_OK;
}

static bool reload_safe_point(struct esi_process *self)
{
    return esi_member_safe_point(self) && esi_reconfigure_safe_point(self);
}

__attribute__((constructor(150))) static void reload_register(void)
{
    esi_behaviour_hooks.safe_point = reload_safe_point;
}
