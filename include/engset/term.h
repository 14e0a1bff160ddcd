/* engset/term.h - Erlang terms: their types, their representation in memory, and atoms.
 *
 * A term is one word. Small values are in the word itself. Larger values are in other words, to which the
 * term points: in the memory block of a message, in the memory of a process, or, for a literal, on the C
 * stack. A term never owns that memory.
 *
 *   low 3 bits   what                        the rest of the word
 *   0            a box                       pointer to a header word, 8-byte aligned; 0 is "no term"
 *   1            small integer               61 bits, signed
 *   2            atom                        its number
 *   3            pid of this node            its id, 61 bits
 *   4            list cell                   pointer to two words, head and tail
 *   5            binder, in patterns only    pointer to two words, kind and address
 *   6            [] and ES_ANY
 *   7            header word, never a term   kind (5 bits), count (56 bits)
 *
 * The macros that build and match terms are in engset/match.h, structs as messages in engset/struct.h. */
#ifndef ENGSET_TERM_H
#define ENGSET_TERM_H

#include <stdio.h>
#include <string.h>
#include <engset/base.h>

/* In C17 `true` is the int 1, so that ES_TUPLE(ok, true) would send 1. These definitions make it a bool, as
 * in C23. If a program cannot have that, define ES_NO_BOOL before the include, and write es_am_true. */
#if !defined(__cplusplus) && !defined(ES_NO_BOOL) && defined(true)
#undef true
#undef false
#define true ((_Bool) + 1u)
#define false ((_Bool) + 0u)
#endif

ES_BEGIN_DECLS

/* Any Erlang term. `w` is 0 for "no term" (see es_is_none). */
typedef struct es_term {
    uint64_t w;
} es_term;

/* An atom. It has the same bits as the atom's term. */
typedef struct es_atom {
    uint64_t w;
} es_atom;

/* The identifier of a process. `node` is 0 for this node, otherwise the number of the atom that names the
 * node (es_atom.w >> 3). In a pid of this node, `id` has 61 bits: an index in the low 28, and a generation
 * above. In a pid of another node, that node defines `id`: the number in the low 32 bits, the serial in the
 * high 32. */
typedef struct es_pid {
    uint64_t id;
    uint32_t node;
    uint32_t creation;
} es_pid;

/* A unique reference. If this node made it, `id` is unique, and `pid` is the id of the process that made it
 * (0: none), so that a reply finds that process; `node`, `first` and `word_count` are 0. If another node made
 * it, it has `word_count` words (1 to 5). In the order of the distribution protocol these are `first`, the
 * low and high half of `id`, and the low and high half of `pid`. */
typedef struct es_ref {
    uint64_t id;
    uint64_t pid;
    uint32_t node;
    uint32_t creation;
    uint32_t first;
    uint32_t word_count;
} es_ref;

/* A port. Only ports of other nodes are terms. */
typedef struct es_port {
    uint64_t id;
    uint32_t node;
    uint32_t creation;
} es_port;

/* Bytes that are lent: valid as long as the memory that contains them. */
typedef struct es_bin {
    const uint8_t *data;
    size_t size;
} es_bin;

struct esi_shared;

/* Bytes that many terms share, with a reference count. See es_shared_bin_make(). */
typedef struct es_shared_bin {
    struct esi_shared *shared;
} es_shared_bin;

/* ------------------------ bits */

enum {
    ESI_TAG_BOX = 0,
    ESI_TAG_INT = 1,
    ESI_TAG_ATOM = 2,
    ESI_TAG_PID = 3,
    ESI_TAG_CONS = 4,
    ESI_TAG_BINDER = 5,
    ESI_TAG_CONST = 6,
    ESI_TAG_HEADER = 7
};

/* Boxes. "n" is the count in the header; the words that follow the header:
 *   TUPLE       n terms
 *   MAP         n keys in the order of maps, then their n values
 *   MAP_LITERAL the same; as a pattern it matches maps that have more keys
 *   FLOAT       the double
 *   BIG_PLUS, BIG_MINUS   n words of magnitude, the least first, the last not 0; never fits a small integer
 *   BIN         number of bits; then n words of bytes, unused ones are 0
 *   BIN_LENT    number of bits; pointer to the bytes (literals only)
 *   BIN_SHARED  number of bits; pointer to the bytes; struct esi_shared *; next in its block's chain
 *   BIN_SEGMENTS   number of bits; pointer to the segments of ES_BINARY(); their number (literals only)
 *   PID, PORT   id; node | creation << 32
 *   REF         id; pid; node | creation << 32; n is first | word_count << 32
 *   FUN         n terms: arity, uniq (binary of 16 bytes), index, module, old index, old uniq, pid, free
 *               variables
 *   EXPORT      3 terms: module, function, arity
 *   RECORD      n terms: flags, module, name, the names of the fields, then their values. A native record of
 *               OTP 29 */
enum {
    ESI_TUPLE,
    ESI_MAP,
    ESI_MAP_LITERAL,
    ESI_FLOAT,
    ESI_BIG_PLUS,
    ESI_BIG_MINUS,
    ESI_BIN,
    ESI_BIN_LENT,
    ESI_BIN_SHARED,
    ESI_BIN_SEGMENTS,
    ESI_PID,
    ESI_REF,
    ESI_PORT,
    ESI_FUN,
    ESI_EXPORT,
    ESI_RECORD
};

#define ESI_HEADER(kind, count) ((uint64_t)(count) << 8 | (uint64_t)(kind) << 3 | ESI_TAG_HEADER)
#define ESI_NIL_WORD            ((uint64_t)ESI_TAG_CONST)
#define ESI_ANY_WORD            ((uint64_t)(8 | ESI_TAG_CONST))
#define ESI_SMALL_MAX           (((int64_t)1 << 60) - 1)
#define ESI_SMALL_MIN           (-((int64_t)1 << 60))

/* Binaries of up to this many bytes are stored in the memory block of their message. Longer ones are shared.
 */
#define ESI_BIN_INLINE_MAX 64

/* With ES_POISON=1 in the environment each word of freed memory has this value: a header of no kind. */
#define ESI_FREED ((uint64_t)0xffffffffdeadbeef)

/* Called when a term was read whose memory holds ESI_FREED. Ends the calling process with {use_after_free,
 * Why}, or with {use_after_return, Why} if the term is a literal. In a thread that is not a process the
 * program ends. For inline functions. Any thread. */
ES_API void esi_freed_was_read(uint64_t word);

/* Ends the caller, which asked for the bytes of a literal of ES_BINARY(). For inline functions. Any
 * thread. */
ES_API ES_NORETURN void esi_segments_were_read(void);

static inline unsigned esi_tag(uint64_t word)
{
    const uint64_t tag = word & 7; /* apart from the cast, so that gcc decides it early for a literal */
    return (unsigned)tag;
}

/* The words of a box; words[0] is the header. `word` must be a box. */
static inline const uint64_t *esi_box(uint64_t word)
{
    return (const uint64_t *)(uintptr_t)word;
}

/* The two words of a list cell. */
static inline const uint64_t *esi_cons(uint64_t word)
{
    return (const uint64_t *)(uintptr_t)(word - ESI_TAG_CONS);
}

static inline unsigned esi_header_kind(uint64_t header)
{
    return (unsigned)(header >> 3 & 31);
}

static inline uint64_t esi_header_count(uint64_t header)
{
    return header >> 8;
}

/* Always returns false. The caller has found that `header`, the first word to which `word` points, is not
 * what it expected. The reason may be that the memory was freed, and this function checks that. (The library
 * does this check where it copies, compares and prints.) */
static inline bool esi_is_other(uint64_t word, uint64_t header)
{
#ifdef ESI_RUNTIME
    (void)word, (void)header;
#else
    if (__builtin_expect(header == ESI_FREED, 0))
        esi_freed_was_read(word);
#endif
    return false;
}

/* Returns whether `word` is a box of `kind`. */
static inline bool esi_is_box(uint64_t word, unsigned kind)
{
    uint64_t header;
    if (esi_tag(word) != ESI_TAG_BOX || word == 0)
        return false;
    header = *esi_box(word);
    return esi_header_kind(header) == kind || esi_is_other(word, header);
}

/* Convert a C pointer to the word of the term that is stored there. */
static inline uint64_t esi_word_of_box(const uint64_t *words)
{
    return (uint64_t)(uintptr_t)words;
}

static inline uint64_t esi_word_of_cons(const uint64_t *words)
{
    return (uint64_t)(uintptr_t)((const char *)words + ESI_TAG_CONS);
}

static inline bool esi_fits_small(int64_t value)
{
    return value >= ESI_SMALL_MIN && value <= ESI_SMALL_MAX;
}

static inline uint64_t esi_word_of_small(int64_t value)
{
    return (uint64_t)value << 3 | ESI_TAG_INT;
}

static inline int64_t esi_small(uint64_t word)
{
    return (int64_t)word >> 3;
}

/* ------------------------ constants and type checks; any thread */

/* "No term": the result of functions that find nothing. It is not a value and cannot be sent. */
static inline es_term es_none(void)
{
    es_term term = {0};
    return term;
}

/* The empty list. */
static inline es_term es_nil(void)
{
    es_term term = {ESI_NIL_WORD};
    return term;
}

/* The atom as a term. */
static inline es_term es_from_atom(es_atom atom)
{
    es_term term = {atom.w};
    return term;
}

/* A pid of this node as a term. A pid of another node needs memory: use a literal. */
static inline es_term esi_from_local_pid(uint64_t id)
{
    es_term term = {id << 3 | ESI_TAG_PID};
    return term;
}

/* Returns whether `term` is "no term". es_is_nil() is a different question. */
static inline bool es_is_none(es_term term)
{
    return term.w == 0;
}

/* Returns whether `term` is []. */
static inline bool es_is_nil(es_term term)
{
    return term.w == ESI_NIL_WORD;
}

/* Returns whether `term` is an atom. true and false are atoms, [] is not. */
static inline bool es_is_atom(es_term term)
{
    return esi_tag(term.w) == ESI_TAG_ATOM;
}

/* Returns whether `term` is [] or a list cell, whose tail may be any term. */
static inline bool es_is_list(es_term term)
{
    return term.w == ESI_NIL_WORD || esi_tag(term.w) == ESI_TAG_CONS;
}

/* Returns whether `term` is a tuple, of any size. */
static inline bool es_is_tuple(es_term term)
{
    return esi_is_box(term.w, ESI_TUPLE);
}

/* Returns whether `term` is a map, of any size. */
static inline bool es_is_map(es_term term)
{
    return esi_is_box(term.w, ESI_MAP) || esi_is_box(term.w, ESI_MAP_LITERAL);
}

/* Returns whether `term` is a float. 1.0 is a float, 1 is not. */
static inline bool es_is_float(es_term term)
{
    return esi_is_box(term.w, ESI_FLOAT);
}

/* Returns whether `term` is an integer, small or big. */
static inline bool es_is_integer(es_term term)
{
    return esi_tag(term.w) == ESI_TAG_INT || esi_is_box(term.w, ESI_BIG_PLUS) ||
           esi_is_box(term.w, ESI_BIG_MINUS);
}

/* Returns whether `term` is a pid, of this node or another. */
static inline bool es_is_pid(es_term term)
{
    return esi_tag(term.w) == ESI_TAG_PID || esi_is_box(term.w, ESI_PID);
}

/* Returns whether `term` is a reference, of this node or another. */
static inline bool es_is_ref(es_term term)
{
    return esi_is_box(term.w, ESI_REF);
}

/* Returns whether `term` is a port. */
static inline bool es_is_port(es_term term)
{
    return esi_is_box(term.w, ESI_PORT);
}

/* Returns whether `term` is a fun of another node. A program can keep it and send it on, but not call it. */
static inline bool es_is_fun(es_term term)
{
    return esi_is_box(term.w, ESI_FUN) || esi_is_box(term.w, ESI_EXPORT);
}

/* Returns whether `term` is a binary or a bitstring. */
static inline bool es_is_bitstring(es_term term)
{
    uint64_t header;
    if (esi_tag(term.w) != ESI_TAG_BOX || term.w == 0)
        return false;
    header = *esi_box(term.w);
    return (esi_header_kind(header) >= ESI_BIN && esi_header_kind(header) <= ESI_BIN_SEGMENTS) ||
           esi_is_other(term.w, header);
}

/* Returns whether both are the same atom. Atoms with the same text are the same. */
static inline bool es_atom_equal(es_atom a, es_atom b)
{
    return a.w == b.w;
}

/* Returns whether `term` is this atom. */
static inline bool es_is(es_term term, es_atom atom)
{
    return term.w == atom.w;
}

#ifdef __cplusplus
#define ES_NO_PID (es_pid{0, 0, 0})
#else
/* No process: the result of es_self() in a thread that is not a process, and of es_spawn() when it fails. */
#define ES_NO_PID ((es_pid){0, 0, 0})
#endif

/* Returns whether `pid` is ES_NO_PID. */
static inline bool es_pid_is_none(es_pid pid)
{
    return pid.id == 0 && pid.node == 0;
}

/* Returns whether both identify the same process. */
static inline bool es_pid_equal(es_pid a, es_pid b)
{
    return a.id == b.id && a.node == b.node && a.creation == b.creation;
}

/* Returns whether both are the same reference. */
static inline bool es_ref_equal(es_ref a, es_ref b)
{
    return a.id == b.id && a.pid == b.pid && a.node == b.node && a.creation == b.creation &&
           a.first == b.first && a.word_count == b.word_count;
}

/* Returns whether both identify the same port. */
static inline bool es_port_equal(es_port a, es_port b)
{
    return a.id == b.id && a.node == b.node && a.creation == b.creation;
}

/* The second and third number of the text form <0.Index.Generation>. */
static inline uint32_t esi_pid_number(es_pid pid)
{
    return pid.node != 0 ? (uint32_t)pid.id : (uint32_t)(pid.id & 0xfffffff);
}

static inline uint64_t esi_pid_serial(es_pid pid)
{
    return pid.node != 0 ? pid.id >> 32 : pid.id >> 28;
}

/* Lends `size` bytes at `data` to a literal or a pattern. */
static inline es_bin es_bytes(const void *data, size_t size)
{
    es_bin bin = {(const uint8_t *)data, size};
    return bin;
}

/* Parses `text` as an optional "-" and decimal digits. Returns false, and leaves `*out` unchanged, if it is
 * anything else or does not fit. Any thread. */
static inline bool es_bin_to_int64(es_bin text, int64_t *out)
{
    const bool is_negative = text.size > 0 && text.data[0] == '-';
    const size_t first = is_negative ? 1 : 0;
    int64_t number = 0;
    if (text.size == first)
        return false;
    for (size_t i = first; i < text.size; i++) {
        const int digit = text.data[i] - '0';
        if (digit < 0 || digit > 9)
            return false;
        if (__builtin_mul_overflow(number, 10, &number))
            return false;
        if (__builtin_add_overflow(number, is_negative ? -digit : digit, &number))
            return false;
    }
    *out = number;
    return true;
}

static inline int esi_ascii_lower(int byte)
{
    return byte >= 'A' && byte <= 'Z' ? byte - 'A' + 'a' : byte;
}

/* Returns whether `text` equals the string `word`, ignoring the case of ASCII letters. Any thread. */
static inline bool es_bin_equal_nocase(es_bin text, const char *word)
{
    if (text.size != __builtin_strlen(word))
        return false;
    for (size_t i = 0; i < text.size; i++)
        if (esi_ascii_lower(text.data[i]) != esi_ascii_lower((unsigned char)word[i]))
            return false;
    return true;
}

/* ------------------------ reading terms; any thread. These functions neither copy nor allocate
 *
 * The es_get_ functions return true and write `*out` only if the term has that type and fits. */

/* Reads an atom, also true and false. */
static inline bool es_get_atom(es_term term, es_atom *out)
{
    if (!es_is_atom(term))
        return false;
    out->w = term.w;
    return true;
}

/* Reads a small or big integer from -2^63 to 2^63 - 1. */
static inline bool es_get_int64(es_term term, int64_t *out)
{
    const uint64_t *box;
    if (esi_tag(term.w) == ESI_TAG_INT) {
        *out = esi_small(term.w);
        return true;
    }
    if (esi_tag(term.w) != ESI_TAG_BOX || term.w == 0)
        return false;
    box = esi_box(term.w);
    if (box[0] == ESI_HEADER(ESI_BIG_PLUS, 1) && box[1] <= INT64_MAX) {
        *out = (int64_t)box[1];
        return true;
    }
    if (box[0] == ESI_HEADER(ESI_BIG_MINUS, 1) && box[1] <= (uint64_t)INT64_MAX + 1) {
        *out = (int64_t)(0 - box[1]);
        return true;
    }
    return esi_is_other(term.w, box[0]);
}

/* Reads an integer from 0 to 2^64 - 1. */
static inline bool es_get_uint64(es_term term, uint64_t *out)
{
    if (esi_tag(term.w) == ESI_TAG_INT) {
        if (esi_small(term.w) < 0)
            return false;
        *out = (uint64_t)esi_small(term.w);
        return true;
    }
    if (!esi_is_box(term.w, ESI_BIG_PLUS) || esi_header_count(*esi_box(term.w)) != 1)
        return false;
    *out = esi_box(term.w)[1];
    return true;
}

/* Reads a float. The integer 1 is not a float. */
static inline bool es_get_double(es_term term, double *out)
{
    if (!es_is_float(term))
        return false;
    memcpy(out, esi_box(term.w) + 1, sizeof *out);
    return true;
}

/* Reads a bool: one of the atoms true and false. */
ES_API bool es_get_bool(es_term term, bool *out);

/* Reads a pid, of this node or another. */
static inline bool es_get_pid(es_term term, es_pid *out)
{
    const uint64_t *box;
    if (esi_tag(term.w) == ESI_TAG_PID) {
        out->id = term.w >> 3;
        out->node = 0;
        out->creation = 0;
        return true;
    }
    if (!esi_is_box(term.w, ESI_PID))
        return false;
    box = esi_box(term.w);
    out->id = box[1];
    out->node = (uint32_t)box[2];
    out->creation = (uint32_t)(box[2] >> 32);
    return true;
}

/* Reads a reference, of this node or another. */
static inline bool es_get_ref(es_term term, es_ref *out)
{
    const uint64_t *box;
    if (!es_is_ref(term))
        return false;
    box = esi_box(term.w);
    out->id = box[1];
    out->pid = box[2];
    out->node = (uint32_t)box[3];
    out->creation = (uint32_t)(box[3] >> 32);
    out->first = (uint32_t)esi_header_count(box[0]);
    out->word_count = (uint32_t)(esi_header_count(box[0]) >> 32);
    return true;
}

/* Reads a port. */
static inline bool es_get_port(es_term term, es_port *out)
{
    const uint64_t *box;
    if (!es_is_port(term))
        return false;
    box = esi_box(term.w);
    out->id = box[1];
    out->node = (uint32_t)box[2];
    out->creation = (uint32_t)(box[2] >> 32);
    return true;
}

/* Gives the bytes of a bitstring, lent from it, and their number of bits. If the last byte is used in part,
 * its high bits are used. */
static inline bool es_get_bits(es_term term, const uint8_t **bytes, uint64_t *bit_count)
{
    const uint64_t *box;
    if (esi_tag(term.w) != ESI_TAG_BOX || term.w == 0)
        return false;
    box = esi_box(term.w);
    if (esi_header_kind(box[0]) < ESI_BIN || esi_header_kind(box[0]) > ESI_BIN_SHARED) {
#ifndef ESI_RUNTIME
        if (esi_header_kind(box[0]) == ESI_BIN_SEGMENTS)
            esi_segments_were_read();
#endif
        return esi_is_other(term.w, box[0]);
    }
    *bit_count = box[1];
    *bytes =
        esi_header_kind(box[0]) == ESI_BIN ? (const uint8_t *)(box + 2) : (const uint8_t *)(uintptr_t)box[2];
    return true;
}

/* Gives the bytes of a binary, lent from it. A bitstring of 5 bits is not a binary. */
static inline bool es_get_bin(es_term term, es_bin *out)
{
    const uint8_t *bytes;
    uint64_t bits;
    if (!es_get_bits(term, &bytes, &bits) || bits % 8 != 0)
        return false;
    out->data = bytes;
    out->size = (size_t)(bits / 8);
    return true;
}

/* Returns the number of elements; 0 if `term` is not a tuple. */
static inline size_t es_tuple_size(es_term term)
{
    return es_is_tuple(term) ? (size_t)esi_header_count(*esi_box(term.w)) : 0;
}

/* Returns the element `index`, counted from 0; "no term" if it does not exist. */
static inline es_term es_tuple_get(es_term term, size_t index)
{
    es_term element = {0};
    if (index < es_tuple_size(term))
        element.w = esi_box(term.w)[1 + index];
    return element;
}

/* Reads the head and the tail of a list cell. `*head` and `*tail` are unchanged if `term` is not a list cell.
 */
static inline bool es_get_cons(es_term term, es_term *head, es_term *tail)
{
    if (esi_tag(term.w) != ESI_TAG_CONS)
        return false;
    if (esi_cons(term.w)[0] == ESI_FREED)
        return esi_is_other(term.w, ESI_FREED);
    head->w = esi_cons(term.w)[0];
    tail->w = esi_cons(term.w)[1];
    return true;
}

/* Returns the number of elements of a list that ends in []; -1 for any other term. */
ES_API int64_t es_list_length(es_term term);

/* Returns the number of keys; 0 if `term` is not a map. */
static inline size_t es_map_size(es_term term)
{
    return es_is_map(term) ? (size_t)esi_header_count(*esi_box(term.w)) : 0;
}

/* Reads the key and the value number `index`, counted from 0 in the order of maps. Returns false if they do
 * not exist. */
static inline bool es_map_at(es_term term, size_t index, es_term *key, es_term *value)
{
    size_t size = es_map_size(term);
    if (index >= size)
        return false;
    key->w = esi_box(term.w)[1 + index];
    value->w = esi_box(term.w)[1 + size + index];
    return true;
}

/* Returns the value of `key`; "no term" if `map` is not a map or does not have that key. */
ES_API es_term es_map_get(es_term map, es_term key);

/* ------------------------ order and equality; any thread, any depth
 *
 * These functions, and matching, may need temporary memory for terms of more than 8 levels. Without it the
 * calling process ends with system_limit; in a thread that is not a process the program ends. */

/* Compares two terms in Erlang's order of all terms. Returns a number less than 0, 0, or greater than 0. 1
 * and 1.0 are equal here. The order is number < atom < reference < fun < port < pid < tuple < map < [] < list
 * < bitstring. Source: Erlang reference manual, "Term Comparisons". */
ES_API int es_compare(es_term a, es_term b);

/* Returns whether the terms are exactly equal, as Erlang's =:=. 1 and 1.0 are not, nor are 0.0 and -0.0. */
ES_API bool es_equal(es_term a, es_term b);

/* ------------------------ text */

/* Writes the term as Erlang text on one line, as ~w does, except that a binary of printable text is written
 * as <<"abc">>. As snprintf(), it writes at most `size` bytes, including the terminating NUL, and returns the
 * full length. ES_ENOMEM: no memory for a term of many levels; the text ends where the memory was missing.
 * Without memory for an integer of more than 1024 bits it writes that integer in base 16. Any thread. */
ES_API int64_t es_print(char *buffer, size_t size, es_term term);

/* As es_print(), to a file. Returns the number of bytes, or ES_EOS (errno gives the cause) or ES_ENOMEM. Any
 * thread. */
ES_API int64_t es_fprint(FILE *file, es_term term);

/* ------------------------ atoms */

/* Finds the atom with this text (UTF-8, at most 255 characters), or creates it. Atoms are never freed.
 *   ES_EINVAL  the text is not UTF-8
 *   ES_ELIMIT  more than 255 characters, or the table is full (1,048,576 atoms)
 *   ES_ENOMEM
 *
 * Finding an existing atom takes no lock. Any thread. */
ES_API ES_CHECKED es_err es_atom_make(const char *text, size_t length, es_atom *out);

/* Finds the atom with this text, but does not create it; ES_ENOTFOUND: there is none. Use it for text from
 * outside the program. Any thread. */
ES_API ES_CHECKED es_err es_atom_find(const char *text, size_t length, es_atom *out);

/* Returns the text of the atom, which ends in a NUL (and may contain one). Never NULL. Valid as long as the
 * program runs. Async-signal-safe. */
ES_API const char *es_atom_text(es_atom atom);

/* Returns the length of the atom's text in bytes. Async-signal-safe. */
ES_API size_t es_atom_length(es_atom atom);

/* Only for ES_ATOMS(): creates `count` atoms and writes them. Ends the program if the table is full. */
ES_API void esi_atoms_declare(es_atom *const *atoms, const char *const *names, size_t count, bool trim);

/* ------------------------ bytes that are shared */

/* Copies `size` bytes once, into memory that any number of terms in any number of processes can share. In a
 * literal the result stands for a binary. (A long binary in a received message is shared already: sending it
 * on copies nothing.) The caller owns one reference of `*out` until es_shared_bin_release().
 *   ES_ENOMEM
 *
 * Any thread. */
ES_API ES_CHECKED es_err es_shared_bin_make(const void *bytes, size_t size, es_shared_bin *out);

/* Releases the caller's reference. Terms that contain the bytes keep them. Any thread. */
ES_API void es_shared_bin_release(es_shared_bin bin);

/* Returns the bytes, lent as long as the caller holds its reference. Any thread. */
ES_API es_bin es_shared_bin_bytes(es_shared_bin bin);

ES_END_DECLS

#include <engset/atoms.h>
#endif
