/* sql/postgres/pipeline.h - sends several statements in one round trip, and as one transaction. It needs libpq 14. */
#ifndef SQL_POSTGRES_PIPELINE_H
#define SQL_POSTGRES_PIPELINE_H

#include "stores/postgres_session.h"

#ifdef LIBPQ_HAS_PIPELINING
#define ESI_PQ_HAS_PIPELINE true
#else
#define ESI_PQ_HAS_PIPELINE    false
#define PQenterPipelineMode(c) ((void)(c), 0)
#define PQpipelineSync(c)      ((void)(c), 0)
#define PQpipelineStatus(c)    ((void)(c), 0)
#define PQexitPipelineMode(c)  ((void)(c), 0)
#define PGRES_PIPELINE_SYNC    PGRES_BAD_RESPONSE
#endif

/* The statements are sent between these two calls. False: libpq has failed. */
static inline bool esi_pq_begin_pipeline(const struct esi_pq_session *session)
{
    return PQenterPipelineMode(session->connection);
}

static inline bool esi_pq_send_pipeline(const struct esi_pq_session *session)
{
    return PQpipelineSync(session->connection);
}

static inline bool esi_pq_is_in_pipeline(const struct esi_pq_session *session)
{
    return PQpipelineStatus(session->connection) != 0;
}

/* Replaces the session's result by the next one, and leaves the pipeline after its last. Call it after
 * esi_pq_await_result(). */
static inline void esi_pq_take_result(struct esi_pq_session *session)
{
    PQclear(session->result);
    session->result = PQgetResult(session->connection);
    if (PQresultStatus(session->result) != PGRES_PIPELINE_SYNC)
        return;
    (void)PQexitPipelineMode(session->connection); /* the caller checks esi_pq_is_in_pipeline() */
    PQclear(session->result);
    session->result = NULL;
}

#endif
