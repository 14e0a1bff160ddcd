/* stores/sqlite_log.h - SQLite's write-ahead log, for the store and for libengset-sql: makes each checkpoint safe, and
 * reports the log's state. */
#ifndef STORES_SQLITE_LOG_H
#define STORES_SQLITE_LOG_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stdint.h>

/* All zero: the file has no log. */
struct esi_sqlite_log {
    uint64_t salt;             /* it changes at each restart of the log */
    int frames, copied_frames; /* the second are in the database file, too */
    bool can_restart;          /* all frames are copied, and no reader uses one */
};

/* As sqlite3_open_v2(). The libraries open no file for writing in another way, since only the checkpoints of such a
 * connection are safe beside a writer. Blocks. */
int esi_sqlite_open_guarded(const char *path, int flags, sqlite3 **out);

/* From now on such connections call `hook` before they open, read or write a file. Any thread. */
void esi_sqlite_set_io_hook(void (*hook)(void));

/* Returns the state of the main database's log, without `can_restart`. It takes no lock and makes no system call, so the
 * fields may be of different moments. */
struct esi_sqlite_log esi_sqlite_log_peek(sqlite3 *database);

/* Copies as many frames as the readers allow, and returns the state afterwards. It waits for no lock, and makes no other
 * connection wait or fail. The connection is idle. Process only. */
struct esi_sqlite_log esi_sqlite_log_checkpoint(sqlite3 *database);

#endif
