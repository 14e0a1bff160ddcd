/* sql/rows.h - collects the rows of a result as a list of maps. Process only. */
#ifndef SQL_ROWS_H
#define SQL_ROWS_H

#include "sql/value.h"

/* All zero at first. */
struct esi_sql_rows {
    size_t column_count, value_count, capacity;
    es_term *values;     /* row after row; none stands for the next term of `builder` */
    es_builder *builder; /* [#{Name => Column} | values that are no small integers] */
    es_term built;
    uint64_t *words; /* of the list and its maps */
};

/* Add all columns first, and then the values. For a row without columns, add any one integer. */
void esi_sql_rows_add_column(struct esi_sql_rows *rows, const char *name);
void esi_sql_rows_add_integer(struct esi_sql_rows *rows, int64_t value);

/* Returns a builder, to which the caller adds one value. */
es_builder *esi_sql_rows_add_other(struct esi_sql_rows *rows);

/* Returns the list, which is lent until esi_sql_rows_fini(). Of two columns with one name the last stays. */
es_term esi_sql_rows_finish(struct esi_sql_rows *rows);

void esi_sql_rows_fini(struct esi_sql_rows *rows);

#endif
