/* sql/postgres/text.h - does a prepared statement with this text follow all DDL? Any thread. */
#ifndef SQL_POSTGRES_TEXT_H
#define SQL_POSTGRES_TEXT_H

#include <stdbool.h>
#include <stdint.h>

enum { ESI_PQ_PREPARED_PARAMETERS_MAX = 32 };

/* In doubt it returns false, and also for more than ESI_PQ_PREPARED_PARAMETERS_MAX parameters. After true,
 * `*casts` is the set of parameters that have a cast wherever they occur. */
bool esi_pq_text_is_stable(const char *sql, int parameter_count, uint32_t *casts);

#endif
