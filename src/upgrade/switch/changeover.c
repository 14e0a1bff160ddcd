/* changeover.c - the leader of the two-phase commit that moves processes to another version.
 * member_safe_point.h has the protocol. The functions run in the runtime.
 *
 * A member may be late because it waits for the reply of a suspended member. When there is no progress, the
 * leader sends each late member a signal, which is forwarded from each caller to the process that it calls.
 * If the signal reaches a suspended member, that member resumes. Only calls can be traced in this way, so the
 * leader resumes all members when the pause gets too long. It asks the resumed members again when the late
 * ones are suspended. */
#include "upgrade/switch/changeover.h"
#include "base/assert.h"

#include <engset/link.h>
#include <stdio.h>
#include <string.h>
#include "base/alloc.h"
#include "proc/schedule/active_time.h"
#include "upgrade/switch/process_name.h"
#include "upgrade/switch/member_safe_point.h"
#include "upgrade/trial/alarm.h"
#include "upgrade/trial/trial.h"
#include "upgrade/release/client_output.h"
#include "platform/clock.h"
#include "proc/call/call.h"
#include "proc/process/end_state.h"
#include "proc/process/handler.h"
#include "proc/process/kin.h"
#include "proc/schedule/schedule.h"

enum {
    STALL_NS = 500000,
    FIRST_PAUSE_NS = 8 * ESI_NS_PER_MS, /* for the first round; it doubles with each */
    BATCH = 256,
    HOPS = 16,
    SKIP_ROUNDS = 3,
    LISTED_MAX = 20,
    FORCED_SURVEY_MS = 100,
};

static struct esi_change *const change = &esi_change;
/* What only the leader knows of the last change. */
static struct {
    const struct esi_version *left_version;
    int64_t timeout_ms;
    uint64_t overdue_ns; /* from then on a conversion counts as one that does not return */
} last;

static void lock(void)
{
    pthread_mutex_lock(&change->lock);
}

static void unlock(void)
{
    pthread_mutex_unlock(&change->lock);
}

/* The only function that changes `phase`. With the lock held. */
static void changeover_set_phase(enum esi_change_phase phase)
{
    static const bool is_allowed[ESI_CHANGE_PHASES][ESI_CHANGE_PHASES] = {
        [ESI_CHANGE_NONE] = {[ESI_CHANGE_TRIED] = true, [ESI_CHANGE_PREPARED] = true},
        [ESI_CHANGE_TRIED] = {[ESI_CHANGE_UNDONE] = true},
        [ESI_CHANGE_PREPARED] = {[ESI_CHANGE_COMMITTED] = true, [ESI_CHANGE_UNDONE] = true},
    };
    /* An earlier node of this OS process may have ended in any phase. */
    esi_assert(is_allowed[change->phase][phase] || phase == ESI_CHANGE_NONE);
    change->phase = phase;
}

static struct esi_member *member_at(struct esi_list *node)
{
    return ESI_CONTAINER_OF(node, struct esi_member, in_state);
}

static struct esi_member *first_in(enum esi_member_state state)
{
    return change->count[state] ? member_at(change->in_state[state].next) : NULL;
}

/* A stranded process keeps its slot until it has come back, and then runs only its destructors. */
static bool member_has_ended(const struct esi_member *member)
{
    const uint64_t id = esi_member_id(member);
    const struct esi_process *p = esi_process_slot(id);
    return esi_process_has_ended(id) || p->state == ES_STATE_STRANDED || esi_process_was_stranded(p);
}

/* ---- members that wait for others ---- */

/* With the lock held. */
static void resume(struct esi_member *member)
{
    esi_member_set_state(member, ESI_MEMBER_RESUMED);
    esi_member_wake(esi_member_id(member));
}

/* words[0]: how many calls it may still follow. */
static void follow_arrive(struct esi_process *self, struct esi_message *signal)
{
    const uint64_t server = self->call && !self->call->is_answered ? self->call->server : 0;
    lock();
    const bool is_prepared = change->phase == ESI_CHANGE_PREPARED;
    struct esi_member *member = change->phase != ESI_CHANGE_NONE && server ? esi_member_find(server) : NULL;
    struct esi_member *caller = change->phase == ESI_CHANGE_COMMITTED ? esi_member_find(self->id) : NULL;
    if (caller)
        caller->is_blocked = member && member->state == ESI_MEMBER_LAZY;
    const bool is_found = is_prepared && member && member->state == ESI_MEMBER_SUSPENDED;
    if (is_found)
        resume(member);
    unlock();
    if (is_prepared && server && !is_found && signal->words[0] > 0) {
        signal->words[0]--;
        (void)esi_signal_send(server, signal);
    } else {
        esi_message_free(signal);
    }
}

static const struct esi_signal_kind follow_kind = {"follow_calls", follow_arrive, NULL, NULL};

/* Checks a batch of late members: finishes those that have ended, and follows the calls of the others. */
static void check_late(enum esi_member_state state, bool follows)
{
    uint64_t ids[BATCH];
    size_t count = 0;
    lock();
    for (int64_t left = change->count[state]; left > 0 && count < BATCH; left--) {
        struct esi_member *member = first_in(state);
        esi_list_remove(&member->in_state); /* the next check begins with others */
        esi_list_push_back(&change->in_state[state], &member->in_state);
        if (!member_has_ended(member)) {
            ids[count++] = esi_member_id(member);
            continue;
        }
        if (member->is_needed && !member->is_lazy && change->phase == ESI_CHANGE_PREPARED)
            esi_member_fail(esi_member_id(member), ES_ECLOSED, "this supervisor exited during the change");
        esi_member_set_state(member, ESI_MEMBER_DONE);
    }
    unlock();
    for (size_t i = 0; follows && i < count; i++) {
        struct esi_message *signal = esi_request_new(&follow_kind);
        if (!signal)
            return; /* resuming all members helps as well */
        signal->words[0] = HOPS;
        (void)esi_signal_send(ids[i], signal);
    }
}

/* Moves all members that are in the state `from` now, in batches. */
static void move_all(struct esi_process *self, enum esi_member_state from, enum esi_member_state to)
{
    lock();
    for (int64_t left = change->count[from]; left > 0 && first_in(from); left--) {
        struct esi_member *member = first_in(from);
        esi_member_set_state(member, to);
        unlock();
        esi_member_wake(esi_member_id(member));
        esi_charge(self, 1);
        lock();
    }
    unlock();
}

/* ---- the beginning ---- */

static bool changeover_is_dry(const struct esi_changeover *changeover)
{
    return changeover->mode == ESI_CHANGEOVER_DRY || changeover->is_survey;
}

static void changeover_set_timeout(int64_t time_ms)
{
    last.overdue_ns = esi_deadline_in_ms(time_ms);
    last.timeout_ms = time_ms;
}

static es_err changeover_begin(const struct esi_changeover *changeover, struct esi_routes *routes,
                               uint64_t leader)
{
    int64_t *counts = esi_alloc_zeroed(routes->count + 1, sizeof *counts);
    if (!counts) {
        esi_routes_close(routes);
        return ES_ENOMEM;
    }
    lock();
    for (int i = 0; i < ESI_MEMBER_STATES; i++) {
        esi_list_init(&change->in_state[i]);
        change->count[i] = 0;
    }
    esi_assert(!change->newest);
    change->routes = *routes;
    *routes = (struct esi_routes){0};
    change->count_of_route = counts;
    change->is_forced = changeover->mode == ESI_CHANGEOVER_FORCED && !changeover->is_survey;
    change->total = 0;
    change->supervisors_left = 0;
    change->configure_crash[0] = '\0';
    change->longest_pause_ns = 0;
    change->leader = leader;
    change->error = ES_OK;
    changeover_set_phase(changeover_is_dry(changeover) ? ESI_CHANGE_TRIED : ESI_CHANGE_PREPARED);
    unlock();
    changeover_set_timeout(changeover->timeout_ms);
    last.left_version = changeover->from ? changeover->from : esi_version_current;
    return ES_OK;
}

static void find_members(struct esi_process *self, bool only_supervisors)
{
    uint64_t index = 0;
    atomic_thread_fence(memory_order_seq_cst); /* see esi_member_begins() */
    for (struct esi_process *p; (p = esi_table_next(&index));) {
        es_info info;
        if (only_supervisors && !(p->flags & ESI_FLAG_DECIDES))
            continue;
        if (!es_process_info(esi_process_pid(p), &info))
            continue; /* it ends, or reads the phase when it begins */
        lock();
        (void)esi_member_add(info.pid.id, (void (*)(void))(uintptr_t)info.function);
        unlock();
        esi_charge(self, 1);
    }
}

/* ---- the first phase ---- */

/* With the lock held. */
static int64_t late_count(void)
{
    return change->count[ESI_MEMBER_ASKED] + change->count[ESI_MEMBER_WORKING] +
           change->count[ESI_MEMBER_RESUMED];
}

static struct esi_member *first_unfinished(void)
{
    static const enum esi_member_state by_priority[] = {ESI_MEMBER_WORKING,   ESI_MEMBER_ASKED,
                                                        ESI_MEMBER_RESUMED,   ESI_MEMBER_FREE,
                                                        ESI_MEMBER_SUSPENDED, ESI_MEMBER_LAZY};
    for (size_t i = 0; i < sizeof by_priority / sizeof *by_priority; i++)
        if (first_in(by_priority[i]))
            return first_in(by_priority[i]);
    return NULL;
}

static void fail_for_timeout(void)
{
    const struct esi_member *late = first_unfinished();
    esi_member_fail(esi_member_id(late), ES_ETIMEOUT,
                    late->state == ESI_MEMBER_WORKING
                        ? "its conversion has not returned in time"
                        : "it is suspended, or its callback did not return before the timeout. "
                          "--skip-busy continues without it");
}

/* With the lock held. The other members get the whole time once more. */
static void skip_asked(void)
{
    for (struct esi_member *member; (member = first_in(ESI_MEMBER_ASKED));) {
        member->is_lazy = true;
        esi_member_set_state(member, ESI_MEMBER_LAZY);
    }
    last.overdue_ns = esi_deadline_in_ms(last.timeout_ms);
}

static void fail_for_ended_supervisors(void)
{
    for (const struct esi_member *member = change->newest; member; member = member->older)
        if (member->is_needed && !member->is_lazy && member_has_ended(member))
            esi_member_fail(esi_member_id(member), ES_ECLOSED, "this supervisor exited during the change");
}

/* Returns with the lock held, when all members that are not lazy are suspended or done, or one has failed. */
static void prepare_all(struct esi_process *self, int skip_rounds)
{
    uint64_t pause_ns = FIRST_PAUSE_NS, stalled_ns = 0, steps = 0, checked_ns = esi_clock_now_ns();
    for (;;) {
        const uint64_t now_ns = esi_clock_now_ns();
        lock();
        if (now_ns >= last.overdue_ns && skip_rounds > 0) {
            skip_rounds--;
            skip_asked();
        }
        const bool are_late = late_count() > 0, are_free = change->count[ESI_MEMBER_FREE] > 0;
        const bool are_suspended = change->count[ESI_MEMBER_SUSPENDED] > 0,
                   has_progress = steps != change->steps;
        if (now_ns >= last.overdue_ns && (are_late || are_free))
            fail_for_timeout();
        if (change->error != ES_OK || (!are_late && !are_free))
            return;
        steps = change->steps;
        unlock();
        stalled_ns += has_progress || !are_suspended ? 0 : now_ns - checked_ns;
        checked_ns = now_ns;
        if (!are_late) {
            move_all(self, ESI_MEMBER_FREE, ESI_MEMBER_ASKED);
            continue;
        }
        if (stalled_ns >= pause_ns) {
            move_all(self, ESI_MEMBER_SUSPENDED, ESI_MEMBER_RESUMED);
            pause_ns *= 2;
            stalled_ns = 0;
        } else if (!has_progress) {
            check_late(ESI_MEMBER_ASKED, are_suspended);
            check_late(ESI_MEMBER_WORKING, are_suspended);
            check_late(ESI_MEMBER_RESUMED, false);
        }
        esi_wait(self, now_ns + STALL_NS);
    }
}

/* ---- the second phase ---- */

/* With the lock held. */
static void finish_all_in(enum esi_member_state state)
{
    for (struct esi_member *member; (member = first_in(state));)
        esi_member_set_state(member, ESI_MEMBER_DONE);
}

/* With the lock held. `to` NULL: the change is undone. */
static void decide(struct esi_version *to)
{
    esi_assert(!to || late_count() + change->count[ESI_MEMBER_FREE] == 0); /* I1 */
    esi_assert(pthread_mutex_trylock(&change->lock) != 0); /* I3: the flags are set under the lock */
    changeover_set_phase(to ? ESI_CHANGE_COMMITTED : ESI_CHANGE_UNDONE);
    if (!to) {
        finish_all_in(ESI_MEMBER_LAZY);
        finish_all_in(ESI_MEMBER_FREE);
        finish_all_in(ESI_MEMBER_ASKED);
    }
    for (const struct esi_member *member = change->newest; member; member = member->older)
        if (member->state != ESI_MEMBER_DONE)
            esi_member_flag(esi_member_id(member));
    if (to)
        esi_version_make_current(to);
}

/* Wakes either the lazy members or the others, which the leader wakes first. The list needs no lock, since no
 * member is added after the decision. */
static void wake_all(struct esi_process *self, bool wakes_lazy)
{
    for (const struct esi_member *member = change->newest; member; member = member->older)
        if (member->is_lazy == wakes_lazy) {
            esi_wake(esi_process_slot(esi_member_id(member)));
            if (self)
                esi_charge(self, wakes_lazy ? 4 : 1); /* lazy ones must not fill the run queues */
        }
}

static int64_t unfinished_count(void)
{
    lock();
    int64_t count = change->total - change->count[ESI_MEMBER_DONE];
    unlock();
    return count;
}

static void note_ended_members(void)
{
    for (int state = 0; state < ESI_MEMBER_DONE; state++)
        check_late((enum esi_member_state)state, false);
}

/* Returns true if the version that was just committed has already raised an alarm. ESI_TRIAL_RULE_HEALTH does not
 * count: the release handler raises it itself, between commands, so it never arises during a wait here.
 * During a change it concerns the version that the node leaves. */
static bool fall_back_is_pending(void)
{
    const struct esi_trial_state state = esi_trial_state();
    if (change->phase != ESI_CHANGE_COMMITTED || change->is_forced || state.phase != ESI_TRIAL_FALLING_BACK)
        return false;
    return state.rule != ESI_TRIAL_RULE_HEALTH;
}

/* Waits as long as members finish. One that is in a long callback is left behind. */
static void await_all(struct esi_process *self, uint64_t stall_limit_ns)
{
    uint64_t deadline_ns = 0;
    for (int64_t before = -1;;) {
        const int64_t left = unfinished_count();
        if (left <= 0 || fall_back_is_pending())
            return;
        const uint64_t now_ns = esi_clock_now_ns();
        if (left != before)
            deadline_ns = now_ns + stall_limit_ns;
        else if (now_ns >= deadline_ns)
            return;
        else
            note_ended_members();
        esi_wait(self, now_ns + ESI_NS_PER_MS);
        before = left;
    }
}

/* A conversion that does not return blocks its process for ever. After the commit a supervisor may wait for
 * memory. */
static void kill_working(void)
{
    for (const struct esi_member *member = change->newest; member; member = member->older) {
        esi_enter();
        lock();
        const bool is_working =
            member->state == ESI_MEMBER_WORKING &&
            (change->phase != ESI_CHANGE_COMMITTED ||
             (int64_t)(esi_clock_now_ns() - member->begun_ns) / ESI_NS_PER_MS >= last.timeout_ms) &&
            !(member->is_supervisor && change->phase == ESI_CHANGE_COMMITTED);
        unlock();
        esi_leave();
        if (is_working)
            esi_release_kill((es_pid){.id = esi_member_id(member)});
    }
}

/* ---- members that are late after the commit; outside the runtime ---- */

enum late_action { LATE_LIST, LATE_KILL_UNBLOCKED, LATE_KILL };

static bool late_is_chosen(const struct esi_member *member, enum late_action action)
{
    es_info info;
    esi_enter();
    lock();
    const bool is_late = member->state == ESI_MEMBER_LAZY, is_blocked = member->is_blocked;
    unlock();
    esi_leave();
    if (!is_late || !es_process_info((es_pid){.id = esi_member_id(member)}, &info))
        return false;
    /* Any other process without a stack only waits for its turn. */
    return action == LATE_LIST ||
           (!member->is_supervisor && (info.has_stack || info.state == ES_STATE_SUSPENDED) &&
            (action == LATE_KILL || !is_blocked));
}

static void late_act(enum late_action action, const char *outcome)
{
    char process[ESI_DESCRIPTION_BYTES];
    int64_t count = 0;
    for (const struct esi_member *member = change->newest; member; member = member->older) {
        const es_pid pid = {.id = esi_member_id(member)};
        if (!late_is_chosen(member, action))
            continue;
        if (++count <= LISTED_MAX) {
            esi_process_describe(pid, process, sizeof process);
            esi_release_log("  %s is busy in version %s%s", process, last.left_version->name, outcome);
        }
        if (action != LATE_LIST)
            esi_release_kill(pid);
    }
    if (count > LISTED_MAX)
        esi_release_log("  and %lld more", (long long)(count - LISTED_MAX));
}

/* ---- for the handler ---- */

void esi_changeover_clear(void)
{
    if (change->phase == ESI_CHANGE_NONE)
        return;
    lock();
    struct esi_member *member = change->newest;
    changeover_set_phase(ESI_CHANGE_NONE);
    change->newest = NULL;
    esi_map_init(&change->by_pid);
    unlock();
    for (struct esi_member *older; member; member = older) {
        older = member->older;
        esi_free(member);
    }
    esi_free(change->count_of_route);
    esi_routes_close(&change->routes);
}

static es_err changeover_try_to_settle(bool leaves_late)
{
    char process[ESI_DESCRIPTION_BYTES];
    if (change->phase == ESI_CHANGE_NONE)
        return ES_OK;
    if (esi_clock_now_ns() >= last.overdue_ns && !esi_pause_ended_within(last.timeout_ms))
        kill_working();
    esi_enter();
    note_ended_members();
    lock();
    if (leaves_late)
        finish_all_in(ESI_MEMBER_LAZY);
    const struct esi_member *late = first_unfinished();
    unlock();
    if (!late)
        esi_changeover_clear();
    esi_leave();
    if (!late)
        return ES_OK;
    esi_process_describe((es_pid){.id = esi_member_id(late)}, process, sizeof process);
    return es_fail(ES_EBUSY, "%s has not finished the last change: it is suspended, or in a long callback",
                   process);
}

es_err esi_changeover_settle(int64_t wait_ms)
{
    const uint64_t deadline_ns = esi_deadline_in_ms(wait_ms);
    for (;;) {
        const es_err error = changeover_try_to_settle(false);
        if (error == ES_OK || esi_clock_now_ns() >= deadline_ns || fall_back_is_pending())
            return error;
        es_sleep(1);
    }
}

bool esi_changeover_await_supervisors(int64_t wait_ms)
{
    const uint64_t deadline_ns = esi_deadline_in_ms(wait_ms);
    for (; change->phase != ESI_CHANGE_NONE; es_sleep(1)) {
        esi_enter();
        note_ended_members();
        lock();
        const bool are_done = change->supervisors_left == 0;
        unlock();
        esi_leave();
        if (are_done || esi_clock_now_ns() >= deadline_ns)
            return are_done;
    }
    return true;
}

es_err esi_changeover_check_configure(void)
{
    char cause[ESI_DETAIL_BYTES];
    esi_enter();
    lock();
    memcpy(cause, change->configure_crash, sizeof cause);
    unlock();
    esi_leave();
    return *cause ? es_fail(ES_EINVAL, "%s", cause) : ES_OK;
}

/* HTTP handlers are no members. One that hangs would keep the version loaded, and keep the permits that the next version
 * needs. But it may be in the middle of correct work, so it still gets its grace. */
static void handlers_abandon(const struct esi_version *version)
{
    struct esi_kin process;
    es_info info;
    for (uint64_t index = 0; esi_kin_next(&index, &process);) {
        if (!esi_handler_route(process.pid.id) || !es_process_info(process.pid, &info))
            continue;
        if (esi_version_at((uintptr_t)info.function) == version)
            esi_handler_abandon(process.pid.id);
    }
}

/* A process that only waits for the answer of a late one gets the time to go on without it. */
void esi_changeover_kill_late(const struct esi_version *version, int64_t wait_ms)
{
    if (version && version != esi_version_current)
        handlers_abandon(version);
    if (change->phase != ESI_CHANGE_COMMITTED || version != last.left_version ||
        esi_changeover_settle(wait_ms / 2) == ES_OK)
        return;
    esi_enter();
    for (int64_t left = unfinished_count(); left > 0; left -= BATCH)
        check_late(ESI_MEMBER_LAZY, true);
    esi_leave();
    if (esi_changeover_settle(wait_ms - wait_ms / 2) != ES_OK)
        late_act(LATE_KILL_UNBLOCKED, ": killed");
    if (esi_changeover_settle(wait_ms) != ES_OK)
        late_act(LATE_KILL, ": killed");
    (void)!esi_changeover_settle(wait_ms); /* a later call tries again */
}

void esi_changeover_abandon(void)
{
    if (change->phase == ESI_CHANGE_NONE)
        return;
    esi_enter();
    lock();
    if (change->phase < ESI_CHANGE_COMMITTED)
        decide(NULL);
    unlock();
    wake_all(NULL, false);
    wake_all(NULL, true);
    esi_leave();
}

/* Runs both phases. After a failure `*failed` is the process, and `reason` the cause. */
static es_err changeover_lead(struct esi_process *self, struct esi_changeover *changeover, es_pid *failed,
                              char reason[ESI_DETAIL_BYTES])
{
    enum { STALL_LIMIT_NS = 250 * ESI_NS_PER_MS };
    const bool is_hurried = changeover->is_survey && changeover->mode == ESI_CHANGEOVER_FORCED;
    find_members(self, changeover->is_survey);
    if (is_hurried)
        changeover_set_timeout(FORCED_SURVEY_MS);
    prepare_all(self, changeover->skips || is_hurried ? SKIP_ROUNDS : 0);
    if (is_hurried) /* or a supervisor in its init would be killed */
        changeover_set_timeout(changeover->timeout_ms);
    fail_for_ended_supervisors();
    const es_err error = change->error;
    failed->id = change->failed;
    memcpy(reason, change->reason, sizeof change->reason);
    decide(error == ES_OK && !changeover_is_dry(changeover) ? changeover->to : NULL);
    const bool is_committed = change->phase == ESI_CHANGE_COMMITTED;
    unlock();
    wake_all(self, false);
    if (is_committed)
        wake_all(self, true);
    await_all(self, STALL_LIMIT_NS);
    lock();
    changeover->processes = change->total;
    changeover->late = change->total - change->count[ESI_MEMBER_DONE];
    changeover->longest_pause_ns = (int64_t)change->longest_pause_ns;
    unlock();
    return error;
}

static es_err changeover_finish_last(const struct esi_changeover *next)
{
    char cause[ESI_DETAIL_BYTES];
    const bool is_dry = next->mode == ESI_CHANGEOVER_DRY;
    if (esi_changeover_settle(next->mode == ESI_CHANGEOVER_FORCED ? 0 : next->timeout_ms) == ES_OK)
        return ES_OK;
    snprintf(cause, sizeof cause, "%s", es_last_detail());
    if (is_dry || (next->mode != ESI_CHANGEOVER_FORCED && !next->skips))
        return es_fail(ES_EBUSY, "%s. --skip-busy continues without it%s", cause,
                       is_dry ? ", but not in a dry run" : "");
    if (last.left_version != next->to && next->kills &&
        (next->skips || esi_clock_now_ns() >= last.overdue_ns))
        late_act(LATE_KILL, ": killed");
    else if (last.left_version != next->to)
        late_act(LATE_LIST, ", and stays there until it exits");
    return changeover_try_to_settle(true);
}

es_err esi_changeover_run(struct esi_changeover *changeover, struct esi_routes *routes)
{
    char reason[ESI_DETAIL_BYTES], process[ESI_DESCRIPTION_BYTES] = "";
    es_pid failed = ES_NO_PID;
    es_err error = changeover_finish_last(changeover);
    if (error != ES_OK) {
        esi_routes_close(routes);
        return error;
    }
    struct esi_process *self = esi_enter();
    error = changeover_begin(changeover, routes, self->id);
    const bool has_begun = error == ES_OK;
    if (has_begun)
        error = changeover_lead(self, changeover, &failed, reason);
    esi_leave();
    if (!has_begun)
        return es_fail(error, "there is no memory");
    if (error != ES_OK)
        esi_process_describe(failed, process, sizeof process);
    for (size_t i = 0; changeover->on_route && i <= change->routes.count; i++)
        if (change->count_of_route[i] > 0)
            changeover->on_route(i < change->routes.count ? &change->routes.all[i] : NULL,
                                 change->count_of_route[i], changeover->context);
    if (esi_changeover_settle(0) != ES_OK && !changeover->kills)
        late_act(LATE_LIST, "");
    return error == ES_OK ? ES_OK : es_fail(error, "%s: %s", process, reason);
}
