/* checkpointer.c - makes the gap between two writes that SQLite needs to restart its log.
 *
 * A writer restarts the log only if all its frames have been copied into the database, and no reader uses them any more.
 * While reads overlap, that takes two generations of readers without a write: those with an old snapshot must finish, so
 * that the last frames can be copied, and then those that have begun meanwhile. Without such a gap the log grows forever.
 *
 * So a commit that finds the log long has the pool start this process. In each round it first watches the readers, and
 * delays nobody. Only if they have moved on does it ask the pool to hold the writers back. A reader that lasts an hour
 * thus costs the writers nothing. It exits as soon as the next write can restart the log, which also truncates the file.
 *
 * A hold takes no lock of SQLite, so a writer that cannot wait is simply let through. */
#include "sql/checkpointer.h"

#include <limits.h>
#include <sys/param.h>
#include "sql/connection.h"
#include "sql/sqlite/driver.h"

enum {
    PERIOD_MS = 2000,      /* of the rounds */
    PERIOD_MAX_MS = 64000, /* it doubles after each hold that has failed */
    POLL_SHARE = 8,        /* the pause between two checkpoints is this fraction of the time so far */
    WARNING_FRAMES = 4 * ESI_SQLITE_LONG_LOG_FRAMES, /* and each time that the log has doubled */
};

struct checkpointer {
    es_atom database;
    es_pid pool;
    struct esi_sql_connection *connection, *guard;
    struct esi_sqlite_log log; /* at the last checkpoint that has succeeded */
    int64_t warning_frames;
};

static bool checkpointer_is_done(const struct checkpointer *self)
{
    return self->log.can_restart || self->log.frames < ESI_SQLITE_LONG_LOG_FRAMES ||
           self->connection->state == ESI_SQL_LOST;
}

/* Makes checkpoints for at most ESI_SQL_HOLD_MS. Returns whether it is done by then, or `frames` have been copied. */
static bool checkpointer_poll(struct checkpointer *self, int frames)
{
    const int64_t begin_ns = es_now_ns();
    while (!checkpointer_is_done(self) && self->log.copied_frames < frames) {
        const int64_t time_ms = (es_now_ns() - begin_ns) / ESI_SQL_NS_PER_MS;
        if (time_ms >= ESI_SQL_HOLD_MS)
            return false;
        es_sleep(1 + time_ms / POLL_SHARE);
        esi_sqlite_checkpoint(self->connection, self->guard, &self->log);
    }
    return true;
}

/* Returns whether the readers of this moment finish soon. */
static bool checkpointer_watch(struct checkpointer *self)
{
    if (!esi_sqlite_checkpoint(self->connection, self->guard, &self->log))
        return false;
    return checkpointer_poll(self, self->log.frames);
}

static void checkpointer_hold(struct checkpointer *self)
{
    es_must(es_cast(self->pool, ES_TUPLE(hold, es_deadline_in_ms(ESI_SQL_HOLD_MS))));
    checkpointer_poll(self, INT_MAX);
}

static void checkpointer_warn(struct checkpointer *self)
{
    if (self->log.frames < self->warning_frames)
        return;
    self->warning_frames = 2 * (int64_t)self->log.frames;
    es_log(ES_LOG_WARNING,
           "sql: the write-ahead log of %s has %d pages, and cannot be restarted: end long reads and "
           "transactions, "
           "also those of other programs, and check that the disk has space",
           es_atom_text(self->database), self->log.frames);
}

/* Rounds begin at multiples of their period, so that two pools on one file hold their writers at the same time. */
static void period_wait(int64_t period_ms)
{
    es_sleep(period_ms - es_now_ns() / ESI_SQL_NS_PER_MS % period_ms);
}

static void checkpointer_run(struct checkpointer *self)
{
    for (int64_t period_ms = PERIOD_MS;; period_wait(period_ms)) {
        const bool are_readers_short = checkpointer_watch(self);
        if (are_readers_short && !checkpointer_is_done(self))
            checkpointer_hold(self);
        if (checkpointer_is_done(self))
            return;
        if (are_readers_short)
            period_ms = MIN(2 * period_ms, PERIOD_MAX_MS);
        checkpointer_warn(self);
    }
}

/* The process owns the connections. */
static es_err checkpointer_open(struct checkpointer *self)
{
    const int64_t deadline_ns = es_deadline_in_ms(PERIOD_MS);
    struct esi_sql_options options = {0};
    es_term reply;
    es_bin address;
    es_err error = es_try_call(self->database, ES_TUPLE(es_am_connect, deadline_ns), PERIOD_MS, &reply);
    if (error != ES_OK)
        return error;
    if (!es_match(reply, ES_TUPLE(&address, ES_ANY, &options.file_id, ES_ANY, ES_ANY)))
        return ES_EBUSY;
    const char *path = esi_sql_string(address);
    error = esi_sql_open(path, options, deadline_ns, &self->connection);
    return error == ES_OK ? esi_sql_open(path, options, deadline_ns, &self->guard) : error;
}

void esi_sql_checkpointer_main(es_term args)
{
    struct checkpointer self = {.log.frames = ESI_SQLITE_LONG_LOG_FRAMES, .warning_frames = WARNING_FRAMES};
    if (!es_match(args, ES_TUPLE(&self.database, &self.pool)))
        es_exit(es_am_badarg);
    if (checkpointer_open(&self) == ES_OK)
        checkpointer_run(&self);
    else
        es_sleep(PERIOD_MS); /* otherwise each commit would start another */
}
