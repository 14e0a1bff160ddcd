/* reserve.c - the reserve of descriptors serves one rollback after another. */
#include "port/reserve.h"
#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>
#include "case.h"

enum { DESCRIPTORS_MAX = 128, ROLLBACK_COUNT = 6 };

/* Opens all free descriptors, and returns their number. */
static int open_all(int fds[static DESCRIPTORS_MAX])
{
    for (int count = 0;; count++) {
        const int fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
        if (fd < 0)
            return count;
        fds[count] = fd;
    }
}

static void close_all(const int *fds, int count)
{
    for (int i = 0; i < count; i++)
        close(fds[i]);
}

static void expect_loan_after_a_leak(void)
{
    int leaked[DESCRIPTORS_MAX], lent[DESCRIPTORS_MAX];
    const int leaked_count = open_all(leaked);
    esi_fd_reserve_lend();
    assert_true(esi_fd_reserve_is_lent());
    const int lent_count = open_all(lent);
    assert_in_range(lent_count, ROLLBACK_COUNT, DESCRIPTORS_MAX);
    close_all(lent, lent_count);

    esi_fd_reserve_recall();
    assert_false(esi_fd_reserve_is_lent());
    assert_int_equal(open_all(lent), 0);
    close_all(leaked, leaked_count);
}

TEST(a_reserve_that_was_recalled_can_be_lent_again)
{
    struct rlimit before;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){DESCRIPTORS_MAX, before.rlim_max}), 0);
    esi_fd_reserve_keep(true);
    expect_loan_after_a_leak();
    expect_loan_after_a_leak();
    esi_fd_reserve_keep(false);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
}
