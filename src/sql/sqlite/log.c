/* log.c - makes a passive checkpoint, and probes the locks of the log's readers.
 *
 * SQLite's other kinds of checkpoint would not do. They take the lock for writing, so a writer with a short timeout would
 * fail, and so would a deferred transaction that begins to write. */
#include "sql/sqlite/log.h"

#include <engset.h>

enum { PROBE_STACK_BYTES = 64 << 10 };

/* Of the WAL-index, as in "WAL-mode File Format". The read lock before these is for readers that ignore the log. */
enum { FIRST_READ_LOCK = 4, READ_LOCK_COUNT = 4 };

struct probe {
    sqlite3 *database;
    bool is_unread;
};

/* Takes the locks as a writer does that restarts the log. A kill between the two calls would shut out all readers. */
static void probe_step(void *argument)
{
    struct probe *probe = argument;
    sqlite3_file *file = NULL;
    if (sqlite3_file_control(probe->database, "main", SQLITE_FCNTL_FILE_POINTER, (void *)&file) != SQLITE_OK)
        return;
    const int code = file->pMethods->xShmLock(file, FIRST_READ_LOCK, READ_LOCK_COUNT,
                                              SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE);
    probe->is_unread = code == SQLITE_OK;
    if (probe->is_unread)
        file->pMethods->xShmLock(file, FIRST_READ_LOCK, READ_LOCK_COUNT,
                                 SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE);
}

static bool log_is_unread(sqlite3 *database)
{
    struct probe probe = {.database = database};
    const es_err error = es_uninterrupted(PROBE_STACK_BYTES, probe_step, &probe);
    return error == ES_OK && probe.is_unread;
}

/* Before SQLite 3.51.3, a checkpoint that begins just as a writer restarts the log marks the new frames as copied, and
 * they are lost: the "WAL-reset bug". Our frequent checkpoints would provoke that. The guard's read transaction excludes
 * it: if that uses the log, no writer can restart it, and otherwise no checkpoint can mark a frame. */
bool esi_sqlite_log_checkpoint(sqlite3 *database, sqlite3 *guard, struct esi_sqlite_log *out)
{
    struct esi_sqlite_log log = {0};
    int code;
    ES_BLOCKING {
        code = sqlite3_exec(guard, "BEGIN; PRAGMA schema_version", NULL, NULL, NULL);
        if (code == SQLITE_OK)
            code = sqlite3_wal_checkpoint_v2(database, "main", SQLITE_CHECKPOINT_PASSIVE, &log.frames,
                                             &log.copied_frames);
        (void)sqlite3_exec(guard, "ROLLBACK", NULL, NULL, NULL); /* an error may have ended it already */
    }
    if (code != SQLITE_OK)
        return false;
    const bool has_frames = log.frames > 0; /* -1: the file has no log, and so no such locks */
    log.can_restart = has_frames && log.copied_frames == log.frames && log_is_unread(database);
    *out = log;
    return true;
}
