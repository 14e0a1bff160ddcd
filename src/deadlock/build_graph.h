/* deadlock/build_graph.h - builds the wait-for graph of a running node, and passes it to find_cycles.c.
 *
 * A search first collects waits, and suspends one process at a time. These waits may never have existed
 * together. So it then suspends all processes that seem blocked at once, reads their waits again, and decides
 * on these. */
#ifndef DEADLOCK_BUILD_GRAPH_H
#define DEADLOCK_BUILD_GRAPH_H

#include "deadlock/report_text.h"
#include "deadlock/find_cycles.h"

/* The caller sets graph.resize and the options; the rest is zero at first. */
struct esi_search {
    struct esi_graph graph;
    enum esi_doubt doubt_max; /* a wait with more doubt may end */
    bool only_new;            /* marks the cycles, and leaves out those that were marked before */
    bool only_doubtful;       /* leaves out the cycles without a doubtful wait */
    int cycles_max;           /* the number of snapshots that it may still take */
    uint64_t cursor;          /* in the table of processes */
};

/* Collects the waits of the next thousand processes. False: it has seen all. */
bool esi_search_step(struct esi_search *search);

/* Collects the wait of the process `id`, those of its partners, and so on. False: they lead to a resource or
 * to very many processes. Nothing is collected then, and only a search of all processes can decide. */
bool esi_search_follow(struct esi_search *search, uint64_t id);

/* Decides, appends snapshots to the list `*cycles`, and frees the graph. Returns the number of processes that
 * cannot go on, or ES_ENOMEM. */
int64_t esi_search_finish(struct esi_search *search, struct esi_cycle **cycles);

/* Does all steps, and finishes. */
int64_t esi_search_all(struct esi_search *search, struct esi_cycle **cycles);

#endif
