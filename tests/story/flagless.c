/* flagless.c - this program is compiled without the flags of engset.pc, so no node starts in it. */
#include <engset.h>
#include "story.h"
#include "base/log.h"

static int error_count;
static bool has_run;

static void count_errors(int level, const char *line, size_t length)
{
    (void)length;
    if (level == ESI_LOG_ERROR && strstr(line, "test_story_flagless") &&
        strstr(line, "pkg-config --cflags engset"))
        error_count++;
}

static void first(void *unused)
{
    (void)unused;
    has_run = true;
}

CASE(code_without_the_flags_does_not_start_and_is_told_the_remedy, 1, "")
{
    esi_log_set_sink(count_errors);
    for (int attempt = 1; attempt <= 2; attempt++) {
        assert_int_not_equal(es_run(first, NULL, NULL), 0);
        assert_int_equal(error_count, attempt);
    }
    assert_false(has_run);
    assert_int_equal(es_node_start(NULL), ES_EINVAL);
    assert_non_null(strstr(es_last_detail(), "$(pkg-config --cflags engset)"));
    esi_log_set_sink(NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(code_without_the_flags_does_not_start_and_is_told_the_remedy)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
