/* terms.c - the sweep over engset/external.h and engset/build.h. */
#define ES_ANALYZE 1 /* makes each binder a call */
#include "sweep.h"

ES_ATOMS(r, a_tag);

/* A list of 1,000 tuples: more than the runtime writes without measuring. */
static es_term long_list(void)
{
    es_builder *b = es_builder_new();
    es_build_list(b);
    for (int i = 0; i < 1000; i++)
        es_build(b, ES_TUPLE(r, i, "text"));
    es_build_end(b);
    return es_builder_finish(b);
}

SWEEP(esi_term_to_binary, MAY_END)
{
    es_term list = long_list(), binary = TRY(esi_term_to_binary(list, ES_COMPRESSED));
    es_bin bytes;
    EXPECT(es_get_bin(binary, &bytes) && bytes.size > 100);
    es_drop(binary);
    es_drop(list);
}

SWEEP(es_binary_to_term, 0)
{
    es_term list = long_list(), binary = es_term_to_binary(list, 0), again;
    es_bin bytes = {0};
    EXPECT(es_get_bin(binary, &bytes));
    int64_t size = TRY(es_binary_to_term(bytes.data, bytes.size, 0, &again));
    if (!went_well(size < 0 ? (es_err)size : ES_OK))
        size = es_binary_to_term(bytes.data, bytes.size, 0, &again);
    EXPECT(size == (int64_t)bytes.size && es_equal(again, list));
    es_drop(again);
    es_drop(binary);
    es_drop(list);
}

SWEEP(es_builder_new, MAY_END)
{
    es_builder_free(TRY(es_builder_new()));
}

SWEEP(es_builder_free, TAKES_NOTHING)
{
    es_builder *b = es_builder_new();
    es_build(b, ES_LIST(1, 2));
    TRY_VOID(es_builder_free(b));
}

SWEEP(esi_build, MAY_END)
{
    es_builder *b = es_builder_new();
    TRY_VOID(es_build(b, ES_TUPLE(r, 1)));
    es_builder_free(b);
}

#define SWEEP_BEGIN(function)             \
    SWEEP(function, MAY_END)              \
    {                                     \
        es_builder *b = es_builder_new(); \
        TRY_VOID(function(b));            \
        es_build_end(b);                  \
        es_drop(es_builder_finish(b));    \
    }
SWEEP_BEGIN(es_build_list)
SWEEP_BEGIN(es_build_tuple)
SWEEP_BEGIN(es_build_map)

SWEEP(es_build_end, MAY_END)
{
    es_builder *b = es_builder_new();
    es_build_map(b);
    for (int i = 0; i < 40; i++) { /* too many to sort on the stack */
        es_build(b, i / 2);        /* each key twice */
        es_build(b, a_tag);
    }
    TRY_VOID(es_build_end(b));
    es_builder_free(b);
}

SWEEP(es_builder_finish, MAY_END)
{
    es_builder *b = es_builder_new();
    es_build(b, ES_TUPLE(r, 1));
    es_term term = TRY(es_builder_finish(b));
    EXPECT(es_tuple_size(term) == 2);
    es_drop(term);
}

int main(int argc, char **argv)
{
    return sweep_all(argc, argv);
}
