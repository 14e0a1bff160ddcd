/* term/external.h - the tags of Erlang's external term format, in which nodes exchange terms.
 *
 * encode.c writes the format and decode.c reads it. All numbers have their most significant byte first,
 * except the magnitude of a big integer. Source: Erlang/OTP, "External Term Format". */
#ifndef TERM_EXTERNAL_H
#define TERM_EXTERNAL_H

#include <engset/term.h>

/* Returns serial:4 id:4 of a pid, as other nodes see it. One of this node has 28 bits of number and 33 of serial, so
 * the highest bit of the serial goes into the id. */
static inline uint64_t esi_pid_external(es_pid pid)
{
    const uint64_t serial = esi_pid_serial(pid);
    return serial << 32 | (serial >> 32) << 28 | esi_pid_number(pid);
}

/* The byte in front of a term that stands alone. */
enum { ESI_EXTERNAL_VERSION = 131 };

enum esi_external {
    ESI_EXT_RECORD = 67, /* fields:4 flags:1 module name, then the names of the fields, then their values */
    ESI_EXT_NEW_FLOAT = 70,    /* a double */
    ESI_EXT_BIT_BINARY = 77,   /* bytes:4 bits in the last byte:1 bytes */
    ESI_EXT_COMPRESSED = 80,   /* size:4 zlib stream; only as the first tag */
    ESI_EXT_ATOM_REF = 82,     /* index:1 in the header of a frame between two nodes */
    ESI_EXT_NEW_PID = 88,      /* node id:4 serial:4 creation:4 */
    ESI_EXT_NEW_PORT = 89,     /* node id:4 creation:4 */
    ESI_EXT_NEWER_REF = 90,    /* words:2 node creation:4 words */
    ESI_EXT_SMALL_INT = 97,    /* 0 to 255 */
    ESI_EXT_INT = 98,          /* 32 bits, signed */
    ESI_EXT_FLOAT = 99,        /* 31 bytes of text; old */
    ESI_EXT_ATOM = 100,        /* length:2 Latin-1; old */
    ESI_EXT_REF = 101,         /* node id:4 creation:1; old */
    ESI_EXT_PORT = 102,        /* node id:4 creation:1; old */
    ESI_EXT_PID = 103,         /* node id:4 serial:4 creation:1; old */
    ESI_EXT_SMALL_TUPLE = 104, /* arity:1 elements */
    ESI_EXT_LARGE_TUPLE = 105, /* arity:4 elements */
    ESI_EXT_NIL = 106,
    ESI_EXT_STRING = 107,    /* length:2 bytes: a list of integers from 0 to 255 */
    ESI_EXT_LIST = 108,      /* length:4 elements tail */
    ESI_EXT_BINARY = 109,    /* size:4 bytes */
    ESI_EXT_SMALL_BIG = 110, /* bytes:1 sign:1 magnitude, least significant byte first */
    ESI_EXT_LARGE_BIG = 111, /* bytes:4 sign:1 magnitude */
    ESI_EXT_NEW_FUN =
        112, /* size:4 arity:1 uniq:16 index:4 free:4 module old-index old-uniq pid free variables */
    ESI_EXT_EXPORT = 113,          /* module function arity */
    ESI_EXT_NEW_REF = 114,         /* words:2 node creation:1 words; old */
    ESI_EXT_SMALL_ATOM = 115,      /* length:1 Latin-1; old */
    ESI_EXT_MAP = 116,             /* pairs:4 key value key value ... */
    ESI_EXT_ATOM_UTF8 = 118,       /* length:2 UTF-8 */
    ESI_EXT_SMALL_ATOM_UTF8 = 119, /* length:1 UTF-8 */
    ESI_EXT_V4_PORT = 120,         /* node id:8 creation:4 */
};

#endif
