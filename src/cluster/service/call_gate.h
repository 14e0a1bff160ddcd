/* cluster/service/call_gate.h - holds back calls to services and entities of other nodes while this node
 * gives up its name. A call that ended with its connection would have an unknown outcome, but one that has
 * not been sent can wait for the next connection.
 *
 * All functions may run at the same time, in any process. A caller counts itself and then reads the gate. The
 * closer writes the gate and then reads the counts. All accesses are sequentially consistent, so at least one
 * of the two sees the other. */
#ifndef CLUSTER_SERVICE_CALL_GATE_H
#define CLUSTER_SERVICE_CALL_GATE_H

#include <engset/base.h>

/* Returns whether the caller may send a request. It then calls esi_call_gate_leave() when the call has ended;
 * its exit does that too. False: the gate is closed, or there is no memory. Try again later. */
ES_CHECKED bool esi_call_gate_enter(void);
void esi_call_gate_leave(void);

/* Closes the gate until this node has left its cluster, and waits at most `timeout_ms` for the calls in
 * progress. */
void esi_call_gate_close(int64_t timeout_ms);

#endif
