/* binary.c - checks, writes and matches the segments of engset/binary.h. */
#include "term/binary.h"

#include <inttypes.h>
#include <math.h>
#include <stdarg.h>
#include "base/assert.h"
#include "term/integer.h"
#include "term/stale.h"

/* Writing and matching recurse, also in the runtime. */
enum { DEPTH_MAX = 16 };

void (*esi_binary_misused)(const char *reason);

__attribute__((format(printf, 1, 2))) static ES_NORETURN void binary_refuse(const char *format, ...)
{
    char reason[128];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(reason, sizeof reason, format, arguments);
    va_end(arguments);
    if (esi_binary_misused)
        esi_binary_misused(reason);
    esi_panic(__FILE__, __LINE__, reason);
}

void esi_segments_were_read(void)
{
    binary_refuse("a literal of ES_BINARY() has no bytes to lend: es_keep() joins its segments");
}

static size_t binary_min(size_t a, size_t b)
{
    return a < b ? a : b;
}

/* ---- one segment: a number, bytes, or both ---- */

static unsigned segment_type(const esi_segment *segment)
{
    return segment->kind & ESI_SEGMENT_TYPE_MASK;
}

static bool segment_has_number(const esi_segment *segment)
{
    return segment_type(segment) == ESI_SEGMENT_INTEGER || segment_type(segment) == ESI_SEGMENT_SIZED;
}

static bool segment_has_bytes(const esi_segment *segment)
{
    return segment_type(segment) != ESI_SEGMENT_INTEGER;
}

static struct esi_integer_type segment_number_type(const esi_segment *segment)
{
    return (struct esi_integer_type){segment->bits == ES_VARINT ? 64 : (uint8_t)segment->bits,
                                     (segment->kind & ESI_SEGMENT_SIGNED) != 0};
}

static bool segment_is_float(const esi_segment *segment)
{
    return segment->kind & ESI_SEGMENT_FLOAT;
}

/* Reads a float or an integer. */
static bool literal_get_real(es_literal literal, double *out)
{
    struct esi_integer number;
    if (!esi_integer_of_term(literal.w, &number))
        return es_get_double(esi_lend(literal), out);
    *out = number.is_negative ? (double)(int64_t)number.low : (double)number.low;
    return true;
}

union float_bits {
    float single;
    uint32_t single_bits;
    double real;
    uint64_t real_bits;
};

/* Of ES_FLOAT() with a value: its bits, after rounding. */
static uint64_t segment_encode_float(const esi_segment *segment)
{
    double real = 0;
    literal_get_real(segment->value, &real);
    if (segment->bits == 32)
        return (union float_bits){.single = (float)real}.single_bits;
    return (union float_bits){.real = real}.real_bits;
}

static double segment_decode_float(const esi_segment *segment, uint64_t bits)
{
    if (segment->bits == 32)
        return (union float_bits){.single_bits = (uint32_t)bits}.single;
    return (union float_bits){.real_bits = bits}.real;
}

/* Of a segment with a value: the integer, the bits of the float, or the number of the bytes. */
static inline struct esi_integer segment_number(const esi_segment *segment)
{
    struct esi_integer number = {0, false};
    if (segment_has_bytes(segment))
        number.low = esi_binary_size(segment->value.w);
    else if (segment_is_float(segment))
        number.low = segment_encode_float(segment);
    else
        esi_integer_of_term(segment->value.w, &number);
    return number;
}

/* Of ES_BYTES() with a count that is a value. */
static struct esi_integer segment_count(const esi_segment *segment)
{
    struct esi_integer count;
    esi_integer_of_term(segment->count.w, &count);
    return count;
}

/* Of a segment with a value. */
static bool segment_fits(const esi_segment *segment)
{
    if (segment_is_float(segment))
        return isfinite(segment_decode_float(segment, segment_encode_float(segment)));
    if (segment_has_number(segment) && segment->bits == 0)
        return segment_number(segment).low == 0;
    if (segment_has_number(segment))
        return esi_integer_fits(segment_number(segment), segment_number_type(segment));
    return segment_type(segment) == ESI_SEGMENT_REST || esi_is_wildcard(segment->count) ||
           esi_integer_equal(segment_number(segment), segment_count(segment));
}

/* Converts a number of 1 to 8 whole bytes from this machine's byte order to the segment's, or back. */
static uint64_t segment_order_bytes(const esi_segment *segment, uint64_t number)
{
    if (segment->kind & ESI_SEGMENT_LITTLE)
        return number;
    return __builtin_bswap64(number) >> (64 - segment->bits);
}

static unsigned varint_bits(uint64_t number)
{
    return 8 * (1 + (unsigned)(63 - __builtin_clzll(number | 1)) / 7);
}

/* For a wildcard the result lacks some whole bytes. */
static uint64_t segment_bit_count(const esi_segment *segment)
{
    uint64_t number = esi_is_wildcard(segment->value) ? 0 : segment_number(segment).low;
    return (segment->bits == ES_VARINT ? varint_bits(number) : (uint64_t)segment->bits) +
           (segment_has_bytes(segment) ? 8 * number : 0);
}

/* ---- checking ---- */

static bool literal_binds(es_literal literal, uint64_t kind)
{
    return esi_tag(literal.w) == ESI_TAG_BINDER && esi_wanted(literal.w).kind == kind;
}

static bool literal_is_integer(es_literal literal)
{
    struct esi_integer number;
    if (esi_tag(literal.w) == ESI_TAG_BINDER)
        return esi_integer_type_of(esi_wanted(literal.w).kind).bits > 0;
    return esi_integer_of_term(literal.w, &number);
}

static bool literal_is_bytes(es_literal literal)
{
    return literal_binds(literal, ESI_BIND_BIN) || literal_binds(literal, ESI_BIND_SEGMENTS) ||
           (es_is_bitstring(esi_lend(literal)) && esi_box(literal.w)[1] % 8 == 0);
}

static const char *segment_float_mistake(const esi_segment *segment)
{
    double real;
    if (segment->bits != 32 && segment->bits != 64)
        return "a float must have 32 or 64 bits";
    const bool binds =
        (segment->kind & ESI_SEGMENT_BINDS_FLOAT) || literal_binds(segment->value, ESI_BIND_DOUBLE);
    if (binds || segment->value.w == ESI_ANY_WORD || literal_get_real(segment->value, &real))
        return NULL;
    return "the value is not a number";
}

/* Returns the rule that a segment at `bit_offset` breaks; NULL: none. */
static const char *segment_mistake(const esi_segment *segment, uint64_t bit_offset, bool is_last)
{
    bool is_any = segment->value.w == ESI_ANY_WORD;
    if (segment_is_float(segment))
        return segment_float_mistake(segment);
    if (segment->bits == ES_VARINT) {
        if (segment->kind != segment_type(segment))
            return "ES_VARINT is for ES_UINT() and ES_SIZED()";
        if (bit_offset % 8 != 0)
            return "ES_VARINT must begin at a whole byte";
    } else if (segment_has_number(segment)) {
        if (segment->bits < 0 || segment->bits > 64)
            return "an integer must have 0 to 64 bits";
        bit_offset += (uint64_t)segment->bits;
    }
    if (!segment_has_bytes(segment))
        return is_any || literal_is_integer(segment->value) ? NULL : "the value is not a 64-bit integer";
    if (bit_offset % 8 != 0)
        return "bytes must begin at a whole byte";
    if (segment_type(segment) == ESI_SEGMENT_BYTES && !literal_is_integer(segment->count))
        return "the count is not an integer";
    if (segment_type(segment) == ESI_SEGMENT_REST && esi_is_wildcard(segment->value) && !is_last)
        return "only the last segment may have no size";
    return is_any || literal_is_bytes(segment->value) ? NULL : "the value is not a binary";
}

/* Adds a valid segment to the header, the size and the depth of `all`. */
static void segments_add(struct esi_segments *all, const esi_segment *segment)
{
    all->bit_count += segment_bit_count(segment);
    all->binds_bytes |= literal_binds(segment->value, ESI_BIND_BIN);
    if (esi_is_wildcard(segment->value) || esi_is_wildcard(segment->count))
        all->header = ESI_BIND_SEGMENTS;
    if (esi_is_box(segment->value.w, ESI_BIN_SEGMENTS) || literal_binds(segment->value, ESI_BIND_SEGMENTS)) {
        const struct esi_segments *inner = esi_segments_of(segment->value.w);
        all->binds_bytes |= inner->binds_bytes;
        if (all->depth <= inner->depth)
            all->depth = (uint16_t)(inner->depth + 1);
    }
}

/* Ends the caller if the segments break a rule. Returns the first one whose value does not fit; NULL: none. */
static const esi_segment *segments_check(const esi_segment *first, size_t count, struct esi_segments *out)
{
    struct esi_segments all = {
        .header = ESI_HEADER(ESI_BIN_SEGMENTS, 3), .first = first, .count = (uint32_t)count, .depth = 1};
    const esi_segment *too_large = NULL;
    for (size_t i = 0; i < count; i++) {
        if (esi_term_is_freed(first[i].value.w))
            esi_freed_was_read(first[i].value.w);
        const char *mistake = segment_mistake(&first[i], all.bit_count, i + 1 == count);
        if (mistake)
            binary_refuse("segment %zu: %s", i + 1, mistake);
        if (!too_large && !esi_is_wildcard(first[i].value) && !segment_fits(&first[i]))
            too_large = &first[i];
        segments_add(&all, &first[i]);
    }
    if (all.bit_count % 8 != 0)
        binary_refuse("the segments need %u more bits to end at a whole byte",
                      8 - (unsigned)(all.bit_count % 8));
    if (all.depth > DEPTH_MAX)
        binary_refuse("ES_BINARY() is nested more than %d deep", DEPTH_MAX);
    *out = all;
    return too_large;
}

static ES_NORETURN void segment_refuse_value(const esi_segment *segment, ptrdiff_t position)
{
    struct esi_integer number = segment_number(segment);
    struct esi_integer_type type = segment_number_type(segment);
    if (segment_is_float(segment))
        binary_refuse("segment %td: the value is not a finite float of %d bits", position, type.bits);
    if (!segment_has_number(segment))
        binary_refuse("segment %td: the value has %" PRIu64 " bytes, not %" PRId64, position, number.low,
                      (int64_t)segment_count(segment).low);
    binary_refuse("segment %td: %s%s%" PRIu64 " does not fit into %d %s bits", position,
                  segment_has_bytes(segment) ? "the length " : "", number.is_negative ? "-" : "",
                  number.is_negative ? 0 - number.low : number.low, type.bits,
                  type.is_signed ? "signed" : "unsigned");
}

es_literal esi_binary(uint64_t *words, const esi_segment *segments, size_t count)
{
    struct esi_segments *all = (struct esi_segments *)words;
    const esi_segment *too_large = segments_check(segments, count, all);
    if (too_large)
        segment_refuse_value(too_large, too_large - segments + 1);
    if (all->header != ESI_BIND_SEGMENTS)
        return ESI_LITERAL(esi_word_of_box(words));
    all->itself = all;
    return ESI_LITERAL(esi_word_of_box(words) + ESI_TAG_BINDER);
}

/* ---- writing ---- */

/* Drops the first `skip` bytes that it gets, stores the next `left`, and drops the others. */
struct writer {
    uint8_t *to;
    size_t skip, left;
    unsigned pending, pending_bits; /* the beginning of the next byte, in the low bits */
};

static void writer_put_bytes(struct writer *writer, const uint8_t *bytes, size_t size)
{
    size_t skipped = binary_min(size, writer->skip), stored = binary_min(size - skipped, writer->left);
    writer->skip -= skipped;
    if (stored == 0)
        return;
    memcpy(writer->to, bytes + skipped, stored);
    writer->to += stored;
    writer->left -= stored;
}

/* Writes the low `bits` of `value`, at most 8. */
static void writer_put_bits(struct writer *writer, uint64_t value, unsigned bits)
{
    writer->pending = (writer->pending & 0xff) << bits | (unsigned)(value & ((1u << bits) - 1));
    writer->pending_bits += bits;
    if (writer->pending_bits >= 8) {
        writer->pending_bits -= 8;
        writer_put_bytes(writer, &(uint8_t){(uint8_t)(writer->pending >> writer->pending_bits)}, 1);
    }
}

static void writer_put_number(struct writer *writer, const esi_segment *segment)
{
    uint64_t number = segment_number(segment).low;
    if (segment->bits == ES_VARINT) {
        for (; number > 0x7f; number >>= 7)
            writer_put_bits(writer, number | 0x80, 8);
        writer_put_bits(writer, number, 8);
        return;
    }
    const unsigned bits = (unsigned)segment->bits;
    if (bits > 0 && bits % 8 == 0 && writer->pending_bits == 0) { /* whole bytes need only one step */
        const uint64_t bytes = segment_order_bytes(segment, number);
        writer_put_bytes(writer, (const uint8_t *)&bytes, bits / 8);
        return;
    }
    for (unsigned done = 0; done < bits; done += 8) {
        unsigned step = (unsigned)binary_min(8, bits - done);
        writer_put_bits(writer, number >> (segment->kind & ESI_SEGMENT_LITTLE ? done : bits - done - step),
                        step);
    }
}

static void writer_put_binary(struct writer *writer, uint64_t word)
{
    const uint8_t *bytes;
    uint64_t bit_count;
    esi_assert(writer->pending_bits == 0);
    if (es_get_bits((es_term){word}, &bytes, &bit_count)) {
        writer_put_bytes(writer, bytes, esi_binary_size(word));
        return;
    }
    esi_assert(esi_is_box(word, ESI_BIN_SEGMENTS));
    const struct esi_segments *all = esi_segments_of(word);
    for (const esi_segment *segment = all->first; segment < all->first + all->count; segment++) {
        if (segment_has_number(segment))
            writer_put_number(writer, segment);
        if (segment_has_bytes(segment))
            writer_put_binary(writer, segment->value.w);
    }
}

void esi_binary_read(uint64_t word, size_t offset, uint8_t *to, size_t size)
{
    struct writer writer = {.to = to, .skip = offset, .left = size};
    writer_put_binary(&writer, word);
    esi_assert(writer.left == 0);
}

int esi_binary_compare(uint64_t a, uint64_t b, size_t size)
{
    uint8_t x[256], y[sizeof x];
    int order = 0;
    for (size_t at = 0; at < size && order == 0; at += sizeof x) {
        size_t step = binary_min(sizeof x, size - at);
        esi_binary_read(a, at, x, step);
        esi_binary_read(b, at, y, step);
        order = memcmp(x, y, step);
    }
    return order;
}

/* Has a segment bytes among the `size` from `start` on? */
static bool segments_overlap(const struct esi_segments *all, uintptr_t start, size_t size)
{
    for (const esi_segment *segment = all->first; segment < all->first + all->count; segment++) {
        es_bin bytes;
        if (!segment_has_bytes(segment))
            continue;
        if (esi_is_box(segment->value.w, ESI_BIN_SEGMENTS)) {
            if (segments_overlap(esi_segments_of(segment->value.w), start, size))
                return true;
        } else if (es_get_bin(esi_lend(segment->value), &bytes) && bytes.size > 0) {
            const uintptr_t first = (uintptr_t)bytes.data;
            if (first < start + size && start < first + bytes.size)
                return true;
        }
    }
    return false;
}

int64_t esi_pack(void *buffer, size_t size, const esi_segment *segments, size_t count)
{
    struct esi_segments all;
    if (segments_check(segments, count, &all))
        return ES_ERANGE;
    if (all.header == ESI_BIND_SEGMENTS)
        binary_refuse("es_pack() takes values, not ES_ANY or the address of a variable");
    size_t needed = (size_t)(all.bit_count / 8);
    if (buffer && needed > size)
        return ES_ELIMIT;
    if (buffer && segments_overlap(&all, (uintptr_t)buffer, needed))
        return ES_EINVAL;
    if (buffer)
        esi_binary_read(esi_word_of_box(&all.header), 0, buffer, needed);
    return (int64_t)needed;
}

/* ---- matching: the results are ES_OK, ES_ETRUNCATED and ES_EPROTO ---- */

struct reader {
    es_bin input;
    uint64_t bit_offset;
    struct esi_bindings *bindings;
};

static bool reader_has(const struct reader *reader, unsigned bits)
{
    return (reader->bit_offset + bits + 7) / 8 <= reader->input.size;
}

/* Takes at most 8 bits, which the input must have. */
static uint64_t reader_take_bits(struct reader *reader, unsigned bits)
{
    const uint8_t *at = reader->input.data + reader->bit_offset / 8;
    unsigned end = (unsigned)(reader->bit_offset % 8) + bits;
    unsigned two_bytes = (unsigned)at[0] << 8 | (end > 8 ? at[1] : 0u);
    reader->bit_offset += bits;
    return two_bytes >> (16 - end) & ((1u << bits) - 1);
}

static es_err reader_take_varint(struct reader *reader, bool may_be_padded, uint64_t *raw)
{
    for (unsigned shift = 0; reader_has(reader, 8); shift += 7) {
        uint64_t byte = reader_take_bits(reader, 8);
        if ((shift == 63 && byte > 1) || (shift > 0 && byte == 0 && !may_be_padded))
            return ES_EPROTO;
        *raw |= (byte & 0x7f) << shift;
        if (byte <= 0x7f)
            return ES_OK;
    }
    return ES_ETRUNCATED;
}

/* Takes the bits of a number of fixed size, which the input must have. */
static uint64_t reader_take_fixed(struct reader *reader, const esi_segment *segment)
{
    const unsigned bits = (unsigned)segment->bits;
    uint64_t raw = 0;
    if (bits % 8 == 0 && reader->bit_offset % 8 == 0) {
        const uint8_t *bytes = reader->input.data + reader->bit_offset / 8;
        for (unsigned i = 0; i < bits / 8; i++)
            raw |= (uint64_t)bytes[i] << 8 * i;
        reader->bit_offset += bits;
        return segment_order_bytes(segment, raw);
    }
    for (unsigned done = 0; done < bits; done += 8) {
        unsigned step = (unsigned)binary_min(8, bits - done);
        raw |= reader_take_bits(reader, step)
               << (segment->kind & ESI_SEGMENT_LITTLE ? done : bits - done - step);
    }
    return raw;
}

static es_err reader_take_number(struct reader *reader, const esi_segment *segment, struct esi_integer *out)
{
    *out = (struct esi_integer){0, false};
    if (segment->bits == ES_VARINT)
        return reader_take_varint(reader, esi_is_wildcard(segment->value), &out->low);
    unsigned bits = (unsigned)segment->bits;
    if (bits == 0)
        return ES_OK;
    if (!reader_has(reader, bits))
        return ES_ETRUNCATED;
    *out = esi_integer_of_bits(reader_take_fixed(reader, segment), segment_number_type(segment));
    return ES_OK;
}

static es_bin reader_rest(const struct reader *reader)
{
    size_t used = (size_t)(reader->bit_offset / 8);
    return used == 0 ? reader->input : es_bytes(reader->input.data + used, reader->input.size - used);
}

/* Of ES_BYTES(). A variable has the value that the match has given it so far. */
static struct esi_integer reader_count(const struct reader *reader, const esi_segment *segment)
{
    if (esi_tag(segment->count.w) != ESI_TAG_BINDER)
        return segment_count(segment);
    const struct esi_wanted binder = esi_wanted(segment->count.w);
    return esi_integer_load(binder.kind, esi_bindings_find(reader->bindings, binder.variable));
}

/* Gives the variable of `segment`, which has `size` bytes, a new value. */
static inline es_err reader_bind(struct reader *reader, const esi_segment *segment, const void *value,
                                 size_t size)
{
    const struct esi_wanted binder = esi_wanted(segment->value.w);
    esi_cell *cell = esi_bindings_append(reader->bindings, binder.variable, binder.kind);
    if (!cell)
        return ES_EPROTO;
    memcpy(cell, value, size);
    return ES_OK;
}

static int64_t segments_match(const struct esi_segments *pattern, es_bin input,
                              struct esi_bindings *bindings);

static es_err reader_match_bytes(struct reader *reader, const esi_segment *segment, uint64_t count)
{
    es_literal value = segment->value;
    es_bin bytes = reader_rest(reader);
    bytes.size = binary_min(bytes.size, count);
    /* A wrong beginning does not wait for its end. */
    if (!esi_is_wildcard(value) && esi_binary_compare(value.w, ES_T(bytes).w, bytes.size) != 0)
        return ES_EPROTO;
    if (bytes.size < count)
        return ES_ETRUNCATED;
    reader->bit_offset += 8 * count;
    if (literal_binds(value, ESI_BIND_BIN))
        return reader_bind(reader, segment, &bytes, sizeof bytes);
    if (!literal_binds(value, ESI_BIND_SEGMENTS))
        return ES_OK;
    int64_t covered = segments_match(esi_segments_of(value.w), bytes, reader->bindings);
    if (covered == ES_ETRUNCATED && segment_type(segment) == ESI_SEGMENT_REST)
        return ES_ETRUNCATED;
    return covered == (int64_t)count ? ES_OK : ES_EPROTO;
}

/* Of ES_FLOAT() with a variable or ES_ANY. */
static es_err reader_bind_float(struct reader *reader, const esi_segment *segment, uint64_t bits)
{
    const double real = segment_decode_float(segment, bits);
    const bool is_single = segment->kind & ESI_SEGMENT_BINDS_FLOAT;
    if (!isfinite(real) || (is_single && !isfinite((float)real)))
        return ES_EPROTO;
    if (segment->value.w == ESI_ANY_WORD)
        return ES_OK;
    if (is_single)
        return reader_bind(reader, segment, &(float){(float)real}, sizeof(float));
    return reader_bind(reader, segment, &real, sizeof real);
}

static es_err reader_match(struct reader *reader, const esi_segment *segment)
{
    bool is_value = !esi_is_wildcard(segment->value);
    struct esi_integer number; /* the integer, or the number of the bytes */
    if (segment_has_number(segment)) {
        es_err error = reader_take_number(reader, segment, &number);
        if (error != ES_OK)
            return error;
    } else if (segment_type(segment) == ESI_SEGMENT_BYTES) {
        number = reader_count(reader, segment);
    } else {
        number = is_value ? segment_number(segment) : (struct esi_integer){reader_rest(reader).size, false};
    }
    if (is_value && !esi_integer_equal(number, segment_number(segment)))
        return ES_EPROTO;
    if (segment_has_bytes(segment))
        return number.is_negative ? ES_EPROTO : reader_match_bytes(reader, segment, number.low);
    if (segment_is_float(segment) && !is_value)
        return reader_bind_float(reader, segment, number.low);
    if (esi_tag(segment->value.w) != ESI_TAG_BINDER)
        return ES_OK;
    if (!esi_integer_fits(number, esi_integer_type_of(esi_wanted(segment->value.w).kind)))
        return ES_EPROTO;
    return reader_bind(reader, segment, &number.low, sizeof number.low);
}

/* As es_unpack(). */
static int64_t segments_match(const struct esi_segments *pattern, es_bin input, struct esi_bindings *bindings)
{
    struct reader reader = {input, 0, bindings};
    for (uint32_t i = 0; i < pattern->count; i++) {
        es_err error = reader_match(&reader, &pattern->first[i]);
        if (error != ES_OK)
            return error;
    }
    return (int64_t)(reader.bit_offset / 8);
}

struct unpacking {
    const struct esi_segments *pattern;
    es_bin input;
    int64_t result;
};

static bool unpacking_attempt(struct esi_bindings *bindings, void *context)
{
    struct unpacking *unpacking = context;
    unpacking->result = segments_match(unpacking->pattern, unpacking->input, bindings);
    if (unpacking->result < 0)
        return false;
    esi_bindings_commit(bindings);
    return true;
}

int64_t esi_unpack(es_bin bytes, const esi_segment *segments, size_t count)
{
    uint64_t words[4];
    struct unpacking unpacking = {esi_segments_of(esi_binary(words, segments, count).w), bytes, 0};
    esi_bindings_try(unpacking_attempt, &unpacking);
    return unpacking.result;
}

bool esi_binary_match(uint64_t word, const struct esi_segments *pattern, struct esi_bindings *bindings)
{
    es_bin bytes;
    if (es_get_bin((es_term){word}, &bytes))
        return segments_match(pattern, bytes, bindings) == (int64_t)bytes.size;
    if (esi_is_box(word, ESI_BIN_SEGMENTS))
        esi_segments_were_read();
    if (esi_term_is_freed(word))
        esi_freed_was_read(word);
    return false;
}
