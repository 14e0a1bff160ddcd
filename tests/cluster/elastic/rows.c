/* rows.c - proves that the rows of format 1 stay readable, and that no other bytes are taken for them. */
#include "cluster/elastic/rules/rows.h"
#include "case.h"
#include "rounds.h"

/* clang-format off */
static const uint8_t seat_of_format_1[] = {
    1, 0, 0, 0, 0, 0, 0, 0, 3,   /* format, fence */
    1, 1, 2,                     /* taken, eligible, hears 2 */
    1, 2, 3, 4, 5, 6, 7, 8,      /* id */
    0, 0, 0, 0, 0, 0, 0, 9,      /* order */
    0, 0, 0x13, 0x88,            /* 5,000 ms */
    'a', '@', 'h', 'o', 's', 't',
};
static const uint8_t map_of_format_1[] = {
    1, 0, 0, 0, 0, 0, 0, 0, 4,                      /* format, fence */
    0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xfe, /* the timeline -2 */
    0, 0, 0, 0, 0, 0, 1, 0,                         /* the last number */
    0, 4, 127, 0xff, 5, 127,                        /* 4 shards, and their seats */
    0, 0, 0, 0, 0, 0, 0, 55,                        /* the id in seat 5 */
    0, 0, 0, 0, 0, 0, 0, 77,                        /* the id in seat 127 */
};
static const uint8_t application_of_format_1[] = {
    1, 0, 0, 0, 0, 0, 0, 0, 3, /* format, fence */
    1, 2, 3, 4, 5, 6, 7, 8,    /* id */
    's', 'h', 'o', 'p',
};
/* clang-format on */

static uint8_t bytes[ESI_MEMBER_ROW_BYTES_MAX];

TEST(test_a_seat_of_format_1_is_read_and_written)
{
    struct esi_seat seat;
    assert_true(esi_seat_decode(12, es_bytes(seat_of_format_1, sizeof seat_of_format_1), &seat));
    assert_int_equal(seat.version, 12);
    assert_int_equal(seat.fence, 3);
    assert_int_equal(seat.state, ESI_SEAT_TAKEN);
    assert_true(seat.is_eligible);
    assert_int_equal(seat.heard_count, 2);
    assert_int_equal(seat.id, 0x0102030405060708);
    assert_int_equal(seat.order, 9);
    assert_int_equal(seat.lease_ms, 5000);
    assert_string_equal(seat.name, "a@host");
    assert_int_equal(esi_seat_encode(&seat, bytes), sizeof seat_of_format_1);
    assert_memory_equal(bytes, seat_of_format_1, sizeof seat_of_format_1);
}

TEST(test_a_map_of_format_1_is_read_and_written)
{
    static const int8_t owners[] = {127, ESI_NO_SEAT, 5, 127};
    struct esi_shard_map map;
    assert_true(esi_shard_map_decode(1, es_bytes(map_of_format_1, sizeof map_of_format_1), 64, &map));
    assert_int_equal(map.fence, 4);
    assert_int_equal(map.timeline, -2);
    assert_int_equal(map.last, 256);
    assert_int_equal(map.shard_count, 4);
    assert_memory_equal(map.owners, owners, sizeof owners);
    assert_int_equal(map.ids[5], 55);
    assert_int_equal(map.ids[127], 77);
    assert_int_equal(esi_shard_map_encode(&map, bytes), sizeof map_of_format_1);
    assert_memory_equal(bytes, map_of_format_1, sizeof map_of_format_1);
}

TEST(test_an_application_of_format_1_is_read_and_written)
{
    enum { NAME_OFFSET = 17 };
    struct esi_seat_application row;
    for (size_t size = 0; size <= sizeof application_of_format_1; size++)
        assert_int_equal(esi_seat_application_decode(es_bytes(application_of_format_1, size), &row),
                         size >= NAME_OFFSET);
    assert_int_equal(row.fence, 3);
    assert_int_equal(row.id, 0x0102030405060708);
    assert_string_equal(row.name, "shop");
    assert_int_equal(esi_seat_application_encode(&row, bytes), sizeof application_of_format_1);
    assert_memory_equal(bytes, application_of_format_1, sizeof application_of_format_1);
    memset(bytes + NAME_OFFSET, 'a', ESI_SEAT_NAME_BYTES);
    assert_false(esi_seat_application_decode(es_bytes(bytes, NAME_OFFSET + ESI_SEAT_NAME_BYTES), &row));
}

TEST(test_the_keys_are_those_of_format_1)
{
    char key[ESI_MEMBER_KEY_BYTES];
    esi_member_row_key(7, key);
    assert_string_equal(key, "seat007");
    esi_member_row_key(ESI_MAP_ROW, key);
    assert_string_equal(key, "map");
    esi_member_row_key(ESI_APPLICATION_ROW + 127, key);
    assert_string_equal(key, "application127");
}

TEST(test_the_largest_map_fits)
{
    struct esi_shard_map map = {.shard_count = ESI_MAP_SHARDS_MAX}, read;
    for (int shard = 0; shard < ESI_MAP_SHARDS_MAX; shard++) {
        map.owners[shard] = (int8_t)(shard % ESI_SEATS);
        map.ids[shard % ESI_SEATS] = ESI_MEMBER_VALUE_MAX;
    }
    const size_t size = esi_shard_map_encode(&map, bytes);
    assert_in_range(size, 1, ESI_MEMBER_ROW_BYTES_MAX);
    assert_true(esi_shard_map_decode(1, es_bytes(bytes, size), 1, &read));
}

TEST(test_another_format_is_rejected)
{
    struct esi_seat seat;
    memcpy(bytes, seat_of_format_1, sizeof seat_of_format_1);
    bytes[0] = ESI_ROWS_FORMAT + 1;
    assert_false(esi_seat_decode(1, es_bytes(bytes, sizeof seat_of_format_1), &seat));
}

TEST(test_a_seat_whose_name_cannot_be_an_atom_is_rejected)
{
    struct esi_seat seat;
    memcpy(bytes, seat_of_format_1, sizeof seat_of_format_1);
    bytes[sizeof seat_of_format_1 - 1] = 0xff;
    assert_false(esi_seat_decode(1, es_bytes(bytes, sizeof seat_of_format_1), &seat));
}

/* Each input has memory of its exact size, so that a sanitizer sees a read past its end. */
TEST(test_bytes_that_are_read_as_a_row_are_written_back_unchanged)
{
    unsigned seed = 1;
    for (long n = rounds(10000000); n > 0; n--) {
        const bool is_map = n % 2;
        const uint8_t *sample = is_map ? map_of_format_1 : seat_of_format_1;
        const size_t sample_size = is_map ? sizeof map_of_format_1 : sizeof seat_of_format_1;
        const size_t size = rand_r(&seed) % 2 ? sample_size : 1 + (size_t)rand_r(&seed) % (2 * sample_size);
        uint8_t *input = malloc(size);
        struct esi_shard_map map;
        struct esi_seat seat;
        struct esi_seat_application application;
        size_t written = 0;
        assert_non_null(input);
        for (size_t i = 0; i < size; i++)
            input[i] = i < sample_size && rand_r(&seed) % 16 ? sample[i] : (uint8_t)rand_r(&seed);
        if (is_map && esi_shard_map_decode(1, es_bytes(input, size), 4, &map))
            written = esi_shard_map_encode(&map, bytes);
        if (!is_map && esi_seat_decode(1, es_bytes(input, size), &seat))
            written = esi_seat_encode(&seat, bytes);
        if (!written && esi_seat_application_decode(es_bytes(input, size), &application))
            written = esi_seat_application_encode(&application, bytes);
        if (written) {
            assert_int_equal(written, size);
            assert_memory_equal(bytes, input, size);
        }
        free(input);
    }
}
