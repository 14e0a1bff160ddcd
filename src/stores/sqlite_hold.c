/* sqlite_hold.c - the phases of the rounds that let SQLite restart a long log. */
#include "stores/sqlite_hold.h"

#include <engset.h>
#include <sys/param.h>

enum {
    QUICK_READ_MS = 100,
    DRAIN_SLACK_MS = 200,
    REST_MIN_MS = 250,
    REST_FUTILE_MS = 1000,
    REST_MAX_MS = 16000,
    PAUSE_SHARE = 8, /* a pause is this fraction of the phase so far */
    PAUSE_MAX_MS = 250,
    WARNING_FRAMES = 4 * ESI_SQLITE_LONG_LOG_FRAMES,
};

#define NS(ms) ((int64_t)(ms)*1000000)

/* Do two generations of readers fit into a gap? */
static bool hold_gap_suffices(const struct esi_sqlite_hold *hold)
{
    return 2 * hold->read_ns <= NS(ESI_SQLITE_GAP_MS);
}

static void hold_enter(struct esi_sqlite_hold *hold, enum esi_sqlite_phase phase, struct esi_sqlite_log log,
                       int64_t now_ns)
{
    hold->phase = phase;
    hold->log = log;
    hold->begin_ns = now_ns;
    if (phase == ESI_SQLITE_DRAIN) {
        hold->holds_readers = true;
        hold->end_ns = now_ns + MIN(2 * hold->read_ns + NS(DRAIN_SLACK_MS), NS(ESI_SQLITE_DRAIN_MS));
    } else if (phase == ESI_SQLITE_GAP) {
        hold->end_ns = now_ns + NS(ESI_SQLITE_GAP_MS);
    } else if (phase == ESI_SQLITE_REST) {
        hold->holds_readers = false;
        hold->read_ns = 0;
        hold->rest_ns = hold->rest_ns ? MIN(2 * hold->rest_ns, NS(REST_MAX_MS)) : NS(REST_MIN_MS);
        hold->end_ns = now_ns - now_ns % hold->rest_ns + hold->rest_ns; /* the next multiple */
    }
}

/* A short first watch may have caught long reads near their end, so a second one follows. After a reader that no drain could
 * outlast, the time says nothing about the other readers. */
static enum esi_sqlite_phase hold_end_watch(struct esi_sqlite_hold *hold, int64_t time_ns)
{
    const bool is_first = hold->read_ns == 0;
    if (time_ns > NS(ESI_SQLITE_DRAIN_MS)) {
        hold->read_ns = 0;
        return ESI_SQLITE_WATCH;
    }
    hold->read_ns = MAX(hold->read_ns, time_ns + 1);
    if (is_first && hold_gap_suffices(hold))
        return ESI_SQLITE_WATCH;
    return hold->read_ns <= NS(QUICK_READ_MS) && !hold->rest_ns ? ESI_SQLITE_GAP : ESI_SQLITE_DRAIN;
}

void esi_sqlite_hold_advance(struct esi_sqlite_hold *hold, struct esi_sqlite_log log, int64_t now_ns)
{
    const bool has_restarted = hold->phase != ESI_SQLITE_IDLE && log.salt != hold->log.salt;
    if (has_restarted || log.can_restart || log.frames < ESI_SQLITE_LONG_LOG_FRAMES) {
        *hold = (struct esi_sqlite_hold){0};
        return;
    }
    /* No frame is copied that is newer than a reader's snapshot. */
    const bool have_readers_finished = log.copied_frames > hold->log.frames;
    const bool is_over = now_ns >= hold->end_ns;
    switch (hold->phase) {
    case ESI_SQLITE_IDLE:
        hold_enter(hold, ESI_SQLITE_WATCH, log, now_ns);
        break;
    case ESI_SQLITE_WATCH:
        if (have_readers_finished)
            hold_enter(hold, hold_end_watch(hold, now_ns - hold->begin_ns), log, now_ns);
        break;
    case ESI_SQLITE_DRAIN:
        if (have_readers_finished) {
            hold_enter(hold, ESI_SQLITE_GAP, log, now_ns);
        } else if (is_over) {
            hold->holds_readers = false;
            hold_enter(hold, hold_gap_suffices(hold) ? ESI_SQLITE_GAP : ESI_SQLITE_REST, log, now_ns);
        }
        break;
    case ESI_SQLITE_GAP:
        if (is_over)
            hold_enter(hold, ESI_SQLITE_REST, log, now_ns);
        break;
    case ESI_SQLITE_REST:
        if (is_over)
            hold_enter(hold, ESI_SQLITE_WATCH, log, now_ns);
        break;
    }
}

int64_t esi_sqlite_hold_pause_ms(const struct esi_sqlite_hold *hold, int64_t now_ns)
{
    const int64_t pause_ms = MIN((now_ns - hold->begin_ns) / NS(PAUSE_SHARE), PAUSE_MAX_MS);
    if (hold->phase == ESI_SQLITE_WATCH)
        return 1 + pause_ms;
    return 1 + MIN(pause_ms, MAX(hold->end_ns - now_ns, 0) / NS(1));
}

bool esi_sqlite_hold_is_futile(const struct esi_sqlite_hold *hold, int64_t now_ns)
{
    if (hold->rest_ns >= NS(REST_FUTILE_MS))
        return true;
    return hold->phase == ESI_SQLITE_WATCH && now_ns - hold->begin_ns > NS(ESI_SQLITE_DRAIN_MS);
}

void esi_sqlite_hold_warn(struct esi_sqlite_hold *hold, int frames, const char *name)
{
    if (frames < MAX(2 * hold->warned_frames, WARNING_FRAMES))
        return;
    hold->warned_frames = frames;
    es_log(ES_LOG_WARNING, "SQLite: the write-ahead log of %s has %d pages, and cannot be restarted. %s",
           name, frames, ESI_SQLITE_PINNED_ADVICE);
}
