/* only.c - ES_TEST_ONLY=PATTERN runs only the tests whose names match, with * and ?. Each test program links this. */
#include "case.h"

__attribute__((constructor)) static void only_set_filter(void)
{
    cmocka_set_test_filter(getenv("ES_TEST_ONLY"));
}
