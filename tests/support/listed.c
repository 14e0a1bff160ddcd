/* listed.c - a program whose main() forgets a test, for test_support.py. */
#include "case.h"

CASE(listed, 1, "")
{
}

#ifdef FORGETS_CASE
CASE(forgotten, 1, "")
{
}
#endif

#ifdef FORGETS_FUNCTION
static void forgotten(void **state)
{
    (void)state;
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(listed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
