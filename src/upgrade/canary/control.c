/* control.c - adds up the slices of time in which both a server and its canary have had calls. */
#include "upgrade/canary/control.h"

#include <string.h>
#include <sys/param.h>
#include "platform/clock.h"

/* An outage may be over by the time of a later call. */
enum { SLICE_MAX_MS = 2 * ESI_TRIAL_TIMEOUT_MS };

void esi_control_skip(struct esi_control *control, const struct esi_control_reading now[static ESI_SIDES],
                      int64_t now_ns)
{
    memcpy(control->begun, now, sizeof control->begun);
    control->begun_ns = now_ns;
}

static int64_t slice_outcomes(const struct esi_side_counts *begun, const struct esi_side_counts *now)
{
    return (now->calls - begun->calls) + (now->timeouts - begun->timeouts);
}

/* A process also crashes without a call, so a crash never counts less than once. */
static void sum_add_slice(struct esi_control_sum *sum, const struct esi_control_reading *begun,
                          const struct esi_control_reading *now, double weight)
{
    sum->calls += weight * (double)(now->counts.calls - begun->counts.calls);
    sum->errors += weight * (double)(now->counts.errors - begun->counts.errors);
    sum->timeouts += weight * (double)(now->counts.timeouts - begun->counts.timeouts);
    sum->crashes += MAX(weight, 1) * (double)(now->crashes - begun->crashes);
    for (int i = 0; i < ESI_TIME_CLASSES; i++)
        sum->times[i] += weight * (double)(now->counts.times[i] - begun->counts.times[i]);
}

void esi_control_update(struct esi_control *control, const struct esi_control_reading now[static ESI_SIDES],
                        int64_t now_ns)
{
    const struct esi_control_reading *begun = control->begun;
    const int64_t of_old = slice_outcomes(&begun[ESI_OLD].counts, &now[ESI_OLD].counts);
    const int64_t of_new = slice_outcomes(&begun[ESI_NEW].counts, &now[ESI_NEW].counts);
    if (of_old < 0 || of_new < 0) /* the proxy has exited, and its counts are gone */
        return;
    if (of_new > 0 && of_old == 0) {
        if (now_ns - control->begun_ns >= SLICE_MAX_MS * ESI_NS_PER_MS)
            esi_control_skip(control, now, now_ns);
        return;
    }
    const double weight = (double)of_new / (double)MAX(of_old, 1);
    sum_add_slice(&control->sums[ESI_OLD], &begun[ESI_OLD], &now[ESI_OLD], weight);
    sum_add_slice(&control->sums[ESI_NEW], &begun[ESI_NEW], &now[ESI_NEW], 1);
    if (of_new > 0) {
        control->of_old.calls += now[ESI_OLD].counts.calls - begun[ESI_OLD].counts.calls;
        control->of_old.errors += now[ESI_OLD].counts.errors - begun[ESI_OLD].counts.errors;
    }
    esi_control_skip(control, now, now_ns);
}

static int64_t nearest_integer(double x)
{
    return (int64_t)(x + 0.5);
}

/* Both versions have had the same time, so their crashes need none. */
static struct esi_figures sum_summarize(const struct esi_control_sum *sum)
{
    enum { TIMES_SCALE = 1000 }; /* keeps the fractions, and does not change a percentile */
    int64_t times[ESI_TIME_CLASSES];
    for (int i = 0; i < ESI_TIME_CLASSES; i++)
        times[i] = nearest_integer(TIMES_SCALE * sum->times[i]);
    return (struct esi_figures){.calls = nearest_integer(sum->calls),
                                .errors = nearest_integer(sum->errors),
                                .latency_ns = esi_verdict_latency_of(times),
                                .crashes.count = nearest_integer(sum->crashes),
                                .timeouts = nearest_integer(sum->timeouts)};
}

/* Scaling can make a single successful call stand for many. So errors also have to exceed those of enough real calls. */
static bool control_confirms_errors(const struct esi_control *control, const struct esi_figures *new)
{
    enum { OLD_CALLS_MIN = 20 };
    const struct esi_figures errors = {.calls = new->calls, .errors = new->errors};
    const struct esi_figures old = {.calls = control->of_old.calls, .errors = control->of_old.errors};
    char unused[1];
    return old.calls >= OLD_CALLS_MIN && esi_verdict_is_worse(&errors, &old, unused, sizeof unused);
}

bool esi_control_confirms(const struct esi_control *control)
{
    struct esi_figures new = sum_summarize(&control->sums[ESI_NEW]);
    if (!control_confirms_errors(control, &new))
        new.errors = 0;
    const struct esi_figures old = sum_summarize(&control->sums[ESI_OLD]);
    char unused[1];
    return esi_verdict_is_worse(&new, &old, unused, sizeof unused);
}
