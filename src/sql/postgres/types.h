/* sql/postgres/types.h - the identifiers of some types, from PostgreSQL's table pg_type. The files that the
 * fuzzer links may include it, since it needs no libpq. */
#ifndef SQL_POSTGRES_TYPES_H
#define SQL_POSTGRES_TYPES_H

enum { ESI_PQ_BOOL = 16, ESI_PQ_BYTEA = 17, ESI_PQ_INT8 = 20, ESI_PQ_INT2 = 21, ESI_PQ_INT4 = 23 };

#endif
