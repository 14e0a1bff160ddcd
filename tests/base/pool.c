/* tests/base/pool.c - blocks do not overlap, a block may be freed on another thread, and free memory goes
 * back to the system. */
#include <pthread.h>
#include <malloc.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <unistd.h>
#include "case.h"
#include "base/fail.h"
#include "base/pool.h"
#include "base/random.h"

static struct esi_pool pool;
static struct esi_pool_cache cache;

static int open_pool(void **state)
{
    (void)state;
    if (esi_pool_init(&pool) != ES_OK)
        return -1;
    esi_pool_cache_init(&cache, &pool);
    return 0;
}

static int close_pool(void **state)
{
    (void)state;
    esi_pool_cache_fini(&cache);
    esi_pool_fini(&pool);
    return 0;
}

static void test_each_size_has_the_smallest_class_that_holds_it(void **state)
{
    (void)state;
    for (size_t bytes = 1; bytes <= ESI_POOL_LARGEST; bytes++) {
        unsigned class_ = esi_pool_class(bytes);
        size_t holds = esi_pool_class_bytes(class_);
        assert_in_range(class_, 0, ESI_POOL_CLASSES - 1);
        assert_true(holds >= bytes);
        assert_true(holds % 16 == 0);
        if (class_ > 0) {
            assert_true(esi_pool_class_bytes(class_ - 1) < bytes);
            assert_true((holds - bytes) * 4 <= holds); /* waste of at most a quarter */
        }
    }
    assert_int_equal(esi_pool_class(ESI_POOL_LARGEST), ESI_POOL_CLASSES - 1);
}

struct held {
    unsigned char *bytes;
    size_t size;
    unsigned char mark;
};

static void assert_marked(const struct held *held)
{
    for (size_t i = 0; i < held->size; i++)
        assert_int_equal(held->bytes[i], held->mark);
}

static void *alloc_somehow(struct esi_random *random, size_t size)
{
    return esi_random_below(random, 4) ? esi_pool_alloc(&cache, size) : esi_pool_alloc_foreign(&pool, size);
}

static void free_somehow(struct esi_random *random, struct held *held)
{
    if (esi_random_below(random, 4))
        esi_pool_free(&cache, held->bytes, held->size);
    else
        esi_pool_free_foreign(&pool, held->bytes, held->size);
    held->bytes = NULL;
}

static void test_a_peek_shows_the_next_block_unless_allocations_may_fail(void **state)
{
    (void)state;
    void *older = esi_pool_alloc(&cache, 100), *newer = esi_pool_alloc(&cache, 100);
    esi_pool_free(&cache, older, 100);
    esi_pool_free(&cache, newer, 100);
    assert_ptr_equal(esi_pool_peek(&cache, 100), pool.is_malloc ? NULL : newer);
    if (pool.is_malloc)
        return;
    esi_fail_after(5);
    assert_null(esi_pool_peek(&cache, 100));
    esi_fail_stop();
    esi_pool_take_peeked(&cache, 100, newer);
    assert_ptr_equal(esi_pool_peek(&cache, 100), older);
    esi_pool_cache_flush(&cache);
    assert_int_equal(esi_pool_stats(&pool).used_count, 1);
    esi_pool_free(&cache, newer, 100);
}

static void test_blocks_are_whole_and_apart_whatever_is_done_in_between(void **state)
{
    (void)state;
    enum { HELD = 2000 };
    static struct held all[HELD];
    struct esi_random random;
    esi_random_seed(&random, 11);
    for (int step = 0; step < 60000; step++) {
        struct held *held = &all[esi_random_below(&random, HELD)];
        if (held->bytes) {
            assert_marked(held);
            free_somehow(&random, held);
        } else {
            held->size = 1 + esi_random_below(&random, esi_random_below(&random, 2) ? 300 : 6000);
            held->mark = (unsigned char)step;
            held->bytes = alloc_somehow(&random, held->size);
            assert_non_null(held->bytes);
            assert_int_equal((uintptr_t)held->bytes % 16, 0);
            memset(held->bytes, held->mark, held->size);
        }
        if (step % 5000 == 0)
            esi_pool_trim(&pool);
        if (step % 7000 == 0)
            esi_pool_cache_flush(&cache);
    }
    size_t count = 0;
    for (int i = 0; i < HELD; i++)
        count += all[i].bytes != NULL;
    esi_pool_cache_flush(&cache);
    assert_int_equal(esi_pool_stats(&pool).used_count, count);
    for (int i = 0; i < HELD; i++) {
        if (!all[i].bytes)
            continue;
        assert_marked(&all[i]);
        free_somehow(&random, &all[i]);
    }
    esi_pool_cache_flush(&cache);
    assert_int_equal(esi_pool_stats(&pool).used_count, 0);
    assert_int_equal(esi_pool_stats(&pool).used_bytes, 0);
    esi_pool_trim(&pool);
    assert_int_equal(esi_pool_stats(&pool).mapped_bytes, 0);
}

static void test_trim_leaves_a_chunk_that_has_one_block_in_use(void **state)
{
    (void)state;
    if (pool.is_malloc)
        skip_since("there are no chunks: the blocks are malloc's");
    void *blocks[64];
    for (int i = 0; i < 64; i++)
        assert_non_null(blocks[i] = esi_pool_alloc(&cache, 4096));
    memset(blocks[0], 7, 4096);
    assert_true(esi_pool_stats(&pool).mapped_bytes >= sizeof blocks / sizeof *blocks * 4096);
    for (int i = 1; i < 64; i++)
        esi_pool_free(&cache, blocks[i], 4096);
    esi_pool_cache_flush(&cache);
    esi_pool_trim(&pool);
    assert_int_equal(esi_pool_stats(&pool).mapped_bytes, 256 * 1024);
    assert_int_equal(((char *)blocks[0])[4095], 7);
    esi_pool_free(&cache, blocks[0], 4096);
    esi_pool_cache_flush(&cache);
    assert_int_equal(esi_pool_trim(&pool), 256 * 1024);
    assert_int_equal(esi_pool_stats(&pool).mapped_bytes, 0);
}

enum { BURST = 20000, BURST_BYTES = 128 };
static void *burst[BURST];

static void allocate_burst(void)
{
    for (int i = 0; i < BURST; i++)
        assert_non_null(burst[i] = esi_pool_alloc(&cache, BURST_BYTES));
}

/* The order differs from that of the allocations, so that batches mix the chunks. */
static void free_burst(void)
{
    for (int i = 0; i < BURST; i++)
        esi_pool_free(&cache, burst[(int64_t)i * 7919 % BURST], BURST_BYTES);
}

static size_t trim_in_steps(void)
{
    size_t given_back = 0;
    while (esi_pool_trim_step(&pool, &given_back))
        continue;
    return given_back;
}

static void test_steps_give_back_what_was_not_used_since_the_last_look(void **state)
{
    (void)state;
    allocate_burst();
    free_burst();
    esi_pool_cache_flush(&cache);
    size_t before = esi_pool_stats(&pool).mapped_bytes;
    if (!pool.is_malloc)
        assert_true(before >= (size_t)BURST * BURST_BYTES);
    assert_int_equal(esi_pool_trim_begin(&pool), 0); /* all blocks were in use since the last call */
    assert_int_equal(trim_in_steps(), 0);
    size_t idle = esi_pool_trim_begin(&pool);
    size_t given_back = trim_in_steps();
    assert_int_equal(given_back, idle);
    assert_int_equal(esi_pool_stats(&pool).mapped_bytes, before - given_back);
    if (!pool.is_malloc)
        assert_true(given_back * 10 >= before * 9);
    allocate_burst(); /* the chunks that are left are intact */
    free_burst();
}

static void test_a_burst_that_comes_again_keeps_its_memory(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) {
        allocate_burst();
        free_burst();
        esi_pool_cache_flush(&cache);
        assert_int_equal(esi_pool_trim_begin(&pool), 0);
    }
}

static void test_blocks_that_a_trim_has_gathered_are_served(void **state)
{
    (void)state;
    allocate_burst();
    free_burst();
    esi_pool_cache_flush(&cache);
    esi_pool_trim_begin(&pool);
    esi_pool_trim_begin(&pool);
    size_t given_back = 0, mapped;
    for (int i = 0; i < 30; i++)
        esi_pool_trim_step(&pool, &given_back);
    mapped = esi_pool_stats(&pool).mapped_bytes;
    int count = (int)(mapped / BURST_BYTES) - 100 * (int)(mapped >> 18);
    for (int i = 0; i < count && i < BURST; i++)
        assert_non_null(burst[i] = esi_pool_alloc(&cache, BURST_BYTES));
    assert_int_equal(esi_pool_stats(&pool).mapped_bytes, mapped);
    for (int i = 0; i < count && i < BURST; i++)
        esi_pool_free(&cache, burst[i], BURST_BYTES);
    trim_in_steps();
    esi_pool_cache_flush(&cache);
    assert_int_equal(esi_pool_stats(&pool).used_count, 0);
    esi_pool_trim(&pool);
    assert_int_equal(esi_pool_stats(&pool).mapped_bytes, 0);
}

static bool is_resident(void *address)
{
    const uintptr_t page = (uintptr_t)getpagesize();
    unsigned char is_there;
    return mincore((void *)((uintptr_t)address / page * page), page, &is_there) == 0 && is_there & 1;
}

static void test_a_survivor_keeps_its_pages_and_not_its_chunk(void **state)
{
    (void)state;
    enum { ONE_IN = 1000 };
    if (pool.is_malloc || getpagesize() > 4096)
        skip_since("it needs chunks of many pages");
    allocate_burst();
    for (int i = 0; i < BURST; i++) {
        memset(burst[i], 7, BURST_BYTES);
        if (i % ONE_IN)
            esi_pool_free(&cache, burst[i], BURST_BYTES);
    }
    esi_pool_cache_flush(&cache);
    const size_t mapped = esi_pool_stats(&pool).mapped_bytes;
    esi_pool_trim(&pool);
    int resident = 0;
    for (int i = 0; i < BURST; i++)
        resident += is_resident(burst[i]);
    assert_in_range(resident, BURST / ONE_IN, BURST / 10);
    for (int i = 0; i < BURST; i++)
        if (i % ONE_IN)
            burst[i] = memset(esi_pool_alloc(&cache, BURST_BYTES), 8, BURST_BYTES);
    assert_int_equal(esi_pool_stats(&pool).mapped_bytes, mapped); /* the released blocks are used again */
    for (int i = 0; i < BURST; i += ONE_IN)
        assert_marked(&(struct held){burst[i], BURST_BYTES, 7});
}

static void test_any_allocation_can_be_made_to_fail(void **state)
{
    (void)state;
    void *warm = esi_pool_alloc(&cache, 100); /* fills the cache of free blocks */
    esi_fail_after(3);
    void *x = esi_pool_alloc(&cache, 100), *y = esi_pool_alloc_foreign(&pool, 9000);
    assert_non_null(x);
    assert_non_null(y);
    assert_null(esi_pool_alloc(&cache, 100));
    void *z = esi_pool_alloc(&cache, 100);
    assert_non_null(z);
    assert_true(esi_fail_stop());
    esi_fail_after(100);
    assert_false(esi_fail_stop());
    esi_pool_free(&cache, warm, 100);
    esi_pool_free(&cache, x, 100);
    esi_pool_free(&cache, y, 9000);
    esi_pool_free(&cache, z, 100);
    esi_pool_cache_flush(&cache);
    assert_int_equal(esi_pool_stats(&pool).used_count, 0);
}

static void test_a_large_zeroed_block_takes_memory_when_it_is_used(void **state)
{
    (void)state;
    enum { BYTES = 64 << 20 };
    mallopt(M_PERTURB, 0); /* `meson test` makes malloc fill each block */
    char *block = esi_pool_alloc_large_zeroed(&pool, BYTES);
    assert_non_null(block);
    assert_int_equal(esi_pool_stats(&pool).used_bytes, BYTES);
    size_t page = (size_t)getpagesize();
    char *middle = (char *)(((uintptr_t)block + BYTES / 2) / page * page);
    unsigned char is_there = 1;
    assert_int_equal(mincore(middle, page, &is_there), 0);
    assert_int_equal(is_there & 1, 0);
    for (size_t i = 0; i < BYTES; i += page)
        assert_int_equal(block[i], 0);
    esi_pool_free(&cache, block, BYTES);
    assert_int_equal(esi_pool_stats(&pool).used_bytes, 0);
}

/* One thread allocates blocks and another frees them. The ring between the two has one word a slot. */
enum { RING = 256, TRAVELLERS = 100000 };
static _Atomic(uint64_t *) ring[RING];

static void *end_travellers(void *sum)
{
    struct esi_pool_cache mine;
    esi_pool_cache_init(&mine, &pool);
    for (int i = 0; i < TRAVELLERS; i++) {
        uint64_t *block;
        while (!(block = atomic_exchange_explicit(&ring[i % RING], NULL, memory_order_acquire)))
            sched_yield();
        *(uint64_t *)sum += block[0] == (uint64_t)i && block[7] == ~(uint64_t)i;
        esi_pool_free(&mine, block, 64 + (size_t)i % 3 * 100);
    }
    esi_pool_cache_fini(&mine);
    return NULL;
}

static void test_blocks_made_on_one_thread_may_end_on_another(void **state)
{
    (void)state;
    uint64_t good = 0;
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, end_travellers, &good), 0);
    for (int i = 0; i < TRAVELLERS; i++) {
        uint64_t *block = esi_pool_alloc(&cache, 64 + (size_t)i % 3 * 100);
        if (!block)
            abort();
        block[0] = (uint64_t)i;
        block[7] = ~(uint64_t)i;
        uint64_t *none = NULL;
        while (!atomic_compare_exchange_weak_explicit(&ring[i % RING], &none, block, memory_order_release,
                                                      memory_order_relaxed)) {
            none = NULL;
            sched_yield();
        }
    }
    pthread_join(thread, NULL);
    assert_int_equal(good, TRAVELLERS);
    esi_pool_cache_flush(&cache);
    assert_int_equal(esi_pool_stats(&pool).used_count, 0);
    /* The pool used freed blocks again: the chunks hold the ring and some batches, not all blocks. */
    assert_true(esi_pool_stats(&pool).mapped_bytes <= 3 * 256 * 1024);
}

static void test_the_figures_count_whole_blocks_and_large_ones_as_requested(void **state)
{
    (void)state;
    void *small = esi_pool_alloc_foreign(&pool, 65), *large = esi_pool_alloc(&cache, ESI_POOL_LARGEST + 1);
    struct esi_pool_stats stats = esi_pool_stats(&pool);
    assert_int_equal(stats.used_count, 2);
    assert_int_equal(stats.used_bytes, (pool.is_malloc ? 65 : 80) + ESI_POOL_LARGEST + 1);
    if (getenv("ES_POOL"))
        assert_int_equal(stats.mapped_bytes, 0);
    esi_pool_free_foreign(&pool, small, 65);
    esi_pool_free_foreign(&pool, large, ESI_POOL_LARGEST + 1);
}

static void test_two_caches_count_their_large_blocks_apart(void **state)
{
    (void)state;
    struct esi_pool_cache other;
    esi_pool_cache_init(&other, &pool);
    void *large = esi_pool_alloc(&other, ESI_POOL_LARGEST + 1);
    assert_int_equal(pool.from_malloc[cache.home].count, 0);
    assert_int_equal(esi_pool_stats(&pool).malloc_count, 1);
    esi_pool_free(&cache, large, ESI_POOL_LARGEST + 1);
    assert_int_equal(esi_pool_stats(&pool).malloc_count, 0);
    assert_int_equal(esi_pool_stats(&pool).used_bytes, 0);
    esi_pool_cache_fini(&other);
}

static void test_a_cache_gets_its_own_batches_back_and_then_those_of_others(void **state)
{
    (void)state;
    if (pool.is_malloc)
        return;
    enum { BATCH = 4, KEPT = 2 * BATCH, COUNT = 5 * BATCH }; /* of the largest class */
    struct esi_pool_cache other, *caches[] = {&cache, &other};
    esi_pool_cache_init(&other, &pool);
    void *blocks[2][COUNT], *again[2 * COUNT - KEPT];
    for (int i = 0; i < 2 * COUNT; i++)
        assert_non_null(blocks[i / COUNT][i % COUNT] = esi_pool_alloc(caches[i / COUNT], ESI_POOL_LARGEST));
    for (int i = 0; i < 2 * COUNT; i++)
        esi_pool_free(caches[i / COUNT], blocks[i / COUNT][i % COUNT], ESI_POOL_LARGEST);
    for (int i = 0; i < 2 * COUNT - KEPT; i++) {
        again[i] = esi_pool_alloc(&cache, ESI_POOL_LARGEST);
        bool is_expected = false;
        for (int j = 0; j < COUNT; j++)
            is_expected |= again[i] == blocks[i / COUNT][j];
        assert_true(is_expected);
    }
    for (int i = 0; i < 2 * COUNT - KEPT; i++)
        esi_pool_free(&cache, again[i], ESI_POOL_LARGEST);
    esi_pool_cache_fini(&other);
}

static void test_a_cache_keeps_spare_batches_up_to_its_limit_until_it_sheds_them(void **state)
{
    (void)state;
    if (pool.is_malloc)
        return;
    enum { BATCH = 4, KEPT = 2 * BATCH, SPARES = 3, COUNT = 10 * BATCH }; /* of the largest class */
    void *blocks[COUNT];
    cache.spare_limit = SPARES;
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < COUNT; i++)
            assert_non_null(blocks[i] = esi_pool_alloc(&cache, ESI_POOL_LARGEST));
        assert_int_equal(esi_pool_stats(&pool).used_count, COUNT); /* the spares were taken first */
        for (int i = 0; i < COUNT; i++)
            esi_pool_free(&cache, blocks[i], ESI_POOL_LARGEST);
        assert_int_equal(esi_pool_stats(&pool).used_count, KEPT + SPARES * BATCH);
    }
    esi_pool_cache_shed(&cache);
    assert_int_equal(esi_pool_stats(&pool).used_count, KEPT);
}

static void test_a_trim_reaches_the_first_and_the_last_class_each_time(void **state)
{
    (void)state;
    static const size_t sizes[] = {1, ESI_POOL_LARGEST};
    for (int round = 0; round < 4; round++) {
        size_t size = sizes[round % 2], count = size == 1 ? BURST : 300;
        for (size_t i = 0; i < count; i++)
            burst[i] = esi_pool_alloc(&cache, size);
        for (size_t i = 0; i < count; i++)
            esi_pool_free(&cache, burst[i], size);
        esi_pool_cache_flush(&cache);
        esi_pool_trim_begin(&pool);
        esi_pool_trim_begin(&pool);
        assert_true(trim_in_steps() > 0 || pool.is_malloc);
        esi_pool_trim(&pool);
    }
}

int main(void)
{
#define POOL_TEST(test) cmocka_unit_test_setup_teardown(test, open_pool, close_pool)
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_size_has_the_smallest_class_that_holds_it),
        POOL_TEST(test_a_peek_shows_the_next_block_unless_allocations_may_fail),
        POOL_TEST(test_blocks_are_whole_and_apart_whatever_is_done_in_between),
        POOL_TEST(test_trim_leaves_a_chunk_that_has_one_block_in_use),
        POOL_TEST(test_steps_give_back_what_was_not_used_since_the_last_look),
        POOL_TEST(test_a_burst_that_comes_again_keeps_its_memory),
        POOL_TEST(test_blocks_that_a_trim_has_gathered_are_served),
        POOL_TEST(test_a_survivor_keeps_its_pages_and_not_its_chunk),
        POOL_TEST(test_a_large_zeroed_block_takes_memory_when_it_is_used),
        POOL_TEST(test_any_allocation_can_be_made_to_fail),
        POOL_TEST(test_blocks_made_on_one_thread_may_end_on_another),
        POOL_TEST(test_the_figures_count_whole_blocks_and_large_ones_as_requested),
        POOL_TEST(test_two_caches_count_their_large_blocks_apart),
        POOL_TEST(test_a_cache_gets_its_own_batches_back_and_then_those_of_others),
        POOL_TEST(test_a_cache_keeps_spare_batches_up_to_its_limit_until_it_sheds_them),
        POOL_TEST(test_a_trim_reaches_the_first_and_the_last_class_each_time),
    };
    int failed = cmocka_run_group_tests_name("pools", tests, NULL, NULL);
    setenv("ES_POOL", "malloc", 1);
    return failed + cmocka_run_group_tests_name("malloc", tests, NULL, NULL);
}
