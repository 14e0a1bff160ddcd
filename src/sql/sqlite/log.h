/* sql/sqlite/log.h - checkpoints a write-ahead log, and finds out whether the next write can restart it. */
#ifndef SQL_SQLITE_LOG_H
#define SQL_SQLITE_LOG_H

#include <sqlite3.h>
#include <stdbool.h>

struct esi_sqlite_log {
    int frames, copied_frames; /* the second are in the database file, too */
    bool can_restart;          /* all frames are copied, and no reader uses one */
};

/* Copies as many frames as the readers allow. It waits for no lock, and makes no other connection wait or fail. Both
 * connections are idle, and have the same file. False: another checkpoint runs, or the disk has failed. Process only. */
bool esi_sqlite_log_checkpoint(sqlite3 *database, sqlite3 *guard, struct esi_sqlite_log *out);

#endif
