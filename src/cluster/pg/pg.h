/* cluster/pg/pg.h - reads the members of a group. */
#ifndef CLUSTER_PG_PG_H
#define CLUSTER_PG_PG_H

#include <engset/term.h>

/* As esi_replica_list(), and first starts the scope if it does not run: see es_pg_start(). Any thread. */
es_err esi_pg_read(es_atom scope, es_term group, bool is_local, const char *function, es_term *out);

#endif
