/* thread_limit.c - the default limit of dedicated threads leaves room under those of the OS. */
#include <sys/resource.h>
#include "case.h"
#include "platform/sanitize.h"
#include "platform/thread.h"
#include "proc/affinity/thread_limit.h"

#define GIB (INT64_C(1) << 30)

static struct esi_thread_limit limit_under(int resource, rlim_t value)
{
    struct rlimit before;
    assert_int_equal(getrlimit(resource, &before), 0);
    if (before.rlim_max < value)
        skip_since("the hard limit is lower");
    assert_int_equal(setrlimit(resource, &(struct rlimit){value, before.rlim_max}), 0);
    esi_thread_limit_start();
    assert_int_equal(setrlimit(resource, &before), 0);
    return esi_thread_limit_find(-1);
}

TEST(test_stacks_and_arenas_take_an_eighth_of_the_address_space)
{
    enum { ARENA_BYTES = 64 << 20 };
    if (ESI_ASAN || ESI_TSAN)
        skip_since("the sanitizers need more address space");
    const int64_t thread_bytes = (int64_t)esi_thread_distinct_bytes();
    struct esi_thread_limit limit = limit_under(RLIMIT_AS, 4 * GIB);
    assert_string_equal(limit.source, "ulimit -v");
    assert_int_equal(limit.count, GIB / 2 / (thread_bytes + ARENA_BYTES));
    limit = limit_under(RLIMIT_DATA, 4 * GIB);
    assert_string_equal(limit.source, "ulimit -d");
    assert_int_equal(limit.count, GIB / 2 / thread_bytes);
}

TEST(test_the_limit_is_never_zero)
{
    assert_int_equal(limit_under(RLIMIT_NPROC, 1).count, 1);
}
