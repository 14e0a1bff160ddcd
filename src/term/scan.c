/* scan.c - checks, measures and hashes a term of the program in one pass.
 *
 * Source of the hash: Aumasson and Bernstein, "SipHash: a fast short-input PRF".
 *
 * Its input is the term in prefix order, with a length before all contents. No such input is the beginning of
 * another, so SipHash's padding is left out. */
#include "term/scan.h"

#include <engset/match.h>
#include <math.h>
#include "term/binary.h"
#include "term/build.h"
#include "term/stale.h"
#include "term/work.h"

enum { PAGE_MIN_BYTES = 4096 };

struct sip {
    uint64_t v0, v1, v2, v3;
};

#define ROTATE(word, bits) ((word) << (bits) | (word) >> (64 - (bits)))

ESI_INLINE void sip_round(struct sip *s)
{
    s->v0 += s->v1;
    s->v2 += s->v3;
    s->v1 = ROTATE(s->v1, 13) ^ s->v0;
    s->v3 = ROTATE(s->v3, 16) ^ s->v2;
    s->v0 = ROTATE(s->v0, 32) + s->v3;
    s->v2 += s->v1;
    s->v1 = ROTATE(s->v1, 17) ^ s->v2;
    s->v3 = ROTATE(s->v3, 21) ^ s->v0;
    s->v2 = ROTATE(s->v2, 32);
}

/* `s` is NULL, here and below, if no digest is wanted. */
ESI_INLINE void sip_add(struct sip *s, uint64_t word)
{
    if (!s)
        return;
    s->v3 ^= word;
    sip_round(s);
    s->v0 ^= word;
}

ESI_INLINE void scan_bits(struct sip *s, const uint8_t *bytes, uint64_t bit_count)
{
    const size_t size = (bit_count + 7) / 8;
    if (!s) {
        const volatile uint8_t *touched = bytes;
        for (size_t at = 0; at < size; at += PAGE_MIN_BYTES)
            (void)touched[at];
        if (size)
            (void)touched[size - 1];
        return;
    }
    const size_t whole = bit_count / 8;
    uint64_t word = 0;
    sip_add(s, ESI_HEADER(ESI_BIN, bit_count));
    for (size_t at = 0; at + 8 < whole; at += 8) {
        memcpy(&word, bytes + at, 8);
        sip_add(s, word);
    }
    if (whole >= 8) /* the last word may overlap the one before */
        memcpy(&word, bytes + whole - 8, 8);
    else
        for (size_t at = 0; at < whole; at++)
            word = word << 8 | bytes[at];
    sip_add(s, word);
    if (whole < size)
        sip_add(s, bytes[whole] >> (8 - bit_count % 8));
}

/* Adds the same words as scan_bits(), for a literal of ES_BINARY(). */
__attribute__((noinline)) static void scan_segments(struct sip *s, uint64_t literal)
{
    const size_t size = esi_binary_size(literal);
    uint64_t chunk[32];
    if (size <= sizeof chunk) {
        esi_binary_read(literal, 0, (uint8_t *)chunk, size);
        scan_bits(s, (const uint8_t *)chunk, 8 * size);
        return;
    }
    sip_add(s, ESI_HEADER(ESI_BIN, 8 * size));
    for (size_t at = 0; at + 8 < size; at += 8) {
        if (at % sizeof chunk == 0)
            esi_binary_read(literal, at, (uint8_t *)chunk,
                            size - at < sizeof chunk ? size - at : sizeof chunk);
        sip_add(s, chunk[at % sizeof chunk / 8]);
    }
    esi_binary_read(literal, size - 8, (uint8_t *)chunk, 8);
    sip_add(s, chunk[0]);
}

/* Scans a box that is no bitstring, and returns the terms in it that remain to be scanned. It hashes only what
 * term/compare.c compares. */
static struct esi_work_frame scan_box(struct sip *s, const uint64_t *box, size_t *words)
{
    enum { FUN_UNIQ = 2, FUN_MODULE = 4, FUN_PID = 7 };
    const unsigned kind = esi_header_kind(box[0]);
    const uint64_t count = esi_header_count(box[0]), body = esi_box_body(box[0]),
                   terms = esi_box_terms(box[0]);
    *words += 1 + body;
    sip_add(s,
            ESI_HEADER(kind == ESI_MAP_LITERAL ? ESI_MAP : kind, kind == ESI_REF ? (uint32_t)count : count));
    if (kind == ESI_FUN) {
        *words += esi_bits_words(esi_box(box[FUN_UNIQ])[1]) +
                  (esi_is_box(box[FUN_PID], ESI_PID) ? ESI_PID_WORDS : 0);
        for (int i = FUN_MODULE; i < FUN_PID; i++)
            sip_add(s, box[i]);
        return (struct esi_work_frame){.a = box + 1 + FUN_PID, .left = terms - FUN_PID};
    }
    for (uint64_t i = terms; i < body; i++)
        sip_add(s, box[1 + i]);
    return (struct esi_work_frame){.a = box + 1, .left = terms};
}

static es_err scan_nested(struct sip *s, struct esi_work *work, es_term root, size_t *words)
{
    struct esi_work_frame rest = {.a = &root.w, .left = 1};
    while (rest.left || work->count) {
        if (!rest.left) {
            rest = *esi_work_top(work);
            work->count--;
        }
        const es_term term = {*rest.a++};
        struct esi_work_frame inner = {0};
        const uint8_t *bytes;
        uint64_t bit_count;
        double number;
        rest.left--;
        if (esi_term_is_word(term)) {
            sip_add(s, term.w);
        } else if (es_get_bits(term, &bytes, &bit_count)) {
            scan_bits(s, bytes, bit_count);
            *words += esi_bits_words(bit_count);
        } else if (esi_is_box(term.w, ESI_BIN_SEGMENTS)) {
            scan_segments(s, term.w);
            *words += esi_bits_words(esi_box(term.w)[1]);
        } else if (esi_term_is_freed(term.w)) {
            esi_work_fini(work);
            esi_work_init(work, true);
            esi_freed_was_read(term.w);
            return ES_EINVAL;
        } else if (esi_tag(term.w) == ESI_TAG_CONS) {
            sip_add(s, ESI_TAG_CONS);
            *words += 2;
            inner = (struct esi_work_frame){.a = esi_cons(term.w), .left = 2};
        } else if (esi_tag(term.w) != ESI_TAG_BOX || !term.w ||
                   (es_get_double(term, &number) && !isfinite(number))) {
            return ES_EINVAL;
        } else {
            inner = scan_box(s, esi_box(term.w), words);
        }
        if (!inner.left)
            continue;
        if (rest.left && !esi_work_push(work, rest.a, NULL, rest.left, 0))
            return ES_ENOMEM;
        rest = inner;
    }
    return ES_OK;
}

ESI_INLINE es_err scan_term(struct sip *s, es_term term, size_t *words)
{
    const uint8_t *bytes;
    uint64_t bit_count;
    if (es_get_bits(term, &bytes, &bit_count)) {
        scan_bits(s, bytes, bit_count);
        *words = esi_bits_words(bit_count);
        return ES_OK;
    }
    /* With a copy here, `*s` stays in registers above. */
    struct sip copy = s ? *s : (struct sip){0};
    struct esi_work work;
    esi_work_init(&work, true);
    *words = 0;
    const es_err error = scan_nested(s ? &copy : NULL, &work, term, words);
    esi_work_fini(&work);
    if (s)
        *s = copy;
    return error;
}

es_err esi_scan(es_term term, size_t *words)
{
    *words = esi_term_flat_words(term);
    return *words ? ES_OK : scan_term(NULL, term, words);
}

es_err esi_scan_digest(es_term term, const uint64_t secret[2], size_t *words, uint64_t *digest)
{
    struct sip s = {secret[0] ^ 0x736f6d6570736575, secret[1] ^ 0x646f72616e646f6d,
                    secret[0] ^ 0x6c7967656e657261, secret[1] ^ 0x7465646279746573};
    const es_err error = scan_term(&s, term, words);
    s.v2 ^= 0xff;
    sip_round(&s);
    sip_round(&s);
    sip_round(&s);
    *digest = s.v0 ^ s.v1 ^ s.v2 ^ s.v3;
    return error;
}
