/* sql/sqlite/simulated.h - gives a simulated world private copies of its SQLite files, with its own clock and random
 * numbers, so that a seed repeats. Call from: a process of such a world. */
#ifndef SQL_SQLITE_SIMULATED_H
#define SQL_SQLITE_SIMULATED_H

#include <sqlite3.h>

/* As sqlite3_open_v2(), for the copy of `path`. The first call makes that, and the end of the world removes it. */
int esi_sqlite_open_copy(const char *path, int flags, sqlite3 **out);

#endif
