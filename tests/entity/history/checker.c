/* checker.c - proves that the check of a history finds each kind of violation, and no other. */
#include <string.h>
#include "case.h"
#include "history.h"

enum { KEY = 7 };
#define LIST(...) (const uint32_t[]){__VA_ARGS__}, sizeof((uint32_t[]){__VA_ARGS__}) / sizeof(uint32_t)

static struct history *history;

/* Operation 0 is an answered append, and 1 an append without an answer. */
static int begin(void **state)
{
    (void)state;
    free(history);
    history = calloc(1, sizeof *history);
    if (!history)
        return -1;
    history_answer(history, history_begin(history, KEY, true), LIST(0));
    history_begin(history, KEY, true);
    return 0;
}

static const char *verdict(const uint32_t *values, uint32_t length)
{
    const char *text = history_check(history, KEY, values, length).text;
    return text ? text : "valid";
}

FIXTURE(begin, NULL)

TEST(test_an_unknown_write_is_present_at_most_once)
{
    assert_string_equal(verdict(LIST(0)), "valid");
    assert_string_equal(verdict(LIST(0, 1)), "valid");
    assert_string_equal(verdict(LIST(0, 1, 1)), "a write is present twice");
}

TEST(test_an_answered_write_keeps_its_position)
{
    assert_string_equal(verdict(NULL, 0), "an answered write is lost");
    assert_string_equal(verdict(LIST(1)), "an answered write is lost");
    assert_string_equal(verdict(LIST(1, 0)), "an answered write is lost");
}

TEST(test_a_write_that_was_not_done_is_absent)
{
    history->operations[1].outcome = NOT_DONE;
    assert_string_equal(verdict(LIST(0)), "valid");
    assert_string_equal(verdict(LIST(0, 1)), "a write that was not done is present");
}

TEST(test_each_value_was_appended_to_its_key)
{
    history_begin(history, KEY + 1, true);
    history_begin(history, KEY, false);
    for (uint32_t value = 2; value <= 4; value++)
        assert_string_equal(verdict(LIST(0, value)), "a value was never appended");
}

TEST(test_a_value_that_was_read_stays)
{
    history_begin(history, KEY, true);
    history_answer(history, history_begin(history, KEY, false), LIST(0, 1));
    assert_string_equal(verdict(LIST(0, 1, 2)), "valid");
    assert_string_equal(verdict(LIST(0)), "an answer shows a state that is lost");
    assert_string_equal(verdict(LIST(0, 2, 1)), "an answer shows a state that is lost");
}

TEST(test_a_read_sees_what_was_answered_before_it_began)
{
    const uint32_t concurrent = history_begin(history, KEY, false);
    history_answer(history, 1, LIST(0, 1));
    history_answer(history, concurrent, LIST(0));
    assert_string_equal(verdict(LIST(0, 1)), "valid");
    history_answer(history, history_begin(history, KEY, false), LIST(0));
    assert_string_equal(verdict(LIST(0, 1)), "an answer is stale");
}
