/* tests/support/expect.h - forms of EXPECT() whose failure shows what came and what was expected. */
#ifndef TESTS_SUPPORT_EXPECT_H
#define TESTS_SUPPORT_EXPECT_H

#include "story.h"

#define EXPECT_INT(got, expected)  expect_int((got), (expected), #got, __FILE__, __LINE__)
#define EXPECT_TEXT(got, expected) expect_text((got), (expected), #got, __FILE__, __LINE__)
/* Each is a term or a literal. */
#define EXPECT_EQUAL(got, expected) \
    expect_term(es_lend(ES_T(got)), es_lend(ES_T(expected)), #got, __FILE__, __LINE__)

static inline bool expect_fail(const char *got, const char *expected, const char *what, const char *file,
                               int line)
{
    char text[400];
    snprintf(text, sizeof text, "%.80s is %.150s, expected %.150s", what, got, expected);
    return story_expect(false, text, file, line);
}

static inline bool expect_text(const char *got, const char *expected, const char *what, const char *file,
                               int line)
{
    return (got && strcmp(got, expected) == 0) || expect_fail(got ? got : "NULL", expected, what, file, line);
}

static inline bool expect_int(long long got, long long expected, const char *what, const char *file, int line)
{
    char texts[2][24];
    snprintf(texts[0], sizeof *texts, "%lld", got);
    snprintf(texts[1], sizeof *texts, "%lld", expected);
    return expect_text(texts[0], texts[1], what, file, line);
}

static inline bool expect_term(es_term got, es_term expected, const char *what, const char *file, int line)
{
    char texts[2][150];
    es_print(texts[0], sizeof *texts, got);
    es_print(texts[1], sizeof *texts, expected);
    return es_equal(got, expected) || expect_fail(texts[0], texts[1], what, file, line);
}

#endif
