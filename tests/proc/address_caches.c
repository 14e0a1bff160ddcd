/* address_caches.c - a few busy addresses stay in a cache, wherever the linker has put them. */
#include "case.h"
#include "backtrace/module.h"
#include "proc/fault/frame_cache.h"
#include "proc/fault/where.h"

enum { PAGE_BYTES = 4096, BUSY_COUNT = 4 };

TEST(four_return_addresses_at_one_offset_of_their_pages_stay_in_the_cache_of_frames)
{
    const uint64_t salt = esi_frame_cache_salt();
    const uintptr_t first = 0x123;
    for (uintptr_t i = 0; i < BUSY_COUNT; i++)
        esi_frame_entry_of(first + i * PAGE_BYTES, salt);
    struct esi_frame_entry entry;
    for (uintptr_t i = 0; i < BUSY_COUNT; i++)
        assert_true(esi_frame_entry_find(first + i * PAGE_BYTES, salt, &entry));
    assert_false(esi_frame_entry_find(first + (uintptr_t)BUSY_COUNT * PAGE_BYTES, salt, &entry));
}

TEST(the_last_four_places_of_faults_stay_in_their_cache)
{
    enum { STRIDE = 64, PLACE_COUNT = BUSY_COUNT + 1 };
    struct esi_where known[ESI_WHERE_KNOWN] = {0};
    const uintptr_t first = (uintptr_t)esi_where_of;
    assert_true(esi_modules_build(NULL));
    for (uintptr_t i = 0; i < PLACE_COUNT; i++)
        esi_where_of(known, first + i * STRIDE, NULL);
    for (int i = 0; i < ESI_WHERE_KNOWN; i++)
        known[i].text[0] = '!';
    for (uintptr_t i = 1; i < PLACE_COUNT; i++) {
        const struct esi_where *where = esi_where_of(known, first + i * STRIDE, NULL);
        assert_int_equal(where->pc, first + i * STRIDE);
        assert_int_equal(where->text[0], '!');
    }
    assert_int_not_equal(esi_where_of(known, first, NULL)->text[0], '!');
    esi_modules_free();
}
