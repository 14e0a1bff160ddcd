/* terms.c - terms to bytes, as a connection to another node needs it, and back. */
#include "../bench.h"

ES_ATOMS(order, item, price, currency, eur);

enum { ITEMS = 10 };

/* An order as a shop would send it: all usual kinds of terms, about 300 bytes. */
static es_term new_order(void)
{
    es_builder *b = es_builder_new();
    es_build_tuple(b);
    es_build(b, order);
    es_build(b, 123456789);
    es_build(b, "A. Customer, 12 Long Street");
    es_build(b, es_self());
    es_build(b, ES_LIST(1.5, 2.5, 3.5));
    es_build(b, ES_MAP(price, 1999, currency, eur));
    es_build_list(b);
    for (int i = 1; i <= ITEMS; i++)
        es_build(b, ES_TUPLE(item, i, "book", 100 * i));
    es_build_end(b);
    es_build_end(b);
    return es_builder_finish(b);
}

double terms_encode(int64_t count)
{
    es_term term = new_order();
    int64_t start_ns = es_now_ns();
    for (int64_t i = 0; i < count; i++)
        es_drop(es_term_to_binary(term, 0));
    return since(start_ns, count);
}

double terms_decode(int64_t count)
{
    es_term binary = es_term_to_binary(new_order(), 0), term = es_none();
    es_bin bytes = {0};
    expect(es_get_bin(binary, &bytes));
    int64_t start_ns = es_now_ns();
    for (int64_t i = 0; i < count; i++) {
        expect(es_binary_to_term(bytes.data, bytes.size, 0, &term) == (int64_t)bytes.size);
        es_drop(term);
    }
    return since(start_ns, count);
}
