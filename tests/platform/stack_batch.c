/* tests/platform/stack_batch.c - many stacks come in batches, and go back after a delay. */
#include <stdint.h>
#include <stdlib.h>

#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <sched.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "platform/advise.h"
#include "platform/clock.h"
#include "platform/stack_announce.h"
#include "platform/stack_guard.h"
#include "platform/stack_slab.h"
#include "platform/stack_surplus.h"
#include "platform/valgrind.h"
#include "case.h"
#include "needs.h"

/* A burst is more than a cache and the pool hold. */
enum {
    BYTES = 64 << 10,
    FEW = ESI_SLAB_MANY_SLOTS,
    SLAB = ESI_SLAB_SLOTS_MAX,
    KEPT_MAX = 1024 + 64,
    BURST = 2000
};

static struct esi_stack_cache cache;
static struct esi_stack *stacks[2 * FEW + 4 * SLAB];
static size_t open_count;
static enum esi_guard_kind kind;

static struct esi_stack_stats stats(void)
{
    struct esi_stack_stats now;
    esi_stack_stats(&now);
    return now;
}

/* Returns the last one. */
static struct esi_stack *open_stacks(size_t count, size_t bytes)
{
    for (; count > 0; count--) {
        assert_int_equal(esi_stack_open(&cache, bytes, &stacks[open_count]), ES_OK);
        open_count++;
    }
    return stacks[open_count - 1];
}

static void close_stacks(void)
{
    while (open_count > 0)
        if (stacks[--open_count])
            esi_stack_close(&cache, &stacks[open_count]);
}

static int set_up(void **state)
{
    (void)state;
    kind = esi_stack_guard_kind();
    esi_stack_cache_init(&cache);
    esi_surplus_start();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    close_stacks();
    esi_stack_cache_fini(&cache);
    esi_stack_pool_trim();
    esi_stack_guard_use(kind, 0);
    return stats().open_count + stats().cached_count == 0 ? 0 : -1;
}

static void need_no_limits(void)
{
    struct rlimit space, data;
    assert_int_equal(getrlimit(RLIMIT_AS, &space), 0);
    assert_int_equal(getrlimit(RLIMIT_DATA, &data), 0);
    if (space.rlim_cur != RLIM_INFINITY || data.rlim_cur != RLIM_INFINITY)
        skip_since("the address space or the data have a limit");
}

static size_t resident_pages(char *low)
{
    unsigned char pages[BYTES / 4096] = {0};
    size_t count = 0;
    if (mincore(low, BYTES, pages) != 0)
        assert_int_equal(errno, ENOMEM); /* the slab is unmapped */
    for (size_t i = 0; i < sizeof pages; i++)
        count += pages[i] & 1;
    return count;
}

static bool is_guard(const char *address)
{
    if (esi_valgrind_is_running()) /* it would report the probe */
        return true;
    return syscall(SYS_faccessat, -1, address, F_OK) != 0 && errno == EFAULT;
}

/* Opens a stack that has not been used, and checks its guards and its pages. */
static void open_and_check(size_t expected_pages)
{
    struct esi_stack *stack = open_stacks(1, BYTES);
    assert_int_equal(resident_pages(stack->low), expected_pages);
    stack->high[-1] = 1;
    assert_int_equal(resident_pages(stack->low), 1);
    stack->low[0] = 1;
    assert_true(is_guard(stack->guard_low));
    assert_true(is_guard(stack->low - 1));
    assert_true(is_guard(stack->low + BYTES));
    assert_true(is_guard(stack->low + BYTES + ESI_STACK_GUARD - 1));
    assert_int_equal(stats().open_count, open_count);
}

static void check_that_stacks_come_singly(void)
{
    for (int i = 0; i < 2 * SLAB; i++) {
        open_and_check(0);
        assert_int_equal(stats().cached_count, 0);
    }
}

/* ---- batches ---- */

FIXTURE(set_up, tear_down)

TEST(test_few_stacks_get_no_memory_in_advance)
{
    check_that_stacks_come_singly();
}

TEST(test_many_stacks_come_by_slabs_with_their_guards_and_one_page)
{
    need_no_limits();
    const struct iovec range = {open_stacks(FEW, BYTES)->low, BYTES};
    if (kind != ESI_GUARD_MADVISE || !esi_advise_ranges(&range, 1, MADV_DONTNEED))
        skip_since("process_madvise() or MADV_GUARD_INSTALL is not available");
    for (int i = 0; i < 2 * SLAB + 1; i++) {
        open_and_check(1);
        assert_int_equal(stats().cached_count, SLAB - 1 - i % SLAB);
    }
}

TEST(test_slabs_that_were_mapped_in_advance_are_unmapped)
{
    need_no_limits();
    if (!esi_guard_may_batch() || ESI_ASAN)
        skip_since("there are no batches, or the checker takes long for so many stacks");
    const uint64_t slab_bytes = SLAB * (BYTES + ESI_STACK_GUARD) + ESI_STACK_GUARD;
    open_stacks(2 * FEW, BYTES);
    for (const uint64_t before = stats().mapped_bytes; stats().mapped_bytes == before;)
        open_stacks(1, BYTES);
    close_stacks();
    esi_stack_cache_flush(&cache);
    esi_stack_pool_trim();
    assert_int_equal(stats().mapped_bytes, 2 * slab_bytes); /* the tests before this one use no other size */
}

TEST(test_guards_that_cost_mappings_are_not_made_in_advance)
{
    need_no_limits();
    esi_stack_guard_use(ESI_GUARD_MPROTECT, 0);
    open_stacks(FEW, BYTES);
    check_that_stacks_come_singly();
}

TEST(test_a_batch_ends_at_the_last_guard_that_can_be_made)
{
    need_no_limits();
    size_t used, limit;
    struct esi_stack_slab *slab;
    uint64_t slots;
    open_stacks(FEW, BYTES);
    esi_stack_guard_counts(&used, &limit);
    esi_stack_guard_use(ESI_GUARD_MPROTECT, used + 4);
    assert_int_equal(esi_slab_take(esi_stack_class_for(BYTES), &cache, SLAB, &slab, &slots), ES_OK);
    assert_int_equal(slots, 7);
    assert_int_equal(esi_slab_take(esi_stack_class_for(BYTES), &cache, SLAB, &slab, &slots), ES_ELIMIT);
    for (unsigned slot = 0; slot < 3; slot++)
        esi_slab_give(slab, slot);
}

/* ---- the surplus ---- */

static size_t count_resident(char *const lows[BURST])
{
    size_t count = 0;
    for (int i = 0; i < BURST; i++)
        count += resident_pages(lows[i]);
    return count;
}

TEST(test_closed_stacks_lose_their_pages_after_the_delay_and_survivors_do_not)
{
    need_no_limits();
    enum { ONE_IN = 100 };
    char *lows[BURST];
    for (int i = 0; i < BURST; i++) {
        lows[i] = open_stacks(1, BYTES)->low;
        *lows[i] = 1;
    }
    const uint64_t before_ns = esi_clock_now_ns();
    for (int i = 0; i < BURST; i++)
        if (i % ONE_IN)
            esi_stack_close(&cache, &stacks[i]);
    const uint64_t due_ns = esi_clock_now_ns() + ESI_SURPLUS_DELAY_NS;
    assert_int_equal(stats().open_count, BURST / ONE_IN);

    esi_surplus_release_due(before_ns + ESI_SURPLUS_DELAY_NS - 1, UINT64_MAX);
    assert_int_equal(count_resident(lows), BURST);
    esi_surplus_release_due(due_ns, 0);
    assert_in_range(count_resident(lows), BURST - SLAB, BURST - 1);
    esi_surplus_release_due(due_ns, UINT64_MAX);
    assert_in_range(count_resident(lows), 0, KEPT_MAX + BURST / ONE_IN);
    for (int i = 0; i < BURST; i += ONE_IN)
        assert_int_equal(*lows[i], 1);
}

TEST(test_the_next_burst_takes_the_stacks_that_wait)
{
    need_no_limits();
    for (int i = 0; i < BURST; i++)
        *open_stacks(1, BYTES)->low = 1;
    close_stacks();
    for (int i = 0; i < BURST; i++)
        assert_int_equal(resident_pages(open_stacks(1, BYTES)->low), 1);
    assert_int_equal(stats().cached_count, 0);
}

TEST(test_large_stacks_do_not_wait)
{
    need_no_limits();
    open_stacks(300, ESI_SURPLUS_STACK_MAX + 1);
    close_stacks();
    assert_in_range(stats().cached_count, 0, 150);
}

TEST(test_no_stack_waits_under_a_limit_of_memory)
{
    need_no_limits();
    const int resources[] = {RLIMIT_AS, RLIMIT_DATA};
    for (int i = 0; i < 2; i++) {
        struct rlimit limit = {(rlim_t)1 << 60, RLIM_INFINITY};
        assert_int_equal(setrlimit(resources[i], &limit), 0);
        assert_int_equal(getrlimit(resources[i], &limit), 0);
        if (limit.rlim_cur == RLIM_INFINITY)
            skip_since("the emulator ignores the limit");
        esi_surplus_start();
        limit.rlim_cur = RLIM_INFINITY;
        assert_int_equal(setrlimit(resources[i], &limit), 0);
        open_stacks(BURST, BYTES);
        close_stacks();
        assert_in_range(stats().cached_count, 0, KEPT_MAX);
    }
}

TEST(test_stacks_that_wait_give_their_mappings_to_another_size)
{
    need_no_limits();
    size_t used, limit;
    esi_stack_guard_use(ESI_GUARD_MPROTECT, 0);
    open_stacks(BURST, BYTES);
    close_stacks();
    esi_stack_guard_counts(&used, &limit);
    esi_stack_guard_use(ESI_GUARD_MPROTECT, used);
    open_stacks(300, 2 * BYTES);
}

/* Closes stacks[index] without a cache or pool, and returns it as a chain. */
static struct esi_stack *close_alone(size_t index)
{
    struct esi_stack *stack = stacks[index];
    stacks[index] = NULL;
    esi_stack_announce_closed(stack);
    return stack;
}

TEST(test_later_stacks_of_a_slab_do_not_put_off_its_release)
{
    need_no_limits();
    open_stacks(2, BYTES);
    esi_surplus_give(close_alone(0));
    const uint64_t first_ns = esi_clock_now_ns();
    while (esi_clock_now_ns() == first_ns)
        continue;
    esi_surplus_give(close_alone(1));
    esi_surplus_release_due(first_ns + ESI_SURPLUS_DELAY_NS, UINT64_MAX);
    assert_int_equal(esi_surplus_count(), 0);
}

TEST(test_slots_of_two_slabs_are_no_neighbours)
{
    for (int i = 0; i < 2 * SLAB; i++)
        *open_stacks(1, BYTES)->low = 1;
    const size_t lower = (uintptr_t)stacks[0]->low < (uintptr_t)stacks[SLAB]->low ? 0 : SLAB;
    struct esi_stack *chain = close_alone(lower);
    chain->next = close_alone(SLAB - lower + 1);
    assert_int_equal(chain->next->slot, chain->slot + 1);
    esi_surplus_release(chain);
    assert_int_equal(*stacks[lower + 1]->low, 1);
}

/* Another thread has given at least as many as it has taken, so a stack always waits. */
static void *gives_and_takes(void *argument)
{
    struct esi_stack *stack = argument;
    const unsigned size_class = stack->size_class;
    uint32_t got;
    for (int round = 0; stack && round < (ESI_TSAN ? 10000 : 300000); round++) {
        esi_surplus_give(stack);
        stack = esi_surplus_take(size_class, 1, &got);
    }
    return stack;
}

TEST(test_threads_that_give_and_take_lose_no_stack)
{
    need_no_limits();
    enum { THREADS = 4 };
    pthread_t threads[THREADS];
    void *last[THREADS];
    open_stacks(THREADS, BYTES);
    for (size_t i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, gives_and_takes, close_alone(i)), 0);
    for (size_t i = 0; i < THREADS; i++)
        pthread_join(threads[i], &last[i]);
    assert_int_equal(esi_surplus_count(), 0);
    for (size_t i = 0; i < THREADS; i++) {
        assert_non_null(last[i]);
        esi_surplus_release(last[i]);
    }
}

static atomic_int running_count;

static void *makes_bursts(void *argument)
{
    struct esi_stack **mine = argument;
    struct esi_stack_cache own;
    esi_stack_cache_init(&own);
    for (int round = 0; round < 5; round++) {
        for (int i = 0; i < BURST; i++) {
            if (esi_stack_open(&own, BYTES, &mine[i]) != ES_OK)
                abort();
            *(void **)(void *)mine[i]->low = &mine[i];
        }
        for (int i = 0; i < BURST; i++) {
            if (*(void **)(void *)mine[i]->low != &mine[i])
                abort();
            esi_stack_close(&own, &mine[i]);
        }
    }
    esi_stack_cache_fini(&own);
    running_count--;
    return NULL;
}

TEST(test_a_release_beside_bursts_frees_no_open_stack)
{
    need_no_limits();
    static struct esi_stack *theirs[2][BURST];
    pthread_t threads[2];
    open_stacks(FEW, BYTES);
    running_count = 2;
    for (int i = 0; i < 2; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, makes_bursts, theirs[i]), 0);
    while (running_count > 0) {
        esi_surplus_release_due(UINT64_MAX, 0);
        sched_yield();
    }
    for (int i = 0; i < 2; i++)
        pthread_join(threads[i], NULL);
    assert_int_equal(stats().open_count, FEW);
}

/* This test is the last, because the filter stays. */
TEST(test_stacks_have_guards_under_a_filter_that_kills_for_process_madvise)
{
    need_no_limits();
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_process_madvise, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_KILL_PROCESS),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    const struct sock_fprog filter = {sizeof code / sizeof *code, code};
    open_stacks(FEW + SLAB, BYTES);
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 ||
        prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) != 0)
        skip_since("no seccomp filter can be installed");
    for (int i = 0; i < SLAB; i++) /* the batch that finds the filter */
        open_and_check(0);
    check_that_stacks_come_singly();
}
