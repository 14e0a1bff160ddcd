/* sql/worker.h - a server with one connection, and the messages between the processes of a database.
 *
 *   to a worker
 *     call  {query, Sql, Parameters, Deadline, Caller, Continues}   {Error, Rows | Detail, IsInTransaction}
 *     cast  {rollback, Caller}
 *   to the database's process
 *     call  {connect, Deadline}            {Address, ResultBytesMax, IdleMs}, or Detail. From a worker
 *
 * Error is an es_err. Continues says that the caller has a transaction with this worker. */
#ifndef SQL_WORKER_H
#define SQL_WORKER_H

#include "sql/connection.h"

ES_ATOMS(query);

/* Its argument is the name of the database's process. */
extern const es_behaviour esi_sql_worker;

/* Finds or makes the name of the pool: NAME/pool. Errors as es_atom_make(). */
static inline es_err esi_sql_pool_name(const char *database, es_atom *out)
{
    char name[256];
    snprintf(name, sizeof name, "%s/pool", database);
    return es_atom_make(name, strlen(name), out);
}

#endif
