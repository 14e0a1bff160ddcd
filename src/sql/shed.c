/* shed.c - lowers the share of its timeout that a query may wait. */
#include "sql/shed.h"

#include <sys/param.h>

/* After a shorter wait, the statement itself has caused the loss. */
#define BLAMED_SHARE 0.125

/* A loss of an impatient caller says nothing about patient ones. */
void esi_sql_shedder_on_loss(struct esi_sql_shedder *shedder, int64_t timeout_ns, int64_t waited_ns)
{
    const double share = waited_ns >= timeout_ns ? 1 : (double)waited_ns / (double)timeout_ns;
    if (timeout_ns <= 0 || share < BLAMED_SHARE)
        return;
    shedder->share = shedder->timeout_max_ns ? MIN(shedder->share, share / 2) : share / 2;
    shedder->timeout_max_ns = MAX(shedder->timeout_max_ns, timeout_ns + timeout_ns / 2);
}

int64_t esi_sql_shedder_limit_ns(const struct esi_sql_shedder *shedder, int64_t timeout_ns)
{
    return timeout_ns > shedder->timeout_max_ns ? timeout_ns : (int64_t)(shedder->share * (double)timeout_ns);
}
