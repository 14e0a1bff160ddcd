/* cluster/signal/send.h - sends to another node without back-pressure, and calls with a watch. */
#ifndef CLUSTER_SIGNAL_SEND_H
#define CLUSTER_SIGNAL_SEND_H

#include <engset/request.h>
#include <engset/send.h>

/* As es_send(), but does not wait for a busy connection. The caller limits how much it sends. Process only. */
es_err esi_remote_send_exempt(es_name to, es_term message);

/* The same for a pid of any node. Any thread. */
es_err esi_send_exempt(es_term to, es_term message);

/* As es_send_request(), but does not wait for a busy connection. The caller limits how much it sends. Process
 * only. */
es_request esi_remote_request_exempt(es_name to, es_term request);

/* Tells a caller that no answer will come. The caller runs `is_lost` each `period_ms` of its wait. */
struct esi_call_watch {
    bool (*is_lost)(const void *context);
    const void *context;
    int64_t period_ms;
};

/* As es_try_call() of a process of another node. ES_ENOTFOUND: `watch` has ended the wait. Sets no detail. Process
 * only. */
es_err esi_remote_call_watched(es_pid to, es_term request, int64_t timeout_ms,
                               const struct esi_call_watch *watch, es_term *out);

#endif
