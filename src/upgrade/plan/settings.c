/* settings.c - chooses the version whose defaults a process reads, and records who has read which. */
#include "upgrade/plan/settings.h"

#include <engset/link.h>
#include <stdio.h>
#include "behaviour/gen.h"
#include "isolate/isolate.h"
#include "proc/schedule/current.h"
#include "proc/schedule/schedule.h"
#include "supervise/application.h"
#include "supervise/reconfigure.h"
#include "supervise/setting_reads.h"
#include "supervise/snapshot.h"
#include "upgrade/plan/rules.h"
#include "upgrade/plan/started.h"
#include "upgrade/release/snapshot.h"

static const struct esi_version *_Atomic next_version;

void esi_settings_set_next(const struct esi_version *version)
{
    next_version = version;
}

static bool caller_is_proxy_in(const struct esi_version *version)
{
    es_atom name, behaviour;
    return esi_isolated_find_version(es_self(), &name, &behaviour) && es_atom_equal(name, version->atom);
}

static const struct esi_version *settings_version_of_caller(void)
{
    const struct esi_version *candidate = esi_version_candidate;
    if (candidate && !esi_gen_self() && caller_is_proxy_in(candidate))
        return candidate;
    return esi_current_process()->defers_frees ? next_version : esi_version_of_caller();
}

static const es_application *settings_find_next(const char *name)
{
    if (esi_reconfigure_is_preview())
        return esi_application_find(name);
    const struct esi_version *version = settings_version_of_caller();
    return version && version != esi_version_current ? esi_version_application(version, name) : NULL;
}

/* A supervisor that prepares must see that the next version lacks a key. */
static const es_application *settings_find_own(const char *name)
{
    const struct esi_process *self = esi_current_process();
    const struct esi_version *version = esi_version_at((uintptr_t)self->function);
    if (!version || version->is_builtin || (self->flags & ESI_FLAG_DECIDES))
        return NULL;
    return version != esi_version_current || self->defers_frees ? esi_version_application(version, name)
                                                                : NULL;
}

/* Returns the child whose restart repeats the init that the caller runs, or none. The library's behaviours have rules
 * for their settings, and a supervisor's init runs again. */
static es_pid settings_find_owner(const struct esi_version *version)
{
    const struct esi_gen *gen = esi_gen_self();
    if (!gen || gen->phase != ESI_GEN_NEW || gen->at != ESI_AT_INIT)
        return ES_NO_PID;
    struct esi_sup_snapshot supervisor;
    const struct esi_process *self = esi_enter();
    const es_pid parent = {.id = self->parent};
    const bool has_supervisor = esi_sup_read(parent, &supervisor);
    esi_leave();
    const struct esi_part *part =
        esi_version_part_by_main(version, (const void *)(uintptr_t)gen->behaviour->main);
    if (!part || !part->state_name)
        return ES_NO_PID;
    if (has_supervisor)
        return supervisor.flags.strategy == ES_SIMPLE_ONE_FOR_ONE ? ES_NO_PID : es_self();
    es_info info;
    part = es_process_info(parent, &info) ? esi_version_part_by_main(version, info.function) : NULL;
    return part && part->kind == ESI_PART_POOL ? parent : ES_NO_PID;
}

static void settings_note_default(const char *name, es_atom key, es_term value)
{
    const struct esi_version *version = esi_version_of_caller();
    const es_pid owner = version ? settings_find_owner(version) : ES_NO_PID;
    if (es_pid_is_none(owner))
        return;
    char known_good[ESI_VERSION_BYTES];
    esi_release_snapshot_read_good(known_good);
    struct esi_started read = {
        es_self(), owner, key.w, esi_value_of_setting(value), version->atom, {esi_value_of_name(known_good)},
        ""};
    snprintf(read.subject, sizeof read.subject, "%s", name);
    if (esi_started_add(ESI_STARTED_SETTINGS, &read) != ES_OK)
        es_exit(es_am_system_limit);
}

static enum esi_read_time settings_time_of_read(const struct esi_gen *gen)
{
    const struct esi_process *self = esi_current_process();
    if (!gen) {
        const bool is_setup = self->id == esi_version_deputy ||
                              esi_application_is_starter((const void *)(uintptr_t)self->function);
        return is_setup ? ESI_READ_IN_SETUP : ESI_READ_LATER;
    }
    if (gen->kind->has_handlers) /* the first .configure of an event handler cannot be told from its init */
        return ESI_READ_LATER;
    /* A process that prepares an upgrade runs a conversion, or the init of a supervisor. */
    return gen->at == ESI_AT_INIT || self->defers_frees || (self->flags & ESI_FLAG_DECIDES) ? ESI_READ_IN_INIT
                                                                                            : ESI_READ_LATER;
}

static void settings_add_read(const char *name, es_atom key, struct esi_setting_rule rule, es_atom version,
                              es_atom behaviour, enum esi_read_time time)
{
    const struct esi_version *current = esi_version_current;
    if (!current)
        return;
    const struct esi_setting_read read = {
        .application = {esi_value_of_name(name)},
        .key = key,
        .behaviour = behaviour,
        .time = rule.type == ESI_SETTING_OF_LIBRARY ? ESI_READ_BY_LIBRARY : time,
        .process = es_self(),
        .rules = {{version.w ? version : current->atom, rule, .is_optional = rule.type == ESI_SETTING_ANY}},
    };
    if (esi_setting_reads_add(&read, current->atom) != ES_OK)
        es_exit(es_am_system_limit);
}

static void settings_note_read(const char *name, es_atom key, struct esi_setting_rule rule)
{
    const struct esi_version *version = settings_version_of_caller();
    const struct esi_gen *gen = esi_gen_self();
    const es_atom behaviour = {gen ? esi_value_of_name(gen->behaviour->name) : 0};
    settings_add_read(name, key, rule, version ? version->atom : (es_atom){0}, behaviour,
                      settings_time_of_read(gen));
}

/* A reload runs no .configure in an isolated child, so that counts as part of its init. */
static void settings_note_isolated(const char *name, es_atom key, struct esi_setting_rule rule,
                                   es_atom version, es_atom behaviour, bool is_once)
{
    settings_add_read(name, key, rule, version, behaviour, is_once ? ESI_READ_IN_INIT : ESI_READ_LATER);
}

static bool settings_is_current(uintptr_t start)
{
    const struct esi_version *current = esi_version_current;
    return current && current->start == start;
}

void esi_settings_register(void)
{
    esi_setting_hooks =
        (struct esi_setting_hooks){settings_find_next, settings_find_own,   settings_note_default,
                                   settings_note_read, settings_is_current, settings_note_isolated};
}
