/* checkpointer.c - runs the rounds of stores/sqlite_hold.h for a pool.
 *
 * The pool starts this process when the log may be long. It exits as soon as the log is short, or the next write can restart
 * it, which also truncates the file. */
#include "sql/checkpointer.h"

#include <sys/param.h>
#include "sql/connection.h"
#include "sql/sqlite/driver.h"

enum { OPEN_MS = 2000 };

struct checkpointer {
    es_atom database;
    es_pid pool;
    struct esi_sql_connection *connection;
    struct esi_sqlite_hold hold;
    int64_t idle_ms;        /* .transaction_idle_ms */
    int64_t readers_end_ns; /* no reader is held longer in this round */
};

/* A transaction that waits for a held reader must not reach its idle limit. */
static void checkpointer_announce_phase(struct checkpointer *self)
{
    const int64_t end_ns = self->hold.end_ns;
    const int64_t idle_ms = self->idle_ms == ES_INFINITY ? INT64_MAX : self->idle_ms;
    const int64_t long_ns = MIN(idle_ms / 2, ESI_SQLITE_DRAIN_MS + ESI_SQLITE_GAP_MS) * ESI_SQL_NS_PER_MS;
    if (self->hold.phase == ESI_SQLITE_DRAIN)
        self->readers_end_ns = es_now_ns() + long_ns;
    const int64_t readers_ns = self->hold.holds_readers ? MIN(end_ns, self->readers_end_ns) : 0;
    es_must(es_cast(self->pool, ES_TUPLE(hold_readers, readers_ns, long_ns)));
    if (self->hold.phase == ESI_SQLITE_GAP)
        es_must(es_cast(self->pool, ES_TUPLE(hold, end_ns)));
}

static void checkpointer_run(struct checkpointer *self)
{
    for (;; es_sleep(esi_sqlite_hold_pause_ms(&self->hold, es_now_ns()))) {
        const enum esi_sqlite_phase before = self->hold.phase;
        const struct esi_sqlite_log log = esi_sqlite_checkpoint(self->connection);
        esi_sqlite_hold_advance(&self->hold, log, es_now_ns());
        if (self->hold.phase == ESI_SQLITE_IDLE)
            return;
        if (self->hold.phase != before)
            checkpointer_announce_phase(self);
        if (esi_sqlite_hold_is_futile(&self->hold, es_now_ns())) {
            esi_sqlite_hold_warn(&self->hold, log.frames, es_atom_text(self->database));
            es_must(es_cast(self->pool, ES_TUPLE(pinned, log.frames)));
        }
    }
}

/* The process owns the connection. */
static es_err checkpointer_open(struct checkpointer *self)
{
    const int64_t deadline_ns = es_deadline_in_ms(OPEN_MS);
    struct esi_sql_options options = {0};
    es_term reply;
    es_bin address;
    const es_err error = es_try_call(self->database, ES_TUPLE(es_am_connect, deadline_ns), OPEN_MS, &reply);
    if (error != ES_OK)
        return error;
    if (!es_match(reply, ES_TUPLE(&address, ES_ANY, &options.file_id, &self->idle_ms, ES_ANY)))
        return ES_EBUSY;
    return esi_sql_open(esi_sql_string(address), options, deadline_ns, &self->connection);
}

void esi_sql_checkpointer_main(es_term args)
{
    struct checkpointer self = {0};
    if (!es_match(args, ES_TUPLE(&self.database, &self.pool)))
        es_exit(es_am_badarg);
    if (checkpointer_open(&self) == ES_OK)
        checkpointer_run(&self);
    else
        es_sleep(OPEN_MS); /* otherwise each statement would start another */
}
