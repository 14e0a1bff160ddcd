/* sql/postgres/prepared.h - decides when a prepared statement means the same as its text.
 *
 * After DDL the server analyses a prepared statement again, but keeps the types that it has inferred for the parameters.
 * With a stale type '007' could become 7, or a comparison stay case-sensitive. So a parameter must either have its type
 * from a cast, or have a value that means the same under the old type as under any new one. Any thread. */
#ifndef SQL_POSTGRES_PREPARED_H
#define SQL_POSTGRES_PREPARED_H

#include "sql/postgres/text.h"
#include "sql/postgres/value.h"

struct esi_pq_prepared {
    bool is_on_server; /* under the name of its slot */
    bool is_stable;    /* the text of the slot's present statement may be prepared */
    int runs_left;     /* until it is prepared again; 0: the server may have another statement */
    int count;
    uint32_t casts, blobs; /* sets of parameters */
    Oid types[ESI_PQ_PREPARED_PARAMETERS_MAX];
};

/* Describes a statement that is not prepared yet. It assumes the most favourable types. */
void esi_pq_prepared_plan(struct esi_pq_prepared *prepared, const char *sql,
                          const struct esi_pq_parameters *parameters);

bool esi_pq_prepared_accepts(const struct esi_pq_prepared *prepared,
                             const struct esi_pq_parameters *parameters);

/* Returns whether the server has rejected a prepared statement before it ran. */
bool esi_pq_prepared_is_stale(const PGresult *error);

#endif
