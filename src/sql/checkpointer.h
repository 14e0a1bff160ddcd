/* sql/checkpointer.h - the process that lets SQLite restart a long write-ahead log.
 *
 * It casts {hold, UntilNs} to the pool, which then delays writers until that time, or until this process exits. */
#ifndef SQL_CHECKPOINTER_H
#define SQL_CHECKPOINTER_H

#include <engset.h>

/* The longest hold. It is less than the wait that `engset doctor` reports. */
enum { ESI_SQL_HOLD_MS = 800 };

ES_ATOMS(hold);

/* Its argument is {NameOfTheDatabase, Pool}. It needs a stack of ESI_SQL_STACK_BYTES. */
void esi_sql_checkpointer_main(es_term args);

#endif
