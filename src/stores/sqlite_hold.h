/* stores/sqlite_hold.h - decides when readers and writers are held back, so that SQLite can restart a long log.
 *
 * A writer restarts the log only if all its frames have been copied into the database, and no reader uses them any more.
 * While reads overlap, that takes two generations of readers without a write: those with an old snapshot must finish, so
 * that the last frames can be copied, and then those that have begun meanwhile. Without such a gap the log grows forever.
 *
 * A round makes the gap. It ends in any phase, as soon as the next write can restart the log.
 *
 *   WATCH  delays nobody, and measures how long the present readers take. A reader that lasts an hour keeps the round here,
 *          and so costs the others nothing.
 *   DRAIN  holds new readers back until the old ones have finished, so that a short gap suffices. The old ones may be waiting
 *          for a new one, so it gives up after twice the measured time. The first round skips it if the reads are quick.
 *   GAP    holds the writers back, and also the new readers if the drain has succeeded.
 *   REST   follows a round that has failed, and is longer each time.
 *
 * Each pool and each store has its own rounds, and holds only its own readers and writers. They need no messages to act
 * together, not even in two OS processes: they watch the same log, and their rests end at the same times. A hold takes no
 * lock of SQLite, so whoever cannot wait is simply let through. */
#ifndef STORES_SQLITE_HOLD_H
#define STORES_SQLITE_HOLD_H

#include "stores/sqlite_log.h"

enum {
    /* Four times the length at which SQLite makes a checkpoint: 16 MB, with the default size of a page. */
    ESI_SQLITE_LONG_LOG_FRAMES = 4000,
    ESI_SQLITE_GAP_MS = 800,    /* at most. It is less than the wait that `engset doctor` reports */
    ESI_SQLITE_DRAIN_MS = 3000, /* at most. With the gap it is less than the default timeout of a call */
    ESI_SQLITE_NOTICE_MS = 5000,
};

#define ESI_SQLITE_PINNED_ADVICE \
    "End long reads and transactions, also those of other programs, and check that the disk has space."

enum esi_sqlite_phase {
    ESI_SQLITE_IDLE,
    ESI_SQLITE_WATCH,
    ESI_SQLITE_DRAIN,
    ESI_SQLITE_GAP,
    ESI_SQLITE_REST
};

/* All zero at first, and again whenever it is IDLE. */
struct esi_sqlite_hold {
    enum esi_sqlite_phase phase;
    int64_t begin_ns, end_ns;  /* of the phase; WATCH has no end */
    struct esi_sqlite_log log; /* at its beginning */
    bool holds_readers;
    int64_t read_ns;       /* of the longest WATCH in this round; 0: none has ended */
    int64_t rest_ns;       /* 0: no round has failed */
    int64_t warned_frames; /* at the last warning */
};

/* Returns whether the log needs a round. */
static inline bool esi_sqlite_log_is_long(struct esi_sqlite_log log)
{
    return log.frames >= ESI_SQLITE_LONG_LOG_FRAMES && log.copied_frames < log.frames;
}

/* Changes the phase at most once. It has no clock and no other effect. */
void esi_sqlite_hold_advance(struct esi_sqlite_hold *hold, struct esi_sqlite_log log, int64_t now_ns);

/* Returns how long to wait before the next checkpoint. */
int64_t esi_sqlite_hold_pause_ms(const struct esi_sqlite_hold *hold, int64_t now_ns);

/* Returns whether holds do not help: a reader outlasts any drain, or several rounds have failed. */
bool esi_sqlite_hold_is_futile(const struct esi_sqlite_hold *hold, int64_t now_ns);

/* Call it while holds are futile. Logs a warning at four times the long length, and each time that the log has doubled. */
void esi_sqlite_hold_warn(struct esi_sqlite_hold *hold, int frames, const char *name);

#endif
