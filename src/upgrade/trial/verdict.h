/* upgrade/trial/verdict.h - decides whether a new version is worse than the old one. The functions read no
 * clock, allocate nothing and send nothing. */
#ifndef UPGRADE_TRIAL_VERDICT_H
#define UPGRADE_TRIAL_VERDICT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The crashes, or the timeouts, of a version in the time that it ran. */
struct esi_crashes {
    int64_t count, time_ns;
};

/* True: the new version has crashed at least 5 times, and 10 times as often as the old one. A time of less
 * than a second counts as a second: a few crashes in a row are too few for a rate. */
bool esi_verdict_crashes_too_often(struct esi_crashes new, struct esi_crashes old);

/* Returns the count at which the new version has crashed too often, in the time that it has run. */
int64_t esi_verdict_crashes_max(struct esi_crashes new, struct esi_crashes old);

/* Compares only the rates, without the minimum count. */
bool esi_verdict_rate_is_higher(struct esi_crashes new, struct esi_crashes old);

/* Returns the new count, divided by 1 plus the count that the old rate predicts. So the result is about 1 or less for
 * crashes that continue as before, and equals the count for new ones. */
double esi_verdict_rise(struct esi_crashes new, struct esi_crashes old);

/* A proxy counts a call as a timeout when it has had no answer for this time. */
enum { ESI_TRIAL_TIMEOUT_MS = 5000 };

/* Times are counted in classes, four for each power of two. Unlike a mean, a percentile does not change
 * when the machine stalls once. */
enum { ESI_TIME_CLASSES = 4 * 64 };
int esi_verdict_class_of(int64_t time_ns);

/* Returns the 90th percentile, as the lower bound of its class. */
int64_t esi_verdict_latency_of(const int64_t times[static ESI_TIME_CLASSES]);

/* What a proxy has seen of one version. */
struct esi_figures {
    int64_t calls, errors, latency_ns; /* calls that were answered, and their 90th percentile */
    int64_t violations;                /* its processes have ended for the violation of a contract */
    struct esi_crashes crashes;
    int64_t timeouts;
};

/* True: the new version is worse, and `reason` describes how. */
bool esi_verdict_is_worse(const struct esi_figures *new, const struct esi_figures *old, char *reason,
                          size_t size);

/* ---- random samples of the same clients ---- */

/* As esi_verdict_is_worse(), but it compares crashes per call, and a timeout is also an error. */
bool esi_verdict_sample_is_worse(struct esi_figures new, struct esi_figures old, char *reason, size_t size);

/* Likewise, but also true if a few more failures might make it worse, and the `evidence` below hints at that. */
bool esi_verdict_sample_is_suspect(struct esi_figures new, struct esi_figures old, double evidence,
                                   char *reason, size_t size);

/* Returns the time above which a call speaks for a higher latency of its version. */
int64_t esi_verdict_delay_ns(const struct esi_figures *new, const struct esi_figures *old);

/* Wald's sequential test. `evidence` begins at 1, and is the likelihood ratio of "the new version fails 8 times as
 * often" to "1.25 times as often". A client that had the chance `share`, in per cent, to get the new version has now
 * seen a failure. Returns the new evidence. Equal versions reach ESI_EVIDENCE_MIN with a probability of about its
 * inverse at most, however often the test is made. */
enum { ESI_EVIDENCE_MIN = 100000 };
double esi_verdict_add_evidence(double evidence, int share, bool is_new);

/* ---- the error rate of one version ---- */

/* Crashes and timeouts count in both. */
struct esi_errors {
    int64_t calls, errors;
};

struct esi_errors esi_verdict_errors_of(const struct esi_figures *figures);

/* Does the sample exclude an error rate of `rate` or more, with a confidence of 95 %? That confidence holds however
 * often the test is repeated on a growing sample. */
bool esi_verdict_excludes_rate(struct esi_errors sample, double rate);

/* Returns the lowest such rate; 1: there is none. */
double esi_verdict_excluded_rate(struct esi_errors sample);

#endif
