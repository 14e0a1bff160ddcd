/* transition.c - starts and stops children for a change of version. transition.h explains guests and due children. */
#include "supervise/transition.h"

#include <engset/link.h>
#include <sys/param.h>
#include "behaviour/retry.h"
#include "supervise/spec.h"
#include "supervise/supervisor.h"

enum { LEADER_CHECK_MAX_MS = 1000 };

struct esi_transition_hooks esi_transition_hooks;

/* ---- without a leader ---- */

/* The checks become rarer, since thousands of supervisors may wait for their steps. */
void esi_sup_check_leader(struct esi_supervisor *s)
{
    if (!s->leader_check_ms)
        return;
    if (esi_transition_hooks.has_leader()) {
        esi_sup_check_leader_in(s, MIN(2 * s->leader_check_ms, LEADER_CHECK_MAX_MS));
        return;
    }
    s->leader_check_ms = 0;
    struct esi_list *all = &s->children.order;
    for (struct esi_list *node = all->prev, *previous; node != all; node = previous) {
        previous = node->prev;
        if (!ESI_CHILD_OF(node)->is_guest)
            continue;
        esi_sup_stop(s, ESI_CHILD_OF(node));
        esi_child_list_remove(&s->children, ESI_CHILD_OF(node));
    }
    ESI_LIST_EACH(node, all)
    {
        struct esi_child *child = ESI_CHILD_OF(node);
        if (child->is_due && child->state == ESI_CHILD_DOWN)
            esi_sup_start_soon(s, child);
    }
}

/* ---- the steps ---- */

/* Takes ownership of `reason`. es_none(): success. */
static void transition_reply(struct esi_gen *gen, es_term reason)
{
    if (es_is_none(reason))
        ESI_RETRY(es_reply_to(gen->from, es_am_ok));
    else
        ESI_RETRY(es_reply_to(gen->from, ES_TUPLE(es_am_error, reason)));
    es_drop(reason);
    gen->from = es_none();
}

static void transition_start_failed(struct esi_gen *gen, struct esi_supervisor *s, struct esi_child *child,
                                    es_term reason)
{
    if (child->is_guest)
        esi_child_list_remove(&s->children, child);
    transition_reply(gen, reason);
}

static void transition_start(struct esi_gen *gen, struct esi_supervisor *s, struct esi_child *child)
{
    es_term reason = es_none();
    es_err error = esi_sup_start(s, child, ESI_START_URGENT, transition_start_failed, &reason);
    if (error == ES_EEXIST && child->has_via) /* es_find_or_start_child() has replaced it */
        error = ES_EIGNORE;
    if (error != ES_OK && error != ES_EIGNORE) {
        transition_start_failed(gen, s, child, reason);
        return;
    }
    es_drop(reason);
    if (error == ES_EIGNORE && (child->spec->restart == ES_TEMPORARY || !child->is_named))
        esi_child_list_remove(&s->children, child);
}

/* The request may arrive after the commit, which has listed the child already. */
static void transition_add(struct esi_gen *gen, struct esi_supervisor *s, es_bin packed, es_term next_id)
{
    es_term reason = es_from_atom(es_am_system_limit);
    es_child_spec *spec = esi_spec_unpack(packed);
    struct esi_child *child = spec ? esi_sup_admit(s, spec, &reason) : NULL;
    if (!child) {
        es_free(spec);
        transition_reply(gen, reason);
        return;
    }
    child->has_own_spec = true;
    child->is_guest = true;
    for (struct esi_child *later = esi_child_list_by_id(&s->children, next_id), *next;
         later && later != child; later = next) {
        next = ESI_CHILD_OF(later->in_order.next);
        esi_child_list_move_last(&s->children, later);
    }
    transition_start(gen, s, child);
}

static void transition_stop(struct esi_supervisor *s, struct esi_child *child)
{
    child->is_due |= child->state != ESI_CHILD_DOWN;
    esi_sup_stop(s, child);
    if (child->is_guest)
        esi_child_list_remove(&s->children, child);
}

static void transition_retry(struct esi_gen *gen, struct esi_supervisor *s)
{
    struct esi_child *child = esi_child_list_restarting(&s->children, s->failed_ticket);
    s->intensity.count = 0;
    if (child)
        esi_sup_restart(gen, s, child, NULL);
    if (esi_child_list_restarting(&s->children, s->failed_ticket))
        transition_reply(gen, es_from_atom(es_am_restarting));
}

static void transition_run(struct esi_gen *gen, struct esi_supervisor *s, int step, es_term operand)
{
    es_pid pid;
    es_bin packed;
    es_term next_id;
    struct esi_child *child = es_get_pid(operand, &pid) ? esi_child_list_by_pid(&s->children, pid)
                                                        : esi_child_list_by_id(&s->children, operand);
    if (step == ESI_TRANSITION_ADD && es_match(operand, ES_TUPLE(&packed, &next_id)) &&
        esi_is_packed_spec(packed)) {
        transition_add(gen, s, packed, next_id);
    } else if (step == ESI_TRANSITION_STOP && child) {
        transition_stop(s, child);
    } else if (step == ESI_TRANSITION_START && child && child->is_due) {
        esi_sup_stop(s, child); /* it may wait for a retry */
        transition_start(gen, s, child);
    } else if (step == ESI_TRANSITION_RESTART && child && !child->is_named) {
        transition_stop(s, child);
        transition_start(gen, s, child);
    } else if (step == ESI_TRANSITION_RETRY) {
        transition_retry(gen, s);
    }
}

bool esi_sup_serve_transition(struct esi_gen *gen, es_term request)
{
    int step;
    es_term operand;
    es_pid caller;
    if (!es_match(request, ES_TUPLE(transition_request, &step, &operand)) || !esi_transition_hooks.has_leader)
        return false;
    if (!es_match(gen->from, ES_TUPLE(&caller, ES_ANY)) || caller.node)
        return false;
    esi_sup_watch_leader(esi_sup_of(gen));
    transition_run(gen, esi_sup_of(gen), step, operand);
    if (!es_is_none(gen->from))
        transition_reply(gen, es_none());
    return true;
}
