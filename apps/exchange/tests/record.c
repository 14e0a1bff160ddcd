/* exchange/tests/record.c - the line that records a call stays one line, whatever texts the telephones
 * send. */
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include "case.h"

#include "record.h"
#include "word.h"

TEST(a_call_is_a_line_of_six_words)
{
    char line[RECORD_LINE_MAX];
    struct record r = {.begun_ms = 1766188732000,
                       .answered_ms = 1766188735000,
                       .ended_ms = 1766188798240,
                       .who = "anna",
                       .whom = "bob",
                       .call_id = "17-4711@10.0.0.7"};
    record_end_text(LEG_HUNG_UP, 0, r.end);
    const size_t length = record_write(&r, line);
    assert_int_equal(length, strlen(line));
    assert_string_equal(line, "2025-12-19T23:58:52Z anna bob 63.2 hung-up 17-4711@10.0.0.7\n");
    r.answered_ms = 0;
    record_end_text(LEG_REJECTED, 486, r.end);
    record_write(&r, line);
    assert_non_null(strstr(line, " anna bob - busy 17-"));
    record_end_text(LEG_REJECTED, 403, r.end);
    record_write(&r, line);
    assert_non_null(strstr(line, " - refused-403 "));
    r.end[0] = '\0';
    record_write(&r, line);
    assert_non_null(strstr(line, " - crashed "));
}

/* Every byte that a telephone can send, in every place, and empty texts. */
TEST(a_line_stays_a_line_whatever_the_names_are)
{
    char line[RECORD_LINE_MAX], word[SIP_CALL_ID_MAX];
    struct record r = {.end = "hung-up"};
    for (int byte = 1; byte < 256; byte++) {
        memset(r.who, byte, sizeof r.who - 1);
        memset(r.call_id, byte, sizeof r.call_id - 1);
        const size_t length = record_write(&r, line);
        assert_true(length == strlen(line) && strchr(line, '\n') == line + length - 1);
        line[length - 1] = '\0';
        const char *at = line;
        int words = 0;
        while (word_read(&at, word, sizeof word))
            if (++words == 2)
                assert_string_equal(word, r.who);
        assert_string_equal(word, r.call_id);
        assert_int_equal(words, 6);
    }
}

TEST(a_word_that_is_malformed_is_not_read)
{
    static const char *const bad[] = {"", "  ", "%1", "%zz", "%00", "a%", "12345678"};
    char word[8];
    long long number;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        const char *at = bad[i];
        assert_false(word_read(&at, word, sizeof word));
    }
    const char *at = "% 12 -1";
    assert_true(word_read(&at, word, sizeof word) && word[0] == '\0');
    assert_true(word_read_number(&at, &number) && number == 12);
    assert_false(word_read_number(&at, &number));
}
