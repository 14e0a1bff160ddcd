/* sql/postgres/cancel.h - stops the statement of a connection to PostgreSQL. Process only. */
#ifndef SQL_POSTGRES_CANCEL_H
#define SQL_POSTGRES_CANCEL_H

#include "stores/postgres_session.h"

/* Cancels the statement, and discards its results. It takes less than a second, which the caller of a query allows.
 * False: the statement or a cancel may still be under way, so the connection must not be used again. */
bool esi_sql_postgres_cancel(struct esi_pq_session *session);

/* Call it after each esi_pq_take_result(). In a pipeline NULL only separates the results of two commands. The
 * connection leaves the pipeline at its last result. */
static inline bool esi_pq_has_all_results(const struct esi_pq_session *session)
{
    if (!session->result)
        return PQpipelineStatus(session->connection) == PQ_PIPELINE_OFF;
    if (PQresultStatus(session->result) != PGRES_PIPELINE_SYNC)
        return false;
    (void)PQexitPipelineMode(session->connection); /* it fails only while results are pending */
    return true;
}

#endif
