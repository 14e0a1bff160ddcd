/* simulated.c - keeps the copies in a temporary directory. One process of a world runs at a time, and nothing
 * here waits, so there is no lock. */
#include "sql/sqlite/simulated.h"

#include <ftw.h>
#include <limits.h>
#include <unistd.h>
#include "base/fnv.h"
#include "sql/value.h"

static char directory[PATH_MAX]; /* "": this world has none yet */
static sqlite3_vfs simulated_vfs;

static int entry_remove(const char *path, const struct stat *status, int type, struct FTW *position)
{
    (void)status, (void)type, (void)position;
    return remove(path);
}

static void directory_remove(void)
{
    (void)nftw(directory, entry_remove, 2,
               FTW_DEPTH | FTW_PHYS); /* the world is over: nobody could act on an error */
    directory[0] = '\0';
    (void)sqlite3_test_control(SQLITE_TESTCTRL_PRNG_SEED, 0, NULL); /* it cannot fail */
}

static int vfs_read_clock(sqlite3_vfs *vfs, sqlite3_int64 *julian_ms)
{
    const int64_t epoch_ms = INT64_C(210866760000000);
    (void)vfs;
    *julian_ms = epoch_ms + es_wall_ms();
    return SQLITE_OK;
}

static int world_set_up(void)
{
    const char *parent = getenv("TMPDIR");
    const int seed = (int)(es_random() % INT_MAX) + 1;
    char name[PATH_MAX];
    snprintf(name, sizeof name, "%s/engset-sql-XXXXXX", parent && *parent ? parent : "/tmp");
    if (!mkdtemp(name))
        return SQLITE_CANTOPEN;
    memcpy(directory, name, sizeof directory);
    esi_simulation_at_end(directory_remove);
    if (!simulated_vfs.zName) {
        simulated_vfs = *sqlite3_vfs_find(NULL);
        simulated_vfs.zName = "engset-simulated";
        simulated_vfs.xCurrentTimeInt64 = vfs_read_clock;
    }
    (void)sqlite3_test_control(SQLITE_TESTCTRL_PRNG_SEED, seed, NULL); /* it cannot fail */
    return sqlite3_vfs_register(&simulated_vfs, false);
}

static int database_copy(const char *path, sqlite3 *copy)
{
    enum { LOCK_MS = 5000 };
    sqlite3 *original = NULL;
    int code = sqlite3_open_v2(path, &original, SQLITE_OPEN_READONLY, NULL);
    if (code == SQLITE_OK) {
        sqlite3_busy_timeout(original, LOCK_MS);
        sqlite3_backup *backup = sqlite3_backup_init(copy, "main", original, "main");
        code = backup ? sqlite3_backup_step(backup, -1) : sqlite3_errcode(copy);
        (void)sqlite3_backup_finish(backup); /* it repeats the error of the step */
    }
    sqlite3_close_v2(original);
    return code == SQLITE_DONE ? SQLITE_OK : code;
}

int esi_sqlite_open_copy(const char *path, int flags, sqlite3 **out)
{
    char name[PATH_MAX + ESI_SQL_NUMBER_BYTES];
    int code = directory[0] ? SQLITE_OK : world_set_up();
    if (code != SQLITE_OK)
        return code;
    snprintf(name, sizeof name, "%s/%llx", directory, (unsigned long long)esi_fnv(path, strlen(path)));
    const bool needs_copy = access(name, F_OK) != 0 && access(path, F_OK) == 0;
    code = sqlite3_open_v2(name, out, flags, simulated_vfs.zName);
    if (code == SQLITE_OK)
        code = sqlite3_exec(*out, "PRAGMA synchronous = OFF", NULL, NULL, NULL);
    return code == SQLITE_OK && needs_copy ? database_copy(path, *out) : code;
}
