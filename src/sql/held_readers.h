/* sql/held_readers.h - the new readers that a pool holds back while SQLite's log drains (stores/sqlite_hold.h).
 *
 * A hold must fail no query. So a reader waits here and not in the pool's queue, for three quarters of its patience at most. It
 * then gets the reply `resume`, and sends its query again with a new deadline. After the hold, the readers resume only as
 * connections become free, and later ones line up behind them. Otherwise this backlog would use up their new time.
 *
 * A statement that is known to be quick is not held, since it is over before the others have drained. */
#ifndef SQL_HELD_READERS_H
#define SQL_HELD_READERS_H

#include <engset.h>
#include "base/list.h"

enum { ESI_SQL_PACE_SLOTS = 1024 };

ES_ATOMS(resume);

struct esi_sql_held_readers {
    struct esi_list list; /* in the order of arrival */
    int64_t count;
    int64_t resuming_count; /* have had their reply, and have not come back yet */
    int64_t until_ns, backlog_until_ns;
    uint8_t paces[ESI_SQL_PACE_SLOTS]; /* by the hash of a statement */
};

/* It is all zero before. */
void esi_sql_readers_init(struct esi_sql_held_readers *readers);

/* Begins, extends or, with a time that has passed, ends the hold. */
void esi_sql_readers_hold_until(struct esi_sql_held_readers *readers, int64_t until_ns, int64_t now_ns);

/* A read has had its connection for so long. A statement is quick if it has been so, and has not been slow. */
void esi_sql_readers_learn(struct esi_sql_held_readers *readers, es_bin sql, int64_t time_ns);
bool esi_sql_readers_is_quick(const struct esi_sql_held_readers *readers, es_bin sql);

/* Forgets the slow runs, since a busy machine makes any statement slow now and then. */
void esi_sql_readers_forget_slow(struct esi_sql_held_readers *readers);

/* Keeps `from`. With more than `count_max` readers the hold ends, so that they cannot fill the queue when they come back. */
void esi_sql_readers_add(struct esi_sql_held_readers *readers, es_term from, int64_t arrived_ns,
                         int64_t patience_ns, int64_t count_max);

/* After the hold, resumes as many readers as there are free connections. */
void esi_sql_readers_resume(struct esi_sql_held_readers *readers, int64_t free_count, int64_t now_ns);

/* Resumes those that have arrived since then, even during the hold. */
void esi_sql_readers_resume_since(struct esi_sql_held_readers *readers, int64_t since_ns);

/* One that has resumed has sent its query again. */
void esi_sql_readers_on_return(struct esi_sql_held_readers *readers);

/* Resumes those whose time is over by `next_tick_ns`. */
void esi_sql_readers_on_tick(struct esi_sql_held_readers *readers, int64_t next_tick_ns);

#endif
