/* repeats.c - keeps a record for each series of equal failures, and logs its counts. */
#include "supervise/repeats.h"

#include "base/log.h"
#include "platform/clock.h"
#include "proc/mailbox/message.h"

enum { FULL_FAILURES = 5, SERIES_MAX = 1024 };

#define COUNT_PERIOD_NS (300 * (int64_t)ESI_NS_PER_S)
#define RECOVERY_NS     (60 * (int64_t)ESI_NS_PER_S)

/* It does not point to its child, which may be deleted meanwhile. */
struct series {
    struct esi_list in_repeats;
    struct esi_failure failure; /* the first one */
    int64_t failure_count, failed_ns;
    int64_t unlogged_count,
        logged_ns;  /* the folded failures since the last line, and the time of that line */
    es_pid started; /* the child's process since the last failure, or none */
    int64_t started_ns;
};

#define SERIES_OF(node) ESI_CONTAINER_OF((node), struct series, in_repeats)

static bool series_is_folded(const struct series *series)
{
    return series->failure_count > FULL_FAILURES;
}

/* A handler that would have got the failures must get their count. */
static int series_level(const struct series *series)
{
    return series->failure.cause ? ESI_LOG_ERROR : ESI_LOG_WARNING;
}

static long long seconds_between(int64_t from_ns, int64_t to_ns)
{
    return (to_ns - from_ns) / (int64_t)ESI_NS_PER_S;
}

static void series_log_count(struct series *series, int64_t now_ns)
{
    if (series->unlogged_count == 0)
        return;
    esi_log_to(ESI_LOG_TO_FOLDED, series_level(series), "%s failed %lld more time%s in %lld s: %s",
               series->failure.subject, (long long)series->unlogged_count,
               series->unlogged_count == 1 ? "" : "s", seconds_between(series->logged_ns, now_ns),
               series->failure.reason);
    series->unlogged_count = 0;
    series->logged_ns = now_ns;
}

static void series_end(struct esi_repeats *repeats, struct series *series)
{
    series_log_count(series, series->failed_ns);
    esi_list_remove(&series->in_repeats);
    repeats->series_count--;
    esi_block_free(series, sizeof *series);
}

static struct series *series_begin(struct esi_repeats *repeats, const struct esi_failure *failure)
{
    struct series *series = repeats->series_count < SERIES_MAX ? esi_block_alloc(sizeof *series) : NULL;
    if (!series)
        return NULL;
    *series = (struct series){.failure = *failure};
    esi_list_push_back(&repeats->series, &series->in_repeats);
    repeats->series_count++;
    return series;
}

static struct series *series_find(struct esi_repeats *repeats, int64_t child_number)
{
    ESI_LIST_EACH(node, &repeats->series)
    {
        if (SERIES_OF(node)->failure.child_number == child_number)
            return SERIES_OF(node);
    }
    return NULL;
}

/* The limit of reports may suppress the report of any failure. Then only the reason can be compared. */
static bool series_includes(const struct series *series, const struct esi_failure *failure)
{
    if (failure->reason_digest != series->failure.reason_digest)
        return false;
    return !failure->cause || failure->cause == series->failure.cause;
}

void esi_repeats_init(struct esi_repeats *repeats)
{
    esi_list_init(&repeats->series);
    repeats->series_count = 0;
}

void esi_repeats_fini(struct esi_repeats *repeats)
{
    ESI_LIST_EACH_SAFE(node, &repeats->series)
    {
        series_end(repeats, SERIES_OF(node));
    }
}

bool esi_repeats_add(struct esi_repeats *repeats, const struct esi_failure *failure, int64_t now_ns)
{
    struct series *series = series_find(repeats, failure->child_number);
    if (series && !series_includes(series, failure)) {
        series_end(repeats, series);
        series = NULL;
    }
    if (!series)
        series = series_begin(repeats, failure);
    if (!series)
        return false;
    series->failure_count++;
    series->failed_ns = now_ns;
    series->started = ES_NO_PID;
    if (!series_is_folded(series)) {
        series->logged_ns = now_ns;
        return false;
    }
    if (series->failure_count == FULL_FAILURES + 1)
        esi_log_to(ESI_LOG_TO_FOLDED, series_level(series),
                   "%s keeps failing for the same reason, so this log now only counts its failures",
                   failure->subject);
    series->unlogged_count++;
    return true;
}

void esi_repeats_note_start(struct esi_repeats *repeats, const struct esi_child *child, int64_t now_ns)
{
    struct series *series = series_find(repeats, child->number);
    if (!series)
        return;
    series->started = child->pid;
    series->started_ns = now_ns;
}

static void series_recover(struct esi_repeats *repeats, struct series *series, int64_t now_ns)
{
    series_log_count(series, series->failed_ns);
    if (series_is_folded(series))
        esi_log_to(ESI_LOG_TO_FOLDED, ESI_LOG_NOTICE, "%s has recovered: it has been running for %lld s",
                   series->failure.subject, seconds_between(series->started_ns, now_ns));
    series_end(repeats, series);
}

/* False: the series has ended, and is freed. */
static bool series_check(struct esi_repeats *repeats, struct series *series,
                         const struct esi_child_list *children, int64_t now_ns)
{
    const bool is_running = esi_child_list_by_pid(children, series->started) != NULL;
    if (is_running && now_ns - series->started_ns >= RECOVERY_NS) {
        series_recover(repeats, series, now_ns);
        return false;
    }
    if (!is_running && now_ns - series->failed_ns >= COUNT_PERIOD_NS) {
        series_end(repeats, series);
        return false;
    }
    if (now_ns - series->logged_ns >= COUNT_PERIOD_NS)
        series_log_count(series, now_ns);
    return true;
}

bool esi_repeats_check(struct esi_repeats *repeats, const struct esi_child_list *children, int64_t now_ns)
{
    bool is_folding = false;
    ESI_LIST_EACH_SAFE(node, &repeats->series)
    {
        struct series *series = SERIES_OF(node);
        const bool continues = series_check(repeats, series, children, now_ns);
        is_folding |= continues && series_is_folded(series);
    }
    return is_folding;
}
