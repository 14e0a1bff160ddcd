/* sql/postgres/cancel.h - stops the statement of a connection to PostgreSQL. Process only. */
#ifndef SQL_POSTGRES_CANCEL_H
#define SQL_POSTGRES_CANCEL_H

#include "stores/postgres_session.h"

/* Cancels the statement, and discards its results. It takes less than a second, which the caller of a query allows.
 * False: the statement or a cancel may still be under way, so the connection must not be used again. */
bool esi_sql_postgres_cancel(struct esi_pq_session *session);

#endif
