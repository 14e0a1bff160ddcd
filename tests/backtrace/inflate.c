/* tests/backtrace/inflate.c - what zlib has compressed comes back, and a damaged stream is refused. */
#include "case.h"
#include "backtrace/inflate.h"
#include "term/compress.h"

enum { BYTES_MAX = 150000 };
static uint8_t plain[BYTES_MAX], packed[2 * BYTES_MAX], result[BYTES_MAX + 1];

/* Compresses `size` bytes with so many different `values`, and returns the size of the stream. */
static size_t pack(size_t size, unsigned values)
{
    size_t packed_size = sizeof packed;
    unsigned seed = 1;
    for (size_t i = 0; i < size; i++)
        plain[i] = (uint8_t)(255 - (unsigned)rand_r(&seed) % values);
    assert_true(esi_compress(plain, size, packed, &packed_size));
    return packed_size;
}

/* zlib uses the fixed code for short input, and stores random input. */
TEST(test_each_kind_of_block_is_decoded)
{
    for (size_t size = 15; size <= BYTES_MAX; size *= 10) {
        for (unsigned values = 1; values <= 256; values *= 2) {
            const size_t packed_size = pack(size, values);
            assert_true(esi_inflate(packed, packed_size, result, size));
            assert_memory_equal(result, plain, size);
        }
    }
}

TEST(test_a_damaged_stream_or_a_wrong_size_is_refused)
{
    const size_t size = 500, packed_size = pack(size, 8);
    assert_false(esi_inflate(packed, packed_size, result, size - 1));
    assert_false(esi_inflate(packed, packed_size, result, size + 1));
    for (size_t at = 0; at < packed_size; at++) {
        assert_false(esi_inflate(packed, at, result, size));
        packed[at] ^= 0xff;
        if (esi_inflate(packed, packed_size, result, size))
            assert_memory_equal(result, plain, size);
        packed[at] ^= 0xff;
    }
}
