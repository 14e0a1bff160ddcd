/* sql/checkpointer.h - the process that lets SQLite restart a long write-ahead log.
 *
 * It casts to the pool:
 *   {hold, UntilNs}                  delay writers until then, or until this process exits
 *   {hold_readers, UntilNs, LongNs}  the same for new readers; a later cast replaces the time, and 0 begins a new
 *                                    measurement. A read that has lasted LongNs must not wait for a held one any more
 *   {pinned, Frames}                 holds do not help, so tell `engset doctor` */
#ifndef SQL_CHECKPOINTER_H
#define SQL_CHECKPOINTER_H

#include <engset.h>

ES_ATOMS(hold, hold_readers, pinned);

/* Its argument is {NameOfTheDatabase, Pool}. It needs a stack of ESI_SQL_STACK_BYTES. */
void esi_sql_checkpointer_main(es_term args);

#endif
