/* find_cycles.c - finds the cycles of a wait-for graph. It first reduces the graph: each vertex that can go
 * on unblocks those that wait for it. */
#include "deadlock/find_cycles.h"

#include <string.h>
#include "base/alloc.h"
#include "base/assert.h"

enum { CAPACITY_MIN = 16, CAPACITY_MAX = 1 << 30 };

static uint32_t *graph_slot(const struct esi_graph *graph, uint64_t key)
{
    const uint32_t mask = 2 * graph->capacity - 1;
    uint32_t at = (uint32_t)(key * UINT64_C(0x9e3779b97f4a7c15) >> 32) & mask;
    while (graph->index[at] && graph->vertices[graph->index[at]].key != key)
        at = (at + 1) & mask;
    return &graph->index[at];
}

static bool graph_grow(struct esi_graph *graph)
{
    const size_t capacity = graph->capacity ? 2 * (size_t)graph->capacity : CAPACITY_MIN;
    if (capacity > CAPACITY_MAX)
        return false;
    struct esi_vertex *vertices = graph->resize(graph->vertices, capacity * sizeof *vertices);
    if (!vertices)
        return false;
    graph->vertices = vertices;
    struct esi_edge *edges = graph->resize(graph->edges, capacity * sizeof *edges);
    if (!edges)
        return false;
    graph->edges = edges;
    uint32_t *index = graph->resize(graph->index, 2 * capacity * sizeof *index);
    if (!index)
        return false;
    graph->index = memset(index, 0, 2 * capacity * sizeof *index);
    graph->capacity = (uint32_t)capacity;
    for (uint32_t i = 1; i <= graph->vertex_count; i++)
        *graph_slot(graph, vertices[i].key) = i;
    return true;
}

static uint32_t graph_vertex(struct esi_graph *graph, uint64_t key)
{
    uint32_t *slot = graph_slot(graph, key);
    if (!*slot) {
        *slot = ++graph->vertex_count;
        graph->vertices[*slot] = (struct esi_vertex){.key = key};
    }
    return *slot;
}

void esi_graph_add(struct esi_graph *graph, uint64_t from, uint64_t to, bool needs_all)
{
    const bool is_full =
        graph->vertex_count + 2 >= graph->capacity || graph->edge_count + 1 >= graph->capacity;
    if (graph->has_failed || (is_full && !graph_grow(graph))) {
        esi_graph_fini(graph);
        graph->has_failed = true;
        return;
    }
    const uint32_t waiter = graph_vertex(graph, from), awaited = graph_vertex(graph, to);
    struct esi_vertex *vertices = graph->vertices;
    graph->edges[++graph->edge_count] = (struct esi_edge){waiter, awaited, vertices[awaited].first_in};
    vertices[awaited].first_in = graph->edge_count;
    vertices[waiter].missing = needs_all ? vertices[waiter].missing + 1 : 1;
}

bool esi_graph_decide(struct esi_graph *graph)
{
    struct esi_vertex *vertices = graph->vertices;
    const struct esi_edge *edges = graph->edges;
    uint32_t top = 0, blocked = graph->vertex_count; /* a stack, through `next`, of those that can go on */
    for (uint32_t i = 1; i <= graph->vertex_count; i++)
        if (!vertices[i].missing) {
            vertices[i].next = top;
            top = i;
        }
    for (; top; blocked--) {
        uint32_t edge = vertices[top].first_in;
        top = vertices[top].next;
        for (; edge; edge = edges[edge].next_in) {
            struct esi_vertex *waiter = &vertices[edges[edge].from];
            if (waiter->missing && --waiter->missing == 0) {
                waiter->next = top;
                top = edges[edge].from;
            }
        }
    }
    for (uint32_t edge = graph->edge_count; blocked && edge > 0; edge--)
        if (vertices[edges[edge].to].missing)
            vertices[edges[edge].from].next = edges[edge].to;
    return blocked > 0;
}

uint32_t esi_graph_cycle_from(struct esi_graph *graph, uint32_t start)
{
    struct esi_vertex *vertices = graph->vertices;
    if (!vertices[start].missing)
        return 0;
    uint32_t at = start;
    for (; !vertices[at].walk; at = vertices[at].next) {
        esi_assert(vertices[at].next);
        vertices[at].walk = start;
    }
    return vertices[at].walk == start ? at : 0;
}

void esi_graph_fini(struct esi_graph *graph)
{
    esi_free(graph->vertices);
    esi_free(graph->edges);
    esi_free(graph->index);
    *graph = (struct esi_graph){.resize = graph->resize};
}
