/* shed.c - adjusts the share of its timeout that a query may wait, and the window. */
#include "sql/shed.h"

#include <stdbool.h>
#include <sys/param.h>

enum { WINDOW_MIN = 4, WINDOWS_PER_STEP = 8 };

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

/* A statement with much time to spare has met no queue at the server. */
void esi_sql_shedder_on_success(struct esi_sql_shedder *shedder, int64_t timeout_ns, int64_t ran_ns)
{
    shedder->losses = 0;
    shedder->successes++;
    if (shedder->window &&
        (ran_ns < timeout_ns / 4 || shedder->successes >= WINDOWS_PER_STEP * shedder->window)) {
        shedder->window++;
        shedder->successes = 0;
    }
}

void esi_sql_shedder_on_timeout(struct esi_sql_shedder *shedder, int64_t timeout_ns, int64_t waited_ns,
                                int64_t busy_count)
{
    const bool is_of_larger_window = shedder->window && busy_count > shedder->window;
    if (busy_count <= WINDOW_MIN || is_of_larger_window || waited_ns > timeout_ns / 4)
        return;
    shedder->successes = 0;
    shedder->losses++;
    if (shedder->losses < busy_count)
        return;
    shedder->window = MAX(busy_count / 2, WINDOW_MIN);
    shedder->losses = 0;
}

void esi_sql_shedder_relax(struct esi_sql_shedder *shedder)
{
    shedder->share *= 2;
    if (shedder->share >= 1)
        shedder->timeout_max_ns = 0;
}
