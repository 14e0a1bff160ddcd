/* names.c - ES_ENUM(), the record of names, and which versions may follow one another. */
#include "entity/names.h"

#include <engset.h>
#include "ending.h"
#include "entity/row.h"
#include "expect.h"

#define HEAD "engset names 1\n"

typedef enum { LOW = -1, MIDDLE, HIGH } level;
typedef enum __attribute__((packed)) { RED = 1, BLUE } color;
typedef enum __attribute__((packed)) { WIDE = 300 } width;

typedef struct {
    color tints[2];
} part;
ES_STRUCT(part, tints);
ES_ENUM(part, tints, RED, BLUE);

typedef struct {
    level levels[2], cached;
    part inner;
    int64_t plain;
} thing;
ES_STRUCT(thing, levels, ES_TRANSIENT(cached), ES_NESTED(part, inner), plain);
#define LEVELS LOW, MIDDLE, HIGH,
ES_ENUM(thing, levels, LEVELS);
ES_ENUM(thing, plain, HIGH);

/* A later version of `thing`, which may store any number. */
typedef struct {
    uint8_t tints[2];
} later_part;
ES_STRUCT(later_part, tints);

typedef struct {
    int levels[2];
    later_part inner;
    int64_t plain;
} later;
ES_STRUCT(later, levels, ES_NESTED(later_part, inner), plain);

typedef struct {
    level a;
    color b;
    width c[2];
    int d;
    unsigned e[2];
    uint8_t f;
    char g[2];
    bool h;
    long long i;
    double j;
    es_atom k;
} forms;
ES_STRUCT(forms, a, b, c, d, e, f, g, h, i, j, k);

typedef struct {
    forms nested;
} outer;
ES_STRUCT(outer, ES_NESTED(forms, nested));

typedef struct {
    level a;
} numbered;
ES_STRUCT(numbered, a);
ES_ENUM(numbered, a, LOW, HIGH + 1);

static es_bin bytes_of(const char *text)
{
    return es_bytes(text, strlen(text));
}

SHORT_STORY(only_an_enum_needs_a_declaration)
{
    for (uint32_t i = 0; i < ES_STATE(forms)->field_count; i++)
        EXPECT_INT(ES_STATE(forms)->fields[i].is_enum, i < 3);
    EXPECT_INT(esi_names_check_type(ES_STATE(thing)), ES_OK);
    EXPECT_INT(esi_names_check_type(ES_STATE(outer)), ES_EINVAL);
    EXPECT_IN(es_last_detail(), "ES_ENUM(forms, a, ...);");
    EXPECT_INT(esi_names_check_type(ES_STATE(numbered)), ES_EINVAL);
    EXPECT_IN(es_last_detail(), "must list enumerators");
}

SHORT_STORY(a_record_has_each_stored_field_and_enumerator)
{
    EXPECT_TEXT(esi_names_of_type(ES_STATE(thing)), HEAD "+ levels\n"
                                                         "+ levels.LOW -1\n"
                                                         "+ levels.MIDDLE 0\n"
                                                         "+ levels.HIGH 1\n"
                                                         "+ inner\n"
                                                         "+ inner.tints\n"
                                                         "+ inner.tints.RED 1\n"
                                                         "+ inner.tints.BLUE 2\n"
                                                         "+ plain\n"
                                                         "+ plain.HIGH 1\n");
}

SHORT_STORY(a_record_keeps_the_names_that_a_version_lacks)
{
    char *next = NULL;
    es_must(esi_names_merge(bytes_of(HEAD "+ a\n+ a.X 1\n+ b\n- c\n- d\n"), HEAD "+ a\n+ d\n", &next));
    EXPECT_TEXT(next, HEAD "+ a\n+ d\n- a.X 1\n- b\n- c\n");
}

SHORT_STORY(a_version_that_would_misread_rows_is_rejected_with_the_remedy)
{
    static const struct {
        const char *record, *own, *dropped;
        const char *error; /* NULL: it is accepted */
    } cases[] = {
        {"", HEAD "+ a\n", NULL, NULL},
        {HEAD "+ a\n", HEAD "+ a\n+ b\n", NULL, NULL},
        {HEAD "+ a\n+ b\n", HEAD "+ a\n", NULL, NULL},
        {HEAD "+ a\n- b\n", HEAD "+ a\n+ c\n", NULL, NULL},
        {HEAD "+ a\n- b\n", HEAD "+ b\n", NULL, NULL},
        {HEAD "+ a\n", HEAD "+ b\n", NULL, ".dropped = \"a\""},
        {HEAD "+ a\n", HEAD "+ b\n+ b.a\n", NULL, "the stored field a is gone"},
        {HEAD "+ a\n", HEAD "+ b\n", "x a ", NULL},
        {HEAD "+ ab\n", HEAD "+ b\n", "a abc ", ".dropped = \"ab\""},
        {HEAD "+ a\n+ a.b\n", HEAD "+ c\n", "a", NULL},
        {HEAD "+ s\n+ b\n", HEAD "+ s\n+ s.X 0\n", NULL, NULL},
        {HEAD "+ s\n+ s.X 0\n", HEAD "+ s\n+ s.X 0\n+ s.Y 1\n+ s.ALIAS 0\n", NULL, NULL},
        {HEAD "+ s\n+ s.X 0\n", HEAD "+ s\n+ s.Y 1\n", NULL, NULL},
        {HEAD "+ s\n+ s.X 0\n+ t\n", HEAD "+ s\n+ t\n+ t.Y 0\n", NULL, NULL},
        {HEAD "+ s\n+ s.X 1\n", HEAD "+ s\n+ s.Y 1\n+ s.X 2\n", "s.X", "or write = 1"},
        {HEAD "+ s\n- s.X 1\n", HEAD "+ s\n+ s.X 2\n", NULL, "or write = 1"},
        {HEAD "+ s\n- s.X 1\n", HEAD "+ s\n+ s.Y 1\n", NULL, ".dropped = \"s.X\""},
        {HEAD "+ s\n+ s.X 1\n", HEAD "+ s\n+ s.Y 1\n", "s.X", NULL},
        {"engset names 2\n", HEAD, NULL, "needs a later Engset"},
        {"+ a\n", HEAD, NULL, "damaged"},
        {HEAD "+ a", HEAD, NULL, "damaged"},
        {HEAD "+ a \n", HEAD, NULL, "damaged"},
        {HEAD "+ \n", HEAD, NULL, "damaged"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const es_err error = esi_names_check(bytes_of(cases[i].record), cases[i].own, cases[i].dropped);
        EXPECT_IN(error == ES_OK ? "accepted" : es_last_detail(),
                  cases[i].error ? cases[i].error : "accepted");
    }
}

SHORT_STORY(long_names_differ_in_their_last_byte)
{
    char record[1100], own[1100];
    snprintf(record, sizeof record, HEAD "+ a%01000d\n", 1);
    snprintf(own, sizeof own, HEAD "+ a%01000d\n", 2);
    EXPECT_INT(esi_names_check(bytes_of(record), record, NULL), ES_OK);
    EXPECT_INT(esi_names_check(bytes_of(record), own, NULL), ES_EINVAL);
}

static es_err encode(thing state, es_bin previous)
{
    es_term row;
    return esi_row_encode(ES_STATE(thing), &state, 1, previous, &row);
}

SHORT_STORY(an_unlisted_value_is_written_only_if_the_row_has_it)
{
    const es_bin no_row = {0};
    EXPECT_INT(encode((thing){.levels = {LOW, HIGH}, .cached = (level)7, .inner.tints = {0, BLUE}}, no_row),
               ES_OK);
    EXPECT_INT(encode((thing){.levels[1] = (level)7}, no_row), ES_EINVAL);
    EXPECT_IN(es_last_detail(), "thing.levels is 7, which its ES_ENUM() does not list");

    es_term row;
    es_bin previous = {0};
    es_must(esi_row_encode(ES_STATE(later), &(later){{0, 7}, {{0, 8}}, -9}, 1, no_row, &row));
    EXPECT(es_get_bin(row, &previous));
    EXPECT_INT(encode((thing){.levels = {HIGH, (level)7}, .inner.tints[1] = (color)8, .plain = -9}, previous),
               ES_OK);
    EXPECT_INT(encode((thing){.levels[1] = (level)8}, previous), ES_EINVAL);
    EXPECT_INT(encode((thing){.inner.tints[1] = (color)7}, previous), ES_EINVAL);
    EXPECT_INT(encode((thing){.plain = 9}, previous), ES_EINVAL);
}
