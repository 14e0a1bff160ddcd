/* lists.h - builds the lists that the programs take as their input. */
#ifndef BENCH_MATRIX_LISTS_H
#define BENCH_MATRIX_LISTS_H

#include <engset.h>

ES_ATOMS(item);

static inline es_term list_of(long count, void (*build)(es_builder *, long))
{
    es_builder *builder = es_builder_new();
    es_build_list(builder);
    for (long i = 0; i < count; i++)
        build(builder, i);
    es_build_end(builder);
    return es_builder_finish(builder);
}

static inline void build_item(es_builder *builder, long i)
{
    es_build(builder, ES_TUPLE(item, i, "a short text"));
}

static inline void build_float(es_builder *builder, long i)
{
    es_build(builder, (double)(i + 1) / 7);
}

static inline void build_index(es_builder *builder, long i)
{
    es_build(builder, i);
}

#endif
