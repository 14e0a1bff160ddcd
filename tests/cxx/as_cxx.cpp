/* as_cxx.cpp - compiles the test that the macro TEST_FILE names, which is written in C, as C++23. */
#include <stdatomic.h>
#include <engset.h>

/* These tests pass what they lend to a function immediately, which is safe in C++ too. */
#undef es_lend
#define es_lend(x) ESI_LEND(x)

/* quiet.h needs private headers that are not C++. quiet.c has its function. */
#define TESTS_SUPPORT_QUIET_H
#define be_quiet be_quiet_in_c

extern "C" {
void be_quiet_in_c(void);
#include TEST_FILE
}
