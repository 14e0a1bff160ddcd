/* registered.c - tests and fixtures that print their names, for test_support.py. */
#include "case.h"

static int set_up(void **state)
{
    *state = "state";
    puts("ran set_up");
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    puts("ran tear_down");
    return 0;
}

TEST(one)
{
    puts("ran one");
}

FIXTURE(set_up, tear_down)

CASE(two, 1, "")
{
    printf("ran two_with_%s\n", (const char *)*state);
}

FIXTURE(NULL, NULL)

#define PRINTS(name)        \
    TEST(name)              \
    {                       \
        puts("ran " #name); \
    }
#define IN_ONE_LINE PRINTS(three) PRINTS(four)
IN_ONE_LINE

#ifdef HAS_MAIN
int main(void)
{
    return run_all_tests(set_up, tear_down);
}
#endif
