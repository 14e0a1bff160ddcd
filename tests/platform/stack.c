/* tests/platform/stack.c - any number of stacks, and the memory that they use and give back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/fail.h"
#include "platform/stack.h"
#include "platform/stack_announce.h"
#include "platform/stack_slab.h"
#include "platform/valgrind.h"
#include "case.h"
#include "needs.h"

#define CHECKED (ESI_ASAN || ESI_TSAN)

static struct esi_stack_cache cache;

static int open_cache(void **state)
{
    (void)state;
    esi_stack_cache_init(&cache);
    return 0;
}

static int close_cache(void **state)
{
    (void)state;
    esi_stack_cache_fini(&cache);
    esi_stack_pool_trim();
    struct esi_stack_stats stats;
    esi_stack_stats(&stats);
    return stats.open_count == 0 && stats.cached_count == 0 ? 0 : -1;
}

/* Resident memory and page tables, in bytes. */
static size_t memory_used(void)
{
    char line[256];
    size_t kib, sum = 0;
    FILE *file = fopen("/proc/self/status", "re");
    while (file && fgets(line, sizeof line, file))
        if (sscanf(line, "VmRSS: %zu", &kib) == 1 || sscanf(line, "VmPTE: %zu", &kib) == 1)
            sum += kib * 1024;
    if (file)
        fclose(file);
    return sum;
}

static size_t mappings_count(void)
{
    size_t count = 0;
    FILE *file = fopen("/proc/self/maps", "re");
    for (int c; file && (c = fgetc(file)) != EOF;)
        count += c == '\n';
    if (file)
        fclose(file);
    return count;
}

static void test_a_stack_is_usable_from_end_to_end(void **state)
{
    (void)state;
    for (size_t size = 1; size <= ESI_STACK_MAX / 8; size *= 3) {
        struct esi_stack *stack;
        assert_int_equal(esi_stack_open(&cache, size, &stack), ES_OK);
        size_t usable = (size_t)(stack->high - stack->low);
        assert_in_range(usable + 2048, size, ESI_STACK_MAX);
        assert_in_range(usable, ESI_STACK_MIN - 2048, ESI_STACK_MAX);
        assert_int_equal((uintptr_t)stack->high % 16, 0);
        memset(stack->low, 0xa5, usable);
        assert_true(esi_stack_holds(stack, (uintptr_t)stack->low));
        assert_true(esi_stack_holds(stack, (uintptr_t)stack->high - 1));
        assert_false(esi_stack_holds(stack, (uintptr_t)stack->high));
        assert_false(esi_stack_holds(stack, (uintptr_t)stack->low - 1));
        esi_stack_close(&cache, &stack);
        assert_null(stack);
    }
}

static void test_the_guard_lies_right_below_the_stack(void **state)
{
    (void)state;
    struct esi_stack *stack;
    assert_int_equal(esi_stack_open(&cache, ESI_STACK_DEFAULT, &stack), ES_OK);
    uintptr_t low = (uintptr_t)stack->low;
    assert_true(esi_stack_guard_holds(stack, low - 1));
    assert_true(esi_stack_guard_holds(stack, low - ESI_STACK_GUARD));
    assert_false(esi_stack_guard_holds(stack, low));
    assert_false(esi_stack_guard_holds(stack, low - ESI_STACK_GUARD - 1));
    esi_stack_close(&cache, &stack);
}

static void test_a_size_beyond_the_largest_is_refused(void **state)
{
    (void)state;
    struct esi_stack *stack = NULL;
    assert_int_equal(esi_stack_open(&cache, (size_t)ESI_STACK_MAX + 1, &stack), ES_EINVAL);
    assert_null(stack);
    assert_int_equal(esi_stack_open(&cache, ESI_STACK_MAX, &stack), ES_OK);
    esi_stack_close(&cache, &stack);
}

static void test_a_failed_open_leaves_nothing_behind(void **state)
{
    (void)state;
    for (uint64_t n = 1;; n++) {
        struct esi_stack *stack = NULL;
        esi_fail_after(n);
        es_err err = esi_stack_open(NULL, 32u << 10, &stack);
        if (!esi_fail_stop()) {
            assert_int_equal(err, ES_OK);
            esi_stack_close(NULL, &stack);
            assert_in_range(n, 3, 10); /* at least the stack and its slab were counted */
            break;
        }
        assert_int_equal(err, ES_ENOMEM);
        assert_null(stack);
    }
}

static void test_the_stack_that_was_closed_last_is_opened_first(void **state)
{
    (void)state;
    struct esi_stack *first, *second, *again;
    assert_int_equal(esi_stack_open(&cache, ESI_STACK_DEFAULT, &first), ES_OK);
    assert_int_equal(esi_stack_open(&cache, ESI_STACK_DEFAULT, &second), ES_OK);
    void *expected = first;
    esi_stack_close(&cache, &second);
    esi_stack_close(&cache, &first);
    assert_int_equal(esi_stack_open(&cache, ESI_STACK_DEFAULT, &again), ES_OK);
    assert_ptr_equal(again, expected);
    esi_stack_close(&cache, &again);
}

static void test_the_figures_add_up(void **state)
{
    (void)state;
    enum { COUNT = 300 };
    struct esi_stack *stacks[COUNT];
    struct esi_stack_stats stats;
    for (int i = 0; i < COUNT; i++)
        assert_int_equal(esi_stack_open(i % 2 ? &cache : NULL, ESI_STACK_DEFAULT, &stacks[i]), ES_OK);
    esi_stack_stats(&stats);
    assert_int_equal(stats.open_count, COUNT);
    assert_true(stats.mapped_bytes >= COUNT * (ESI_STACK_DEFAULT + ESI_STACK_GUARD));
    for (int i = 0; i < COUNT; i++)
        esi_stack_close(i % 3 ? &cache : NULL, &stacks[i]);
    esi_stack_stats(&stats);
    assert_int_equal(stats.open_count, 0);
    assert_true(stats.cached_count > 0);
}

static void test_pages_below_the_used_part_are_given_back(void **state)
{
    (void)state;
    struct esi_stack *stack;
    assert_int_equal(esi_stack_open(&cache, ESI_STACK_DEFAULT, &stack), ES_OK);
    size_t usable = (size_t)(stack->high - stack->low);
    memset(stack->low, 0xa5, usable);
    char *sp = stack->low + usable / 2;
    esi_stack_release_below(stack, sp);
    assert_int_equal(stack->low[0], 0);
    for (char *used = sp - 128; used < stack->high; used++)
        if (*used != (char)0xa5)
            fail_msg("a byte above the stack pointer is gone");
    esi_stack_close(&cache, &stack);
}

static bool is_readable(const char *address)
{
    return syscall(SYS_faccessat, -1, address, F_OK) == 0 || errno != EFAULT;
}

static void test_neighbours_that_close_lose_their_pages_and_keep_their_guards(void **state)
{
    (void)state;
    need_address_space();
    if (esi_valgrind_is_running())
        skip_since("valgrind reports the probe of a guard");
    enum { COUNT = 200, STAYS = 7 };
    struct esi_stack *stacks[COUNT];
    char *low[COUNT], *top[COUNT];
    for (int i = 0; i < COUNT; i++) {
        assert_int_equal(esi_stack_open(NULL, ESI_STACK_DEFAULT, &stacks[i]), ES_OK);
        low[i] = stacks[i]->low;
        top[i] = stacks[i]->high - 1;
        *low[i] = *top[i] = 1;
    }
    for (int i = 0; i < COUNT; i++)
        if ((i ^ 2) % STAYS) /* not in the order of their addresses */
            esi_stack_close(NULL, &stacks[i ^ 2]);
    esi_stack_pool_trim();
    for (int i = 0; i < COUNT; i++) {
        assert_int_equal(*low[i], i % STAYS == 0);
        assert_int_equal(*top[i], i % STAYS == 0);
        assert_false(is_readable(low[i] - 1));
    }
    for (int i = 0; i < COUNT; i += STAYS)
        esi_stack_close(NULL, &stacks[i]);
}

/* Also the last slot of a slab, and the one that was taken last. */
static void test_each_stack_has_a_guard_above_it_and_its_descriptor_elsewhere(void **state)
{
    (void)state;
    need_address_space();
    if (esi_valgrind_is_running())
        skip_since("valgrind reports the probe of a guard");
    enum { COUNT = 150 };
    struct esi_stack *stacks[COUNT];
    for (int i = 0; i < COUNT; i++) {
        assert_int_equal(esi_stack_open(NULL, 512u << 10, &stacks[i]), ES_OK);
        const char *end = stacks[i]->low + (512u << 10);
        assert_false(is_readable(end));
        assert_false(is_readable(end + ESI_STACK_GUARD - 1));
        assert_true(esi_stack_upper_guard_holds(stacks[i], (uintptr_t)end));
        assert_not_in_range(stacks[i], (uintptr_t)stacks[i]->low, (uintptr_t)end);
    }
    for (int i = 0; i < COUNT; i++)
        esi_stack_close(NULL, &stacks[i]);
}

static void test_the_reserve_opens_once_and_is_a_guard_again_for_the_next_owner(void **state)
{
    (void)state;
    if (esi_valgrind_is_running())
        skip_since("valgrind reports the probe of a guard");
    struct esi_stack *stack;
    assert_int_equal(esi_stack_open(&cache, ESI_STACK_DEFAULT, &stack), ES_OK);
    char *low = stack->low;
    assert_true(esi_stack_reserve_open(stack));
    assert_false(esi_stack_reserve_open(stack));
    assert_ptr_equal(stack->low, low - ESI_STACK_RESERVE);
    memset(stack->low, 0xa5, ESI_STACK_RESERVE);
    assert_false(is_readable(stack->low - 1));
    assert_false(is_readable(stack->low - (64u << 10)));
    esi_stack_close(&cache, &stack);
    assert_int_equal(esi_stack_open(&cache, ESI_STACK_DEFAULT, &stack), ES_OK);
    assert_ptr_equal(stack->low, low);
    assert_false(is_readable(low - 1));
    assert_false(is_readable(low - ESI_STACK_RESERVE));
    esi_stack_close(&cache, &stack);
}

static void test_stacks_close_under_a_filter_that_kills_for_process_madvise(void **state)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_process_madvise, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_KILL_PROCESS),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    const struct sock_fprog filter = {sizeof code / sizeof *code, code};
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 ||
        prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) != 0)
        skip_since("no seccomp filter can be installed");
    test_neighbours_that_close_lose_their_pages_and_keep_their_guards(state);
}

/* The hundred thousand stacks of the test's name; fewer where a checker's own memory sets a limit. */
static size_t many(void)
{
    if (CHECKED || esi_valgrind_is_running())
        return 3000;
    return esi_stack_guard_kind() == ESI_GUARD_MADVISE ? 100000 : 20000;
}

static void test_a_hundred_thousand_stacks_are_open_at_once_and_memory_falls_when_they_close(void **state)
{
    (void)state;
    need_address_space();
    size_t count = many();
    struct esi_stack **stacks = malloc(count * sizeof *stacks);
    assert_non_null(stacks);
    memset(stacks, 0, count * sizeof *stacks);
    size_t before = memory_used(), maps_before = mappings_count();
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(esi_stack_open(&cache, ESI_STACK_DEFAULT, &stacks[i]), ES_OK);
        stacks[i]->high[-64] = 1;
    }
    size_t at_most = memory_used();
    assert_true(at_most - before >= count * 4096);
    if (!CHECKED && !esi_valgrind_is_running()) {
        assert_true(at_most - before <= count * 6000); /* one page each, and its share of page tables */
        if (esi_stack_guard_kind() == ESI_GUARD_MADVISE)
            assert_true(mappings_count() - maps_before < count / 100);
    }
    /* Memory also falls if one of 32 neighbours stays open. */
    for (size_t i = 0; i < count; i++)
        if (i % 32)
            esi_stack_close(&cache, &stacks[i]);
    if (!CHECKED && !esi_valgrind_is_running())
        assert_true(memory_used() - before < (at_most - before) / 4);
    for (size_t i = 0; i < count; i += 32)
        esi_stack_close(&cache, &stacks[i]);
    if (!CHECKED && !esi_valgrind_is_running())
        assert_true(memory_used() - before < (at_most - before) / 10);
    struct esi_stack_stats stats;
    esi_stack_stats(&stats);
    assert_int_equal(stats.open_count, 0);
    free(stacks);
}

/* Opens `count` stacks from two caches in turn. Returns how many do not follow their cache's last one. */
static size_t open_in_turn(struct esi_stack_cache *other, struct esi_stack **stacks, size_t count)
{
    size_t jumps = 0;
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(esi_stack_open(i % 2 ? other : &cache, ESI_STACK_DEFAULT, &stacks[i]), ES_OK);
        jumps += i >= 2 && stacks[i]->guard_low != stacks[i - 2]->low + ESI_STACK_DEFAULT;
    }
    return jumps;
}

static void test_two_caches_share_a_slab_only_while_there_are_few_stacks(void **state)
{
    (void)state;
    need_address_space();
    enum { FEW = ESI_SLAB_MANY_SLOTS, MORE = 1000 };
    static struct esi_stack *stacks[FEW + MORE];
    struct esi_stack_cache other;
    esi_stack_cache_init(&other);
    assert_in_range(open_in_turn(&other, stacks, FEW), FEW - FEW / 20, FEW);
    assert_in_range(open_in_turn(&other, stacks + FEW, MORE), 0, MORE / 20);
    for (size_t i = 0; i < FEW + MORE; i++)
        esi_stack_close(&cache, &stacks[i]);
    esi_stack_cache_fini(&other);
}

static void test_guards_that_cost_mappings_end_with_a_limit_and_not_with_a_crash(void **state)
{
    (void)state;
    need_address_space();
    enum { LIMIT = 500, SLABS = 8 }; /* each slab has one guard more than stacks */
    struct esi_stack *stacks[LIMIT + 1];
    enum esi_guard_kind kind = esi_stack_guard_kind();
    esi_stack_pool_trim();
    size_t others, used, limit; /* before Linux 6.13 the spare slabs of other sizes count, too */
    esi_stack_guard_counts(&others, &limit);
    esi_stack_guard_use(ESI_GUARD_MPROTECT, others + LIMIT);
    for (int round = 0; round < 3; round++) {
        int count = 0;
        es_err err = ES_OK;
        /* No other test uses this size, so each guard is new. */
        while (count <= LIMIT && (err = esi_stack_open(NULL, 128u << 10, &stacks[count])) == ES_OK)
            count++;
        assert_int_equal(err, ES_ELIMIT);
        assert_int_equal(count, LIMIT - SLABS);
        esi_stack_guard_counts(&used, &limit);
        assert_int_equal(used, others + LIMIT);
        assert_int_equal(limit, others + LIMIT);
        while (count > 0)
            esi_stack_close(NULL, &stacks[--count]);
        esi_stack_pool_trim();
    }
    esi_stack_guard_use(kind, 0);
}

enum { MAPPINGS_MOST = 200000 }; /* some systems allow many more, which takes seconds and much memory */

static size_t mappings_allowed(void)
{
    size_t most = 0;
    FILE *file = fopen("/proc/sys/vm/max_map_count", "re");
    if (!file || fscanf(file, "%zu", &most) != 1)
        most = SIZE_MAX;
    if (file)
        fclose(file);
    return most;
}

/* Uses up the mappings that this OS process may have: every second page becomes a mapping. */
static void *take_all_mappings(size_t bytes, size_t page)
{
    char *memory = mmap(NULL, bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    assert_true(memory != MAP_FAILED);
    size_t at = page;
    while (at < bytes && mprotect(memory + at, page, PROT_READ) == 0)
        at += 2 * page;
    assert_true(at < bytes);
    return memory;
}

static void test_stacks_close_where_no_mapping_is_left_to_cut_one_in_two(void **state)
{
    (void)state;
    need_address_space();
    enum { COUNT = 64 * 8 }; /* eight slabs */
    struct esi_stack *stacks[COUNT];
    size_t page = (size_t)sysconf(_SC_PAGESIZE), mappings = mappings_allowed();
    if (CHECKED || esi_valgrind_is_running() || mappings > MAPPINGS_MOST)
        skip_since("too many mappings are needed for a checker, or allowed here");
    esi_stack_pool_trim();
    for (int i = 0; i < COUNT; i++) {
        assert_int_equal(esi_stack_open(NULL, 256u << 10, &stacks[i]), ES_OK);
        memset(stacks[i]->low, 0xa5, 64u << 10);
    }
    size_t at_most = memory_used();
    void *taken = take_all_mappings(2 * mappings * page, page);
    for (int i = 0; i < COUNT; i++) /* the first slabs stay open, and the later ones lie between others */
        esi_stack_close(NULL, &stacks[i]);
    esi_stack_pool_trim();
    assert_int_equal(munmap(taken, 2 * mappings * page), 0);
    assert_true(at_most - memory_used() >= COUNT * (size_t)(64u << 10));
}

/* ---- threads ---- */

static void *open_and_close(void *argument)
{
    unsigned seed = (unsigned)(uintptr_t)argument;
    struct esi_stack_cache own;
    struct esi_stack *stacks[200] = {0};
    esi_stack_cache_init(&own);
    for (int i = 0; i < (CHECKED || esi_valgrind_is_running() ? 3000 : 100000); i++) {
        seed = seed * 1103515245u + 12345u;
        unsigned at = (seed >> 8) % 200;
        if (stacks[at]) {
            if (stacks[at]->return_address != (uintptr_t)&stacks[at])
                abort();
            esi_stack_close(&own, &stacks[at]);
        } else {
            if (esi_stack_open(&own, ESI_STACK_MIN << (at % 3), &stacks[at]) != ES_OK)
                abort();
            stacks[at]->return_address = (uintptr_t)&stacks[at];
            stacks[at]->low[0] = 1;
        }
    }
    for (int i = 0; i < 200; i++)
        if (stacks[i])
            esi_stack_close(&own, &stacks[i]);
    esi_stack_cache_fini(&own);
    return NULL;
}

static void test_threads_open_and_close_at_the_same_time(void **state)
{
    (void)state;
    need_address_space();
    pthread_t threads[3];
    for (uintptr_t i = 0; i < 3; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, open_and_close, (void *)(i + 1)), 0);
    for (int i = 0; i < 3; i++)
        pthread_join(threads[i], NULL);
    struct esi_stack_stats stats;
    esi_stack_stats(&stats);
    assert_int_equal(stats.open_count, 0);
}

static void test_a_size_that_is_a_class_is_not_rounded_up(void **state)
{
    (void)state;
    for (size_t size = 256u << 10; size <= 1u << 20; size *= 2)
        for (size_t more = 0; more < 2; more++) {
            struct esi_stack *stack;
            assert_int_equal(esi_stack_open(NULL, size + more, &stack), ES_OK);
            assert_in_range(stack->high - stack->low, (size << more) - 2048, size << more);
            esi_stack_close(NULL, &stack);
        }
}

static void test_the_figures_count_each_cache_that_is_left(void **state)
{
    (void)state;
    struct esi_stack_cache others[3];
    struct esi_stack *stacks[3];
    struct esi_stack_stats stats;
    for (int i = 0; i < 3; i++) {
        esi_stack_cache_init(&others[i]);
        assert_int_equal(esi_stack_open(&others[i], ESI_STACK_DEFAULT, &stacks[i]), ES_OK);
    }
    for (int i = 0; i < 3; i++)
        esi_stack_close(&others[i], &stacks[i]);
    for (int i = 0; i < 3; i++) { /* the one in the middle ends first */
        esi_stack_cache_fini(&others[(4 - i) % 3]);
        esi_stack_stats(&stats);
        assert_true(stats.cached_count == 3 && stats.open_count == 0);
    }
    assert_int_equal(esi_stack_open(&cache, ESI_STACK_DEFAULT, &stacks[0]), ES_OK);
    esi_stack_stats(&stats);
    assert_true(stats.cached_count == 2 && stats.open_count == 1);
    esi_stack_close(&cache, &stacks[0]);
}

int main(void)
{
#define WITH_CACHE(test) cmocka_unit_test_setup_teardown(test, open_cache, close_cache)
    const struct CMUnitTest tests[] = {
        WITH_CACHE(test_a_failed_open_leaves_nothing_behind), /* first, while no slab exists */
        WITH_CACHE(test_a_stack_is_usable_from_end_to_end),
        WITH_CACHE(test_the_guard_lies_right_below_the_stack),
        WITH_CACHE(test_a_size_beyond_the_largest_is_refused),
        WITH_CACHE(test_the_stack_that_was_closed_last_is_opened_first),
        WITH_CACHE(test_the_figures_add_up),
        WITH_CACHE(test_pages_below_the_used_part_are_given_back),
        WITH_CACHE(test_a_hundred_thousand_stacks_are_open_at_once_and_memory_falls_when_they_close),
        WITH_CACHE(test_two_caches_share_a_slab_only_while_there_are_few_stacks),
        WITH_CACHE(test_guards_that_cost_mappings_end_with_a_limit_and_not_with_a_crash),
        WITH_CACHE(test_stacks_close_where_no_mapping_is_left_to_cut_one_in_two),
        WITH_CACHE(test_threads_open_and_close_at_the_same_time),
        WITH_CACHE(test_a_size_that_is_a_class_is_not_rounded_up),
        WITH_CACHE(test_the_figures_count_each_cache_that_is_left),
        WITH_CACHE(test_neighbours_that_close_lose_their_pages_and_keep_their_guards),
        WITH_CACHE(test_each_stack_has_a_guard_above_it_and_its_descriptor_elsewhere),
        WITH_CACHE(test_the_reserve_opens_once_and_is_a_guard_again_for_the_next_owner),
        WITH_CACHE(test_stacks_close_under_a_filter_that_kills_for_process_madvise), /* last: it stays */
    };
    return cmocka_run_group_tests_name("platform/stack", tests, NULL, NULL);
}
