/* member_safe_point.c - keeps the members of a change of version, and runs a member's conversion at its safe
 * point. */
#include "upgrade/switch/member_safe_point.h"

#include <engset/event.h>
#include <stdio.h>
#include <string.h>
#include "base/alloc.h"
#include "base/assert.h"
#include "term/print.h"
#include "upgrade/convert/plan_steps.h"
#include "platform/clock.h"
#include "proc/call/call.h"
#include "proc/schedule/schedule.h"

ES_ATOMS(conversion_failed);

struct esi_change esi_change = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* ---- the members ---- */

struct esi_member *esi_member_find(uint64_t id)
{
    struct esi_map_node *node = esi_map_find(&esi_change.by_pid, (struct esi_key){id, 0});
    return node ? ESI_CONTAINER_OF(node, struct esi_member, in_map) : NULL;
}

void esi_member_fail(uint64_t id, es_err error, const char *text)
{
    if (esi_change.error != ES_OK)
        return;
    esi_change.failed = id;
    esi_change.error = error;
    snprintf(esi_change.reason, sizeof esi_change.reason, "%s", text);
    esi_wake(esi_process_slot(esi_change.leader));
}

/* Returns true if the change has a route for any event handler. Then every event manager becomes a member,
 * since the leader cannot see which handlers a manager has. */
static bool change_has_handlers(bool *may_fail)
{
    bool has_handlers = false;
    for (size_t i = 0; i < esi_change.routes.count; i++)
        if (esi_change.routes.all[i].from->kind == ESI_PART_HANDLER) {
            has_handlers = true;
            *may_fail |= esi_route_may_fail(&esi_change.routes.all[i]);
        }
    return has_handlers;
}

struct esi_member *esi_member_add(uint64_t id, void (*function)(void))
{
    esi_assert(esi_change.phase == ESI_CHANGE_TRIED || esi_change.phase == ESI_CHANGE_PREPARED); /* I4 */
    const struct esi_route *route = esi_route_from(&esi_change.routes, (const void *)(uintptr_t)function);
    bool may_fail = route && esi_route_may_fail(route);
    if (!route &&
        ((uintptr_t)function != (uintptr_t)es_event_manager.main || !change_has_handlers(&may_fail)))
        return NULL;
    struct esi_member *member = esi_alloc_zeroed(1, sizeof *member);
    if (!member) {
        esi_member_fail(id, ES_ENOMEM, "there is no memory to include it in the change");
        return NULL;
    }
    if (!esi_map_insert(&esi_change.by_pid, &member->in_map, (struct esi_key){id, 0})) {
        esi_free(member);
        return NULL;
    }
    member->is_supervisor = route && route->from->kind == ESI_PART_SUPERVISOR;
    /* Supervisors without a name may come and go with the work. relaxed: a hint. */
    member->is_needed =
        member->is_supervisor && atomic_load_explicit(&esi_process_slot(id)->name, memory_order_relaxed);
    member->is_lazy = !may_fail || esi_change.is_forced;
    member->state = member->is_lazy ? ESI_MEMBER_LAZY : ESI_MEMBER_FREE;
    member->older = esi_change.newest;
    esi_change.newest = member;
    esi_list_push_back(&esi_change.in_state[member->state], &member->in_state);
    esi_change.count[member->state]++;
    const size_t route_index = route ? (size_t)(route - esi_change.routes.all) : esi_change.routes.count;
    esi_change.count_of_route[route_index]++;
    esi_change.total++;
    esi_change.supervisors_left += member->is_supervisor;
    return member;
}

void esi_member_set_state(struct esi_member *member, enum esi_member_state state)
{
    static const bool is_allowed[ESI_MEMBER_STATES][ESI_MEMBER_STATES] = {
        [ESI_MEMBER_LAZY][ESI_MEMBER_WORKING] = true,      [ESI_MEMBER_FREE][ESI_MEMBER_ASKED] = true,
        [ESI_MEMBER_ASKED][ESI_MEMBER_WORKING] = true,     [ESI_MEMBER_WORKING][ESI_MEMBER_SUSPENDED] = true,
        [ESI_MEMBER_WORKING][ESI_MEMBER_FREE] = true,      [ESI_MEMBER_SUSPENDED][ESI_MEMBER_WORKING] = true,
        [ESI_MEMBER_SUSPENDED][ESI_MEMBER_RESUMED] = true, [ESI_MEMBER_RESUMED][ESI_MEMBER_WORKING] = true,
        [ESI_MEMBER_ASKED][ESI_MEMBER_LAZY] = true,
    };
    /* Its process may end in any state. */
    esi_assert(is_allowed[member->state][state] || state == ESI_MEMBER_DONE);
    esi_assert(!member->is_lazy || state != ESI_MEMBER_WORKING || esi_change.phase == ESI_CHANGE_COMMITTED);
    esi_assert(state != ESI_MEMBER_SUSPENDED || member->move);
    esi_assert(esi_change.count[member->state] > 0);
    if (member->is_supervisor && state == ESI_MEMBER_DONE && member->state != state)
        esi_change.supervisors_left--;
    esi_list_remove(&member->in_state);
    esi_change.count[member->state]--;
    member->state = (uint8_t)state;
    esi_list_push_back(&esi_change.in_state[state], &member->in_state);
    esi_change.count[state]++;
    esi_change.steps++;
}

void esi_member_flag(uint64_t id)
{
    struct esi_process *p = esi_process_slot(id);
    /* A later process in the slot takes no harm from the flag. seq_cst: pairs with react_safe_point(). */
    if (esi_process_is(p, id))
        atomic_fetch_or_explicit(&p->flags, ESI_FLAG_SAFE_POINT, memory_order_seq_cst);
}

void esi_member_wake(uint64_t id)
{
    esi_member_flag(id);
    esi_wake(esi_process_slot(id));
}

/* ---- a new process ---- */

/* A new process sets its function and then reads the phase. The leader sets the phase and then reads all
 * functions. With a seq_cst fence in each, at least one of them sees the other (I4). */
const es_behaviour *esi_member_begins(struct esi_process *self, const es_behaviour *behaviour)
{
    if (self->parent && self->parent == esi_version_deputy)
        esi_version_deputy_child = self->id;
    for (const es_behaviour *asked = NULL; behaviour != asked;) {
        asked = behaviour;
        esi_process_set_function(self, (void (*)(void))asked->main);
        atomic_thread_fence(memory_order_seq_cst);
        if (esi_change.phase == ESI_CHANGE_NONE) {
            behaviour = esi_version_current_of(asked);
            continue;
        }
        pthread_mutex_lock(&esi_change.lock);
        behaviour = esi_version_current_of(asked);
        struct esi_member *member = behaviour == asked && esi_change.phase == ESI_CHANGE_PREPARED
                                        ? esi_member_add(self->id, (void (*)(void))asked->main)
                                        : NULL;
        if (member && !member->is_lazy) {
            esi_member_set_state(member, ESI_MEMBER_ASKED);
            esi_member_flag(self->id);
        }
        pthread_mutex_unlock(&esi_change.lock);
    }
    struct esi_version *version = esi_version_at((uintptr_t)behaviour->main);
    if (version)
        atomic_fetch_add_explicit(&version->scores.counts[ESI_SCORE_STARTS], 1,
                                  memory_order_relaxed); /* only a counter */
    return behaviour;
}

/* ---- the safe point ---- */

enum action { NOTHING, STAY, PREPARE, TRY, CHANGE, COMMIT, UNDO, GIVE_UP };

static enum action member_decide(const struct esi_member *member, enum esi_change_phase phase)
{
    switch (member ? member->state : ESI_MEMBER_DONE) {
    case ESI_MEMBER_LAZY:
        return phase == ESI_CHANGE_COMMITTED ? CHANGE : NOTHING;
    case ESI_MEMBER_ASKED:
        if (phase == ESI_CHANGE_TRIED)
            return TRY;
        return phase == ESI_CHANGE_PREPARED ? PREPARE : NOTHING;
    case ESI_MEMBER_WORKING: /* an error has aborted the last safe point */
        return member->has_crashed ? GIVE_UP : NOTHING;
    case ESI_MEMBER_SUSPENDED:
        if (phase == ESI_CHANGE_COMMITTED)
            return COMMIT;
        return phase == ESI_CHANGE_UNDONE ? UNDO : STAY;
    case ESI_MEMBER_RESUMED:
        return UNDO;
    default:
        return NOTHING;
    }
}

/* This function and the next three run outside the runtime. */
static void member_note_failure(es_err error)
{
    char text[ESI_DETAIL_BYTES];
    snprintf(text, sizeof text, "%s", es_last_detail());
    uint64_t id = esi_enter()->id;
    pthread_mutex_lock(&esi_change.lock);
    esi_member_fail(id, error == ES_ENOMEM ? error : ES_EINVAL, text);
    pthread_mutex_unlock(&esi_change.lock);
    esi_leave();
}

static void member_undo(struct esi_member *member)
{
    if (member->move)
        esi_move_undo(member->move);
    member->move = NULL;
}

/* Converts a copy of the state. After a failure it returns false, and `move` is NULL. After the commit it
 * retries while memory is short. */
static bool member_prepare(struct esi_member *member, bool is_committed)
{
    for (;;) {
        member->move = esi_move_new(&esi_change.routes);
        es_err error = !member->move ? es_fail(ES_ENOMEM, "there is no memory for its conversion")
                                     : esi_move_prepare(member->move);
        if (error == ES_OK)
            return true;
        if (error != ES_ENOMEM || !is_committed || (member->move && esi_change.is_forced)) {
            member_note_failure(error);
            member_undo(member);
            return false;
        }
        member_undo(member);
        es_sleep(1);
    }
}

/* Returns the next state. Sets `*ends` if the process must end. */
static enum esi_member_state member_act(struct esi_member *member, enum action action, bool *ends)
{
    const bool is_committed = action == CHANGE || (action == GIVE_UP && member->is_lazy);
    if (action == PREPARE && member_prepare(member, false))
        return ESI_MEMBER_SUSPENDED;
    if (action == TRY)
        (void)member_prepare(member, false);
    if (action == COMMIT || (action == CHANGE && member_prepare(member, true))) {
        esi_move_commit(member->move);
        return ESI_MEMBER_DONE;
    }
    member_undo(member);
    *ends = is_committed;
    return action == UNDO ? ESI_MEMBER_FREE : ESI_MEMBER_DONE;
}

/* With the lock held. */
static void member_finish(struct esi_member *member, enum esi_member_state state)
{
    const uint64_t now_ns = state == ESI_MEMBER_SUSPENDED || member->suspended_ns ? esi_clock_now_ns() : 0;
    if (member->suspended_ns && now_ns - member->suspended_ns > esi_change.longest_pause_ns)
        esi_change.longest_pause_ns = now_ns - member->suspended_ns;
    member->suspended_ns = state == ESI_MEMBER_SUSPENDED ? now_ns : 0;
    esi_member_set_state(
        member, state == ESI_MEMBER_FREE && esi_change.phase == ESI_CHANGE_UNDONE ? ESI_MEMBER_DONE : state);
    if (esi_change.count[ESI_MEMBER_ASKED] + esi_change.count[ESI_MEMBER_WORKING] == 0 &&
        (esi_change.phase < ESI_CHANGE_COMMITTED || esi_change.count[ESI_MEMBER_DONE] == esi_change.total))
        esi_wake(esi_process_slot(esi_change.leader));
}

bool esi_member_safe_point(struct esi_process *self)
{
    const struct esi_gen *gen = self->react_state;
    bool ends = false;
    if (gen->more && gen->more->again && !self->defers_frees) /* an unfinished callback comes first */
        return false;
    pthread_mutex_lock(&esi_change.lock);
    struct esi_member *member = esi_change.phase == ESI_CHANGE_NONE ? NULL : esi_member_find(self->id);
    enum action action = member_decide(member, esi_change.phase);
    esi_assert(action != COMMIT || self->is_held); /* I2 */
    if (action != NOTHING && action != STAY) {
        if (action != GIVE_UP)
            esi_member_set_state(member, ESI_MEMBER_WORKING);
        if (action == CHANGE || action == COMMIT)
            member->begun_ns = esi_clock_now_ns();
        self->is_held = false;
        pthread_mutex_unlock(&esi_change.lock);
        esi_leave();
        enum esi_member_state next = member_act(member, action, &ends);
        self = esi_enter();
        pthread_mutex_lock(&esi_change.lock);
        member_finish(member, next);
        action = next == ESI_MEMBER_SUSPENDED ? STAY : NOTHING;
    }
    pthread_mutex_unlock(&esi_change.lock);
    self->is_held = action == STAY;
    if (ends)
        esi_process_doom(self, es_from_atom(conversion_failed));
    return true;
}

void esi_member_conversion_failed(struct esi_process *self, es_term reason)
{
    char text[ESI_DETAIL_BYTES];
    int length = snprintf(text, sizeof text, "its conversion has crashed: ");
    esi_print_reason(text + length, sizeof text - (size_t)length, reason);
    pthread_mutex_lock(&esi_change.lock);
    struct esi_member *member = esi_member_find(self->id);
    esi_assert(member); /* only a member runs a conversion */
    member->has_crashed = true;
    esi_member_fail(self->id, ES_EINVAL, text);
    pthread_mutex_unlock(&esi_change.lock);
    esi_member_flag(self->id);
}

void esi_member_crashed(const struct esi_process *self, es_term reason)
{
    char text[ESI_DETAIL_BYTES];
    if (esi_change.phase != ESI_CHANGE_COMMITTED || !self->has_behaviour || self->defers_frees)
        return;
    const struct esi_gen *gen = self->react_state;
    if (!gen->is_configuring)
        return;
    const int length = snprintf(text, sizeof text, "configure of %.60s has crashed: ", gen->behaviour->name);
    esi_print_reason(text + length, sizeof text - (size_t)length, reason);
    pthread_mutex_lock(&esi_change.lock);
    if (!*esi_change.configure_crash)
        memcpy(esi_change.configure_crash, text, sizeof text);
    pthread_mutex_unlock(&esi_change.lock);
}
