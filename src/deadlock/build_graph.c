/* build_graph.c - builds the wait-for graph of the node, confirms its blocked part, and takes snapshots of
 * cycles. */
#include "deadlock/build_graph.h"

enum { STEP_PROCESSES = 1000, FOLLOWED_MAX = 64 };

static bool key_is_resource(uint64_t key)
{
    return (key & ESI_KEY_RESOURCE) != 0;
}

/* ---- collecting ---- */

static void search_add_holder(void *graph, uint64_t key, uint64_t holder)
{
    esi_graph_add(graph, key, holder, true);
}

static bool search_may_block(const struct esi_search *search, struct esi_awaited awaited)
{
    return awaited.key && awaited.doubt <= search->doubt_max &&
           (key_is_resource(awaited.key) || esi_waits_may_wait(awaited.key));
}

/* Most processes can plainly go on, and take no memory here. The inbox of `p` may hold the answer to its
 * call. A partner may end a wait at any moment, and what `p` holds is read first: a mutex that it gets
 * meanwhile must not count as both awaited and held. The key 0 is a vertex that can go on. */
static void search_add(struct esi_search *search, struct esi_process *p)
{
    if (esi_inbox_has_any(&p->inbox) || !search_may_block(search, esi_waits_get(p, 0)))
        return;
    esi_waits_each_held(p, search_add_holder, &search->graph);
    for (int i = 0; i < esi_waits_count(p); i++) {
        const struct esi_awaited awaited = esi_waits_get(p, i);
        const uint64_t key = search_may_block(search, awaited) ? awaited.key : 0;
        esi_graph_add(&search->graph, p->id, key, false);
        if (!key)
            return;
        if (key_is_resource(key) && awaited.partner)
            search_add_holder(&search->graph, key, awaited.partner);
    }
}

static void search_visit(struct esi_search *search, uint64_t id)
{
    if (!id || !esi_waits_may_wait(id))
        return;
    esi_waits_lock();
    struct esi_process *p = esi_waits_suspend(id);
    if (p) {
        search_add(search, p);
        esi_waits_resume(p);
    }
    esi_waits_unlock();
}

bool esi_search_step(struct esi_search *search)
{
    for (int i = 0; i < STEP_PROCESSES; i++) {
        struct esi_process *p = esi_table_next(&search->cursor);
        if (!p)
            return false;
        search_visit(search, esi_process_pid(p).id);
    }
    return true;
}

bool esi_search_follow(struct esi_search *search, uint64_t id)
{
    struct esi_graph *graph = &search->graph;
    search_visit(search, id);
    for (uint32_t i = 1; i <= graph->edge_count; i++) {
        const struct esi_vertex awaited = graph->vertices[graph->edges[i].to];
        if (awaited.missing && !key_is_resource(awaited.key))
            continue; /* it is collected */
        if (key_is_resource(awaited.key) || i > FOLLOWED_MAX) {
            esi_graph_fini(graph);
            return false;
        }
        search_visit(search, awaited.key);
    }
    return true;
}

/* ---- cycles, of suspended processes ---- */

static uint32_t cycle_next(const struct esi_graph *graph, uint32_t at)
{
    at = graph->vertices[at].next;
    return key_is_resource(graph->vertices[at].key) ? graph->vertices[at].next : at;
}

static struct esi_process *cycle_process(const struct esi_graph *graph, uint32_t at)
{
    return esi_process_slot(graph->vertices[at].key);
}

static bool process_is_in_doubt(struct esi_process *p)
{
    for (int i = 0; i < esi_waits_count(p); i++)
        if (esi_waits_get(p, i).doubt != ESI_DOUBT_NONE)
            return true;
    return false;
}

/* Returns the number of processes in the cycle; 0: the options leave it out. */
static uint32_t cycle_select(const struct esi_search *search, uint32_t start)
{
    const struct esi_graph *graph = &search->graph;
    uint32_t length = 0, hash = 0, at = start;
    bool is_selected = !search->only_doubtful, is_new = !search->only_new;
    do {
        length++;
        hash += (uint32_t)(graph->vertices[at].key * UINT64_C(0x9e3779b97f4a7c15) >> 32);
        is_selected = is_selected || process_is_in_doubt(cycle_process(graph, at));
        at = cycle_next(graph, at);
    } while (at != start);
    for (uint32_t i = 0; search->only_new && i < length; i++, at = cycle_next(graph, at)) {
        uint32_t *mark = esi_waits_get(cycle_process(graph, at), 0).cycle_mark;
        if (mark && *mark != (hash | 1)) {
            *mark = hash | 1;
            is_new = true;
        }
    }
    return is_selected && is_new ? length : 0;
}

static struct esi_cycle *cycle_new(const struct esi_graph *graph, uint32_t at, uint32_t length)
{
    const uint32_t shown = length < ESI_CYCLE_SHOWN_MAX ? length : ESI_CYCLE_SHOWN_MAX;
    struct esi_cycle *cycle = graph->resize(NULL, sizeof *cycle + shown * sizeof *cycle->waits);
    if (!cycle)
        return NULL;
    *cycle = (struct esi_cycle){.length = length, .shown = shown};
    for (uint32_t i = 0; i < shown; i++, at = cycle_next(graph, at))
        esi_wait_snapshot_take(cycle_process(graph, at), graph->vertices[cycle_next(graph, at)].key,
                               &cycle->waits[i]);
    return cycle;
}

static bool vertex_is_blocked_process(const struct esi_vertex *vertex)
{
    return vertex->missing && !key_is_resource(vertex->key);
}

static int64_t search_take_cycles(struct esi_search *search, struct esi_cycle **cycles)
{
    struct esi_graph *graph = &search->graph;
    int64_t blocked = 0;
    for (uint32_t i = 1; i <= graph->vertex_count; i++) {
        blocked += vertex_is_blocked_process(&graph->vertices[i]);
        uint32_t start = esi_graph_cycle_from(graph, i);
        if (start && key_is_resource(graph->vertices[start].key))
            start = cycle_next(graph, start);
        const uint32_t length = start ? cycle_select(search, start) : 0;
        if (!length || search->cycles_max == 0)
            continue;
        search->cycles_max--;
        while (*cycles)
            cycles = &(*cycles)->next;
        *cycles = cycle_new(graph, start, length);
        if (!*cycles)
            return ES_ENOMEM;
    }
    return blocked;
}

/* ---- confirming ---- */

/* All are suspended before the first is read, so the reader sees all that one of them has done for
 * another. */
static int64_t search_confirm(struct esi_search *search, struct esi_cycle **cycles)
{
    struct esi_graph first = search->graph;
    search->graph = (struct esi_graph){.resize = first.resize};
    esi_waits_lock();
    for (uint32_t i = 1; i <= first.vertex_count; i++)
        if (!vertex_is_blocked_process(&first.vertices[i]) || !esi_waits_suspend(first.vertices[i].key))
            first.vertices[i].missing = 0;
    for (uint32_t i = 1; i <= first.vertex_count; i++)
        if (first.vertices[i].missing)
            search_add(search, cycle_process(&first, i));
    const int64_t blocked = esi_graph_decide(&search->graph) ? search_take_cycles(search, cycles) : 0;
    for (uint32_t i = 1; i <= first.vertex_count; i++)
        if (first.vertices[i].missing)
            esi_waits_resume(cycle_process(&first, i));
    esi_waits_unlock();
    esi_graph_fini(&first);
    return blocked;
}

int64_t esi_search_finish(struct esi_search *search, struct esi_cycle **cycles)
{
    int64_t blocked = esi_graph_decide(&search->graph) ? search_confirm(search, cycles) : 0;
    if (search->graph.has_failed)
        blocked = ES_ENOMEM;
    esi_graph_fini(&search->graph);
    return blocked;
}

int64_t esi_search_all(struct esi_search *search, struct esi_cycle **cycles)
{
    while (esi_search_step(search)) {
    }
    return esi_search_finish(search, cycles);
}
