/* comparison.c - applies the rules of trial/verdict.h to the steps of a listener's canary. */
#include "upgrade/canary/comparison.h"

#include <stdio.h>
#include <sys/param.h>
#include "base/assert.h"

void esi_comparison_init(struct esi_comparison *c, int64_t now_ns)
{
    *c = (struct esi_comparison){.share = -1};
    for (int kind = 0; kind < ESI_SPLIT_KINDS; kind++)
        c->excesses[kind].begun_ns = now_ns;
}

/* One client causes work of several kinds, so the calls are those of the most frequent kind. A probe is no
 * client. */
static void sum_add(struct esi_figures *sum, int kind, const struct esi_figures *f)
{
    if (kind != ESI_SPLIT_MESSAGE && kind != ESI_SPLIT_PROBE)
        sum->calls = MAX(sum->calls, f->calls);
    sum->errors += f->errors;
    sum->crashes.count += f->crashes.count;
    sum->timeouts += f->timeouts;
}

struct esi_figures esi_comparison_step_of(const struct esi_comparison *c, enum esi_side side)
{
    struct esi_figures sum = {0};
    for (int kind = 0; kind < ESI_SPLIT_KINDS; kind++)
        sum_add(&sum, kind, &c->kinds[kind].step[side]);
    return sum;
}

struct esi_errors esi_comparison_errors(const struct esi_comparison *c)
{
    struct esi_figures sum = {0};
    for (int kind = 0; kind < ESI_SPLIT_KINDS; kind++)
        sum_add(&sum, kind, &c->kinds[kind].total[ESI_NEW]);
    sum.calls = MAX(sum.calls, sum.errors);
    return esi_verdict_errors_of(&sum);
}

void esi_comparison_begin_step(struct esi_comparison *c, int share, int64_t now_ns)
{
    esi_assert(share >= 0);
    esi_assert(share <= ESI_SPLIT_ALL);
    if (share != c->share)
        c->step_ns = now_ns;
    c->share = share;
    c->has_lower_step |= share > 0 && share < ESI_SPLIT_ALL;
    c->earlier = esi_comparison_step_of(c, ESI_NEW);
}

/* Has the new version failed since the step began, or was last repeated? */
static bool comparison_still_fails(const struct esi_comparison *c)
{
    const struct esi_figures new = esi_comparison_step_of(c, ESI_NEW);
    return esi_verdict_errors_of(&new).errors > esi_verdict_errors_of(&c->earlier).errors;
}

/* During an outage the old version's rate in this step is above that of all steps. */
static void kind_update_excess(const struct esi_tally_figures *f, struct esi_excess *excess, int64_t now_ns)
{
    const struct esi_errors old_step = esi_verdict_errors_of(&f->step[ESI_OLD]);
    double allowed_rate = esi_excess_allowed_rate(esi_verdict_errors_of(&f->total[ESI_OLD]));
    if (old_step.errors > 0)
        allowed_rate = MAX(allowed_rate, esi_excess_allowed_rate(old_step));
    esi_excess_update(excess, esi_verdict_errors_of(&f->total[ESI_NEW]), allowed_rate, now_ns);
}

static bool kind_is_worse(const struct esi_tally_figures *f, char reason[static ESI_REFUSAL_BYTES])
{
    if (f->users_confirm_crashes) {
        snprintf(reason, ESI_REFUSAL_BYTES, "it has crashed %lld times, the old version %lld times",
                 (long long)f->total[ESI_NEW].crashes.count, (long long)f->total[ESI_OLD].crashes.count);
        return true;
    }
    if (MAX(f->failure_evidence, f->delay_evidence) < ESI_EVIDENCE_MIN)
        return false;
    if (esi_verdict_sample_is_worse(f->step[ESI_NEW], f->step[ESI_OLD], reason, ESI_REFUSAL_BYTES))
        return true;
    if (f->failure_evidence < ESI_EVIDENCE_MIN)
        return false;
    return esi_verdict_sample_is_worse(f->total[ESI_NEW], f->total[ESI_OLD], reason, ESI_REFUSAL_BYTES);
}

/* Compares the new version at 100 % with the old version's history. */
static bool comparison_exceeds_history(const struct esi_comparison *c, int64_t now_ns,
                                       char reason[static ESI_REFUSAL_BYTES])
{
    const struct esi_figures new = {
        .crashes = {esi_comparison_step_of(c, ESI_NEW).crashes.count, now_ns - c->step_ns}};
    const struct esi_figures old = {.crashes = c->old_crashes};
    if (esi_verdict_is_worse(&new, &old, reason, ESI_REFUSAL_BYTES))
        return true;
    if (!c->has_lower_step || !comparison_still_fails(c))
        return false;
    for (int kind = 0; kind < ESI_SPLIT_KINDS; kind++) {
        const struct esi_errors total = c->excesses[kind].counted;
        const struct esi_errors old_total = esi_verdict_errors_of(&c->kinds[kind].total[ESI_OLD]);
        if (!c->excesses[kind].is_present)
            continue;
        snprintf(reason, ESI_REFUSAL_BYTES,
                 "it has had %lld errors in %lld calls, the old version %lld in %lld",
                 (long long)total.errors, (long long)total.calls, (long long)old_total.errors,
                 (long long)old_total.calls);
        return true;
    }
    return false;
}

bool esi_comparison_update(struct esi_comparison *c, int64_t now_ns, char reason[static ESI_REFUSAL_BYTES])
{
    esi_assert(c->share >= 0);
    for (int kind = 0; kind < ESI_SPLIT_KINDS; kind++)
        kind_update_excess(&c->kinds[kind], &c->excesses[kind], now_ns);
    if (c->share == ESI_SPLIT_ALL)
        return comparison_exceeds_history(c, now_ns, reason);
    for (int kind = 0; kind < ESI_SPLIT_KINDS; kind++) {
        if (kind_is_worse(&c->kinds[kind], reason))
            return true;
    }
    return false;
}

/* More clients would not explain failures that have ceased. */
static bool comparison_is_suspect(const struct esi_comparison *c, char reason[static ESI_REFUSAL_BYTES])
{
    const bool still_fails = comparison_still_fails(c);
    for (int kind = 0; kind < ESI_SPLIT_KINDS; kind++) {
        const struct esi_tally_figures *f = &c->kinds[kind];
        const double evidence = MAX(f->failure_evidence, f->delay_evidence);
        struct esi_figures new = f->step[ESI_NEW];
        if (!still_fails)
            new = (struct esi_figures){.calls = new.calls, .latency_ns = new.latency_ns};
        if (esi_verdict_sample_is_suspect(new, f->step[ESI_OLD], evidence, reason, ESI_REFUSAL_BYTES))
            return true;
    }
    return false;
}

bool esi_comparison_end_step(struct esi_comparison *c, int64_t now_ns, char reason[static ESI_REFUSAL_BYTES])
{
    if (c->share < ESI_SPLIT_ALL && comparison_is_suspect(c, reason))
        return false;
    c->old_crashes.count += esi_comparison_step_of(c, ESI_OLD).crashes.count;
    c->old_crashes.time_ns += (now_ns - c->step_ns) / ESI_SPLIT_ALL * (ESI_SPLIT_ALL - c->share);
    return true;
}
