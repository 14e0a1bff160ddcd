/* observe/delegate.h - lets a process do the part of a query that needs a scheduler.
 *
 * On the query's thread es_try_call() would wait for a scheduler without a limit. So a process does such work
 * on a copy of the query's memory, and the thread may leave before it. */
#ifndef OBSERVE_DELEGATE_H
#define OBSERVE_DELEGATE_H

#include "observe/query.h"

struct esi_delegation {
    void (*run)(void *block, es_term argument);
    void *block; /* `run` gets a copy, which is copied back */
    size_t size_bytes;
    es_term argument;
    int64_t timeout_ms; /* the longest time that `run` waits */
    bool is_client;     /* its timeouts count against a version, as those of the program do */
};

/* Waits until `run` has returned in a new process. ES_ETIMEOUT: it has not, a second after its timeout; or the
 * watcher has gone. Other errors as es_spawn(). After an error the block is unchanged. */
es_err esi_query_delegate(struct esi_query *q, struct esi_delegation work);

#endif
