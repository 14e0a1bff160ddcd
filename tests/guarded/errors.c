/* errors.c - a guarded build passes on the errors of libc, checks calls to the byte, and releases the shadow of
 * stacks. */
#include <dirent.h>
#include <engset.h>
#include <errno.h>
#include <malloc.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>
#include <wchar.h>
#include "base/shadow_address.h"
#include "bounds.h"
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

/* ---- ranges of each length ---- */

static volatile size_t offset, length;

static void fills(void)
{
    memset((char *)block + offset, 'a', length);
}

static void compares(void)
{
    char other[2048];
    memset(other, 'a', sizeof other);
    memset(block, 'a', malloc_usable_size(block));
    EXPECT_INT(strncmp((char *)block + offset, other, length), 0);
}

/* The lengths are near those at which a check reads the shadow in larger steps. */
REAL_STORY(a_range_is_checked_to_the_byte_at_each_offset, 1, "")
{
    static const size_t lengths[] = {1,  7,  8,  16,  17,  49,  55,  56,  57,
                                     64, 65, 72, 130, 511, 513, 520, 590, 1100};
    for (size_t i = 0; i < sizeof lengths / sizeof *lengths; i++) {
        length = lengths[i];
        for (offset = 0; offset < ESI_GRANULE; offset++) {
            EXPECT(returns_with(offset + length, fills));
            EXPECT(!returns_with(offset + length - 1, fills));
            EXPECT(returns_with(offset + length, compares));
            EXPECT(!returns_with(offset + length - 1, compares));
        }
    }
}

/* The bytes after the terminator are equal too. */
static void compares_with_itself(void)
{
    const char *volatile same = block;
    memset(block, 'a', length);
    ((char *)block)[length] = '\0';
    EXPECT_INT(strcmp(block, same), 0);
}

REAL_STORY(a_comparison_is_checked_only_up_to_the_terminator, 1, "")
{
    for (length = 0; length <= (size_t)3 * ESI_GRANULE; length++)
        EXPECT(returns_with(length + 1, compares_with_itself));
}

static void fills_two_variables(void)
{
    char first[8], second[8];
    const uintptr_t a = (uintptr_t)first, b = (uintptr_t)second;
    length = (a < b ? b - a : a - b) + sizeof first;
    memset(a < b ? first : second, 0, length);
}

REAL_STORY(a_red_zone_between_the_ends_of_a_range_is_found, 1, "")
{
    EXPECT(!returns_with(1, fills_two_variables));
}

REAL_STORY(a_comparison_does_not_read_the_page_after_a_string, 1, "")
{
    const size_t page = (size_t)getpagesize();
    char *pages = mmap(NULL, 2 * page, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    char other[32] = "";
    EXPECT_INT(mprotect(pages + page, page, PROT_NONE), 0);
    for (size_t size = 1; size < sizeof other; size++) {
        const char *last = memcpy(pages + page - size, other, size);
        EXPECT_INT(strcmp(last, other), 0);
        EXPECT_INT(strcmp(other, last), 0);
        other[size - 1] = 'a';
    }
    EXPECT_INT(munmap(pages, 2 * page), 0);
}

/* ---- the shadow of stacks ---- */

/* A larger page has the shadow of several stacks, and stays. */
static bool shadow_is_released(uintptr_t address)
{
    enum { PAGE_BYTES = 4096 };
    unsigned char is_resident = 0;
    if (getpagesize() == PAGE_BYTES)
        EXPECT_INT(
            mincore((void *)((uintptr_t)esi_shadow_of(address) / PAGE_BYTES * PAGE_BYTES), 1, &is_resident),
            0);
    return !(is_resident & 1);
}

static _Atomic(uintptr_t) array_address;

static void hibernates_and_fills(void)
{
    char array[BYTES];
    array_address = (uintptr_t)array;
    es_hibernate();
    memset(array, 0, length);
}

REAL_STORY(hibernation_releases_the_shadow_and_restores_the_red_zones, 1, "")
{
    for (length = BYTES; length <= BYTES + 1; length++) {
        es_ref monitor;
        array_address = 0;
        const es_pid pid = es_spawn_monitor(&monitor, hibernates_and_fills);
        REPEAT_UNTIL(array_address && shadow_is_released(array_address), es_sleep(1));
        es_term reason;
        es_send(pid, go);
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, &reason))
                EXPECT_INT(es_is(reason, es_am_normal), length == BYTES);
    }
}

static void shows_array(es_term test)
{
    char array[BYTES];
    es_send(test, ES_TUPLE(message, (uint64_t)(uintptr_t)array));
    EXPECT(got(go));
}

static int count_released(const uint64_t *addresses, int count)
{
    int released = 0;
    for (int i = 0; i < count; i++)
        released += shadow_is_released(addresses[i]);
    return released;
}

/* Only a few stacks of this size stay warm. */
REAL_STORY(the_shadow_of_a_stack_goes_with_its_pages, 1, "")
{
    enum { COUNT = 64 };
    es_pid pids[COUNT];
    uint64_t addresses[COUNT];
    for (int i = 0; i < COUNT; i++) {
        pids[i] = es_spawn_opt(ES_WITH(.stack_size_bytes = 2 << 20), shows_array, es_self());
        EXPECT(got(ES_TUPLE(message, &addresses[i])));
    }
    for (int i = 0; i < COUNT; i++) {
        es_send(pids[i], go);
        wait_for_end(pids[i]);
    }
    REPEAT_UNTIL(count_released(addresses, COUNT) >= COUNT / 4, es_sleep(1));
}

int main(void)
{
    setenv("ES_REPORTS", "0", 1);
    return run_all_tests(NULL, NULL);
}
