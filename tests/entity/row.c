/* row.c - a state as a row, and back: across versions, and from damaged bytes. */
#include <engset.h>
#include "entity/row.h"
#include "expect.h"

ES_ATOMS(a, balance);

typedef struct {
    int16_t x, y;
} point;
ES_STRUCT(point, x, y);

typedef struct {
    int64_t balance;
    char name[8];
    es_term notes;
    point home, route[2];
} account;
ES_STRUCT(account, balance, name, notes, ES_NESTED(point, home), ES_NESTED(point, route));

/* Another version: fields are missing, new and in another order. */
typedef struct {
    int16_t y;
} height;
ES_STRUCT(height, y);

typedef struct {
    height route[2], home;
    es_atom currency;
    int64_t balance;
} other;
ES_STRUCT(other, ES_NESTED(height, route), ES_NESTED(height, home), currency, balance);

typedef struct {
    uint8_t balance;
} narrow;
ES_STRUCT(narrow, balance);

typedef struct {
    point route[1];
} shorter;
ES_STRUCT(shorter, ES_NESTED(point, route));

typedef struct {
    es_pid owner;
} owned;
ES_STRUCT(owned, owner);

/* A row of format 1, as Erlang's term_to_binary/2 writes it. Each later version must read it. */
static const uint8_t format_1[] = {
    131, 104, 3,   97,  1,   97,  3,   116, 0,   0,   0,   5,   119, 7,   98,  97,  108, 97,  110,
    99,  101, 98,  255, 255, 255, 251, 119, 4,   104, 111, 109, 101, 116, 0,   0,   0,   2,   119,
    1,   120, 97,  1,   119, 1,   121, 97,  2,   119, 4,   110, 97,  109, 101, 109, 0,   0,   0,
    3,   65,  100, 97,  119, 5,   110, 111, 116, 101, 115, 108, 0,   0,   0,   2,   119, 1,   97,
    104, 2,   97,  1,   70,  64,  4,   0,   0,   0,   0,   0,   0,   106, 119, 5,   114, 111, 117,
    116, 101, 108, 0,   0,   0,   2,   116, 0,   0,   0,   2,   119, 1,   120, 97,  3,   119, 1,
    121, 97,  4,   116, 0,   0,   0,   2,   119, 1,   120, 97,  5,   119, 1,   121, 97,  6,   106};
static const es_bin sample = {format_1, sizeof format_1}, no_row;

static es_err decode(const struct es_struct_descriptor *type, es_bin row, void *state)
{
    int32_t version;
    es_term fields = es_none();
    memset(state, 0, type->size);
    const es_err error = esi_row_decode(type, row, state, &version, &fields);
    es_drop(fields);
    return error;
}

static es_bin encode(const struct es_struct_descriptor *type, const void *state, es_bin previous)
{
    es_term row;
    es_bin bytes = {0};
    es_must(esi_row_encode(type, state, 3, previous, &row));
    EXPECT(es_get_bin(row, &bytes));
    return bytes;
}

STORY(a_row_of_format_1_is_read_and_written, "")
{
    account state = {0};
    int32_t version;
    es_term fields;
    es_must(esi_row_decode(ES_STATE(account), sample, &state, &version, &fields));
    EXPECT_INT(version, 3);
    EXPECT_EQUAL(es_map_get(fields, es_lend(balance)), -5);
    es_drop(fields);
    EXPECT_INT(state.balance, -5);
    EXPECT_TEXT(state.name, "Ada");
    EXPECT_EQUAL(state.notes, ES_LIST(a, ES_TUPLE(1, 2.5)));
    EXPECT_INT(state.route[1].y, 6);
    EXPECT_EQUAL(es_lend(encode(ES_STATE(account), &state, no_row)), sample);
}

STORY(another_version_keeps_the_fields_that_it_lacks, "")
{
    other there;
    account back;
    es_must(decode(ES_STATE(other), sample, &there));
    EXPECT_INT((int64_t)there.currency.w, 0);
    there.currency = a;
    there.route[1].y = 60;
    const es_bin row = encode(ES_STATE(other), &there, sample);
    es_must(decode(ES_STATE(account), row, &back));
    EXPECT_TEXT(back.name, "Ada");
    EXPECT_INT(back.home.x, 1);
    EXPECT_INT(back.route[1].x, 5);
    EXPECT_INT(back.route[1].y, 60);
    es_must(decode(ES_STATE(other), encode(ES_STATE(account), &back, row), &there));
    EXPECT_EQUAL(es_lend(there.currency), a);
}

STORY(a_term_that_was_cleared_is_none_after_a_load, "")
{
    account state = {0};
    es_must(decode(ES_STATE(account), encode(ES_STATE(account), &state, sample), &state));
    EXPECT(es_is_none(state.notes));
}

STORY(a_state_that_could_not_be_read_is_not_written, "")
{
    es_term row;
    account state = {.notes = es_lend(ES_TUPLE(1, 2))};
    EXPECT_INT(esi_row_encode(ES_STATE(account), &state, 1, no_row, &row), ES_EINVAL);
    EXPECT(strstr(es_last_detail(), "account.notes") != NULL);
    state.notes = es_keep(es_bytes(es_alloc(ESI_ROW_BYTES_MAX), ESI_ROW_BYTES_MAX));
    EXPECT_INT(esi_row_encode(ES_STATE(account), &state, 1, no_row, &row), ES_ELIMIT);
    memset(state.name, 'x', sizeof state.name);
    EXPECT_INT(esi_row_encode(ES_STATE(account), &state, 1, no_row, &row), ES_EINVAL);
}

STORY(a_value_that_does_not_fit_names_its_field, "")
{
    EXPECT_INT(decode(ES_STATE(shorter), sample, &(shorter){0}), ES_EINVAL);
    EXPECT_INT(decode(ES_STATE(narrow), sample, &(narrow){0}), ES_EINVAL);
    EXPECT(strstr(es_last_detail(), "narrow.balance") != NULL);
}

STORY(a_field_keeps_its_type_and_is_no_pid, "")
{
    EXPECT_INT(esi_row_check_change(ES_STATE(account), ES_STATE(other)), ES_OK);
    EXPECT_INT(esi_row_check_change(ES_STATE(narrow), ES_STATE(account)), ES_EINVAL);
    EXPECT_INT(esi_row_check_change(ES_STATE(shorter), ES_STATE(account)), ES_OK);
    EXPECT_INT(esi_row_check_change(ES_STATE(account), ES_STATE(shorter)), ES_EINVAL);
    EXPECT(strstr(es_last_detail(), "shorter.route cannot shrink from 2 to 1") != NULL);
    EXPECT_INT(esi_row_check_type(ES_STATE(account)), ES_OK);
    EXPECT_INT(esi_row_check_type(ES_STATE(owned)), ES_EINVAL);
}

/* The seed of each world decides the damage. What is accepted can be written, and read again. */
SIMULATED_STORY(a_damaged_row_is_refused_or_whole, "")
{
    account state;
    uint8_t bytes[sizeof format_1 + 1] = {0};
    memcpy(bytes, format_1, sizeof format_1);
    for (size_t size = 0; size <= sizeof bytes; size++)
        EXPECT_INT(decode(ES_STATE(account), es_bytes(bytes, size), &state),
                   size == sample.size ? ES_OK : ES_EINVAL);
    bytes[4] = 3;
    EXPECT_INT(decode(ES_STATE(account), es_bytes(bytes, sample.size), &state), ES_EINVAL);
    EXPECT(strstr(es_last_detail(), "format 3") != NULL);
    for (long round = rounds(50000); round > 0; round--) {
        const es_bin row = es_bytes(memcpy(bytes, format_1, sample.size), sample.size);
        for (long changes = 1 + round % 3; changes > 0; changes--)
            bytes[es_random() % sample.size] = (uint8_t)es_random();
        if (decode(ES_STATE(account), row, &state) != ES_OK)
            continue;
        es_term again;
        es_bin written = {0};
        es_must(esi_row_encode(ES_STATE(account), &state, 1, row, &again));
        es_drop(state.notes);
        EXPECT(es_get_bin(again, &written));
        EXPECT_INT(decode(ES_STATE(account), written, &state), ES_OK);
        es_drop(state.notes);
        es_drop(again);
    }
}
