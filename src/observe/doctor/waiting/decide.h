/* observe/doctor/waiting/decide.h - the rules about waiting. They have no clock and read no process. */
#ifndef OBSERVE_DOCTOR_WAITING_DECIDE_H
#define OBSERVE_DOCTOR_WAITING_DECIDE_H

#include "observe/doctor/diagnose.h"

enum { ESI_SLOW_WAIT_MS = 500 }; /* a shorter wait is not examined */

enum esi_severity { ESI_HEALTHY, ESI_SUSPECT, ESI_TROUBLED };

/* Where a call is that has no reply yet. */
enum esi_call_state {
    ESI_CALL_UNREAD,   /* in the server's mailbox */
    ESI_CALL_SERVED,   /* the server works on it */
    ESI_CALL_DEFERRED, /* a process has kept its `from`, or may have */
    ESI_CALL_DROPPED   /* no process has */
};

/* The processes that wait for one process or mutex. "Before" is the start of the time watched. */
struct esi_queue_facts {
    int64_t waiters, waiters_before;
    int64_t departed; /* of those before */
    int64_t longest_ms;
    bool has_deadline;     /* the longest wait */
    bool is_back_pressure; /* it is one for free space */
    bool is_start;         /* it is one for an init */
    bool is_pool;
    int64_t pool_failures;     /* meanwhile */
    bool is_stalled;           /* the server has read nothing, or the pool's oldest loan is the same */
    enum esi_call_state state; /* UNREAD for other waits than calls */
    int64_t end_asleep_ms;     /* for how long the end of the chain has not run */
    bool expects_long_job;     /* the end of the chain has declared that it computes or blocks */
};

/* Of several queues that lead to one process, the first of these names the finding. */
enum esi_queue_cause {
    ESI_CAUSE_INIT,
    ESI_CAUSE_POOL,
    ESI_CAUSE_STUCK,
    ESI_CAUSE_FULL,
    ESI_CAUSE_SLOW,
    ESI_CAUSE_DROPPED,
    ESI_CAUSE_DEFERRED
};

struct esi_queue_verdict {
    enum esi_severity severity;
    enum esi_queue_cause cause;
};

struct esi_queue_verdict esi_decide_queue(const struct esi_queue_facts *queue);

/* All threads for blocking calls are busy. `idle_ms` have passed since one of them last took a job. */
enum esi_severity esi_decide_threads(int64_t queued_before, int64_t queued, int64_t longest_ms,
                                     int64_t idle_ms);

/* Is the mailbox long all the time, although it is read? */
bool esi_backlog_persists(const struct esi_suspect *suspect);

/* A new message of such a mailbox waits for `delay_ms`. The samples cover `span_ms`. */
enum esi_severity esi_decide_backlog(const struct esi_series *messages, int64_t span_ms, int64_t delay_ms);

/* A peer has taken no byte for `stalled_ms`. The writer has `messages`, and `waiters` wait for it. */
enum esi_severity esi_decide_peer(int64_t stalled_ms, bool has_deadline, int64_t messages, int64_t waiters);

/* The connections that wait for accept(2) have gone from `before` to `queued`, and have never become fewer. */
enum esi_severity esi_decide_accept_queue(int64_t before, int64_t queued, int64_t limit);

enum esi_severity esi_decide_full_listener(int64_t waited_ms);

enum esi_severity esi_decide_backoff(int64_t backoff_ms);

/* `recent` of `count` timeouts at one server fall into the time watched. */
enum esi_severity esi_decide_timeouts(int64_t count, int64_t recent, bool are_deferred);

/* `left` of `sampled` runnable processes have had no turn after ESI_TURN_DELAY_MS. */
enum { ESI_TURN_DELAY_MS = 100 };
enum esi_severity esi_decide_overload(int64_t sampled, int64_t left);

/* The errors came in `intervals` of the ESI_SAMPLES intervals between the steps. */
enum esi_severity esi_decide_errors(int64_t errors, int intervals, int64_t duration_ms);

#endif
