/* tests/fuzz/parse_fuzz.c - the parser gives an answer for any text; it reads back what it printed;
 * without memory it returns ES_ENOMEM and keeps no block.
 *
 * With clang: -fsanitize=fuzzer,address,undefined, linked with the modules base, platform and term. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include "base/assert.h"
#include "base/fail.h"
#include "base/text.h"
#include "term/copy.h"
#include "term/parse.h"

/* <<1:16777216>> has 15 bytes, and some megabytes when it is printed. Other texts find more in that time. */
enum { PRINTED_MAX = 65536 };

typedef es_err parser(const char *text, size_t length, struct esi_parse_result *out);

/* Prints `term`, parses that text and compares. The term holds no pids or references. */
static void check_round_trip(es_term term)
{
    struct esi_parse_result again;
    int64_t length = es_print(NULL, 0, term);
    if (length > PRINTED_MAX)
        return;
    char *text = malloc((size_t)length + 1);
    esi_assert(text != NULL);
    esi_assert(es_print(text, (size_t)length + 1, term) == length);
    esi_assert(esi_parse(text, (size_t)length, &again) == ES_OK);
    esi_assert(es_equal(again.term, term));
    esi_parse_free(&again);
    free(text);
}

/* Parses the same text while one allocation fails. The text selects which one. AddressSanitizer reports
 * blocks that are lost. */
static void check_without_memory(parser *parse, const uint8_t *data, size_t size)
{
    struct esi_parse_result result;
    unsigned sum = 0;
    for (size_t i = 0; i < size; i++)
        sum += data[i];
    esi_fail_after(1 + sum % 24);
    es_err error = parse((const char *)data, size, &result);
    if (esi_fail_stop())
        esi_assert(error == ES_ENOMEM);
    esi_parse_free(&result);
}

static void check_parser(parser *parse, const uint8_t *data, size_t size)
{
    struct esi_parse_result result;
    char explained[1024];
    struct esi_text text;
    if (parse((const char *)data, size, &result) == ES_OK) {
        if (parse == esi_parse || !es_is_none(result.term))
            check_round_trip(result.term);
    } else {
        esi_assert(result.offset <= size);
        esi_text_init(&text, explained, sizeof explained);
        esi_parse_explain(&text, &result, (const char *)data, size);
    }
    esi_parse_free(&result);
    check_without_memory(parse, data, size);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 65536)
        return 0;
    check_parser(esi_parse, data, size);
    check_parser(esi_parse_settings, data, size);
    check_parser(esi_parse_config, data, size);
    return 0;
}
