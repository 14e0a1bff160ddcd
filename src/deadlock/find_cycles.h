/* deadlock/find_cycles.h - a wait-for graph: decides which vertices are blocked, and finds their cycles.
 *
 * A vertex without edges can go on. Any other one can go on if one of its successors can; with `needs_all`,
 * if all of them can. The remaining vertices are blocked. The graph knows nothing of processes. */
#ifndef DEADLOCK_FIND_CYCLES_H
#define DEADLOCK_FIND_CYCLES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Vertices and edges are numbered from 1; 0: none. */
struct esi_vertex {
    uint64_t key;
    uint32_t missing;  /* how many successors must still go on. After the decision, not 0: it is blocked */
    uint32_t first_in; /* edge */
    uint32_t next;     /* of a blocked vertex after the decision: its first blocked successor */
    uint32_t walk;     /* the vertex from which esi_graph_cycle_from() has reached it */
};

struct esi_edge {
    uint32_t from, to, next_in;
};

/* All zero at first, but for `resize`. */
struct esi_graph {
    void *(*resize)(void *memory, size_t bytes); /* realloc() or esi_realloc() */
    struct esi_vertex *vertices;                 /* in the order in which they were named first */
    struct esi_edge *edges;
    uint32_t *index; /* vertices by key: open addressing, 2 * capacity slots */
    uint32_t vertex_count, edge_count, capacity;
    bool has_failed; /* there was no memory; the graph is empty and stays so */
};

/* `from` waits for `to`. `needs_all` is the same for all edges of `from`. */
void esi_graph_add(struct esi_graph *graph, uint64_t from, uint64_t to, bool needs_all);

/* Decides, once, in linear time. Returns whether a vertex is blocked. */
bool esi_graph_decide(struct esi_graph *graph);

/* Follows `next` from `start`, and returns a vertex of the cycle to which that leads. 0: `start` is not
 * blocked, or an earlier call, with another start, has returned this cycle. */
uint32_t esi_graph_cycle_from(struct esi_graph *graph, uint32_t start);

/* Frees the memory. The graph is then as at first. */
void esi_graph_fini(struct esi_graph *graph);

#endif
