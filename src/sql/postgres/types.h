/* sql/postgres/types.h - the identifiers of some types, from PostgreSQL's table pg_type. The files that the
 * fuzzer links may include it, since it needs no libpq. */
#ifndef SQL_POSTGRES_TYPES_H
#define SQL_POSTGRES_TYPES_H

enum {
    ESI_PQ_BOOL = 16,
    ESI_PQ_BYTEA = 17,
    ESI_PQ_NAME = 19,
    ESI_PQ_INT8 = 20,
    ESI_PQ_INT2 = 21,
    ESI_PQ_INT4 = 23,
    ESI_PQ_TEXT = 25,
    ESI_PQ_OID = 26,
    ESI_PQ_JSON = 114,
    ESI_PQ_FLOAT4 = 700,
    ESI_PQ_FLOAT8 = 701,
    ESI_PQ_BPCHAR = 1042,
    ESI_PQ_VARCHAR = 1043,
    ESI_PQ_DATE = 1082,
    ESI_PQ_TIMESTAMP = 1114,
    ESI_PQ_TIMESTAMPTZ = 1184,
    ESI_PQ_NUMERIC = 1700,
    ESI_PQ_UUID = 2950,
    ESI_PQ_JSONB = 3802,
};

#endif
