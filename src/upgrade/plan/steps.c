/* steps.c - asks supervisors, listeners and children to take the steps of a plan, one after the other. */
#include "upgrade/plan/steps.h"

#include <engset/link.h>
#include <engset/logger.h>
#include <engset/request.h>
#include <string.h>
#include "behaviour/part.h"
#include "behaviour/retry.h"
#include "behaviour/why.h"
#include "listener/listener.h"
#include "platform/clock.h"
#include "proc/call/call.h"
#include "proc/mailbox/send.h"
#include "proc/node/old_binary.h"
#include "proc/process/kin.h"
#include "proc/process/limits.h"
#include "proc/schedule/schedule.h"
#include "supervise/spec.h"
#include "supervise/transition.h"
#include "upgrade/plan/names.h"
#include "upgrade/release/alarm.h"

ES_ATOMS(heartbeat);

enum {
    POLL_MS = 50,
    DRAIN_MS = 1000,
    SHORT_MS = 6000,   /* a little more than the default .shutdown_ms */
    LATE_MS = 60000,   /* while a step is awaited, the node takes no other command */
    EARLY_MS = 600000, /* as long as migrations may take; `engset rollback` interrupts this wait */
};

#define STEP_OF(node) ESI_CONTAINER_OF((node), struct esi_plan_step, in_plan)

static bool plan_is_forced(const struct esi_upgrade_plan *plan)
{
    return plan->policy == ESI_RESTART_STARTED_IN_FROM || plan->policy == ESI_RESTART_STARTED_ON_TRIAL;
}

/* Programs of earlier releases rely on the retries of a new child with a backoff. */
static bool step_may_fail(const struct esi_upgrade_plan *plan, const struct esi_plan_step *step)
{
    if (plan->is_way_back)
        return true;
    if (plan->is_strict || step->kind != ESI_PLAN_STEP_START || step->child->fate != ESI_FATE_ADDED)
        return false;
    return step->child->change->specs[ESI_AFTER]->backoff.first_ms > 0;
}

/* ---- what a start leads to ---- */

typedef bool spec_visitor(const struct esi_upgrade_plan *plan, const es_child_spec *spec);

/* Visits `spec` and the children that start with it. False: `visit` has returned false, or they are unknown. */
static bool spec_visit(const struct esi_upgrade_plan *plan, const es_child_spec *spec, spec_visitor *visit,
                       int depth)
{
    enum { DEPTH_MAX = 8 };
    if (!visit(plan, spec))
        return false;
    const struct esi_part *part = spec->behaviour ? esi_part_of(spec->behaviour) : NULL;
    if (!part || part->kind != ESI_PART_SUPERVISOR)
        return true;
    const es_supervisor_spec *below = spec->behaviour->calls;
    if (below->init || depth == DEPTH_MAX || (below->child_count > 0 && !below->children))
        return false;
    for (int64_t i = 0; below->strategy != ES_SIMPLE_ONE_FOR_ONE && i < below->child_count; i++) {
        if (!spec_visit(plan, &below->children[i], visit, depth + 1))
            return false;
    }
    return true;
}

static bool spec_is_permanent(const struct esi_upgrade_plan *plan, const es_child_spec *spec)
{
    (void)plan;
    return spec->restart == ES_PERMANENT;
}

static bool spec_is_repeatable(const struct esi_upgrade_plan *plan, const es_child_spec *spec)
{
    (void)plan;
    return spec->restart != ES_TEMPORARY;
}

/* Waits before another attempt to start a new child, which has failed `failures` times with `error`. False: the
 * failure stands. A temporary child is a job that must not run twice, also below a new supervisor. */
static bool step_await_retry(const struct esi_upgrade_plan *plan, const struct esi_plan_step *step,
                             es_err error, int failures)
{
    enum { RETRIES = 3, FIRST_PAUSE_MS = 100 };
    if (error != ES_EINVAL || failures > RETRIES || plan->is_strict || step_may_fail(plan, step))
        return false;
    if (step->child->fate != ESI_FATE_ADDED || esi_release_alarm_is_raised())
        return false;
    if (!spec_visit(plan, step->child->change->specs[ESI_AFTER], spec_is_repeatable, 0))
        return false;
    es_log(ES_LOG_WARNING, "release: %s: %s; trying again", step->subject, es_last_detail());
    es_sleep(FIRST_PAUSE_MS << (failures - 1));
    return true;
}

static bool spec_allows_early_start(const struct esi_upgrade_plan *plan, const es_child_spec *spec)
{
    (void)plan;
    const uintptr_t code = spec->behaviour ? (uintptr_t)spec->behaviour->main : (uintptr_t)spec->start;
    return !spec->starts_after_switch && !esi_code_is_of_0_4(code);
}

static void name_await(const struct esi_upgrade_plan *plan, const char *name)
{
    if (name)
        ESI_RETRY(esi_names_await(plan->to, es_from_atom((es_atom){esi_value_of_name(name)})));
}

/* A database has the name of its behaviour, and a child that registers itself often takes its id. */
static bool spec_await_names(const struct esi_upgrade_plan *plan, const es_child_spec *spec)
{
    es_term via = es_none();
    if (spec->start || !spec->behaviour)
        return false;
    name_await(plan, spec->name ? spec->name : spec->id);
    name_await(plan, spec->behaviour->name);
    if (spec->via)
        ESI_RETRY(esi_spec_via(spec, &via));
    if (!es_is_none(via))
        ESI_RETRY(esi_names_await(plan->to, via));
    es_drop(via);
    return true;
}

static void plan_await_names(const struct esi_upgrade_plan *plan)
{
    enum { STARTS_MAX = 100 }; /* the names are searched one by one */
    int count = 0;
    ESI_LIST_EACH(node, &plan->steps)
    {
        const struct esi_plan_step *step = STEP_OF(node);
        if (step->kind < ESI_PLAN_STEP_START)
            continue;
        const struct esi_spec_change *change = step->child->change;
        count++;
        if (count > STARTS_MAX || !change ||
            !spec_visit(plan, change->specs[ESI_AFTER], spec_await_names, 0)) {
            ESI_RETRY(esi_names_await(plan->to, es_none()));
            return;
        }
        es_info info;
        if (es_process_info(step->pid, &info) && info.name.w)
            name_await(plan, es_atom_text(info.name));
    }
}

/* ---- requests ---- */

/* A process that has exited needs no step: its successor starts in the current version. */
static es_err step_read_reply(es_err error, es_term reply, const char *failure)
{
    es_term reason;
    if (error == ES_OK && es_match(reply, ES_TUPLE(es_am_error, &reason)))
        error = esi_fail_why(ES_EINVAL, reason, "%s", failure);
    es_drop(reply);
    return error == ES_ECLOSED ? ES_OK : error;
}

static es_err step_call(es_pid pid, es_literal request, int64_t timeout_ms, const char *failure)
{
    es_term reply = es_none();
    es_err error;
    ESI_RETRY(error = es_try_call(pid, es_lend(request), timeout_ms, &reply));
    return step_read_reply(error, reply, failure);
}

static es_err step_ask_supervisor(es_pid supervisor, enum esi_transition_step step, es_term child,
                                  int64_t timeout_ms)
{
    return step_call(supervisor, ES_TUPLE(transition_request, (int)step, child), timeout_ms,
                     "it cannot start");
}

bool esi_steps_retry(es_pid supervisor)
{
    return step_ask_supervisor(supervisor, ESI_TRANSITION_RETRY, es_nil(), SHORT_MS) == ES_OK;
}

/* ---- before the commit ---- */

/* A removed child may still hold a name, a port or a file that a new one needs. */
static bool plan_only_adds(const struct esi_upgrade_plan *plan)
{
    ESI_LIST_EACH(node, &plan->steps)
    {
        const struct esi_plan_step *step = STEP_OF(node);
        if (step->kind == ESI_PLAN_STEP_START)
            continue;
        if (step->kind != ESI_PLAN_STEP_UPDATE ||
            (step->field->rule != ESI_FIELD_LIMIT && step->field->rule != ESI_FIELD_LISTENER))
            return false;
    }
    return true;
}

static bool plan_starts_children(const struct esi_upgrade_plan *plan)
{
    return !esi_list_is_empty(&plan->steps) && STEP_OF(plan->steps.prev)->kind >= ESI_PLAN_STEP_START;
}

/* Isolation would terminate a process that has run this version all along. */
static bool version_has_processes(const struct esi_version *version)
{
    struct esi_kin process;
    es_info info;
    for (uint64_t index = 0; esi_kin_next(&index, &process);) {
        if (es_process_info(process.pid, &info) && esi_version_at((uintptr_t)info.function) == version)
            return true;
    }
    return false;
}

/* A start that takes too long is killed, since its supervisor must take part in the commit. */
static es_err step_await_guest(const struct esi_upgrade_plan *plan, es_request request)
{
    const uint64_t deadline_ns = esi_deadline_in_ms(plan->is_way_back ? SHORT_MS : EARLY_MS);
    es_term reply = es_none();
    es_err error = ES_ETIMEOUT;
    while (error == ES_ETIMEOUT && esi_clock_now_ns() < deadline_ns &&
           (plan->is_way_back || !esi_release_alarm_is_raised()))
        error = es_wait_response(request, POLL_MS, &reply);
    if (error != ES_ETIMEOUT)
        return step_read_reply(error, reply, "it cannot start");
    const es_pid starting = {.id = esi_version_deputy_child};
    if (!es_pid_is_none(starting))
        ESI_RETRY(es_send_exit(starting, es_am_kill));
    if (es_receive_response(request, DRAIN_MS, &reply) != ES_ETIMEOUT)
        es_drop(reply);
    return es_fail(ES_ETIMEOUT, "its start has not finished, and was cancelled");
}

static es_err step_start_guest(const struct esi_upgrade_plan *plan, const struct esi_plan_step *step)
{
    size_t size;
    uint64_t packed_id;
    const void *packed = esi_spec_pack(step->child->change->specs[ESI_AFTER], &size, &packed_id);
    if (!packed)
        return es_fail(ES_ENOMEM, "there is no memory");
    const es_atom next = step->next_id.w ? step->next_id : step->child->id;
    esi_version_deputy_child = 0;
    esi_version_deputy = step->supervisor.id;
    const es_request request =
        es_send_request(step->supervisor, ES_TUPLE(transition_request, (int)ESI_TRANSITION_ADD,
                                                   ES_TUPLE(es_bytes(packed, size), next)));
    const es_err error = step_await_guest(plan, request);
    esi_version_deputy = 0;
    esi_spec_withdraw(packed_id);
    return error;
}

static es_err step_add_guest(struct esi_upgrade_plan *plan, const struct esi_plan_step *step)
{
    es_err error = step_start_guest(plan, step);
    for (int failures = 1; !esi_names_isolation_has_failed() && step_await_retry(plan, step, error, failures);
         failures++)
        error = step_start_guest(plan, step);
    if (error != ES_OK)
        return esi_fail_within(error, "%s", step->subject);
    struct esi_plan_guest *guest = esi_plan_alloc(plan, sizeof *guest);
    *guest = (struct esi_plan_guest){plan->guests, step->supervisor, step->child->id, step, 0};
    plan->guests = guest;
    return ES_OK;
}

/* A job must not run for an upgrade that then fails, and the children after it may need its result. */
static bool step_may_be_early(const struct esi_upgrade_plan *plan, const struct esi_plan_step *step)
{
    if (step->follows_kept && !plan->is_strict)
        return false;
    const es_child_spec *spec = step->child->change->specs[ESI_AFTER];
    return spec_visit(plan, spec, spec_is_permanent, 0) && spec_visit(plan, spec, spec_allows_early_start, 0);
}

es_err esi_steps_start_early(struct esi_upgrade_plan *plan)
{
    if (!plan_starts_children(plan) || !plan_only_adds(plan) || version_has_processes(plan->to))
        return ES_OK;
    esi_names_isolate();
    ESI_LIST_EACH(node, &plan->steps)
    {
        const struct esi_plan_step *step = STEP_OF(node);
        if (step->kind != ESI_PLAN_STEP_START)
            continue;
        if (step->child->is_due || !step_may_be_early(plan, step))
            return ES_OK;
        const es_err error = step_add_guest(plan, step);
        if (esi_names_isolation_has_failed())
            return ES_OK;
        if (error != ES_OK) /* it gets another start after the commit */
            return (error != ES_ETIMEOUT || plan->is_way_back) && step_may_fail(plan, step) ? ES_OK : error;
    }
    plan->has_started_all = true;
    return ES_OK;
}

void esi_steps_undo_early(struct esi_upgrade_plan *plan)
{
    for (; plan->guests; plan->guests = plan->guests->earlier)
        step_ask_supervisor(plan->guests->supervisor, ESI_TRANSITION_STOP, es_from_atom(plan->guests->id),
                            SHORT_MS);
}

static bool step_renames(const struct esi_plan_step *step)
{
    return step->kind == ESI_PLAN_STEP_UPDATE &&
           (step->field->rule == ESI_FIELD_NAME || step->field->rule == ESI_FIELD_VIA);
}

/* Returns an atom or ES_VIA(), which the caller owns, or es_none(). */
static es_term step_new_name(const struct esi_plan_step *step, int side)
{
    const es_child_spec *spec = step->child->change->specs[side];
    es_term name = es_none();
    if (step->field->rule == ESI_FIELD_NAME && step->values[side])
        name = es_from_atom((es_atom){step->values[side]});
    else if (step->field->rule == ESI_FIELD_VIA && spec->via)
        ESI_RETRY(esi_spec_via(spec, &name));
    return name;
}

static void plan_add_aliases(const struct esi_upgrade_plan *plan)
{
    ESI_LIST_EACH(node, &plan->steps)
    {
        for (int side = ESI_BEFORE; side <= ESI_AFTER && step_renames(STEP_OF(node)); side++) {
            const es_term name = step_new_name(STEP_OF(node), side);
            if (!es_is_none(name))
                ESI_RETRY(esi_names_add_alias(plan->to, side == ESI_BEFORE ? plan->from : plan->to, name,
                                              STEP_OF(node)->pid));
            es_drop(name);
        }
    }
}

/* Does the child take the place of one that is removed, as after a move? */
static bool step_replaces(const struct esi_upgrade_plan *plan, const struct esi_plan_step *step)
{
    const es_child_spec *spec = step->child->change->specs[ESI_AFTER];
    ESI_LIST_EACH(node, &plan->steps)
    {
        const struct esi_plan_step *stop = STEP_OF(node);
        es_info info;
        if (stop->kind != ESI_PLAN_STEP_STOP || stop->child->fate != ESI_FATE_REMOVED ||
            !es_process_info(stop->pid, &info))
            continue;
        const struct esi_part *part = esi_version_part_by_main(plan->from, info.function);
        const bool is_alike = part && spec->behaviour ? strcmp(part->name, spec->behaviour->name) == 0
                                                      : es_atom_equal(stop->child->id, step->child->id);
        if (spec->name ? info.name.w == esi_value_of_name(spec->name) : is_alike)
            return true;
    }
    return false;
}

static es_err step_start_for_canary(struct esi_upgrade_plan *plan, const struct esi_plan_step *step)
{
    const bool must_wait = !spec_allows_early_start(plan, step->child->change->specs[ESI_AFTER]);
    if (must_wait || step->child->is_temporary || step->child->is_due || step_replaces(plan, step)) {
        esi_plan_add(plan, ESI_PLAN_NOTE, step->subject, NULL, 1, "starts only after the canary");
        return ES_OK;
    }
    const es_err error = step_add_guest(plan, step);
    if (error != ES_EINVAL || (plan_only_adds(plan) && !step_may_fail(plan, step)))
        return error;
    esi_plan_add(plan, ESI_PLAN_WARNING, step->subject, NULL, 1, "starts only after the canary: %s",
                 es_last_detail());
    return ES_OK;
}

es_err esi_steps_start_for_canary(struct esi_upgrade_plan *plan)
{
    es_err error = ES_OK;
    plan_add_aliases(plan);
    ESI_LIST_EACH(node, &plan->steps)
    {
        const struct esi_plan_step *step = STEP_OF(node);
        if (error == ES_OK && step->kind == ESI_PLAN_STEP_START && step->child->fate == ESI_FATE_ADDED)
            error = step_start_for_canary(plan, step);
    }
    if (error == ES_OK)
        esi_plan_print(plan);
    return error;
}

/* The supervisor rejects the request while the child runs. A start that fails may be due to an outage. */
es_err esi_steps_renew_guests(struct esi_upgrade_plan *plan)
{
    enum { RESTARTS_MAX = 5 };
    for (struct esi_plan_guest *guest = plan->guests; guest; guest = guest->earlier) {
        const es_child_spec *spec = guest->step->child->change->specs[ESI_AFTER];
        if (!es_process_info(guest->supervisor, &(es_info){0}))
            return es_fail(ES_ECLOSED, "the supervisor of %s has exited", guest->step->subject);
        if (spec->restart == ES_PERMANENT && step_start_guest(plan, guest->step) == ES_OK)
            guest->restarts++;
        if (guest->restarts >= RESTARTS_MAX && spec->backoff.first_ms <= 0)
            return es_fail(ES_EPROTO, "its child %s has exited %d times", guest->step->subject,
                           guest->restarts);
    }
    return ES_OK;
}

/* Its old name may mean another child in the new version. */
static bool step_restarts_renamed(const struct esi_plan_step *step)
{
    if (step->kind != ESI_PLAN_STEP_STOP || step->child->fate != ESI_FATE_KEPT)
        return false;
    const int name = esi_spec_field_index(esi_child_fields, "name");
    return step->child->change->values[ESI_BEFORE][name] != step->child->change->values[ESI_AFTER][name];
}

void esi_steps_announce(const struct esi_upgrade_plan *plan)
{
    ESI_LIST_EACH(node, &plan->steps)
    {
        if (step_restarts_renamed(STEP_OF(node)))
            ESI_RETRY(esi_names_hide(plan->to, STEP_OF(node)->pid));
    }
    plan_add_aliases(plan);
    esi_names_set_all_started(plan->has_started_all);
    plan_await_names(plan);
    if (!esi_list_is_empty(&plan->steps))
        esi_release_set_lenient(true);
}

/* ---- after the commit ---- */

es_err esi_steps_set_name(es_pid pid, es_term name, bool takes)
{
    es_err error = ES_OK;
    es_term reply = es_none();
    int code = ES_OK;
    if (es_pid_equal(esi_receiver_pid(name), pid) == takes)
        return ES_OK;
    if (es_is_atom(name)) {
        ESI_RETRY(error = takes ? es_register((es_atom){name.w}, pid) : es_unregister((es_atom){name.w}));
    } else {
        const es_literal request =
            ES_TUPLE(es_am_via, ES_TUPLE(es_tuple_get(name, 1), es_tuple_get(name, 2)), takes);
        ESI_RETRY(error = esi_try_call_as(es_from_atom(es_am_system), es_lend(pid), es_lend(request),
                                          SHORT_MS, &reply));
        if (error == ES_OK && es_match(reply, &code))
            error = (es_err)code;
    }
    es_drop(reply);
    return es_process_info(pid, &(es_info){0}) ? error : ES_OK;
}

/* Gives up the old name, or takes the new one. */
static es_err step_rename(const struct esi_plan_step *step, int side)
{
    const es_term name = step_new_name(step, side);
    const es_err error = es_is_none(name) ? ES_OK : esi_steps_set_name(step->pid, name, side == ESI_AFTER);
    es_drop(name);
    return error == ES_OK
               ? ES_OK
               : es_fail(ES_EINVAL, "its .%s cannot change: %s", step->field->name, es_strerror(error));
}

static enum esi_limit step_limit(const struct esi_plan_step *step)
{
    if (step->field->offset == offsetof(es_child_spec, memory_limit_bytes))
        return ESI_MEMORY_LIMIT_BYTES;
    return step->field->offset == offsetof(es_child_spec, message_limit) ? ESI_MESSAGE_LIMIT
                                                                         : ESI_MESSAGE_LIMIT_POLICY;
}

static es_err step_update(const struct esi_plan_step *step)
{
    es_err error = ES_OK;
    if (step->field->rule == ESI_FIELD_LIMIT)
        ESI_RETRY(esi_limit_change(step->pid, step_limit(step), step->values[ESI_AFTER]));
    else if (step_renames(step))
        error = step_rename(step, ESI_AFTER);
    else
        error =
            step_call(step->pid, ES_TUPLE(listener_update, (bool)(step->field->rule != ESI_FIELD_LISTENER)),
                      SHORT_MS, "the listener cannot change");
    if (error == ES_OK)
        esi_started_remove(ESI_STARTED_FIELDS, step->pid, (uintptr_t)step->field);
    return error;
}

/* New calls to a server wait for its successor, and it first replies to those that it has. */
static void step_drain(const struct esi_upgrade_plan *plan, es_pid pid)
{
    es_info info;
    es_term reply = es_none();
    if (!es_process_info(pid, &info))
        return;
    const struct esi_part *part = esi_version_part_by_main(plan->to, info.function);
    if (part && part->state_name &&
        esi_try_call_as(es_from_atom(es_am_system), es_lend(pid), es_from_atom(heartbeat), DRAIN_MS,
                        &reply) == ES_ECLOSED)
        es_drop(reply);
}

/* After a failure the child stays due, and its supervisor counts nothing. */
static es_err step_start(const struct esi_upgrade_plan *plan, const struct esi_plan_step *step,
                         int64_t timeout_ms)
{
    const es_term id = es_from_atom(step->child->id);
    es_err error = step_ask_supervisor(step->supervisor, ESI_TRANSITION_START, id, timeout_ms);
    for (int failures = 1; step_await_retry(plan, step, error, failures); failures++)
        error = step_ask_supervisor(step->supervisor, ESI_TRANSITION_START, id, timeout_ms);
    return error;
}

/* An overdue plan still asks for stops. The supervisors then start their due children by themselves. */
static es_err step_run(const struct esi_upgrade_plan *plan, struct esi_plan_step *step)
{
    int64_t timeout_ms = plan_is_forced(plan) || !plan_starts_children(plan) ? SHORT_MS : LATE_MS;
    step->has_begun = true;
    if (step->kind == ESI_PLAN_STEP_UPDATE)
        return step_update(step);
    const es_term id = es_from_atom(step->child->id);
    esi_names_begin_step(step->pid);
    if (step->kind == ESI_PLAN_STEP_START)
        return plan->is_overdue ? ES_ETIMEOUT : step_start(plan, step, timeout_ms);
    if (plan->is_overdue)
        timeout_ms = 0;
    else
        step_drain(plan, step->pid);
    if (step->kind == ESI_PLAN_STEP_RESTART)
        return step_ask_supervisor(step->supervisor, ESI_TRANSITION_RESTART, es_lend(step->pid), timeout_ms);
    return step_ask_supervisor(step->supervisor, ESI_TRANSITION_STOP, id, timeout_ms);
}

/* What loses nothing comes first. All names are free before one is taken, since children may exchange them. */
enum stage { STAGE_UPDATE, STAGE_STOP, STAGE_FREE_NAMES, STAGE_TAKE_NAMES, STAGE_START, STAGES };

static es_err step_run_in_stage(const struct esi_upgrade_plan *plan, struct esi_plan_step *step,
                                enum stage stage)
{
    static const enum stage stages[] = {
        [ESI_PLAN_STEP_UPDATE] = STAGE_UPDATE,
        [ESI_PLAN_STEP_STOP] = STAGE_STOP,
        [ESI_PLAN_STEP_START] = STAGE_START,
        [ESI_PLAN_STEP_RESTART] = STAGE_START,
    };
    if (step_renames(step) && stage == STAGE_FREE_NAMES) {
        /* From here on the way back has to rename the child, too. */
        esi_started_remove(ESI_STARTED_FIELDS, step->pid, (uintptr_t)step->field);
        return step_rename(step, ESI_BEFORE);
    }
    return stage == (step_renames(step) ? STAGE_TAKE_NAMES : stages[step->kind]) ? step_run(plan, step)
                                                                                 : ES_OK;
}

void esi_steps_report_losses(struct esi_upgrade_plan *plan)
{
    ESI_LIST_EACH(node, &plan->steps)
    {
        const struct esi_plan_step *step = STEP_OF(node);
        const bool stops = step->kind == ESI_PLAN_STEP_STOP || step->kind == ESI_PLAN_STEP_RESTART;
        if (stops && step->has_begun && !es_pid_is_none(step->pid) && !step->child->is_guest)
            esi_plan_add(plan, ESI_PLAN_NOT_UNDONE, step->subject, NULL, 1,
                         "it has stopped, and its state is lost");
    }
}

es_err esi_steps_run(struct esi_upgrade_plan *plan)
{
    if (plan->restarts_guests)
        es_log(ES_LOG_WARNING,
               "release: a new child has looked up a process of the old version, so its init runs "
               "again. To run it once, set .starts_after_switch in the child's specification");
    esi_names_set_all_started(false);
    plan_await_names(plan);
    esi_release_set_lenient(!esi_list_is_empty(&plan->steps));
    for (enum stage stage = 0; stage < STAGES; stage++) {
        ESI_LIST_EACH(node, &plan->steps)
        {
            struct esi_plan_step *step = STEP_OF(node);
            const es_err error = step_run_in_stage(plan, step, stage);
            if (error == ES_ETIMEOUT) {
                esi_plan_add(plan, ESI_PLAN_WARNING, step->subject, NULL, 1,
                             "its step has not finished yet, and continues in the background");
                plan->is_overdue = true;
            } else if (error != ES_OK && step_may_fail(plan, step)) {
                esi_plan_add(plan, plan->is_way_back ? ESI_PLAN_NOT_UNDONE : ESI_PLAN_WARNING, step->subject,
                             NULL, 1, "%s%s", es_last_detail(),
                             step->kind == ESI_PLAN_STEP_UPDATE ? "" : "; its supervisor keeps trying");
            } else if (error != ES_OK) {
                return esi_fail_within(error, "%s", step->subject);
            }
        }
    }
    return ES_OK;
}
