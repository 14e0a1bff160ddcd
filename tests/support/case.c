/* case.c - collects the tests of a program, and has cmocka run those that ES_TEST_ONLY selects. Each test
 * program links this. It calls no free(): boundary/addresses.c needs a program without such a call. */
#include <alloca.h>
#include <fnmatch.h>
#include <stdbool.h>
#include "case.h"

static struct case_entry *entries; /* in the order of the source */
static size_t entry_count;
static _Atomic(bool) has_missed;

void case_miss(const char *text)
{
    has_missed = true;
    printf("\nmissed measurement: %s\n", text);
}

/* The order of constructors is not defined, so this sorts. */
void case_register(struct case_entry *entry)
{
    struct case_entry **link = &entries;
    while (*link && (*link)->position < entry->position)
        link = &(*link)->next;
    entry->next = *link;
    *link = entry;
    entry_count++;
}

static bool list_has(const struct CMUnitTest *list, size_t count, CMUnitTestFunction function)
{
    for (size_t i = 0; i < count; i++)
        if (list[i].test_func == function)
            return true;
    return false;
}

int case_run_list(const char *group, const struct CMUnitTest *list, size_t count, CMFixtureFunction setup,
                  CMFixtureFunction teardown)
{
    for (const struct case_entry *entry = entries; entry; entry = entry->next) {
        if (entry->test.name && !list_has(list, count, entry->test.test_func)) {
            print_error("main() does not list the test %s\n", entry->test.name);
            return 1;
        }
    }
    const char *pattern = getenv("ES_TEST_ONLY");
    if (!pattern || !*pattern)
        pattern = "*";
    struct CMUnitTest *selected = alloca((count + 1) * sizeof *selected);
    size_t selected_count = 0;
    for (size_t i = 0; i < count; i++)
        if (fnmatch(pattern, list[i].name, 0) == 0)
            selected[selected_count++] = list[i];

    int failures = 1;
    if (selected_count > 0) {
        failures = (_cmocka_run_group_tests)(group, selected, selected_count, setup, teardown);
    } else {
        print_error("ES_TEST_ONLY=%s matches none of the %zu tests of this program\n", pattern, count);
        for (size_t i = 0; i < count; i++)
            print_error("  %s\n", list[i].name);
    }
    return failures == 0 && has_missed ? CASE_MISSED_STATUS : failures;
}

int run_all_tests(CMFixtureFunction setup, CMFixtureFunction teardown)
{
    struct CMUnitTest *list = alloca((entry_count + 1) * sizeof *list);
    struct CMUnitTest fixture = {0};
    size_t count = 0;
    for (const struct case_entry *entry = entries; entry; entry = entry->next) {
        if (!entry->test.name) {
            fixture = entry->test;
            continue;
        }
        list[count] = entry->test;
        list[count].setup_func = fixture.setup_func;
        list[count].teardown_func = fixture.teardown_func;
        count++;
    }
    return case_run_list("tests", list, count, setup, teardown);
}

/* For a program without its own. A hidden one would also hide the main() of tests in a shared library. */
__attribute__((weak, visibility("default"))) int main(void)
{
    return run_all_tests(NULL, NULL);
}
