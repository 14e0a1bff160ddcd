/* row_arrays.c - each kind of field comes back from a row as it was: also the zeros of arrays, after an array has
 * grown, and after Engset 0.3.0 has had the row. */
#include <engset.h>
#include <math.h>
#include "entity/row.h"
#include "expect.h"
#include "term/struct.h"

ES_ATOMS(red, green);

/* ---- a state with each kind of field, whose arrays have N elements ---- */

#define STATE(leaf, branch, tree, N)                                                                    \
    typedef struct {                                                                                    \
        int8_t i8, i8s[N];                                                                              \
        int16_t i16, i16s[N];                                                                           \
        int32_t i32, i32s[N];                                                                           \
        int64_t i64, i64s[N];                                                                           \
        uint8_t u8, u8s[N];                                                                             \
        uint16_t u16, u16s[N];                                                                          \
        uint32_t u32, u32s[N];                                                                          \
        uint64_t u64, u64s[N];                                                                          \
        char letter, text[N];                                                                           \
        bool flag, flags[N];                                                                            \
        float f32, f32s[N];                                                                             \
        double f64, f64s[N];                                                                            \
        es_atom atom, atoms[N];                                                                         \
        es_term term, terms[N];                                                                         \
    } leaf;                                                                                             \
    ES_STRUCT(leaf, i8, i8s, i16, i16s, i32, i32s, i64, i64s, u8, u8s, u16, u16s, u32, u32s, u64, u64s, \
              letter, text, flag, flags, f32, f32s, f64, f64s, atom, atoms, term, terms);               \
    typedef struct {                                                                                    \
        leaf one, many[(N) / 3];                                                                        \
    } branch;                                                                                           \
    ES_STRUCT(branch, ES_NESTED(leaf, one), ES_NESTED(leaf, many));                                     \
    typedef struct {                                                                                    \
        es_term terms[N];                                                                               \
        branch one, many[(N) / 3];                                                                      \
    } tree;                                                                                             \
    ES_STRUCT(tree, terms, ES_NESTED(branch, one), ES_NESTED(branch, many))

STATE(small_leaf, small_branch, small, 6);
STATE(large_leaf, large_branch, large, 9);

/* A version that knows few of the fields. */
typedef struct {
    es_atom atoms[9];
} sparse_leaf;
ES_STRUCT(sparse_leaf, atoms);

typedef struct {
    sparse_leaf many[3];
} sparse_branch;
ES_STRUCT(sparse_branch, ES_NESTED(sparse_leaf, many));

typedef struct {
    int64_t added;
    sparse_branch many[3];
} sparse;
ES_STRUCT(sparse, added, ES_NESTED(sparse_branch, many));

static const es_bin no_row;

static es_bin encode(const struct es_struct_descriptor *type, const void *state, es_bin previous)
{
    es_term row;
    es_bin bytes = {0};
    es_must(esi_row_encode(type, state, 1, previous, &row));
    EXPECT(es_get_bin(row, &bytes));
    return bytes;
}

/* NULL: the row is refused. */
static void *decode(const struct es_struct_descriptor *type, es_bin row)
{
    int32_t version;
    es_term fields, name, value;
    void *state = es_alloc(type->size);
    if (esi_row_decode(type, row, state, &version, &fields) != ES_OK)
        return NULL;
    for (size_t i = 0; es_map_at(fields, i, &name, &value); i++)
        EXPECT(es_is_atom(name)); /* code_change sees fields alone */
    es_drop(fields);
    return state;
}

static es_term random_term(void)
{
    switch (es_random() % 6) {
    case 0:
        return es_from_atom(es_am_undefined);
    case 1:
        return es_keep(ES_T(es_random()));
    case 2:
        return es_keep(ES_LIST(es_am_undefined, ES_TUPLE("zeros", 2.5)));
    case 3:
        return es_nil();
    default:
        return es_none();
    }
}

static void element_fill(unsigned kind, char *at, size_t size)
{
    const double numbers[] = {0.0, -0.0, INFINITY, -INFINITY, NAN, 1e-40, (double)es_random() / -7};
    const es_atom atoms[] = {{0}, es_am_undefined, red};
    const uint64_t integers[] = {0, UINT64_MAX, UINT64_C(1) << (8 * size - 1), es_random() % 256,
                                 es_random()};
    if (kind == ESI_FIELD_ANY)
        *(es_term *)(void *)at = random_term();
    else if (kind == ESI_FIELD_ATOM)
        *(es_atom *)(void *)at = atoms[es_random() % 3];
    else if (kind == ESI_FIELD_DOUBLE)
        *(double *)(void *)at = numbers[es_random() % 7];
    else if (kind == ESI_FIELD_FLOAT)
        *(float *)(void *)at = (float)numbers[es_random() % 7];
    else if (kind == ESI_FIELD_BOOL)
        *(bool *)at = es_random() % 2;
    else
        memcpy(at, &integers[es_random() % 5], size);
}

static void *fill(const struct es_struct_descriptor *type, char *object)
{
    for (const struct es_struct_field *f = type->fields; f < type->fields + type->field_count; f++) {
        const size_t stride = esi_field_stride(f);
        char *const start = object + f->offset;
        if (f->kind == ESI_FIELD_CHAR + ESI_FIELD_ARRAY) {
            memset(start, (int)(1 + es_random() % 255), es_random() % f->size);
            continue;
        }
        for (char *at = start; at < start + f->size; at += stride) {
            if (f->type)
                fill(f->type, at);
            else
                element_fill(f->kind % ESI_FIELD_ARRAY, at, stride);
        }
    }
    return object;
}

static bool element_is_same(const struct es_struct_field *field, const void *got, const void *expected)
{
    if (memcmp(got, expected, esi_field_stride(field)) == 0)
        return true;
    if (field->kind % ESI_FIELD_ARRAY != ESI_FIELD_ANY)
        return false;
    const es_term a = *(const es_term *)got, b = *(const es_term *)expected;
    return !es_is_none(a) && !es_is_none(b) && es_equal(a, b);
}

/* Both types have the same fields. The elements that `expected` lacks must be zero. */
static void expect_same(const struct es_struct_descriptor *type, const char *got,
                        const struct es_struct_descriptor *expected_type, const char *expected)
{
    if (!EXPECT(got != NULL))
        return;
    for (uint32_t i = 0; i < type->field_count; i++) {
        const struct es_struct_field *f = &type->fields[i], *e = &expected_type->fields[i];
        const size_t length = e->size / esi_field_stride(e);
        for (size_t k = 0; k < length; k++) {
            const char *a = got + f->offset + k * esi_field_stride(f);
            const char *b = expected + e->offset + k * esi_field_stride(e);
            if (f->type)
                expect_same(f->type, a, e->type, b);
            else
                story_expect(element_is_same(f, a, b), f->name, __FILE__, __LINE__);
        }
        for (size_t k = length * esi_field_stride(f); k < f->size; k++)
            story_expect(got[f->offset + k] == 0, f->name, __FILE__, __LINE__);
    }
}

SIMULATED_STORY(each_kind_of_field_comes_back_as_it_was, "")
{
    es_bin row = no_row;
    for (int round = 0; round < 10; round++) {
        const char *state = fill(ES_STATE(large), es_alloc(sizeof(large)));
        row = encode(ES_STATE(large), state, row);
        const char *loaded = decode(ES_STATE(large), row);
        expect_same(ES_STATE(large), loaded, ES_STATE(large), state);
        EXPECT_EQUAL(es_lend(encode(ES_STATE(large), loaded, row)), row);
        EXPECT_EQUAL(es_lend(encode(ES_STATE(large), loaded, no_row)), row);
    }
}

SIMULATED_STORY(each_kind_of_array_grows_and_none_is_cut, "")
{
    const char *state = fill(ES_STATE(small), es_alloc(sizeof(small)));
    const es_bin row = encode(ES_STATE(small), state, no_row);
    const char *grown = decode(ES_STATE(large), row);
    expect_same(ES_STATE(large), grown, ES_STATE(small), state);
    const es_bin longer = encode(ES_STATE(large), grown, row);
    expect_same(ES_STATE(large), decode(ES_STATE(large), longer), ES_STATE(small), state);
    EXPECT(decode(ES_STATE(small), longer) == NULL);
    EXPECT_INT(esi_row_check_change(ES_STATE(small), ES_STATE(large)), ES_OK);
    EXPECT_INT(esi_row_check_change(ES_STATE(large), ES_STATE(small)), ES_EINVAL);
}

/* Each field in turn is the only one that the shorter version knows. */
SIMULATED_STORY(a_shorter_array_of_any_kind_refuses_the_row, "")
{
    large_leaf *state = fill(ES_STATE(large_leaf), es_alloc(sizeof *state));
    memset(state->text, 'x', sizeof state->text - 1);
    const es_bin row = encode(ES_STATE(large_leaf), state, no_row);
    for (uint32_t i = 0; i < ES_STATE(small_leaf)->field_count; i++) {
        struct es_struct_descriptor type = *ES_STATE(small_leaf);
        type.fields += i;
        type.field_count = 1;
        const bool is_array = type.fields->kind >= ESI_FIELD_ARRAY;
        story_expect((decode(&type, row) == NULL) == is_array, type.fields->name, __FILE__, __LINE__);
    }
}

SIMULATED_STORY(a_version_keeps_the_zeros_of_the_arrays_that_it_lacks, "")
{
    large *state = fill(ES_STATE(large), es_alloc(sizeof *state));
    const es_bin row = encode(ES_STATE(large), state, no_row);
    sparse *there = decode(ES_STATE(sparse), row);
    there->added = 1;
    for (int i = 0; i < 9; i++) {
        const es_atom atom = i % 2 ? es_am_undefined : (es_atom){0};
        there->many[2].many[1].atoms[i] = atom;
        state->many[2].many[1].atoms[i] = atom;
    }
    const char *back = decode(ES_STATE(large), encode(ES_STATE(sparse), there, row));
    expect_same(ES_STATE(large), back, ES_STATE(large), (const char *)state);
}

/* ---- beside Engset 0.3.0 ---- */

typedef struct {
    es_atom tags[2];
} shelf;
ES_STRUCT(shelf, tags);

typedef struct {
    int64_t count;
    es_term items[3];
    shelf shelves[1];
} cart;
ES_STRUCT(cart, count, items, ES_NESTED(shelf, shelves));

#include "rows_of_0_3_0.h"

#define ROW(array) es_bytes(array, sizeof(array) - 1)

static void expect_cart(es_bin row, cart expected)
{
    expect_same(ES_STATE(cart), decode(ES_STATE(cart), row), ES_STATE(cart), (const char *)&expected);
}

STORY(a_row_that_0_3_0_only_reads_keeps_its_zeros, "")
{
    const cart state = {1, {es_keep(ES_TUPLE(red, 7))}, {{{red}}}};
    EXPECT_EQUAL(es_lend(encode(ES_STATE(cart), &state, no_row)), ROW(after_a_read));
    expect_cart(ROW(after_a_read), state);
}

STORY(a_row_that_0_3_0_has_changed_loads_as_0_3_0_had_it, "")
{
    const es_atom tag = es_am_undefined;
    const es_term first = es_keep(ES_TUPLE(red, 7)), item = es_from_atom(tag);
    expect_cart(ROW(of_its_own), (cart){1, {first, item, item}, {{{red, tag}}}});
    expect_cart(ROW(after_adding_undefined), (cart){2, {first, item, item}, {{{red, tag}}}});
    expect_cart(ROW(after_moving_elements), (cart){1, {item, first, item}, {{{tag, green}}}});
}

/* It lacks `items`, and must not make their old entry count again. */
typedef struct {
    int64_t count;
    shelf shelves[1];
} counter;
ES_STRUCT(counter, count, ES_NESTED(shelf, shelves));

STORY(an_entry_of_zeros_that_0_3_0_has_written_back_is_dropped, "")
{
    const counter state = {.count = 3};
    const es_term item = es_from_atom(es_am_undefined);
    expect_cart(encode(ES_STATE(counter), &state, ROW(after_adding_undefined)),
                (cart){.count = 3, .items = {es_keep(ES_TUPLE(red, 7)), item, item}});
}
