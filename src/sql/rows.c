/* rows.c - lays the rows out as the literals of engset/match.h are. A builder would copy and sort the names of the
 * columns for each row. */
#include "sql/rows.h"

#include <assert.h>

enum { FIRST_VALUES = 16, CONS_WORDS = 2 };

void esi_sql_rows_add_column(struct esi_sql_rows *rows, const char *name)
{
    assert(rows->value_count == 0);
    if (!rows->builder) {
        rows->builder = es_builder_new();
        es_build_list(rows->builder);
        es_build_map(rows->builder);
    }
    es_build(rows->builder, name);
    es_build(rows->builder, rows->column_count);
    rows->column_count++;
}

static void rows_add(struct esi_sql_rows *rows, es_term value)
{
    if (rows->value_count == 0 && rows->builder)
        es_build_end(rows->builder); /* of the names */
    if (rows->value_count == rows->capacity) {
        rows->capacity = 2 * rows->capacity + FIRST_VALUES;
        rows->values = es_realloc(rows->values, rows->capacity * sizeof *rows->values);
    }
    rows->values[rows->value_count++] = value;
}

es_builder *esi_sql_rows_add_other(struct esi_sql_rows *rows)
{
    rows_add(rows, es_none());
    return rows->builder;
}

void esi_sql_rows_add_integer(struct esi_sql_rows *rows, int64_t value)
{
    if (value >= -ESI_SMALL_MAX && value <= ESI_SMALL_MAX)
        rows_add(rows, (es_term){esi_word_of_small(value)});
    else
        es_build(esi_sql_rows_add_other(rows), value);
}

/* Replaces each placeholder by its value. Returns the map of the names. */
static es_term rows_resolve(struct esi_sql_rows *rows)
{
    es_term names = es_none(), rest = es_nil();
    if (!rows->builder)
        return names;
    es_build_end(rows->builder);
    rows->built = es_builder_finish(rows->builder);
    rows->builder = NULL;
    es_get_cons(rows->built, &names, &rest);
    for (size_t i = 0; i < rows->value_count; i++) {
        if (es_is_none(rows->values[i]))
            es_get_cons(rest, &rows->values[i], &rest);
    }
    assert(es_is_nil(rest));
    return names;
}

es_term esi_sql_rows_finish(struct esi_sql_rows *rows)
{
    if (rows->value_count == 0)
        return es_nil();
    const es_term names = rows_resolve(rows);
    const size_t width = rows->column_count ? rows->column_count : 1, row_count = rows->value_count / width;
    const size_t key_count = es_map_size(names), row_words = CONS_WORDS + 1 + 2 * key_count;
    assert(rows->value_count % width == 0);
    rows->words = es_alloc(row_count * row_words * sizeof *rows->words);
    for (size_t row = 0; row < row_count; row++) {
        uint64_t *cons = rows->words + row * row_words, *map = cons + CONS_WORDS;
        cons[0] = esi_word_of_box(map);
        cons[1] = row + 1 < row_count ? esi_word_of_cons(cons + row_words) : ESI_NIL_WORD;
        map[0] = ESI_HEADER(ESI_MAP, key_count);
        es_term name, index;
        for (size_t i = 0; es_map_at(names, i, &name, &index); i++) {
            int64_t column = 0;
            es_get_int64(index, &column);
            map[1 + i] = name.w;
            map[1 + key_count + i] = rows->values[row * width + (size_t)column].w;
        }
    }
    return (es_term){esi_word_of_cons(rows->words)};
}

void esi_sql_rows_fini(struct esi_sql_rows *rows)
{
    es_builder_free(rows->builder);
    es_drop(rows->built);
    es_free(rows->values);
    es_free(rows->words);
    *rows = (struct esi_sql_rows){0};
}
