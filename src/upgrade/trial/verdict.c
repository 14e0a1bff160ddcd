/* verdict.c - compares the crashes, timeouts, errors and latency of two versions. */
#include "upgrade/trial/verdict.h"
#include "base/assert.h"
#include "platform/clock.h"

#include <stdio.h>
#include <sys/param.h>

enum { CRASHES_MIN = 5, CRASH_FACTOR = 10, ERRORS_MIN = 5, CALLS_MIN = 20, LATENCY_FACTOR = 3 };

static double crash_rate(struct esi_crashes crashes)
{
    return (double)crashes.count / (double)(crashes.time_ns > ESI_NS_PER_S ? crashes.time_ns : ESI_NS_PER_S);
}

bool esi_verdict_rate_is_higher(struct esi_crashes new, struct esi_crashes old)
{
    return crash_rate(new) >= CRASH_FACTOR * crash_rate(old);
}

bool esi_verdict_crashes_too_often(struct esi_crashes new, struct esi_crashes old)
{
    return new.count >= CRASHES_MIN &&esi_verdict_rate_is_higher(new, old);
}

int64_t esi_verdict_crashes_max(struct esi_crashes new, struct esi_crashes old)
{
    const double rate_of_one = crash_rate((struct esi_crashes){1, new.time_ns});
    new.count = (int64_t)(CRASH_FACTOR * crash_rate(old) / rate_of_one);
    while (!esi_verdict_crashes_too_often(new, old))
        new.count++;
    return new.count;
}

double esi_verdict_rise(struct esi_crashes new, struct esi_crashes old)
{
    const double predicted = crash_rate(old) / crash_rate((struct esi_crashes){1, new.time_ns});
    return (double)new.count / (1 + predicted);
}

/* A time of 2^power * (1 + quarters / 4), rounded down, has the class 4 * power + quarters. Times below 4 ns
 * have no quarters, and share class 0. */
enum { POWER_MIN = 2, CLASS_MAX = 4 * 62 + 3 /* that of INT64_MAX */ };

int esi_verdict_class_of(int64_t time_ns)
{
    if (time_ns < (1 << POWER_MIN))
        return 0;
    const int power = 63 - __builtin_clzll((uint64_t)time_ns);
    const int quarters = (int)((time_ns >> (power - 2)) & 3); /* the two bits after the highest one */
    return 4 * power + quarters;
}

static int64_t class_lower_bound_ns(int time_class)
{
    const int power = time_class / 4;
    const int quarters = time_class % 4;
    if (power < POWER_MIN)
        return 0;
    const int64_t power_ns = INT64_C(1) << power;
    return power_ns + quarters * (power_ns / 4);
}

int64_t esi_verdict_latency_of(const int64_t times[static ESI_TIME_CLASSES])
{
    int64_t all = 0;
    for (int i = 0; i < ESI_TIME_CLASSES; i++)
        all += times[i];
    const int64_t rank = (all * 9 + 9) / 10; /* 90 % of all, rounded up */
    int time_class = 0;
    int64_t counted = times[0];
    while (counted < rank && time_class < CLASS_MAX) {
        time_class++;
        counted += times[time_class];
    }
    return class_lower_bound_ns(time_class);
}

static double per_call(int64_t sum, const struct esi_figures *figures)
{
    return figures->calls > 0 ? (double)sum / (double)figures->calls : 0;
}

static double timeout_share(const struct esi_figures *figures)
{
    return figures->timeouts > 0 ? (double)figures->timeouts / (double)(figures->calls + figures->timeouts)
                                 : 0;
}

/* For a service that always takes about that long, the latency decides. */
static bool times_out_too_often(const struct esi_figures *candidate, const struct esi_figures *old)
{
    return candidate->timeouts >= CRASHES_MIN &&
           timeout_share(candidate) >= CRASH_FACTOR * timeout_share(old) &&
           old->latency_ns / ESI_NS_PER_MS < ESI_TRIAL_TIMEOUT_MS / LATENCY_FACTOR;
}

bool esi_verdict_is_worse(const struct esi_figures *new, const struct esi_figures *old, char *reason,
                          size_t size)
{
    double errors = per_call(new->errors, new), old_errors = per_call(old->errors, old);
    double latency_ns = (double)new->latency_ns, old_ns = (double)old->latency_ns;
    bool are_comparable = new->calls >= CALLS_MIN && old->calls >= CALLS_MIN;
    if (new->violations > 0 && old->violations == 0) /* first: each violation is a crash, too */
        snprintf(reason, size, "it has violated a contract");
    else if (esi_verdict_crashes_too_often(new->crashes, old->crashes))
        snprintf(reason, size, "it has crashed %lld times, the old version %lld times",
                 (long long)new->crashes.count, (long long)old->crashes.count);
    else if (times_out_too_often(new, old))
        snprintf(reason, size, "it has not answered %lld calls within %d ms, the old version %lld",
                 (long long)new->timeouts, ESI_TRIAL_TIMEOUT_MS, (long long)old->timeouts);
    else if (new->calls >= CALLS_MIN &&new->errors >= ERRORS_MIN && errors > 2 * old_errors + 0.01)
        snprintf(reason, size, "%.1f %% of its replies are errors, against %.1f %% for the old version",
                 100 * errors, 100 * old_errors);
    else if (are_comparable && latency_ns > LATENCY_FACTOR * old_ns + ESI_NS_PER_MS)
        snprintf(reason, size, "it answers in %.2f ms, the old version in %.2f ms",
                 latency_ns / ESI_NS_PER_MS, old_ns / ESI_NS_PER_MS);
    else
        return false;
    return true;
}

/* ---- random samples of the same clients ---- */

static struct esi_figures sample_normalize(struct esi_figures sample)
{
    enum { CALLS_MAX = 2000000000 };
    sample.calls += sample.timeouts;
    sample.errors += sample.timeouts;
    sample.crashes.time_ns = MIN(sample.calls, CALLS_MAX) * ESI_NS_PER_S;
    return sample;
}

bool esi_verdict_sample_is_worse(struct esi_figures new, struct esi_figures old, char *reason, size_t size)
{
    new = sample_normalize(new);
    old = sample_normalize(old);
    if (!times_out_too_often(&new, &old))
        return esi_verdict_is_worse(&new, &old, reason, size);
    snprintf(reason, size, "it has timed out %lld times, the old version %lld times", (long long)new.timeouts,
             (long long)old.timeouts);
    return true;
}

bool esi_verdict_sample_is_suspect(struct esi_figures new, struct esi_figures old, double evidence,
                                   char *reason, size_t size)
{
    enum { HINT_MIN = 10 };
    const int64_t failures = new.errors + new.timeouts;
    if (failures == 0 || failures >= ERRORS_MIN || evidence < HINT_MIN)
        return esi_verdict_sample_is_worse(new, old, reason, size);
    snprintf(reason, size, "it fails more often than the old version");
    return true;
}

int64_t esi_verdict_delay_ns(const struct esi_figures *new, const struct esi_figures *old)
{
    if (old->calls < CALLS_MIN)
        return INT64_MAX;
    return MAX(LATENCY_FACTOR * old->latency_ns + ESI_NS_PER_MS, new->latency_ns / 2);
}

/* The lower bound keeps a long outage of both versions from hiding a later difference. */
double esi_verdict_add_evidence(double evidence, int share, bool is_new)
{
    const double worse = 8, similar = 1.25, lowest = 1e-4, highest = 1e12, old_share = 100 - share;
    evidence *= (similar * share + old_share) / (worse * share + old_share);
    if (is_new)
        evidence *= worse / similar;
    return MAX(lowest, MIN(evidence, highest));
}

/* ---- the error rate of one version ---- */

struct esi_errors esi_verdict_errors_of(const struct esi_figures *figures)
{
    return (struct esi_errors){figures->calls + figures->timeouts, figures->errors + figures->timeouts};
}

/* The runtime does not link libm. log(x) is 2 * (z + z^3 / 3 + z^5 / 5 + ...) for z = (x - 1) / (x + 1). */
static double logarithm(double x)
{
    enum { POWER_MAX = 25 }; /* z is below 1/3, so the rest is below 1e-13 */
    const double log_of_2 = 0.6931471805599453;
    esi_assert(x >= 1);
    int halvings = 0;
    for (; x >= 2; halvings++)
        x /= 2;
    const double z = (x - 1) / (x + 1);
    double sum = 0, term = z;
    for (int power = 1; power <= POWER_MAX; power += 2) {
        sum += term / power;
        term *= z * z;
    }
    return halvings * log_of_2 + 2 * sum;
}

/* Returns the logarithm of the likelihood ratio of the rate `lower` to `rate`. */
static double sample_log_ratio(struct esi_errors sample, double lower, double rate)
{
    const double of_success = logarithm((1 - lower) / (1 - rate));
    const double of_error = logarithm(rate / lower);
    return (double)(sample.calls - sample.errors) * of_success - (double)sample.errors * of_error;
}

/* Wald's test again, against each of four lower rates. They share the 5 %, so one must be 80 times as likely. */
bool esi_verdict_excludes_rate(struct esi_errors sample, double rate)
{
    static const double fractions[] = {0.01, 0.4, 0.7, 0.9};
    enum { RATIO_MIN = 80 };
    esi_assert(sample.errors <= sample.calls);
    esi_assert(rate > 0);
    esi_assert(rate < 1);
    for (size_t i = 0; i < sizeof fractions / sizeof *fractions; i++) {
        if (sample_log_ratio(sample, fractions[i] * rate, rate) >= logarithm(RATIO_MIN))
            return true;
    }
    return false;
}

double esi_verdict_excluded_rate(struct esi_errors sample)
{
    enum { BISECTIONS = 40 };
    double possible = 0, excluded = 1;
    for (int i = 0; i < BISECTIONS; i++) {
        const double middle = (possible + excluded) / 2;
        if (esi_verdict_excludes_rate(sample, middle))
            excluded = middle;
        else
            possible = middle;
    }
    return excluded;
}
