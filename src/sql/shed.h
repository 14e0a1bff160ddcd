/* sql/shed.h - decides how long a query may wait for a connection. It has no clock and sends nothing.
 *
 * In a queue that never drains, each query starts when its time is nearly over, and so none succeeds. As in CoDel, the
 * sign of overload is the delay and not the length of the queue. Here it takes a loss, though: a query that has waited
 * and then missed its deadline. So a burst that can be served in time is never shed. After a loss, queries may wait
 * only half as long as that one did, until the queue has drained or connections are left unused.
 *
 * The queue may also be at the server, before a lock or in a pooler. Then statements miss their deadlines without a wait
 * here. So a window limits how many run, as in TCP: it is halved when all of it is lost, and grows with successes. */
#ifndef SQL_SHED_H
#define SQL_SHED_H

#include <stdint.h>

/* All zero: there is no overload. */
struct esi_sql_shedder {
    int64_t timeout_max_ns;    /* queries with a longer timeout are not affected */
    double share;              /* of its timeout that a query may wait */
    int64_t window;            /* 0: none */
    int64_t losses, successes; /* of running statements, in a row */
};

/* A query with that timeout has missed its deadline after waiting so long for a connection. */
void esi_sql_shedder_on_loss(struct esi_sql_shedder *shedder, int64_t timeout_ns, int64_t waited_ns);

/* Returns how long a query with that timeout may wait. */
int64_t esi_sql_shedder_limit_ns(const struct esi_sql_shedder *shedder, int64_t timeout_ns);

void esi_sql_shedder_on_success(struct esi_sql_shedder *shedder, int64_t timeout_ns, int64_t ran_ns);

/* One of `busy_count` running statements has timed out. */
void esi_sql_shedder_on_timeout(struct esi_sql_shedder *shedder, int64_t timeout_ns, int64_t waited_ns,
                                int64_t busy_count);

/* Connections are unused, and nothing was lost for a while. */
void esi_sql_shedder_relax(struct esi_sql_shedder *shedder);

#endif
