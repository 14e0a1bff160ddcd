/* choice.c - the order of the versions in which a node may start. */
#include "upgrade/release/choice.h"

#include <stdio.h>
#include <string.h>
#include "case.h"

/* Returns the candidates, with a star after each earlier good version. */
static const char *choose(const char *record_lines, const char *attempt_lines, struct esi_start_facts facts)
{
    static struct esi_record record;
    static struct esi_attempts attempts;
    static const struct esi_version_names none;
    static char text[512];
    snprintf(text, sizeof text, "engset-release 1\n%s", record_lines);
    assert_int_equal(esi_record_parse(text, strlen(text), &record), ES_OK);
    snprintf(text, sizeof text, "engset-attempts 1\n%s", attempt_lines);
    esi_attempts_parse(text, strlen(text), &attempts);
    facts.record = &record;
    facts.attempts = &attempts;
    facts.skipped = facts.skipped ?: &none;
    const struct esi_start_choice choice = esi_choose_start(&facts);
    char *end = text;
    for (int i = 0; i < choice.count; i++)
        end +=
            sprintf(end, " %s%s", choice.candidates[i].name, choice.candidates[i].is_earlier_good ? "*" : "");
    return text + 1;
}

#define GOOD                          "good 2\ngood 3\ngood 4\n"
#define CHOOSE(record, attempts, ...) choose(record, attempts, (struct esi_start_facts){__VA_ARGS__})

TEST(the_known_good_version_comes_first_and_one_that_has_crashed_after_the_earlier_ones)
{
    assert_string_equal(CHOOSE(GOOD, "", .named = NULL), "4 3* 2*");
    assert_string_equal(CHOOSE(GOOD "refused 5 x\n", "", .crashed_good = "5", .named = "1"), "4 3* 2* 5 1");
}

TEST(the_named_version_precedes_the_earlier_ones_only_if_it_is_new_and_higher)
{
    assert_string_equal(CHOOSE(GOOD, "", .named = "10"), "4 10 3* 2*");
    assert_string_equal(CHOOSE(GOOD, "", .named = "1"), "4 3* 2* 1");
    assert_string_equal(CHOOSE(GOOD, "", .named = "2"), "4 3* 2*");
    assert_string_equal(CHOOSE(GOOD "refused 10 x\n", "", .named = "10"), "4 3* 2* 10");
    assert_string_equal(CHOOSE(GOOD, "", .named = "10", .has_failed_start = true), "4 3* 2*");
}

TEST(after_three_starts_that_did_not_end_the_versions_alternate)
{
    assert_string_equal(CHOOSE(GOOD, "start 4 2\n", .named = NULL), "4 3* 2*");
    assert_string_equal(CHOOSE(GOOD, "start 4 3\n", .named = NULL), "3* 2* 4");
    assert_string_equal(CHOOSE(GOOD, "start 4 4\n", .named = NULL), "4 3* 2*");
    assert_string_equal(CHOOSE(GOOD, "start 3 3\n", .named = NULL), "4 3* 2*");
    assert_string_equal(CHOOSE(GOOD, "start 4 5\nstart 3 3\nstart 2 3\n", .named = NULL), "2* 4 3*");
}

TEST(a_skip_holds_for_the_later_nodes_of_one_run)
{
    const struct esi_version_names skipped = {1, {"4"}};
    assert_string_equal(CHOOSE(GOOD, "start 4 4\n", .skipped = &skipped), "3* 2* 4");
}
