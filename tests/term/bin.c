/* bin.c - es_bin_to_int64() and es_bin_equal_nocase(), compared with libc. */
#include <engset/term.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include "base/random.h"
#include "case.h"

enum { UNCHANGED = 77 };

/* The copy has no terminator, so AddressSanitizer finds a read past its end. */
static void check_like_strtoll(const char *text)
{
    const size_t size = strlen(text);
    const char *digits = text + (*text == '-');
    errno = 0;
    const int64_t expected = strtoll(text, NULL, 10);
    const bool is_valid = errno == 0 && *digits && !digits[strspn(digits, "0123456789")];
    void *copy = memcpy(malloc(size ?: 1), text, size);
    int64_t number = UNCHANGED;
    const bool is_accepted = es_bin_to_int64(es_bytes(copy, size), &number);
    free(copy);
    if (is_accepted != is_valid || number != (is_valid ? expected : UNCHANGED))
        fail_msg("\"%s\" returns %d and %" PRId64, text, is_accepted, number);
}

TEST(a_number_is_an_optional_minus_and_digits_that_fit)
{
    static const char *const texts[] = {"",
                                        "-",
                                        "0",
                                        "-0",
                                        "007",
                                        "+1",
                                        " 1",
                                        "1 ",
                                        "1\n",
                                        "--1",
                                        "1-",
                                        "/",
                                        ":",
                                        "0x1",
                                        "9223372036854775807",
                                        "9223372036854775808",
                                        "-9223372036854775808",
                                        "-9223372036854775809",
                                        "18446744073709551617",
                                        "000000000000000000000000000001"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        check_like_strtoll(texts[i]);
    int64_t number;
    assert_false(es_bin_to_int64(es_bytes(NULL, 0), &number));
    assert_false(es_bin_to_int64(es_bytes("1", 2), &number));
}

TEST(mutated_numbers_parse_as_with_strtoll)
{
    struct esi_random random;
    esi_random_seed(&random, 1);
    for (int i = 0; i < 50000; i++) {
        char text[32];
        const int size = snprintf(text, sizeof text, "%" PRId64, (int64_t)esi_random_next(&random) >> i % 64);
        check_like_strtoll(text);
        text[size + 1] = '\0';
        const uint64_t byte = i % 3 ? '0' + esi_random_below(&random, 10) : esi_random_below(&random, 256);
        text[esi_random_below(&random, (uint64_t)size + 1)] = (char)byte;
        check_like_strtoll(text);
    }
}

TEST(only_ascii_letters_have_a_case)
{
    for (int left = 0; left < 256; left++) {
        for (int right = 1; right < 256; right++) {
            const char text[] = {'a', (char)left, 0}, word[] = {'A', (char)right, 0};
            assert_int_equal(es_bin_equal_nocase(es_bytes(text, 2), word), strcasecmp(text, word) == 0);
        }
    }
}

TEST(a_prefix_is_not_equal)
{
    assert_false(es_bin_equal_nocase(es_bytes("get", 2), "GET"));
    assert_false(es_bin_equal_nocase(es_bytes("gets", 4), "GET"));
    assert_false(es_bin_equal_nocase(es_bytes("get", 4), "GET"));
    assert_true(es_bin_equal_nocase(es_bytes(NULL, 0), ""));
}
