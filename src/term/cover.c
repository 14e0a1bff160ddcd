/* cover.c - encrypts the 128 bits of a reference that tell it apart from others, in four rounds of a Feistel
 * network. Each round adds a keyed hash (SipHash-2-4) of one half, and of all that stays readable, to the
 * other half. */
#include "term/cover.h"

#include <pthread.h>
#include "platform/random.h"

enum { ROUNDS = 4, WORDS = 4, FIRST_BITS = 18 };

static uint64_t key[2];
static pthread_once_t once = PTHREAD_ONCE_INIT;

static void make_key(void)
{
    esi_random_bytes(key, sizeof key);
}

static uint64_t rotated(uint64_t x, int by)
{
    return x << by | x >> (64 - by);
}

static void sip_round(uint64_t v[4])
{
    v[0] += v[1];
    v[1] = rotated(v[1], 13) ^ v[0];
    v[0] = rotated(v[0], 32);
    v[2] += v[3];
    v[3] = rotated(v[3], 16) ^ v[2];
    v[0] += v[3];
    v[3] = rotated(v[3], 21) ^ v[0];
    v[2] += v[1];
    v[1] = rotated(v[1], 17) ^ v[2];
    v[2] = rotated(v[2], 32);
}

static uint64_t keyed_hash(const uint64_t words[WORDS])
{
    uint64_t v[4] = {key[0] ^ UINT64_C(0x736f6d6570736575), key[1] ^ UINT64_C(0x646f72616e646f6d),
                     key[0] ^ UINT64_C(0x6c7967656e657261), key[1] ^ UINT64_C(0x7465646279746573)};
    for (int i = 0; i <= WORDS; i++) {
        uint64_t word = i < WORDS ? words[i] : (uint64_t)WORDS * sizeof *words << 56;
        v[3] ^= word;
        sip_round(v);
        sip_round(v);
        v[0] ^= word;
    }
    v[2] ^= 0xff;
    for (int i = 0; i < 4; i++)
        sip_round(v);
    return v[0] ^ v[1] ^ v[2] ^ v[3];
}

/* What the round `round` adds to the half that is not `half`. */
static uint64_t cover_round(es_ref ref, int round, uint64_t half)
{
    const uint64_t words[WORDS] = {(uint64_t)round, half, ref.node | (uint64_t)ref.creation << 32, ref.first};
    return keyed_hash(words);
}

/* `first` has 18 bits in each valid reference. The number of words goes above them. */
es_ref esi_ref_cover(es_ref ref)
{
    pthread_once(&once, make_key);
    ref.first = (ref.first & ((1 << FIRST_BITS) - 1)) | ref.word_count << FIRST_BITS;
    ref.word_count = 5;
    for (int round = 0; round < ROUNDS; round += 2) {
        ref.id ^= cover_round(ref, round, ref.pid);
        ref.pid ^= cover_round(ref, round + 1, ref.id);
    }
    return ref;
}

es_ref esi_ref_uncover(es_ref ref)
{
    pthread_once(&once, make_key);
    for (int round = ROUNDS - 2; round >= 0; round -= 2) {
        ref.pid ^= cover_round(ref, round + 1, ref.id);
        ref.id ^= cover_round(ref, round, ref.pid);
    }
    ref.word_count = ref.first >> FIRST_BITS;
    if (ref.word_count > 5 || (ref.word_count == 0 && ref.node != 0)) /* the child has forged it */
        ref.word_count = 5;
    ref.first &= (1 << FIRST_BITS) - 1;
    return ref;
}
