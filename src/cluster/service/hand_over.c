/* hand_over.c - keeps the state that one copy leaves for the next: see hand_over.h. */
#include "cluster/service/hand_over.h"

#include "cluster/service/source.h"

ES_ATOMS(not_started, failed_to_start_child);

static void hand_over_keep(struct esi_service *s, es_term owned, int origin)
{
    es_drop(s->state.kept);
    s->state.kept = owned;
    s->state.origin = origin;
    s->state.is_taken = false;
}

void esi_hand_over_drop(struct esi_service *s, const char *cause)
{
    if (!es_is_none(s->state.kept))
        ESI_SERVICE_LOG(s, ES_LOG_WARNING, "the state was dropped: %s", cause);
    hand_over_keep(s, es_none(), ESI_LEASE_NO_NODE);
}

void esi_hand_over_accept(struct esi_service *s, int from, es_term state)
{
    hand_over_keep(s, es_keep(state), from);
}

/* Returns whether the copy has certainly not served with the state. A child of a supervisor may have, before
 * another child failed. */
static bool hand_over_is_unused(const struct esi_service *s, es_term reason)
{
    es_term cause;
    if (!es_match(reason, ES_TUPLE(es_am_shutdown, ES_TUPLE(not_started, &cause))))
        return false;
    if (!s->state.is_taken)
        return true;
    const bool has_children =
        es_match(cause, ES_TUPLE(es_am_shutdown, ES_TUPLE(failed_to_start_child, ES_ANY, ES_ANY)));
    return s->state.is_taken_by_top && !has_children;
}

void esi_hand_over_on_ended(struct esi_service *s, es_term reason, int64_t now_ns)
{
    const bool has_left = !es_is_none(s->state.left);
    if (!has_left && !es_is_none(s->state.kept) && hand_over_is_unused(s, reason)) {
        s->state.is_taken = false;
        esi_source_on_not_started(s, s->state.origin, now_ns);
        return;
    }
    if (!has_left)
        esi_hand_over_drop(s, "the copy that received it has exited, and may have served requests");
    hand_over_keep(s, s->state.left, esi_source_view(s, now_ns).self);
    s->state.left = es_none();
    esi_source_on_stopped(s, has_left, now_ns);
}

void esi_hand_over_follow(struct esi_service *s)
{
    const struct esi_source_view lease = esi_source_view(s, es_now_ns());
    const bool is_in_use = s->state.is_taken && !esi_service_is_starting(s);
    if (is_in_use || lease.is_state_delivered)
        hand_over_keep(s, es_none(), ESI_LEASE_NO_NODE);
    else if (!lease.state)
        esi_hand_over_drop(s, "this node cannot be sure that no later copy has served");
}
