/* term/encode.h - converts a term to Erlang's external term format.
 *
 * An encoder writes into any number of buffers, one after the other, and stops wherever a buffer ends. So a
 * term of any size goes to a connection without a copy of its own. The term must not change until the
 * encoder has written all of it. The version byte (131) is not part of the output: the caller writes it.
 *
 * The encoder writes what term_to_binary/1 of OTP 26 and later writes. The order of the pairs of a map is the
 * order of maps. */
#ifndef TERM_ENCODE_H
#define TERM_ENCODE_H

#include <engset/term.h>
#include "term/alias.h"
#include "term/atom_cache.h"
#include "term/work.h"

/* No term has more bytes before its elements: the longest is a reference whose node has a name of 255
 * characters. Binaries up to ESI_ENCODE_SHORT bytes are written at once, too. */
enum { ESI_ENCODE_SHORT = 256, ESI_ENCODE_HEAD_MAX = 1088 };

struct esi_encoder {
    uint64_t first;            /* the whole term */
    struct esi_work_frame now; /* the terms that are written next */
    struct esi_work work;      /* the terms that follow behind those */
    const uint8_t *bytes;      /* what remains of a long binary or integer */
    uint64_t byte_count;
    uint64_t segments;          /* if `bytes` is NULL: the literal of ES_BINARY() whose end remains */
    size_t head_count, head_at; /* what remains of `head` */
    uint64_t *fun_sizes; /* the sizes of a fun and of the funs in it, in the order in which they begin */
    size_t fun_count, fun_room, fun_next;
    uint64_t written;   /* number of bytes so far */
    const uint8_t *end; /* of the buffer; less than a head before it there is no room for more terms */
    es_err error;
    bool only_counts;                  /* for esi_encode_measure() */
    struct esi_atom_cache *atoms;      /* set it after esi_encode_start(); NULL: atoms are written as text */
    const struct esi_alias *alias;     /* the same; NULL: this node has its own name */
    uint8_t head[ESI_ENCODE_HEAD_MAX]; /* a term that did not fit into the last buffer */
};

/* Begins with `term`. Call esi_encode_end() afterwards, also after an error. */
void esi_encode_start(struct esi_encoder *encoder, es_term term);

/* Writes the next bytes to `to` and returns their number: `size`, or less if the term is complete.
 *   ES_EINVAL  the term has a part that cannot be sent: see esi_term_measure()
 *   ES_ELIMIT  a binary or a list is longer than the format allows: 2^32 - 1
 *   ES_ENOMEM  no memory for the work list of a deep term */
int64_t esi_encode_some(struct esi_encoder *encoder, uint8_t *to, size_t size);

/* Instead of writing the next bytes, returns where they lie in the term: up to `size` of them, whose number goes
 * to `*count`. NULL: they lie nowhere, or they are few. */
const uint8_t *esi_encode_lend(struct esi_encoder *encoder, size_t size, size_t *count);

/* Frees the memory of the encoder. */
void esi_encode_end(struct esi_encoder *encoder);

/* Counts the bytes that an encoder writes for `term`, without writing them. Errors: as above. Any thread. */
ES_CHECKED es_err esi_encode_measure(es_term term, const struct esi_alias *alias, uint64_t *size);

#endif
