/* names.c - the hook of esi_name_resolve(). The atomics are seq_cst, and only the release handler writes them, unless
 * noted. */
#include "upgrade/steps/names.h"

#include <sys/param.h>
#include "base/alloc.h"
#include "base/uninterrupted.h"
#include "behaviour/gen.h"
#include "platform/clock.h"
#include "proc/node/hooks.h"
#include "proc/process/end_state.h"
#include "proc/process/memory.h"
#include "proc/schedule/current.h"
#include "proc/schedule/schedule.h"
#include "supervise/transition.h"
#include "upgrade/trial/scores.h"
#include "upgrade/release/state.h"

enum { AWAIT_MS = 5000, POLL_NS = 2 * ESI_NS_PER_MS, NEEDED_MAX = 16 };

struct name_alias {
    struct name_alias *next;
    const struct esi_version *version; /* NULL: it is no alias, but an awaited name */
    es_term name;                      /* or a pid that is hidden */
    es_pid pid;
};

static struct {
    pthread_mutex_t lock; /* guards the list. No other lock is taken under it, except those of memory */
    struct name_alias *newest;
} aliases = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* The change of version in which names are resolved. */
static struct {
    const struct esi_version *_Atomic target;
    _Atomic(bool) has_started_all, is_isolating, is_awaiting, awaits_any, has_ended;
    _Atomic(bool) has_isolation_failed;  /* the isolated process sets it */
    _Atomic(uint64_t) await_deadline_ns; /* the first process that waits sets it */
} change;

/* Its current step. */
static struct {
    _Atomic(uint64_t) stopping;
    /* The last processes that it may be waiting for. Any process writes them. */
    _Atomic(uint64_t) needed[NEEDED_MAX], needed_count;
} step;

/* ---- in the process that looks a name up, in the runtime ---- */

static bool names_is_old(uint64_t id)
{
    es_info info;
    return es_process_info((es_pid){.id = id}, &info) &&
           esi_release_version_of(info.function) == esi_version_current;
}

static bool names_find(const struct esi_version *version, es_term name, es_pid *out)
{
    pthread_mutex_lock(&aliases.lock);
    const struct name_alias *alias = aliases.newest;
    while (alias && (alias->version != version || !es_equal(alias->name, name)))
        alias = alias->next;
    if (alias)
        *out = alias->pid;
    pthread_mutex_unlock(&aliases.lock);
    return alias != NULL;
}

static uint64_t names_unless_hidden(const struct esi_version *version, uint64_t found)
{
    es_pid unused;
    return found && change.target == esi_version_current &&
                   names_find(version, esi_from_local_pid(found), &unused)
               ? 0
               : found;
}

static uint64_t names_look_up(const struct esi_version *version, es_term name)
{
    const uint64_t owner = es_is_atom(name) ? esi_id_by_name((es_atom){name.w}) : esi_id_by_via(name);
    return names_unless_hidden(version, owner);
}

static bool process_supervises(const struct esi_process *p)
{
    return p && (p->flags & (ESI_FLAG_HEEDS_PARENT | ESI_FLAG_HEEDS_NODE));
}

static bool process_is_in_phase(const struct esi_process *p, int phase)
{
    return p->has_behaviour && p->react_state && ((const struct esi_gen *)p->react_state)->phase == phase;
}

static bool names_is_needed(uint64_t id)
{
    for (int i = 0; i < NEEDED_MAX; i++) {
        if (step.needed[i] == id)
            return true;
    }
    return false;
}

static bool names_delays_start(const struct esi_process *self)
{
    return names_is_needed(self->id) ||
           (process_is_in_phase(self, ESI_GEN_NEW) && process_supervises(esi_process_slot(self->parent)));
}

/* A step of the plan may be waiting for the process itself. */
static bool names_may_wait(const struct esi_process *self)
{
    if (!change.is_awaiting || change.target != esi_version_current || esi_process_is_ending(self) ||
        process_supervises(self))
        return false;
    if (change.has_started_all && !change.has_isolation_failed)
        return false;
    if (process_is_in_phase(self, ESI_GEN_ENDING) || names_delays_start(self))
        return false;
    es_info info = {.parent.id = self->id};
    while (es_process_info(info.parent, &info)) {
        if (info.pid.id == step.stopping)
            return false;
    }
    return true;
}

static uint64_t names_await(struct esi_process *self, const struct esi_version *version, es_term name,
                            int64_t timeout_ms)
{
    uint64_t unset = 0;
    atomic_compare_exchange_strong(&change.await_deadline_ns, &unset, esi_deadline_in_ms(AWAIT_MS));
    const uint64_t own_deadline_ns = esi_deadline_in_ms(timeout_ms);
    for (;;) {
        const uint64_t now_ns = esi_clock_now_ns();
        const bool may_wait = now_ns < change.await_deadline_ns && names_may_wait(self);
        const uint64_t found = names_look_up(version, name);
        if (!may_wait || (found && found != step.stopping))
            return found;
        if (now_ns >= own_deadline_ns)
            return 0;
        esi_transition_waited_ns = now_ns;
        esi_wait(self, MIN(own_deadline_ns, now_ns + POLL_NS));
    }
}

static uint64_t names_decide(struct esi_process *self, const struct esi_version *version, es_term name,
                             uint64_t found, int64_t timeout_ms)
{
    if (change.is_isolating && version == esi_version_candidate && names_is_old(found) &&
        version != esi_version_current) {
        change.has_isolation_failed = true;
        if (esi_process_is_ending(self))
            return 0;
        esi_process_doom(self, es_lend(ES_TUPLE(es_am_shutdown, started_too_early)));
        esi_end_now(self);
    }
    if (change.target != esi_version_current && version != change.target)
        return found;
    es_pid alias;
    found = names_unless_hidden(version, found);
    if (names_find(version, name, &alias) && es_process_info(alias, &(es_info){0}))
        found = alias.id;
    else if ((!found || found == step.stopping) && (change.awaits_any || names_find(NULL, name, &alias)))
        found = names_await(self, version, name, timeout_ms);
    else if (!found) /* the last child may have started since the caller's lookup */
        found = names_look_up(version, name);
    if (found && change.is_awaiting && names_delays_start(self) && !names_is_needed(found))
        step.needed[step.needed_count++ % NEEDED_MAX] = found;
    return found;
}

/* The library's own processes take a name as it is. */
static uint64_t names_resolve(es_term name, uint64_t found, int64_t timeout_ms)
{
    struct esi_process *self = esi_current_process();
    const struct esi_version *version = self ? esi_version_at((uintptr_t)self->function) : NULL;
    if (!version || self->id == esi_release_handler || (change.has_ended && version == change.target))
        return found;
    if (esi_current_is_in_runtime())
        return names_decide(self, version, name, found, timeout_ms);
    esi_enter();
    found = names_decide(self, version, name, found, timeout_ms);
    esi_leave();
    return found;
}

/* ---- in the release handler ---- */

static void names_remove_aliases(bool keeps_old)
{
    const uint32_t before = esi_uninterrupted_lock(&aliases.lock);
    for (struct name_alias **link = &aliases.newest, *alias; (alias = *link);) {
        if (keeps_old && alias->version && alias->version != change.target) {
            link = &alias->next;
            continue;
        }
        *link = alias->next;
        esi_drop_outside(alias->name);
        esi_free(alias);
    }
    if (!aliases.newest)
        esi_name_hooks.resolve = NULL;
    esi_uninterrupted_unlock(&aliases.lock, before);
}

void esi_names_end(void)
{
    change.is_isolating = false;
    change.is_awaiting = false;
    change.awaits_any = false;
    change.has_ended = true;
    esi_names_begin_step(ES_NO_PID);
    names_remove_aliases(change.target == esi_version_current);
}

void esi_names_clear(void)
{
    change.has_isolation_failed = false;
    change.has_ended = false;
    change.await_deadline_ns = 0;
    esi_transition_waited_ns = 0;
    names_remove_aliases(false);
}

void esi_names_isolate(void)
{
    change.is_isolating = true;
    esi_name_hooks.resolve = names_resolve;
}

bool esi_names_isolation_has_failed(void)
{
    return change.has_isolation_failed;
}

es_err esi_names_add_alias(const struct esi_version *to, const struct esi_version *version, es_term name,
                           es_pid pid)
{
    struct name_alias model = {.version = version, .pid = pid};
    if (esi_keep_outside(name, &model.name) != ES_OK)
        return ES_ENOMEM;
    const uint32_t before = esi_uninterrupted_lock(&aliases.lock);
    struct name_alias *alias = esi_alloc(sizeof *alias);
    if (alias) {
        model.next = aliases.newest;
        *alias = model;
        aliases.newest = alias;
    } else {
        esi_drop_outside(model.name);
    }
    esi_uninterrupted_unlock(&aliases.lock, before);
    change.target = to;
    esi_name_hooks.resolve = names_resolve;
    return alias ? ES_OK : ES_ENOMEM;
}

es_err esi_names_hide(const struct esi_version *to, es_pid pid)
{
    return esi_names_add_alias(to, to, esi_from_local_pid(pid.id), ES_NO_PID);
}

es_err esi_names_await(const struct esi_version *to, es_term name)
{
    change.target = to;
    change.is_awaiting = true;
    esi_name_hooks.resolve = names_resolve;
    if (es_is_none(name))
        change.awaits_any = true;
    return change.awaits_any ? ES_OK : esi_names_add_alias(to, NULL, name, ES_NO_PID);
}

void esi_names_set_all_started(bool is_true)
{
    change.has_started_all = is_true;
}

void esi_names_begin_step(es_pid pid)
{
    step.stopping = pid.id;
    for (int i = 0; i < NEEDED_MAX; i++)
        step.needed[i] = 0;
}
