/* respec.c - a supervisor that runs takes another specification: at es_sys_change_code(), or from another version
 * of its module. */
#include <string.h>
#include "base/text.h"
#include "behaviour/answer.h"
#include "behaviour/move.h"
#include "behaviour/retry.h"
#include "proc/process/memory.h"
#include "supervise/backoff.h"
#include "supervise/spec.h"
#include "supervise/supervisor.h"
#include "supervise/transition.h"

es_answer esi_sup_wanted_spec(const es_behaviour *behaviour, const struct esi_supervisor *s,
                              es_supervisor_spec *spec)
{
    const es_supervisor_spec *written = behaviour->calls;
    *spec = *written;
    es_answer a = spec->init ? spec->init(spec, s->args) : es_ok();
    spec->partitions = written->partitions; /* es_partition() reads the static value */
    return a;
}

static void respec_publish(struct esi_supervisor *s)
{
    struct esi_sup_flags flags = {.strategy = esi_sup_is_on_top(&s->spec, s->partition) ? ES_ONE_FOR_ONE
                                                                                        : s->spec.strategy,
                                  .intensity = s->intensity.limit,
                                  .period_ns = s->intensity.period_ns};
    struct esi_text text;
    esi_text_init(&text, flags.name, sizeof flags.name);
    esi_text_str(&text, s->name);
    if (flags.strategy == ES_SIMPLE_ONE_FOR_ONE) {
        const es_child_spec *spec = s->spec.children;
        esi_text_init(&text, flags.child_name, sizeof flags.child_name);
        const char *default_name = spec->behaviour ? spec->behaviour->name : "child";
        esi_text_str(&text, spec->id ? spec->id : default_name);
        esi_child_summarize(&s->children.unnamed, spec);
    }
    esi_sup_publish(&s->entry, &s->children, &flags);
}

void esi_sup_take_flags(struct esi_supervisor *s)
{
    s->intensity.limit = esi_intensity_of(&s->spec);
    s->intensity.period_ns = esi_period_ns_of(&s->spec);
    respec_publish(s);
    if (s->partition != ESI_NO_PARTITION) /* the supervisor on top has the same specification */
        return;
    for (int64_t i = 0; i < s->spec.child_count; i++)
        esi_sup_check_backoff(s, &s->spec.children[i]);
}

static es_err respec_check(const struct esi_supervisor *s, const es_supervisor_spec *spec)
{
    char text[160];
    bool is_simple = spec->strategy == ES_SIMPLE_ONE_FOR_ONE && !esi_sup_is_on_top(spec, s->partition);
    es_term fault = esi_spec_fault(spec);
    if (!es_is_none(fault)) {
        es_print(text, sizeof text, fault);
        es_drop(fault);
        return es_fail(ES_EINVAL, "its new specification is invalid: %s", text);
    }
    if (is_simple != esi_sup_is_simple(s))
        return es_fail(ES_EINVAL, "its strategy cannot change to or from ES_SIMPLE_ONE_FOR_ONE");
    return ES_OK;
}

static es_atom respec_id_of(const es_child_spec *spec)
{
    es_atom id;
    return es_atom_make(spec->id, strlen(spec->id), &id) == ES_OK ? id : es_am_undefined;
}

static struct esi_child *respec_child_of(struct esi_supervisor *s, const es_child_spec *spec)
{
    return esi_child_list_by_id(&s->children, es_from_atom(respec_id_of(spec)));
}

/* Returns true if the specification lists the children one by one. The caller then updates them. */
static bool respec_take_flags(struct esi_supervisor *s, const es_supervisor_spec *spec)
{
    s->spec = *spec;
    esi_sup_take_flags(s);
    if (esi_sup_is_on_top(spec, s->partition)) {
        s->spec.strategy = ES_ONE_FOR_ONE; /* each partition gets its own change */
        return false;
    }
    if (!esi_sup_is_simple(s))
        return true;
    ESI_LIST_EACH(node, &s->children.order)
    {
        ESI_CHILD_OF(node)->spec = spec->children;
    }
    s->children.supervisors = spec->children->type == ES_CHILD_SUPERVISOR ? s->children.count : 0;
    return false;
}

/* Children that run stay; their new spec holds from the next restart on. A new child is down. A child that
 * the new spec does not name stays. */
static void respec_take(struct esi_supervisor *s, const es_supervisor_spec *spec)
{
    es_term fault = es_none();
    if (!respec_take_flags(s, spec))
        return;
    for (int64_t i = 0; i < spec->child_count; i++) {
        struct esi_child *child = respec_child_of(s, &spec->children[i]);
        if (child)
            esi_child_list_describe(&s->children, child, &spec->children[i]);
        else
            (void)!esi_sup_admit(s, &spec->children[i], &fault);
    }
}

/* Calls init again. Source: OTP supervisor:code_change/3. */
es_err esi_sup_code_change(struct esi_gen *gen, es_term old, es_term extra)
{
    struct esi_supervisor *s = esi_sup_of(gen);
    es_supervisor_spec spec;
    (void)old, (void)extra;
    es_answer a = esi_sup_wanted_spec(gen->behaviour, s, &spec);
    if (a.what != ESI_ANSWER_OK)
        return a.what == ESI_ANSWER_IGNORE ? ES_OK : ES_EINVAL;
    es_err error = respec_check(s, &spec);
    if (error == ES_OK)
        respec_take(s, &spec);
    return error;
}

/* ---- another version ---- */

/* Afterwards the commit can lack only memory. */
static es_err respec_check_children(const es_supervisor_spec *spec)
{
    for (int64_t i = 0; spec->strategy != ES_SIMPLE_ONE_FOR_ONE && i < spec->child_count; i++) {
        const es_child_spec *child = &spec->children[i];
        es_term args = es_none();
        es_atom id;
        es_err error = es_atom_make(child->id, strlen(child->id), &id);
        if (error != ES_OK)
            return es_fail(error, "the .id of its child %s cannot be an atom", child->id);
        error = child->args ? es_parse_term(child->args, &args) : ES_OK;
        es_drop(args);
        if (error != ES_OK)
            return es_fail(error, "the .args of its child %s: %s", child->id, es_last_detail());
    }
    return ES_OK;
}

es_err esi_sup_prepare(struct esi_gen *gen, struct esi_move *move)
{
    struct esi_supervisor *s = esi_sup_of(gen);
    es_supervisor_spec *spec = move->prepared = esi_alloc_try(sizeof *spec);
    if (!spec)
        return es_fail(ES_ENOMEM, "there is no memory for its new specification");
    if (esi_sup_wanted_spec(move->route->to->what, s, spec).what != ESI_ANSWER_OK)
        return es_fail(ES_EINVAL, "its init, which an upgrade calls again, has not returned es_ok()");
    if (spec->partitions != s->spec.partitions)
        return es_fail(ES_EINVAL, "its number of partitions cannot change");
    es_err error = respec_check(s, spec);
    if (error == ES_OK)
        error = respec_check_children(spec);
    return error == ES_OK ? esi_transition_hooks.report(s, spec) : error;
}

static bool respec_has(const es_supervisor_spec *spec, const struct esi_child *child)
{
    return child->spec >= spec->children && child->spec < spec->children + spec->child_count;
}

static void respec_update(struct esi_supervisor *s, struct esi_child *child, const es_child_spec *spec)
{
    es_term args = es_nil();
    if (spec->args)
        ESI_RETRY(es_parse_term(spec->args, &args));
    es_drop(child->args);
    child->args = args;
    esi_child_list_describe(&s->children, child, spec);
}

static void respec_add_due(struct esi_supervisor *s, const es_child_spec *spec)
{
    es_term fault;
    struct esi_child *child;
    while (!(child = esi_sup_admit(s, spec, &fault))) {
        esi_assert(es_is(fault, es_am_system_limit));
        es_sleep(1);
    }
    child->is_due = true;
    ESI_CONTAINER_OF(child, struct esi_named_child, child)->was_waiting = false;
    esi_sup_watch_leader(s);
}

/* The copy of the spec keeps the old version loaded until the child has stopped. */
static void respec_make_guest(struct esi_supervisor *s, struct esi_child *child)
{
    void *memory;
    while (!(memory = esi_alloc_try(esi_spec_size(child->spec))))
        es_sleep(1);
    child->spec = esi_spec_copy(child->spec, memory);
    child->has_own_spec = true;
    child->is_guest = true;
    esi_sup_watch_leader(s);
}

/* The declared children come first, as after a fresh start. A list that has this order keeps its numbers, by which the
 * history of restarts knows a child. */
static void respec_sort(struct esi_supervisor *s)
{
    struct esi_list *all = &s->children.order, *unsorted = all->next;
    const int64_t first_moved = s->children.next_number;
    for (int64_t i = 0; i < s->spec.child_count; i++) {
        struct esi_child *child = respec_child_of(s, &s->spec.children[i]);
        if (!child)
            continue;
        if (&child->in_order == unsorted && s->children.next_number == first_moved)
            unsorted = unsorted->next;
        else
            esi_child_list_move_last(&s->children, child);
    }
    if (s->children.next_number == first_moved)
        return;
    for (struct esi_list *node = all->next, *next; ESI_CHILD_OF(node)->number < first_moved; node = next) {
        next = node->next;
        if (ESI_CHILD_OF(node)->has_own_spec)
            esi_child_list_move_last(&s->children, ESI_CHILD_OF(node));
    }
}

/* Children may be down until an earlier sibling has restarted. Those that no longer follow it after the commit become
 * due, since nothing else would start them. */
static void respec_check_waiting(struct esi_supervisor *s, bool is_committed)
{
    bool is_waiting = false;
    if (esi_sup_is_simple(s))
        return;
    ESI_LIST_EACH(node, &s->children.order)
    {
        struct esi_child *child = ESI_CHILD_OF(node);
        struct esi_named_child *named = ESI_CONTAINER_OF(child, struct esi_named_child, child);
        if (!child->is_named)
            continue;
        if (is_committed && named->was_waiting && !is_waiting) {
            child->is_due = true;
            esi_sup_watch_leader(s);
        }
        named->was_waiting = !is_committed && is_waiting && child->state == ESI_CHILD_DOWN;
        is_waiting |=
            child->state == ESI_CHILD_RESTARTING && !child->is_guest && s->spec.strategy != ES_ONE_FOR_ONE;
    }
}

/* Starts and stops nothing: transition.h. */
static void respec_commit_children(struct esi_supervisor *s)
{
    for (int64_t i = 0; i < s->spec.child_count; i++) {
        const es_child_spec *spec = &s->spec.children[i];
        struct esi_child *child = respec_child_of(s, spec);
        if (child)
            respec_update(s, child, spec);
        else if (!esi_child_list_is_gone(&s->children, respec_id_of(spec), spec->restart))
            respec_add_due(s, spec);
    }
    ESI_LIST_EACH(node, &s->children.order)
    {
        struct esi_child *child = ESI_CHILD_OF(node);
        if (child->has_own_spec)
            esi_spec_renew((es_child_spec *)(uintptr_t)child->spec);
        else if (!respec_has(&s->spec, child))
            respec_make_guest(s, child);
    }
    respec_sort(s);
    respec_check_waiting(s, true);
}

/* The new version may have added a heartbeat. */
static void respec_start_heartbeats(struct esi_supervisor *s)
{
    if (esi_sup_is_simple(s) && s->spec.children->heartbeat_ms <= 0)
        return;
    ESI_LIST_EACH(node, &s->children.order)
    {
        struct esi_child *child = ESI_CHILD_OF(node);
        if (child->state != ESI_CHILD_UP || child->timer.id)
            continue;
        child->has_answered = true;
        esi_sup_heartbeat(s, child);
    }
}

void esi_sup_commit(struct esi_gen *gen, struct esi_move *move)
{
    struct esi_supervisor *s = esi_sup_of(gen);
    gen->behaviour = move->route->to->what;
    s->name = gen->behaviour->name;
    s->intensity.count = 0; /* the restarts of one version do not count for the other */
    respec_check_waiting(s, false);
    if (respec_take_flags(s, move->prepared))
        respec_commit_children(s);
    es_free(move->prepared);
    if (esi_sup_is_on_top(&s->spec, s->partition))
        esi_partitions_renew(s, gen->behaviour);
    respec_start_heartbeats(s);
}
