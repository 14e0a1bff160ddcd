/* table/write.h - the second half of es_table_take(). */
#ifndef TABLE_WRITE_H
#define TABLE_WRITE_H

#include "table/operation.h"

/* Removes the entry with the key of `op` and exactly `value`; for es_none(), all with that key. Returns whether there
 * was one. Outside the runtime. */
bool esi_table_remove(struct esi_table_op *op, es_term value);

#endif
