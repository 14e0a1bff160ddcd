/* observe/queries.h - the table of queries. An action changes the node. */
#ifndef OBSERVE_QUERIES_H
#define OBSERVE_QUERIES_H

#include "observe/query.h"

/* X(name, is_action) */
#define ESI_QUERIES(X)     \
    X(overview, false)     \
    X(metrics, false)      \
    X(processes, false)    \
    X(process, false)      \
    X(profile, false)      \
    X(tree, false)         \
    X(crashes, false)      \
    X(log, false)          \
    X(nodes, false)        \
    X(services, false)     \
    X(entities, false)     \
    X(entity_work, false)  \
    X(versions, false)     \
    X(doctor, false)       \
    X(trace, false)        \
    X(trace_read, false)   \
    X(functions, false)    \
    X(tables, false)       \
    X(sockets, false)      \
    X(log_level, true)     \
    X(call, true)          \
    X(send, true)          \
    X(kill, true)          \
    X(drain, true)         \
    X(entity_drop, true)   \
    X(entity_resume, true) \
    X(stop, true)

#define ESI_ANSWER_DECLARATION(name, is_action) void esi_answer_##name(struct esi_query *q);
ESI_QUERIES(ESI_ANSWER_DECLARATION)

/* Answers the query that the request names, if the watcher may ask it. */
void esi_queries_dispatch(struct esi_query *q);

#endif
