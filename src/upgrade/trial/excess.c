/* excess.c - keeps the cumulative sum of a version's errors beyond an allowed rate. */
#include "upgrade/trial/excess.h"

#include <sys/param.h>
#include "base/assert.h"
#include "platform/clock.h"

enum {
    SUM_AT_EXCESS = 5,
    /* With 5 % errors against an allowed 2 %, a sum of 10 falls to 0 with a probability of about 1e-10. */
    SUM_BOUND_MIN = 10,
    WINDOW_S = 60,
};

/* Twice the old rate plus 1 %, as for a canary, but at most halfway from the old rate to 100 %. A small sample
 * may lack errors by chance, so it gets one more. */
double esi_excess_allowed_rate(struct esi_errors old)
{
    const double calls = (double)MAX(old.calls, 1);
    const double similar = 2 * (double)(old.errors + 1) / calls + 0.01;
    const double halfway = (1 + (double)old.errors / calls) / 2;
    return MIN(similar, halfway);
}

/* Returns the number of calls in an average window. */
static double excess_window_calls(const struct esi_excess *excess, int64_t now_ns)
{
    const double elapsed_s = (double)(now_ns - excess->begun_ns) / ESI_NS_PER_S;
    return (double)excess->counted.calls * WINDOW_S / MAX(elapsed_s, WINDOW_S);
}

/* The bounds grow with the traffic. Otherwise a busy node would react to each short burst of errors. */
void esi_excess_update(struct esi_excess *excess, struct esi_errors total, double allowed_rate,
                       int64_t now_ns)
{
    const int64_t calls = total.calls - excess->counted.calls;
    const int64_t errors = total.errors - excess->counted.errors;
    esi_assert(calls >= 0);
    esi_assert(errors >= 0);
    if (calls == 0)
        return;
    excess->counted = total;
    excess->sum += (double)errors - allowed_rate * (double)calls;

    const double allowed_in_window = allowed_rate * excess_window_calls(excess, now_ns);
    excess->sum = MAX(excess->sum, -allowed_in_window);
    excess->sum = MIN(excess->sum, MAX(allowed_in_window, SUM_BOUND_MIN));
    if (excess->sum >= SUM_AT_EXCESS)
        excess->is_present = true;
    else if (excess->sum <= 0)
        excess->is_present = false;
}
