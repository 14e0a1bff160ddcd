/* child_list.c - see child_list.h.
 *
 * A record enters the list `order` in the same stay in the runtime that allocates it, and leaves it in the
 * stay that frees it. So the list holds every record, wherever the supervisor is ended. The memory that a
 * record points to belongs to the process. */
#include "supervise/child_list.h"

#include <string.h>
#include "base/assert.h"
#include "proc/mailbox/message.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/schedule.h"
#include "supervise/predecessor.h"

void esi_child_list_init(struct esi_child_list *f)
{
    *f = (struct esi_child_list){.count = 0};
    esi_spin_init(&f->lock);
    esi_list_init(&f->order);
    esi_map_init(&f->by_pid);
    esi_map_init(&f->by_id);
    esi_map_init(&f->by_ticket);
}

static struct esi_named_child *named(const struct esi_child *child)
{
    return ESI_CONTAINER_OF(child, struct esi_named_child, child);
}

es_term esi_child_id(const struct esi_child *child)
{
    return child->is_named ? es_from_atom(named(child)->id) : es_none();
}

struct esi_child_summary *esi_child_summary(struct esi_child_list *f, struct esi_child *child)
{
    return child->is_named ? &named(child)->summary : &f->unnamed;
}

void esi_child_summarize(struct esi_child_summary *summary, const es_child_spec *spec)
{
    ESI_CHILD_PUBLISH(summary->code, spec->start ? (uintptr_t)spec->start : (uintptr_t)spec->behaviour);
    ESI_CHILD_PUBLISH(summary->is_supervisor, spec->type == ES_CHILD_SUPERVISOR);
    ESI_CHILD_PUBLISH(summary->is_isolated, spec->isolated);
    ESI_CHILD_PUBLISH(summary->is_permanent, spec->restart == ES_PERMANENT);
}

void esi_child_count_restart(struct esi_child_list *f, struct esi_child *child, int64_t now_ns)
{
    struct esi_child_summary *summary = esi_child_summary(f, child);
    ESI_CHILD_PUBLISH(summary->restarts, summary->restarts + 1);
    ESI_CHILD_PUBLISH(summary->restarted_ns, now_ns);
    ESI_CHILD_PUBLISH(f->last_restarted, child->number);
    if (child->restarts < UINT16_MAX)
        ESI_CHILD_PUBLISH(child->restarts, (uint16_t)(child->restarts + 1));
}

static size_t bytes_of(bool is_named)
{
    return is_named ? sizeof(struct esi_named_child) : sizeof(struct esi_child);
}

static void name(struct esi_child_list *f, struct esi_child *child, es_term id)
{
    struct esi_named_child *n = named(child);
    (void)!es_get_atom(id, &n->id);
    n->summary = (struct esi_child_summary){0};
    esi_child_summarize(&n->summary, child->spec);
    esi_map_insert(&f->by_id, &n->by_id, (struct esi_key){id.w, 0});
}

struct esi_child *esi_child_list_add(struct esi_child_list *f, const es_child_spec *spec, es_term id,
                                     es_term args)
{
    bool is_named = !es_is_none(id);
    esi_enter();
    struct esi_child *child = esi_block_alloc(bytes_of(is_named));
    if (child) {
        esi_spin_lock(&f->lock);
        *child =
            (struct esi_child){.spec = spec, .args = args, .number = f->next_number++, .is_named = is_named};
        esi_list_push_back(&f->order, &child->in_order);
        if (is_named)
            name(f, child, id);
        f->count++;
        esi_spin_unlock(&f->lock);
        f->supervisors += spec->type == ES_CHILD_SUPERVISOR;
    }
    esi_leave();
    return child;
}

/* Returns the copy of the spec that `child` owns, or NULL. */
static es_child_spec *own_spec(const struct esi_child *child)
{
    return child->has_own_spec ? (es_child_spec *)(uintptr_t)child->spec : NULL;
}

void esi_child_list_describe(struct esi_child_list *f, struct esi_child *child, const es_child_spec *spec)
{
    es_child_spec *before = own_spec(child);
    f->supervisors += (spec->type == ES_CHILD_SUPERVISOR) - (child->spec->type == ES_CHILD_SUPERVISOR);
    child->spec = spec;
    esi_child_summarize(esi_child_summary(f, child), spec);
    child->has_own_spec = false;
    child->is_guest = false;
    es_free(before);
}

/* Removes the record from the list first, and then frees what it pointed to. If the supervisor crashes in
 * between, it stops all children in the list, and must not find this one. */
static void child_list_add_gone(struct esi_child_list *f, struct esi_named_child *child)
{
    struct esi_map_node *earlier = esi_map_take(&f->gone, child->by_id.key);
    if (earlier)
        esi_block_free(ESI_CONTAINER_OF(earlier, struct esi_named_child, by_id), bytes_of(true));
    child->last_restart = child->child.spec->restart;
    esi_map_insert(&f->gone, &child->by_id, child->by_id.key);
}

void esi_child_list_remove(struct esi_child_list *f, struct esi_child *child)
{
    es_child_spec *spec = own_spec(child);
    es_term args = child->args;
    esi_enter();
    esi_child_go(f, child, ESI_CHILD_DOWN, ES_NO_PID);
    esi_spin_lock(&f->lock);
    if (f->cursor == &child->in_order)
        f->cursor = f->cursor->next;
    esi_list_remove(&child->in_order);
    f->count--;
    esi_spin_unlock(&f->lock);
    if (child->is_named)
        esi_map_remove(&f->by_id, &named(child)->by_id);
    f->supervisors -= child->spec->type == ES_CHILD_SUPERVISOR;
    if (child->is_named && !child->has_own_spec)
        child_list_add_gone(f, named(child));
    else
        esi_block_free(child, bytes_of(child->is_named));
    esi_leave();
    es_drop(args);
    es_free(spec);
}

void esi_child_list_fini(struct esi_child_list *f)
{
    for (struct esi_list *node; (node = esi_list_pop_front(&f->order));) {
        struct esi_child *child = ESI_CHILD_OF(node);
        esi_block_free(child, bytes_of(child->is_named)); /* the process's memory held the rest */
    }
    for (struct esi_map_node *node; (node = f->gone.root);) {
        esi_map_remove(&f->gone, node);
        esi_block_free(ESI_CONTAINER_OF(node, struct esi_named_child, by_id), bytes_of(true));
    }
}

bool esi_child_list_is_gone(const struct esi_child_list *f, es_atom id, es_restart restart)
{
    struct esi_map_node *node = esi_map_find(&f->gone, (struct esi_key){id.w, 0});
    return node && ESI_CONTAINER_OF(node, struct esi_named_child, by_id)->last_restart == restart;
}

void esi_child_list_move_last(struct esi_child_list *f, struct esi_child *child)
{
    esi_enter();
    esi_spin_lock(&f->lock);
    if (f->cursor == &child->in_order)
        f->cursor = f->cursor->next;
    esi_list_remove(&child->in_order);
    child->number = f->next_number++;
    esi_list_push_back(&f->order, &child->in_order);
    esi_spin_unlock(&f->lock);
    esi_leave();
}

struct esi_child *esi_child_list_by_pid(const struct esi_child_list *f, es_pid pid)
{
    struct esi_map_node *node = pid.node ? NULL : esi_map_find(&f->by_pid, (struct esi_key){pid.id, 0});
    return node ? ESI_CONTAINER_OF(node, struct esi_child, in_map) : NULL;
}

uint64_t esi_child_ticket(const struct esi_child *child)
{
    return child->is_named ? named(child)->id.w : child->pid.id;
}

struct esi_child *esi_child_list_restarting(const struct esi_child_list *f, uint64_t ticket)
{
    struct esi_map_node *node = esi_map_find(&f->by_ticket, (struct esi_key){ticket, 0});
    return node ? ESI_CONTAINER_OF(node, struct esi_child, in_map) : NULL;
}

struct esi_child *esi_child_list_by_id(const struct esi_child_list *f, es_term id)
{
    struct esi_map_node *node = es_is_atom(id) ? esi_map_find(&f->by_id, (struct esi_key){id.w, 0}) : NULL;
    return node ? &ESI_CONTAINER_OF(node, struct esi_named_child, by_id)->child : NULL;
}

static const bool may_go[3][3] = {
    [ESI_CHILD_DOWN] = {[ESI_CHILD_UP] = true, [ESI_CHILD_RESTARTING] = true, [ESI_CHILD_DOWN] = true},
    [ESI_CHILD_UP] = {[ESI_CHILD_DOWN] = true, [ESI_CHILD_RESTARTING] = true},
    [ESI_CHILD_RESTARTING] = {[ESI_CHILD_UP] = true, [ESI_CHILD_DOWN] = true, [ESI_CHILD_RESTARTING] = true},
};

void esi_child_go(struct esi_child_list *f, struct esi_child *child, enum esi_child_state state, es_pid pid)
{
    esi_assert(may_go[child->state][state]);
    if (child->state == state)
        return;
    if (child->state == ESI_CHILD_UP) {
        esi_map_remove(&f->by_pid, &child->in_map);
        ESI_CHILD_PUBLISH(f->up, f->up - 1);
        esi_predecessor_note(child->pid);
    } else if (child->state == ESI_CHILD_RESTARTING) {
        esi_map_remove(&f->by_ticket, &child->in_map);
        ESI_CHILD_PUBLISH(f->restarting, f->restarting - 1);
    }
    if (state == ESI_CHILD_UP) {
        ESI_CHILD_PUBLISH(f->up, f->up + 1);
        ESI_CHILD_PUBLISH(child->pid.id, pid.id); /* a child is local */
        esi_map_insert(&f->by_pid, &child->in_map, (struct esi_key){pid.id, 0});
    } else if (state == ESI_CHILD_RESTARTING) {
        ESI_CHILD_PUBLISH(f->restarting, f->restarting + 1);
        esi_map_insert(&f->by_ticket, &child->in_map, (struct esi_key){esi_child_ticket(child), 0});
    }
    ESI_CHILD_PUBLISH(child->state, (uint8_t)state);
}
