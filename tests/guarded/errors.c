/* errors.c - a guarded build passes on the errors of libc, and checks the rarer calls to the byte. */
#include <dirent.h>
#include <engset.h>
#include <errno.h>
#include <malloc.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <wchar.h>
#include "expect.h"

/* volatile: the compiler must neither warn of these arguments nor replace the calls. */
static volatile size_t huge = SIZE_MAX / 2 + 2, two = 2;

REAL_STORY(an_allocation_that_fails_leaves_the_old_block, 1, "")
{
    char *volatile block = strdup("kept");
    void *aligned = NULL;
    errno = 0;
    EXPECT(!realloc(block, huge));
    EXPECT_INT(errno, ENOMEM);
    EXPECT(!reallocarray(block, huge, two));
    EXPECT_TEXT(block, "kept");
    free(block);
    EXPECT(!pvalloc(two * (huge - two)));
    EXPECT_INT(posix_memalign(&aligned, two, 1), EINVAL);
    EXPECT_INT(posix_memalign(&aligned, 12 * two, 1), EINVAL);
    EXPECT_INT(posix_memalign(&aligned, 64, huge), ENOMEM);
    EXPECT(!aligned);
}

REAL_STORY(a_call_that_libc_refuses_is_no_violation, 1, "")
{
    const char *volatile unknown = "%y", *volatile unclosed = "%[a";
    DIR *volatile no_folder = NULL;
    struct iovec *volatile parts = &(struct iovec){0};
    char text[4];
    EXPECT_INT(sscanf("a", unknown, text), 0);
    EXPECT_INT(sscanf("a", unclosed, text), 0);
    EXPECT_INT(closedir(no_folder), -1);
    EXPECT_INT(writev(-1, parts, UIO_MAXIOV + 1), -1);
}

/* ---- calls that need BYTES bytes ---- */

enum { BYTES = sizeof(long double) };

static void *block;

static void receives(void)
{
    EXPECT_INT(recvmsg(-1, &(struct msghdr){.msg_iov = &(struct iovec){block, BYTES}, .msg_iovlen = 1}, 0),
               -1);
}

static void sends_control(void)
{
    EXPECT_INT(sendmsg(-1, &(struct msghdr){.msg_control = block, .msg_controllen = BYTES}, 0), -1);
}

static void scans_by_position(void)
{
    double first;
    EXPECT_INT(sscanf("1 2", "%2$Lf %1$lf", &first, (long double *)block), 2);
}

static void prints_wide(void)
{
    EXPECT_INT(swprintf(block, BYTES / sizeof(wchar_t), L"%d", 123), 3);
}

static void copies_wide(void)
{
    wmemcpy(block, L"abc", BYTES / sizeof(wchar_t));
}

static bool returns_with(size_t size_bytes, void (*call)(void))
{
    es_ref monitor;
    bool has_returned = false;
    es_term reason;
    EXPECT_INT(posix_memalign(&block, 64, size_bytes), 0);
    es_spawn_monitor(&monitor, call);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, &reason))
            has_returned = es_is(reason, es_am_normal);
    free(block);
    return has_returned;
}

#define EXPECT_CHECKED(call)                    \
    do {                                        \
        EXPECT(returns_with(BYTES, call));      \
        EXPECT(!returns_with(BYTES - 1, call)); \
    } while (0)

REAL_STORY(a_block_that_lacks_one_byte_ends_the_caller, 1, "")
{
    EXPECT_CHECKED(receives);
    EXPECT_CHECKED(sends_control);
    EXPECT_CHECKED(scans_by_position);
    EXPECT_CHECKED(prints_wide);
    EXPECT_CHECKED(copies_wide);
}

int main(void)
{
    setenv("ES_REPORTS", "0", 1);
    return run_all_tests(NULL, NULL);
}
