/* upgrade/load/holders.h - finds what refers to the code or the static data of a version.
 * Call from: the release handler.
 *
 * Timers and messages hold only terms, and the runtime copies types of struct messages and texts for the log.
 * So the holders are processes, conversations and threads of es_blocking(). The search does not find a
 * pointer in memory of malloc() or es_persistent_typed(), in a local variable of other code, or in a thread of the
 * program. */
#ifndef UPGRADE_LOAD_HOLDERS_H
#define UPGRADE_LOAD_HOLDERS_H

#include <engset/proc.h>
#include "upgrade/load/module.h"

enum esi_hold {
    ESI_HOLD_NONE,
    ESI_HOLD_RUNS,       /* it was started with a function there, or has one on its stack or as its handler */
    ESI_HOLD_DESTRUCTOR, /* es_own() */
    ESI_HOLD_LOG,        /* it is a log handler */
    ESI_HOLD_POINTS,     /* its state or memory points there: an event handler, a child's spec, a text */
    ESI_HOLD_CONTRACT,   /* it has an end of a conversation; ES_NO_PID: the end is in transit */
    ESI_HOLD_BLOCKING,   /* ES_NO_PID */
    ESI_HOLD_UNKNOWN, /* it has not answered, or was just spawned; ES_NO_PID: others may have been missed */
};

/* Is called for each holder. False: the search may end. */
typedef bool esi_holder_found(es_pid pid, enum esi_hold hold, void *context);

/* What counts as a holder. */
enum esi_holders_scope {
    /* All but ESI_HOLD_POINTS, since a retired version stays readable. A process that does not answer is searched
     * from outside, which finds no pointers. So this scope never permits unloading. */
    ESI_HOLDERS_OF_CODE,
    ESI_HOLDERS_ALL,
    ESI_HOLDERS_WITH_SETUP, /* and the processes of .setup that keep a name alive: setup.h */
};

/* Returns how many holders it has found. It asks all processes, and waits up to `wait_ms` for them. */
int64_t esi_holders_find(struct esi_span span, enum esi_holders_scope scope, int64_t wait_ms,
                         esi_holder_found *found, void *context);

/* Has a process still not answered an earlier search? Each further search leaves it another signal. */
bool esi_holders_have_silent(void);

/* Returns a stranded process whose thread may still run code of `span`. ES_NO_PID: there is none. Such a
 * version may be retired, but not unloaded. */
es_pid esi_holders_find_stranded(struct esi_span span);

#endif
