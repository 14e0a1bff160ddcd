/* encode.c - converts a term to Erlang's external term format, without recursion. */
#include "term/encode.h"

#include <string.h>
#include "base/alloc.h"
#include "term/atom.h"
#include "term/binary.h"
#include "term/compare.h"
#include "term/copy.h"
#include "term/cover.h"
#include "term/external.h"

/* The kinds of frames: in `state`, in the low bits.
 *   WORDS   `left` terms at `a`
 *   PAIRS   a map: `left` keys and values, keys at `a`, values at `b`
 *   LIST    `left` - 1 cells from `a`, then the tail
 *   STRING  `left` cells from `a`, each a byte of ESI_EXT_STRING
 *   FUN     the end of a fun, with its number in fun_sizes in the high bits; `left` is 0 */
enum { WORDS, PAIRS, LIST, STRING, FUN, KINDS = 8 };

/* ---- numbers ---- */

static uint8_t *put_u8(uint8_t *at, unsigned value)
{
    *at = (uint8_t)value;
    return at + 1;
}

static uint8_t *put_u16(uint8_t *at, uint16_t value)
{
    value = __builtin_bswap16(value);
    memcpy(at, &value, sizeof value);
    return at + sizeof value;
}

static uint8_t *put_u32(uint8_t *at, uint32_t value)
{
    value = __builtin_bswap32(value);
    memcpy(at, &value, sizeof value);
    return at + sizeof value;
}

static uint8_t *put_u64(uint8_t *at, uint64_t value)
{
    value = __builtin_bswap64(value);
    memcpy(at, &value, sizeof value);
    return at + sizeof value;
}

/* The number of bytes of a magnitude without its leading zeros. */
static uint64_t magnitude_bytes(const uint64_t *words, uint64_t count)
{
    return 8 * count - (uint64_t)__builtin_clzll(words[count - 1]) / 8;
}

static uint8_t *put_small(uint8_t *at, int64_t value)
{
    if (value >= 0 && value <= 255) {
        at = put_u8(at, ESI_EXT_SMALL_INT);
        return put_u8(at, (unsigned)value);
    }
    if (value == (int32_t)value) {
        at = put_u8(at, ESI_EXT_INT);
        return put_u32(at, (uint32_t)value);
    }
    uint64_t magnitude = value < 0 ? 0 - (uint64_t)value : (uint64_t)value;
    uint64_t bytes = magnitude_bytes(&magnitude, 1);
    at = put_u8(at, ESI_EXT_SMALL_BIG);
    at = put_u8(at, (unsigned)bytes);
    at = put_u8(at, value < 0);
    memcpy(at, &magnitude, sizeof magnitude); /* the least significant byte comes first, here and there */
    return at + bytes;
}

/* ---- atoms, and terms that name their node ---- */

/* Copies bytes that are mostly few. A call of memcpy() takes longer. */
static inline uint8_t *put_few(uint8_t *at, const void *bytes, size_t count)
{
    const uint8_t *from = bytes;
    if (count > 16) {
        memcpy(at, from, count);
    } else if (count >= 8) {
        memcpy(at, from, 8);
        memcpy(at + count - 8, from + count - 8, 8);
    } else if (count >= 4) {
        memcpy(at, from, 4);
        memcpy(at + count - 4, from + count - 4, 4);
    } else {
        for (size_t i = 0; i < count; i++)
            at[i] = from[i];
    }
    return at + count;
}

static inline uint8_t *put_atom(const struct esi_encoder *e, uint8_t *at, es_atom atom)
{
    int place = e->atoms ? esi_atom_cache_place(e->atoms, esi_atom_index(atom)) : -1;
    if (place >= 0) {
        at = put_u8(at, ESI_EXT_ATOM_REF);
        return put_u8(at, (unsigned)place);
    }
    struct esi_atom_text a = esi_atom_read(atom);
    if (a.length <= 255) {
        at = put_u8(at, ESI_EXT_SMALL_ATOM_UTF8);
        at = put_u8(at, (unsigned)a.length);
    } else {
        at = put_u8(at, ESI_EXT_ATOM_UTF8);
        at = put_u16(at, (uint16_t)a.length);
    }
    return put_few(at, a.text, a.length);
}

/* `node` is 0 for this node. */
static uint8_t *put_node(const struct esi_encoder *e, uint8_t *at, uint32_t node)
{
    if (node != 0)
        return put_atom(e, at, esi_atom_of_index(node));
    return put_atom(e, at, e->alias ? e->alias->node : esi_node_name());
}

static uint32_t creation_of(const struct esi_encoder *e, uint32_t node, uint32_t creation)
{
    if (node != 0)
        return creation;
    return e->alias ? 0 : esi_node_creation();
}

static uint8_t *put_pid(const struct esi_encoder *e, uint8_t *at, es_pid pid)
{
    if (e->alias && !pid.node && pid.id == e->alias->here && e->alias->there.node)
        pid = e->alias->there;
    const uint64_t external = esi_pid_external(pid);
    at = put_u8(at, ESI_EXT_NEW_PID);
    at = put_node(e, at, pid.node);
    at = put_u32(at, (uint32_t)external);
    at = put_u32(at, (uint32_t)(external >> 32));
    return put_u32(at, creation_of(e, pid.node, pid.creation));
}

static uint8_t *put_port(const struct esi_encoder *e, uint8_t *at, es_port port)
{
    bool is_short = port.id < 1 << 28;
    at = put_u8(at, is_short ? ESI_EXT_NEW_PORT : ESI_EXT_V4_PORT);
    at = put_node(e, at, port.node);
    at = is_short ? put_u32(at, (uint32_t)port.id) : put_u64(at, port.id);
    return put_u32(at, creation_of(e, port.node, port.creation));
}

static uint8_t *put_ref(const struct esi_encoder *e, uint8_t *at, es_ref ref)
{
    if (e->alias && e->alias->maker && ref.node != e->alias->maker)
        ref = esi_ref_cover(ref);
    const uint32_t words[] = {ref.first, (uint32_t)ref.id, (uint32_t)(ref.id >> 32), (uint32_t)ref.pid,
                              (uint32_t)(ref.pid >> 32)};
    uint32_t count = ref.word_count;
    if (count < 1 || count > 5)
        count = ref.pid != 0 ? 5 : 3;
    at = put_u8(at, ESI_EXT_NEWER_REF);
    at = put_u16(at, (uint16_t)count);
    at = put_node(e, at, ref.node);
    at = put_u32(at, creation_of(e, ref.node, ref.creation));
    for (uint32_t i = 0; i < count; i++)
        at = put_u32(at, words[i]);
    return at;
}

/* ---- bytes ---- */

/* Writes a few bytes at once, and leaves many for put_rest(). */
static uint8_t *put_bytes(struct esi_encoder *e, uint8_t *at, const void *bytes, uint64_t count)
{
    if (count <= ESI_ENCODE_SHORT)
        return put_few(at, bytes, count);
    e->bytes = bytes;
    e->byte_count = count;
    return at;
}

static uint8_t *encode_fail(struct esi_encoder *e, uint8_t *at, es_err error)
{
    e->error = error;
    return at;
}

static uint8_t *put_bits(struct esi_encoder *e, uint8_t *at, uint64_t word)
{
    const uint8_t *bytes = NULL;
    uint64_t bits = 0;
    es_get_bits((es_term){word}, &bytes, &bits);
    uint64_t count = (bits + 7) / 8;
    if (count > UINT32_MAX)
        return encode_fail(e, at, ES_ELIMIT);
    at = put_u8(at, bits % 8 == 0 ? ESI_EXT_BINARY : ESI_EXT_BIT_BINARY);
    at = put_u32(at, (uint32_t)count);
    if (bits % 8 != 0)
        at = put_u8(at, bits % 8);
    return put_bytes(e, at, bytes, count);
}

/* Leaves all bytes for put_rest(). */
static uint8_t *put_segments(struct esi_encoder *e, uint8_t *at, uint64_t word)
{
    if (esi_binary_size(word) > UINT32_MAX)
        return encode_fail(e, at, ES_ELIMIT);
    e->bytes = NULL;
    e->byte_count = esi_binary_size(word);
    e->segments = word;
    return put_u32(put_u8(at, ESI_EXT_BINARY), (uint32_t)e->byte_count);
}

static uint8_t *put_big(struct esi_encoder *e, uint8_t *at, const uint64_t *box)
{
    uint64_t bytes = magnitude_bytes(box + 1, esi_header_count(box[0]));
    if (bytes > UINT32_MAX)
        return encode_fail(e, at, ES_ELIMIT);
    at = put_u8(at, bytes <= 255 ? ESI_EXT_SMALL_BIG : ESI_EXT_LARGE_BIG);
    at = bytes <= 255 ? put_u8(at, (unsigned)bytes) : put_u32(at, (uint32_t)bytes);
    at = put_u8(at, esi_header_kind(box[0]) == ESI_BIG_MINUS);
    return put_bytes(e, at, box + 1, bytes);
}

/* ---- terms without terms in them ---- */

static uint8_t *put_pid_of(const struct esi_encoder *e, uint8_t *at, uint64_t word)
{
    es_pid pid = {0, 0, 0};
    es_get_pid((es_term){word}, &pid);
    return put_pid(e, at, pid);
}

static uint8_t *put_port_of(const struct esi_encoder *e, uint8_t *at, uint64_t word)
{
    es_port port = {0, 0, 0};
    es_get_port((es_term){word}, &port);
    return put_port(e, at, port);
}

static uint8_t *put_ref_of(const struct esi_encoder *e, uint8_t *at, uint64_t word)
{
    es_ref ref = {0, 0, 0, 0, 0, 0};
    es_get_ref((es_term){word}, &ref);
    return put_ref(e, at, ref);
}

static uint8_t *put_float(struct esi_encoder *e, uint8_t *at, uint64_t bits)
{
    if ((bits >> 52 & 0x7ff) == 0x7ff) /* infinite, or NaN */
        return encode_fail(e, at, ES_EINVAL);
    at = put_u8(at, ESI_EXT_NEW_FLOAT);
    return put_u64(at, bits);
}

/* Writes a term that has no terms in it. Returns NULL, and writes nothing, if `word` is another one. */
static uint8_t *put_leaf(struct esi_encoder *e, uint8_t *at, uint64_t word)
{
    if (esi_tag(word) == ESI_TAG_INT)
        return put_small(at, esi_small(word));
    if (esi_tag(word) == ESI_TAG_ATOM)
        return put_atom(e, at, (es_atom){word});
    if (word == ESI_NIL_WORD)
        return put_u8(at, ESI_EXT_NIL);
    if (esi_tag(word) == ESI_TAG_PID)
        return put_pid_of(e, at, word);
    if (esi_tag(word) != ESI_TAG_BOX || word == 0)
        return NULL;
    const uint64_t *box = esi_box(word);
    switch (esi_header_kind(box[0])) {
    case ESI_FLOAT:
        return put_float(e, at, box[1]);
    case ESI_BIG_PLUS:
    case ESI_BIG_MINUS:
        return put_big(e, at, box);
    case ESI_BIN:
    case ESI_BIN_LENT:
    case ESI_BIN_SHARED:
        return put_bits(e, at, word);
    case ESI_BIN_SEGMENTS:
        return put_segments(e, at, word);
    case ESI_PID:
        return put_pid_of(e, at, word);
    case ESI_REF:
        return put_ref_of(e, at, word);
    case ESI_PORT:
        return put_port_of(e, at, word);
    default:
        return NULL;
    }
}

/* Is it a binary of whole bytes that stand in the term, and are written at once? */
static inline bool is_short_binary(uint64_t word)
{
    return esi_is_box(word, ESI_BIN) && esi_box(word)[1] % 8 == 0 && esi_box(word)[1] <= 8 * ESI_ENCODE_SHORT;
}

/* Writes terms at `*terms`, of which there are `*left`, as long as the buffer has room and they have no terms
 * in them. The usual message is written here. */
static inline __attribute__((always_inline)) uint8_t *put_leaves(struct esi_encoder *e, uint8_t *at,
                                                                 const uint64_t **terms, uint64_t *left)
{
    const uint64_t *next = *terms, *const end = next + *left;
    const uint8_t *const limit = e->end;
    for (uint8_t *behind; next < end && limit - at >= ESI_ENCODE_HEAD_MAX;) {
        uint64_t word = *next;
        if (esi_tag(word) == ESI_TAG_INT) {
            at = put_small(at, esi_small(word));
        } else if (esi_tag(word) == ESI_TAG_ATOM) {
            at = put_atom(e, at, (es_atom){word});
        } else if (is_short_binary(word)) {
            uint32_t size = (uint32_t)(esi_box(word)[1] / 8);
            at = put_few(put_u32(put_u8(at, ESI_EXT_BINARY), size), esi_box(word) + 2, size);
        } else if ((behind = put_leaf(e, at, word))) {
            at = behind;
            if (e->byte_count > 0) { /* they come before the next term */
                next++;
                break;
            }
        } else {
            break;
        }
        next++;
    }
    *left = (uint64_t)(end - next);
    *terms = next;
    return at;
}

/* ---- terms that contain terms ---- */

/* Continues with the terms in the last one that was written, and later with those that follow it. */
static void enter(struct esi_encoder *e, const uint64_t *a, const uint64_t *b, uint64_t left, uint64_t kind)
{
    if (e->now.left > 0 && !esi_work_push(&e->work, e->now.a, e->now.b, e->now.left, e->now.state))
        e->error = ES_ENOMEM;
    e->now = (struct esi_work_frame){a, b, left, kind};
}

static inline __attribute__((always_inline)) uint8_t *put_tuple(struct esi_encoder *e, uint8_t *at,
                                                                const uint64_t *box)
{
    uint64_t arity = esi_header_count(box[0]);
    if (arity > UINT32_MAX)
        return encode_fail(e, at, ES_ELIMIT);
    at = put_u8(at, arity <= 255 ? ESI_EXT_SMALL_TUPLE : ESI_EXT_LARGE_TUPLE);
    at = arity <= 255 ? put_u8(at, (unsigned)arity) : put_u32(at, (uint32_t)arity);
    box++;
    at = put_leaves(e, at, &box, &arity);
    if (arity > 0)
        enter(e, box, NULL, arity, WORDS);
    return at;
}

static uint8_t *put_map(struct esi_encoder *e, uint8_t *at, const uint64_t *box)
{
    uint64_t count = esi_header_count(box[0]);
    if (count > UINT32_MAX)
        return encode_fail(e, at, ES_ELIMIT);
    enter(e, box + 1, box + 1 + count, 2 * count, PAIRS);
    at = put_u8(at, ESI_EXT_MAP);
    return put_u32(at, (uint32_t)count);
}

static uint8_t *put_list(struct esi_encoder *e, uint8_t *at, uint64_t word)
{
    const uint64_t *first = esi_cons(word);
    uint64_t count = 0, others = 0;
    for (; esi_tag(word) == ESI_TAG_CONS; word = esi_cons(word)[1]) {
        /* no bit remains here of a small integer from 0 to 255 */
        others |= (esi_cons(word)[0] ^ ESI_TAG_INT) & ~(UINT64_C(255) << 3);
        count++;
    }
    if (others == 0 && word == ESI_NIL_WORD && count <= UINT16_MAX) {
        enter(e, first, NULL, count, STRING);
        at = put_u8(at, ESI_EXT_STRING);
        return put_u16(at, (uint16_t)count);
    }
    if (count > UINT32_MAX)
        return encode_fail(e, at, ES_ELIMIT);
    enter(e, first, NULL, count + 1, LIST);
    at = put_u8(at, ESI_EXT_LIST);
    return put_u32(at, (uint32_t)count);
}

static uint8_t *put_record(struct esi_encoder *e, uint8_t *at, const uint64_t *box)
{
    uint64_t count = esi_header_count(box[0]);
    enter(e, box + 2, NULL, count - 1, WORDS);
    at = put_u8(at, ESI_EXT_RECORD);
    at = put_u32(at, (uint32_t)((count - 3) / 2));
    return put_u8(at, (unsigned)esi_small(box[1]));
}

/* ---- funs ----
 *
 * A fun begins with its size. The encoder counts the bytes of the outermost fun before it writes it, and then
 * knows the sizes of all funs in it. */

static void count_all(struct esi_encoder *e);

/* Appends the place where a fun begins. finish_fun() replaces it by the size. */
static bool begin_fun(struct esi_encoder *e)
{
    if (e->fun_count == e->fun_room) {
        size_t room = e->fun_room == 0 ? 16 : 2 * e->fun_room;
        uint64_t *sizes = esi_realloc(e->fun_sizes, room * sizeof *sizes);
        if (sizes == NULL)
            return false;
        e->fun_sizes = sizes;
        e->fun_room = room;
    }
    e->fun_sizes[e->fun_count++] = e->written + 1; /* the tag is not part of the size */
    return true;
}

static void finish_fun(struct esi_encoder *e, uint64_t number)
{
    e->fun_sizes[number] = e->written - e->fun_sizes[number];
    if (e->fun_sizes[number] > UINT32_MAX)
        e->error = ES_ELIMIT;
}

/* Counts the bytes of `word` and of all funs in it. */
static void measure_fun(struct esi_encoder *e, uint64_t word)
{
    struct esi_encoder counter;
    esi_encode_start(&counter, (es_term){word});
    counter.alias = e->alias;
    counter.fun_sizes = e->fun_sizes;
    counter.fun_room = e->fun_room;
    count_all(&counter);
    e->fun_sizes = counter.fun_sizes;
    e->fun_room = counter.fun_room;
    e->fun_count = counter.fun_count;
    e->fun_next = 0;
    e->error = counter.error;
    counter.fun_sizes = NULL;
    esi_encode_end(&counter);
}

static uint8_t *put_fun(struct esi_encoder *e, uint8_t *at, const uint64_t *box)
{
    uint64_t count = esi_header_count(box[0]), size = 0;
    const uint8_t *uniq = NULL;
    uint64_t uniq_bits = 0;
    e->atoms = NULL; /* the sizes of funs are those of text */
    if (e->only_counts) {
        uint64_t number = e->fun_count;
        if (!begin_fun(e))
            return encode_fail(e, at, ES_ENOMEM);
        enter(e, NULL, NULL, 0, WORDS);
        if (!esi_work_push(&e->work, NULL, NULL, 0, FUN + KINDS * number))
            return encode_fail(e, at, ES_ENOMEM);
    } else {
        if (e->fun_next == e->fun_count)
            measure_fun(e, esi_word_of_box(box));
        if (e->error != ES_OK)
            return at;
        size = e->fun_sizes[e->fun_next++];
    }
    enter(e, box + 4, NULL, count - 3, WORDS);
    es_get_bits((es_term){box[2]}, &uniq, &uniq_bits);
    at = put_u8(at, ESI_EXT_NEW_FUN);
    at = put_u32(at, (uint32_t)size);
    at = put_u8(at, (unsigned)esi_small(box[1]));
    memcpy(at, uniq, 16);
    at = put_u32(at + 16, (uint32_t)esi_small(box[3]));
    return put_u32(at, (uint32_t)(count - 7));
}

/* ---- any term ---- */

/* Writes the beginning of a term that has terms in it, and continues with these. */
static uint8_t *put_parent(struct esi_encoder *e, uint8_t *at, uint64_t word)
{
    const uint64_t *box = esi_box(word);
    if (esi_tag(word) == ESI_TAG_CONS)
        return put_list(e, at, word);
    if (esi_tag(word) != ESI_TAG_BOX || word == 0)
        return encode_fail(e, at, ES_EINVAL);
    switch (esi_header_kind(box[0])) {
    case ESI_TUPLE:
        return put_tuple(e, at, box);
    case ESI_MAP:
    case ESI_MAP_LITERAL:
        return put_map(e, at, box);
    case ESI_FUN:
        return put_fun(e, at, box);
    case ESI_EXPORT:
        enter(e, box + 1, NULL, 3, WORDS);
        return put_u8(at, ESI_EXT_EXPORT);
    case ESI_RECORD:
        return put_record(e, at, box);
    default:
        return encode_fail(e, at, ES_EINVAL); /* freed memory */
    }
}

/* Writes the bytes of a term up to the first term in it, at most ESI_ENCODE_HEAD_MAX. */
static uint8_t *put_head(struct esi_encoder *e, uint8_t *at, uint64_t word)
{
    uint8_t *behind = put_leaf(e, at, word);
    return behind != NULL ? behind : put_parent(e, at, word);
}

/* Finds the next term. False: there is none, and the encoder has finished. */
static inline bool next_term(struct esi_encoder *e, uint64_t *word)
{
    struct esi_work_frame *now = &e->now;
    while (now->left == 0) {
        if (e->work.count == 0)
            return false;
        *now = *esi_work_top(&e->work);
        e->work.count--;
        if (now->state % KINDS == FUN)
            finish_fun(e, now->state / KINDS);
    }
    now->left--;
    *word = *now->a;
    if (now->state == PAIRS && now->left % 2 == 0)
        *word = *now->b++;
    else if (now->state != LIST)
        now->a++;
    else if (now->left > 1)
        now->a = esi_cons(now->a[1]);
    else
        now->a++; /* the tail */
    return true;
}

/* ---- writing and counting ---- */

static bool has_rest(const struct esi_encoder *e)
{
    return e->head_at < e->head_count || e->byte_count > 0 || e->now.state == STRING;
}

static uint8_t *put_some(uint8_t *at, const uint8_t *end, const uint8_t *bytes, uint64_t *count)
{
    uint64_t room = (uint64_t)(end - at);
    if (*count < room)
        room = *count;
    memcpy(at, bytes, room);
    *count -= room;
    return at + room;
}

/* Writes what remains of the last term, as far as there is room. */
static uint8_t *put_rest(struct esi_encoder *e, uint8_t *at, const uint8_t *end)
{
    uint64_t head_left = e->head_count - e->head_at, bytes_before = e->byte_count;
    if (head_left > 0) {
        at = put_some(at, end, e->head + e->head_at, &head_left);
        e->head_at = e->head_count - head_left;
    }
    if (head_left == 0 && e->byte_count > 0 && e->bytes == NULL) {
        size_t count = e->byte_count < (size_t)(end - at) ? e->byte_count : (size_t)(end - at);
        esi_binary_read(e->segments, esi_binary_size(e->segments) - e->byte_count, at, count);
        e->byte_count -= count;
        at += count;
    } else if (head_left == 0 && e->byte_count > 0) {
        at = put_some(at, end, e->bytes, &e->byte_count);
        e->bytes += bytes_before - e->byte_count;
    }
    if (head_left > 0 || e->now.state != STRING)
        return at;
    for (; e->now.left > 0 && at < end; e->now.left--) {
        *at++ = (uint8_t)(e->now.a[0] >> 3);
        if (e->now.left > 1)
            e->now.a = esi_cons(e->now.a[1]);
    }
    if (e->now.left == 0)
        e->now.state = WORDS;
    return at;
}

void esi_encode_start(struct esi_encoder *e, es_term term)
{
    /* all but the large arrays */
    e->bytes = NULL;
    e->byte_count = 0;
    e->head_count = e->head_at = 0;
    e->fun_sizes = NULL;
    e->fun_count = e->fun_room = e->fun_next = 0;
    e->written = 0;
    e->error = ES_OK;
    e->only_counts = false;
    e->atoms = NULL;
    e->alias = NULL;
    esi_work_init(&e->work, true);
    e->first = term.w;
    e->now = (struct esi_work_frame){&e->first, NULL, 1, WORDS};
}

int64_t esi_encode_some(struct esi_encoder *e, uint8_t *to, size_t size)
{
    uint8_t *at = to, *const end = to + size;
    uint64_t word;
    while (e->error == ES_OK) {
        if (__builtin_expect(has_rest(e), 0)) {
            at = put_rest(e, at, end);
            if (has_rest(e))
                return at - to;
        }
        if (at == end || !next_term(e, &word))
            return at - to;
        if (end - at >= ESI_ENCODE_HEAD_MAX) {
            e->end = end;
            at = esi_is_box(word, ESI_TUPLE) ? put_tuple(e, at, esi_box(word)) : put_head(e, at, word);
        } else {
            e->end = e->head;
            e->head_count = (size_t)(put_head(e, e->head, word) - e->head);
            e->head_at = 0;
        }
    }
    return e->error;
}

const uint8_t *esi_encode_lend(struct esi_encoder *e, size_t size, size_t *count)
{
    enum { FEW = 4096 };
    const uint8_t *bytes = e->bytes;
    if (e->error != ES_OK || e->head_at < e->head_count || e->byte_count < FEW || size < FEW || !bytes)
        return NULL;
    *count = size < e->byte_count ? size : e->byte_count;
    e->bytes += *count;
    e->byte_count -= *count;
    return bytes;
}

void esi_encode_end(struct esi_encoder *e)
{
    esi_work_fini(&e->work);
    if (e->fun_sizes)
        esi_free(e->fun_sizes);
}

static void count_all(struct esi_encoder *e)
{
    uint64_t word;
    e->only_counts = true;
    e->end = e->head;
    while (e->error == ES_OK && next_term(e, &word)) {
        e->written += (uint64_t)(put_head(e, e->head, word) - e->head) + e->byte_count;
        e->byte_count = 0;
        if (e->now.state == STRING) {
            e->written += e->now.left;
            e->now = (struct esi_work_frame){.state = WORDS};
        }
    }
}

es_err esi_encode_measure(es_term term, const struct esi_alias *alias, uint64_t *size)
{
    struct esi_encoder e;
    esi_encode_start(&e, term);
    e.alias = alias;
    count_all(&e);
    esi_encode_end(&e);
    if (e.error == ES_OK)
        *size = e.written;
    return e.error;
}
