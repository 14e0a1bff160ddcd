/* tests/support/case.h - declares tests. They register themselves and run in the order of the source, so a
 * file needs no main(). ES_TEST_ONLY=PATTERN runs those whose names match, and fails if none does.
 *
 *     TEST(an_empty_queue_has_no_first_item)
 *     {
 *         ... asserts with cmocka; `state` is cmocka's ...
 *     }
 *
 * CASE(name, rounds, "LNK-01 LNK-02") is a test that proves these semantic cases. When the environment names
 * a folder in ES_CASES_DIR, it appends rows "case<TAB>test<TAB>rounds<TAB>result" to a file of its own there:
 * "failed" before the body runs, "passed" after it came back. */
#ifndef TESTS_SUPPORT_CASE_H
#define TESTS_SUPPORT_CASE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>

/* Runs the tests, for a program that has its own main(). `setup` runs before the first and `teardown` after
 * the last; each may be NULL. Returns 0 if all have passed. */
int run_all_tests(CMFixtureFunction setup, CMFixtureFunction teardown);

/* The exit status of a program whose tests have all passed, except for a measurement. scripts/test.sh then
 * repeats the program once, alone. */
enum { CASE_MISSED_STATUS = 75 };

/* Prints a measurement that has missed its bound: see EXPECT_MEASURED() of bounds.h. Any thread. */
void case_miss(const char *text);

#define TEST(function)                                        \
    static void function(void **state);                       \
    CASE_REGISTER(.name = #function, .test_func = (function)) \
    static void function(__attribute__((unused)) void **state)

/* The two run around each test below this line, up to the next FIXTURE(). Each may be NULL. */
#define FIXTURE(setup, teardown) CASE_REGISTER(.setup_func = (setup), .teardown_func = (teardown))

struct case_entry {
    int position;
    struct CMUnitTest test; /* without a name: a fixture */
    struct case_entry *next;
};

void case_register(struct case_entry *entry);

/* The second step expands __COUNTER__. */
#define CASE_REGISTER(...)            CASE_REGISTER_AT(__COUNTER__, __VA_ARGS__)
#define CASE_REGISTER_AT(number, ...) CASE_CONSTRUCTOR(number, __VA_ARGS__)
#define CASE_CONSTRUCTOR(number, ...)                                                   \
    __attribute__((constructor)) static void case_register_##number(void)               \
    {                                                                                   \
        static struct case_entry entry = {.position = (number), .test = {__VA_ARGS__}}; \
        case_register(&entry);                                                          \
    }

/* A main() may give cmocka one list of all its tests instead. The program fails if the list lacks a
 * registered test, and does not compile if it lacks a plain function. */
int case_run_list(const char *group, const struct CMUnitTest *list, size_t count, CMFixtureFunction setup,
                  CMFixtureFunction teardown);
#define _cmocka_run_group_tests(...) case_run_list(__VA_ARGS__)
#pragma GCC diagnostic error "-Wunused-function"

static inline void case_row(const char *ids, const char *test, long times, const char *result)
{
    const char *folder = getenv("ES_CASES_DIR");
    if (!folder)
        return;
    char path[512];
    snprintf(path, sizeof path, "%s/%ld.tsv", folder, (long)getpid());
    FILE *file = fopen(path, "a");
    assert_non_null(file);
    char copy[512];
    snprintf(copy, sizeof copy, "%s", ids);
    for (char *rest = copy, *id; (id = strtok_r(rest, " ", &rest));)
        fprintf(file, "%s\t%s\t%ld\t%s\n", id, test, times, result);
    fclose(file);
}

/* Leaves a test that cannot run here, and prints the reason. */
#define skip_since(why)                      \
    do {                                     \
        print_message("skipped: %s\n", why); \
        skip();                              \
    } while (0)

#define CASE(name, times, ids)                 \
    static void name##_body(void **state);     \
    TEST(name)                                 \
    {                                          \
        case_row(ids, #name, times, "failed"); \
        name##_body(state);                    \
        case_row(ids, #name, times, "passed"); \
    }                                          \
    static void name##_body(__attribute__((unused)) void **state)

#endif
