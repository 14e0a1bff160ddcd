/* sql/rows.h - collects the rows of a result as a list of maps. Process only. */
#ifndef SQL_ROWS_H
#define SQL_ROWS_H

#include "sql/value.h"

/* All zero at first. */
struct esi_sql_rows {
    bool is_ignored; /* the user may set it: no caller reads the rows, so their columns need no names */
    size_t column_count, value_count, capacity;
    struct esi_sql_column *columns; /* one block has them and their names */
    es_term *values;                /* row after row; none stands for the next term of `builder` */
    struct esi_sql_boxes *boxes;    /* of floats and short texts; the newest block */
    es_builder *builder;            /* a list of the other values of more than a word; NULL: there is none */
    es_term built;
    uint64_t *words; /* of the list and its maps */
};

/* Returns a column's name, which is lent until the next call. */
typedef const char *esi_sql_column_namer(void *source, int column);

/* Fails with ES_EINVAL if two columns have the same name. */
ES_CHECKED es_err esi_sql_check_names(int count, esi_sql_column_namer *name_of, void *source);

/* Set the columns first, and then add the values. For a row without columns, add any one integer. */
void esi_sql_rows_set_columns(struct esi_sql_rows *rows, int count, esi_sql_column_namer *name_of,
                              void *source);
void esi_sql_rows_add_integer(struct esi_sql_rows *rows, int64_t value);
void esi_sql_rows_add_atom(struct esi_sql_rows *rows, es_term atom);
void esi_sql_rows_add_float(struct esi_sql_rows *rows, double value);

/* As esi_sql_value_build(). */
void esi_sql_rows_add_text(struct esi_sql_rows *rows, enum esi_sql_type type, es_bin text);

/* Allocates space for `count` further values in one step. */
void esi_sql_rows_reserve(struct esi_sql_rows *rows, size_t count);

/* Returns a builder, to which the caller adds one value. */
es_builder *esi_sql_rows_add_other(struct esi_sql_rows *rows);

/* Writes the list, which is lent until esi_sql_rows_fini(), and empty if `is_ignored`. Fails as
 * esi_sql_check_names(). */
ES_CHECKED es_err esi_sql_rows_finish(struct esi_sql_rows *rows, es_term *out);

void esi_sql_rows_fini(struct esi_sql_rows *rows);

#endif
