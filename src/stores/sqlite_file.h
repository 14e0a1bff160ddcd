/* stores/sqlite_file.h - the file of an SQLite store: who may use it, whose turn it is to write, and whether its path
 * still leads to it.
 *
 * A close(2) of the database's file would release the locks that SQLite has on it in this OS process. So that file is
 * never opened here, and our lock has a file of its own. */
#ifndef STORES_SQLITE_FILE_H
#define STORES_SQLITE_FILE_H

#include <limits.h>
#include <sys/stat.h>
#include <engset/mutex.h>

/* All zero at first, but for `lock_fd`, which is -1. */
struct esi_sqlite_file {
    struct esi_sqlite_file *next; /* among those that have their lock */
    int lock_fd;
    off_t lock_offset;
    int64_t timeline;          /* the same for the connections that have the file open together */
    es_mutex *turn;            /* the services of this OS process that write to the file take it */
    struct stat database, log; /* the files that SQLite has open */
    const char *address;       /* only for es_store_check_id() */
    char path[PATH_MAX];
};

/* Finds or creates the file, and takes the service's lock. It creates nothing for a service that has had a store.
 * Errors as `open` of es_store. Call esi_sqlite_file_close() also after an error. Process only. */
ES_CHECKED es_err esi_sqlite_file_open(struct esi_sqlite_file *file, const char *path, const char *service,
                                       int64_t deadline_ns);

/* Does not wait. It may run in a destructor. */
void esi_sqlite_file_close(struct esi_sqlite_file *file);

/* ---- these block, and make no call of Engset ---- */

/* SQLite would read zeros for the rest of a page, and overwrite a file of one byte. */
bool esi_sqlite_file_is_cut(const struct esi_sqlite_file *file, int64_t page_bytes);

/* Notes the write-ahead log, once SQLite has opened it. */
void esi_sqlite_file_remember(struct esi_sqlite_file *file);

/* Returns whether the database or its log has been removed, renamed or replaced. */
bool esi_sqlite_file_has_moved(const struct esi_sqlite_file *file);

#endif
