/* table/owner.h - the tables of a process, for watchers. */
#ifndef TABLE_OWNER_H
#define TABLE_OWNER_H

#include <engset/table.h>

/* Describes at most `max` tables of `owner`, and returns how many it has. A thread that is not a process. */
size_t esi_tables_of(es_pid owner, es_table_info *out, size_t max);

#endif
