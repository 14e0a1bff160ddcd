/* reconfigure.c - keeps the requests to run .configure, and serves each at the safe point of its process. */
#include "supervise/reconfigure.h"

#include <engset/link.h>
#include <engset/receive.h>
#include "base/alloc.h"
#include "base/list.h"
#include "base/map.h"
#include "base/uninterrupted.h"
#include "behaviour/gen.h"
#include "behaviour/retry.h"
#include "behaviour/why.h"
#include "link/monitor.h"
#include "proc/node/hooks.h"
#include "proc/process/end_state.h"
#include "proc/process/exited.h"
#include "proc/process/table.h"
#include "proc/schedule/current.h"
#include "proc/schedule/schedule.h"

ES_ATOMS(configured);

/* Who gets {Tag, configured} afterwards. No pid: nobody. */
struct waiter {
    es_pid pid;
    es_ref tag;
};

struct request {
    struct esi_map_node by_pid;
    struct waiter waiter;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards `requests`; no lock is taken under it */
static struct esi_map requests;
static _Atomic uint64_t previewer; /* the id of the process that is asked for a preview; 0: none */

/* ---- the requests ---- */

/* Replaces an earlier request. ES_ENOMEM. */
static es_err request_add(es_pid pid, struct waiter waiter)
{
    const struct esi_key key = {pid.id, 0};
    const uint32_t before = esi_uninterrupted_lock(&lock);
    struct request *request = esi_alloc(sizeof *request);
    if (request) {
        request->waiter = waiter;
        esi_free(esi_map_take(&requests, key));
        esi_map_insert(&requests, &request->by_pid, key);
    }
    esi_uninterrupted_unlock(&lock, before);
    return request ? ES_OK : ES_ENOMEM;
}

/* With the lock held. False: there is no request. */
static bool request_take(uint64_t id, struct waiter *out)
{
    struct esi_map_node *node = esi_map_take(&requests, (struct esi_key){id, 0});
    if (!node)
        return false;
    *out = ESI_CONTAINER_OF(node, struct request, by_pid)->waiter;
    esi_free(node);
    return true;
}

static bool request_is_pending(es_pid pid)
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    const bool is_pending = esi_map_find(&requests, (struct esi_key){pid.id, 0}) != NULL;
    esi_uninterrupted_unlock(&lock, before);
    return is_pending;
}

static void request_send(es_pid pid, struct waiter waiter)
{
    ESI_RETRY(request_add(pid, waiter));
    esi_enter();
    struct esi_process *p = esi_process_slot(pid.id);
    /* A later process in the slot takes no harm from the flag. seq_cst: pairs with react_safe_point(). */
    if (esi_process_is(p, pid.id))
        atomic_fetch_or_explicit(&p->flags, ESI_FLAG_SAFE_POINT, memory_order_seq_cst);
    esi_wake(p);
    esi_leave();
}

void esi_reconfigure(es_pid pid)
{
    request_send(pid, (struct waiter){0});
}

static es_err preview_check_exit(es_term reason, bool may_end)
{
    const bool is_orderly = es_is(reason, es_am_normal) || es_is(reason, es_am_shutdown) ||
                            es_match(reason, ES_TUPLE(es_am_shutdown, ES_ANY));
    if (!is_orderly)
        return esi_fail_why(ES_EINVAL, reason, "it has crashed in .configure, and has lost its state");
    if (!may_end)
        return esi_fail_why(ES_EINVAL, reason, "it is permanent, so its .configure must not exit");
    return ES_OK;
}

es_err esi_reconfigure_preview(es_pid pid, bool may_end, int64_t timeout_ms)
{
    es_ref monitor;
    es_term reason;
    es_err error = ES_OK;
    ESI_RETRY(esi_monitor_try(pid, &monitor));
    previewer = pid.id;
    request_send(pid, (struct waiter){es_self(), monitor});
    es_receive {
        es_case(ES_TUPLE(monitor, configured)) {
        }
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, &reason)) {
            if (!request_is_pending(pid))
                error = preview_check_exit(reason, may_end);
        }
        es_after(timeout_ms)
            error = es_fail(ES_ETIMEOUT,
                            "it is suspended, or its callback did not return in time: raise --timeout");
    }
    previewer = 0;
    es_demonitor(monitor, ES_DEMONITOR_FLUSH);
    return error;
}

void esi_reconfigure_reset(void)
{
    previewer = 0;
    const uint32_t before = esi_uninterrupted_lock(&lock);
    for (struct esi_map_node *node = esi_map_first(&requests); node;) {
        const struct esi_key key = node->key;
        if (esi_process_has_exited(key.a))
            esi_free(esi_map_take(&requests, key));
        node = esi_map_next_after(&requests, key);
    }
    esi_uninterrupted_unlock(&lock, before);
}

/* ---- in the process that is asked ---- */

bool esi_reconfigure_is_preview(void)
{
    if (previewer != es_self().id)
        return false;
    const struct esi_gen *gen = esi_gen_self();
    return gen && gen->is_configuring;
}

/* A behaviour that is not up yet runs the callback after its init. */
static void behaviour_configure(struct esi_gen *gen, bool is_preview)
{
    if (!gen->kind->configure || gen->phase != ESI_GEN_UP)
        return;
    gen->at = ESI_AT_NOTHING;
    if (gen->kind->move_begins)
        gen->kind->move_begins();
    gen->is_configuring = is_preview;
    gen->kind->configure(gen);
    gen->is_configuring = false;
    if (gen->kind->move_ends)
        gen->kind->move_ends();
    esi_gen_less(gen);
}

bool esi_reconfigure_safe_point(struct esi_process *self)
{
    struct esi_gen *gen = self->react_state;
    struct waiter waiter;
    /* An upgrade that holds a process gives it another safe point. */
    if (self->is_held || esi_process_is_doomed(self))
        return true;
    if (gen->more && gen->more->again) /* an unfinished callback comes first */
        return false;
    pthread_mutex_lock(&lock);
    const bool is_asked = request_take(self->id, &waiter);
    pthread_mutex_unlock(&lock);
    if (!is_asked)
        return true;
    esi_leave();
    const bool is_preview = !es_pid_is_none(waiter.pid);
    if (is_preview)
        behaviour_configure(gen, true);
    behaviour_configure(gen, false);
    if (is_preview)
        ESI_RETRY(es_send(waiter.pid, ES_TUPLE(waiter.tag, configured)));
    esi_enter();
    return true;
}

static void requests_clear(void)
{
    previewer = 0;
    pthread_mutex_lock(&lock);
    while (requests.root)
        esi_free(esi_map_take(&requests, requests.root->key));
    pthread_mutex_unlock(&lock);
}

__attribute__((constructor(150))) static void requests_register(void)
{
    static struct esi_node_hooks hooks = {.without_processes = requests_clear};
    esi_node_hooks_add(&hooks);
}
