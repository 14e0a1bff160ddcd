/* sqlite_log.c - guards each checkpoint against SQLite's "WAL-reset bug", and reads the log's index.
 *
 * A checkpoint first reads how many frames the log has. If all are copied already, a writer may restart the log in the next
 * moment. Before SQLite 3.51.3, the checkpoint then marks the old number of frames as copied in the new log. The commits that
 * later fill those frames never reach the database: rows are lost, or the file is corrupt.
 *
 * Checkpoints begin in many places: after a commit, in a PRAGMA, in an extension, and for each attached file. But each one takes
 * its locks through the VFS. So our connections have a VFS that wraps the default one, and guard_lock() denies the lock for
 * copying if the log has been restarted since the checkpoint began. No restart can follow while that lock is held. The guard
 * relies only on the index, so it does not matter which library or OS process the writer belongs to.
 *
 * The VFS also reports each use of a file to a hook.
 *
 * The locks and the layout are those of "WAL-mode File Format" in SQLite's manual. */
#include "stores/sqlite_log.h"

#include <engset.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/param.h>

enum { PROBE_STACK_BYTES = 64 << 10 };

/* Readers that ignore the log share COPY_LOCK, as does a writer that restarts it. The other readers have a MARK_LOCK. */
enum { WRITE_LOCK = 0, CHECKPOINT_LOCK = 1, COPY_LOCK = 3, FIRST_MARK_LOCK = 4, MARK_LOCK_COUNT = 4 };

/* Offsets in the index, in words of 32 bits. */
enum { INDEX_FRAMES = 4, INDEX_SALT = 8, INDEX_COPIED_FRAMES = 24 };

/* It lies after the default VFS's own data of a file. Only the file's connection uses it. */
struct guard {
    sqlite3_io_methods methods; /* first, since the file points here */
    const sqlite3_io_methods *inner;
    const volatile uint32_t *index; /* NULL: it is not mapped */
    enum { NO_CHECKPOINT, CHECKPOINT_BESIDE_WRITERS, CHECKPOINT_WITH_WRITE_LOCK } state;
    uint64_t salt; /* when the checkpoint began */
};

/* ---- the guard ---- */

static struct guard *guard_of(const sqlite3_file *file)
{
    return (struct guard *)file->pMethods;
}

/* Relaxed: the locks order what the guard needs, and the other uses are only hints. */
static uint32_t guard_read(const struct guard *guard, int offset)
{
    return guard->index ? __atomic_load_n(&guard->index[offset], __ATOMIC_RELAXED) : 0;
}

static uint64_t guard_read_salt(const struct guard *guard)
{
    return (uint64_t)guard_read(guard, INDEX_SALT) << 32 | guard_read(guard, INDEX_SALT + 1);
}

/* SQLite takes SQLITE_BUSY for a reader, and copies nothing. A checkpoint that has the write lock reads the number of frames
 * only after it has got that lock, so an earlier restart does no harm. */
static int guard_lock(sqlite3_file *file, int offset, int count, int flags)
{
    struct guard *guard = guard_of(file);
    if (guard->state == NO_CHECKPOINT && offset != CHECKPOINT_LOCK)
        return guard->inner->xShmLock(file, offset, count, flags);
    const int code = guard->inner->xShmLock(file, offset, count, flags);
    const bool locks = flags & SQLITE_SHM_LOCK;
    if (code != SQLITE_OK || !(flags & SQLITE_SHM_EXCLUSIVE))
        return code;
    if (offset == CHECKPOINT_LOCK) {
        guard->state = locks ? CHECKPOINT_BESIDE_WRITERS : NO_CHECKPOINT;
        guard->salt = guard_read_salt(guard);
        guard->inner->xShmBarrier(file); /* SQLite reads the number of frames after this salt */
    } else if (offset == WRITE_LOCK) {
        guard->state = locks ? CHECKPOINT_WITH_WRITE_LOCK : CHECKPOINT_BESIDE_WRITERS;
    } else if (offset == COPY_LOCK && locks && guard->state == CHECKPOINT_BESIDE_WRITERS) {
        if (guard_read_salt(guard) == guard->salt)
            return SQLITE_OK;
        guard->inner->xShmLock(file, offset, count, SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE);
        return SQLITE_BUSY;
    }
    return SQLITE_OK;
}

static int guard_map(sqlite3_file *file, int region, int size_bytes, int extends, volatile void **out)
{
    struct guard *guard = guard_of(file);
    const int code = guard->inner->xShmMap(file, region, size_bytes, extends, out);
    if (region == 0)
        guard->index = code == SQLITE_OK || code == SQLITE_READONLY ? *out : NULL;
    return code;
}

static int guard_unmap(sqlite3_file *file, int deletes)
{
    struct guard *guard = guard_of(file);
    guard->index = NULL;
    return guard->inner->xShmUnmap(file, deletes);
}

/* ---- the hook ---- */

static _Atomic(void (*)(void)) io_hook;

void esi_sqlite_set_io_hook(void (*hook)(void))
{
    io_hook = hook;
}

static void io_begin(void)
{
    void (*hook)(void) = io_hook;
    if (hook)
        hook();
}

static int io_read(sqlite3_file *file, void *buffer, int size, sqlite3_int64 offset)
{
    io_begin();
    return guard_of(file)->inner->xRead(file, buffer, size, offset);
}

static int io_write(sqlite3_file *file, const void *buffer, int size, sqlite3_int64 offset)
{
    io_begin();
    return guard_of(file)->inner->xWrite(file, buffer, size, offset);
}

/* ---- the VFS ---- */

static pthread_mutex_t vfs_lock =
    PTHREAD_MUTEX_INITIALIZER; /* guards the registration; SQLite locks under it */
static sqlite3_vfs guarded_vfs, *inner_vfs;

static size_t vfs_guard_offset(void)
{
    return roundup((size_t)inner_vfs->szOsFile, _Alignof(struct guard));
}

static int vfs_open(sqlite3_vfs *vfs, const char *path, sqlite3_file *file, int flags, int *out_flags)
{
    (void)vfs;
    io_begin();
    const int code = inner_vfs->xOpen(inner_vfs, path, file, flags, out_flags);
    if (code != SQLITE_OK)
        return code;
    struct guard *guard = (void *)((char *)file + vfs_guard_offset());
    *guard = (struct guard){.methods = *file->pMethods, .inner = file->pMethods};
    guard->methods.xRead = io_read;
    guard->methods.xWrite = io_write;
    file->pMethods = &guard->methods;
    if (!(flags & SQLITE_OPEN_MAIN_DB))
        return SQLITE_OK;
    if (guard->inner->iVersion < 2 || !guard->inner->xShmMap) /* it cannot share a log */
        return SQLITE_OK;
    guard->methods.xShmLock = guard_lock;
    guard->methods.xShmMap = guard_map;
    guard->methods.xShmUnmap = guard_unmap;
    return SQLITE_OK;
}

/* A program's default VFS may be part of a larger struct, so its methods must get its own address. */
#define FORWARD(type, method, call, ...)                    \
    static type vfs_##method(sqlite3_vfs *vfs, __VA_ARGS__) \
    {                                                       \
        (void)vfs;                                          \
        call;                                               \
    }
#define INNER(method, ...) inner_vfs->method(inner_vfs, __VA_ARGS__)

typedef void (*symbol)(void);

FORWARD(int, delete, return INNER(xDelete, path, syncs), const char *path, int syncs)
FORWARD(int, access, return INNER(xAccess, path, flags, out), const char *path, int flags, int *out)
FORWARD(int, full_path, return INNER(xFullPathname, path, size, out), const char *path, int size, char *out)
FORWARD(void *, dl_open, return INNER(xDlOpen, path), const char *path)
FORWARD(void, dl_error, INNER(xDlError, size, out), int size, char *out)
FORWARD(symbol, dl_symbol, return INNER(xDlSym, library, name), void *library, const char *name)
FORWARD(void, dl_close, INNER(xDlClose, library), void *library)
FORWARD(int, randomness, return INNER(xRandomness, size, out), int size, char *out)
FORWARD(int, sleep, return INNER(xSleep, time_us), int time_us)
FORWARD(int, time, return INNER(xCurrentTime, out), double *out)
FORWARD(int, time_ms, return INNER(xCurrentTimeInt64, out), sqlite3_int64 *out)
FORWARD(int, last_error, return INNER(xGetLastError, size, out), int size, char *out)

/* Each of the two libraries has a VFS of its own, which stays registered. */
static int vfs_register(void)
{
    static char name[sizeof "engset-0x0123456789abcdef"];
    inner_vfs = sqlite3_vfs_find(NULL);
    if (!inner_vfs)
        return SQLITE_NOMEM;
    snprintf(name, sizeof name, "engset-%p", (void *)name);
    guarded_vfs = (sqlite3_vfs){
        .iVersion = inner_vfs->iVersion >= 2 && inner_vfs->xCurrentTimeInt64 ? 2 : 1,
        .szOsFile = (int)(vfs_guard_offset() + sizeof(struct guard)),
        .mxPathname = inner_vfs->mxPathname,
        .zName = name,
        .xOpen = vfs_open,
        .xDelete = vfs_delete,
        .xAccess = vfs_access,
        .xFullPathname = vfs_full_path,
        .xDlOpen = vfs_dl_open,
        .xDlError = vfs_dl_error,
        .xDlSym = vfs_dl_symbol,
        .xDlClose = vfs_dl_close,
        .xRandomness = vfs_randomness,
        .xSleep = vfs_sleep,
        .xCurrentTime = vfs_time,
        .xGetLastError = inner_vfs->xGetLastError ? vfs_last_error : NULL,
        .xCurrentTimeInt64 = vfs_time_ms,
    };
    return sqlite3_vfs_register(&guarded_vfs, false);
}

int esi_sqlite_open_guarded(const char *path, int flags, sqlite3 **out)
{
    pthread_mutex_lock(&vfs_lock);
    const int code = inner_vfs ? SQLITE_OK : vfs_register();
    pthread_mutex_unlock(&vfs_lock);
    return code == SQLITE_OK ? sqlite3_open_v2(path, out, flags, guarded_vfs.zName) : code;
}

/* ---- the state of the log ---- */

/* NULL: it has no guard. */
static sqlite3_file *database_file(sqlite3 *database)
{
    sqlite3_file *file = NULL;
    if (sqlite3_file_control(database, NULL, SQLITE_FCNTL_FILE_POINTER, (void *)&file) != SQLITE_OK)
        return NULL;
    return file->pMethods && file->pMethods->xShmLock == guard_lock ? file : NULL;
}

struct esi_sqlite_log esi_sqlite_log_peek(sqlite3 *database)
{
    const sqlite3_file *file = database_file(database);
    if (!file)
        return (struct esi_sqlite_log){0};
    const struct guard *guard = guard_of(file);
    return (struct esi_sqlite_log){.salt = guard_read_salt(guard),
                                   .frames = (int)guard_read(guard, INDEX_FRAMES),
                                   .copied_frames = (int)guard_read(guard, INDEX_COPIED_FRAMES)};
}

struct probe {
    sqlite3_file *file;
    bool is_unread;
};

/* Takes the locks as a writer does that restarts the log. A kill between the two calls would shut out all readers. */
static void probe_step(void *argument)
{
    struct probe *probe = argument;
    sqlite3_file *file = probe->file;
    const int code =
        guard_lock(file, FIRST_MARK_LOCK, MARK_LOCK_COUNT, SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE);
    probe->is_unread = code == SQLITE_OK;
    if (probe->is_unread)
        guard_lock(file, FIRST_MARK_LOCK, MARK_LOCK_COUNT, SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE);
}

static bool log_is_unread(sqlite3 *database)
{
    struct probe probe = {.file = database_file(database)};
    const es_err error = es_uninterrupted(PROBE_STACK_BYTES, probe_step, &probe);
    return error == ES_OK && probe.is_unread;
}

/* SQLite's other kinds of checkpoint would not do. They take the lock for writing, so a writer with a short timeout would
 * fail, and so would a deferred transaction that begins to write. */
struct esi_sqlite_log esi_sqlite_log_checkpoint(sqlite3 *database)
{
    ES_BLOCKING {
        /* It fails while another one runs, or if the disk does. The index shows how far the log has been copied. */
        (void)sqlite3_wal_checkpoint_v2(database, "main", SQLITE_CHECKPOINT_PASSIVE, NULL, NULL);
    }
    struct esi_sqlite_log log = esi_sqlite_log_peek(database);
    log.can_restart = log.frames > 0 && log.copied_frames == log.frames && log_is_unread(database);
    return log;
}
