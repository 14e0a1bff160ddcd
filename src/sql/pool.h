/* sql/pool.h - the server that gives each query of a database to a worker. worker.h has its messages. */
#ifndef SQL_POOL_H
#define SQL_POOL_H

#include "sql/worker.h"

/* Its argument is {NameOfTheDatabase, Size, QueueLimit, WritersMax, IsSqlite}. */
extern const es_behaviour esi_sql_pool;

/* Finds or makes the name of the pool: NAME/pool. Errors as es_atom_make(). */
es_err esi_sql_pool_name(const char *database, es_atom *out);

#endif
