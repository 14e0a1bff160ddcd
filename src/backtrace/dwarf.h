/* backtrace/dwarf.h - reads DWARF's numbers from untrusted bytes, for unwinding and for line tables.
 *
 * A number that runs past the end, or does not end, sets `failed`. All later numbers are then 0. It allocates
 * nothing and calls only memcpy: async-signal-safe. */
#ifndef BACKTRACE_DWARF_H
#define BACKTRACE_DWARF_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct esi_dwarf {
    const uint8_t *at, *end;
    bool failed;
};

/* The next `bytes` as a number, 8 at most; x86-64 and aarch64 are little-endian. */
static inline uint64_t esi_dwarf_fixed(struct esi_dwarf *r, size_t bytes)
{
    uint64_t value = 0;
    if (r->failed || bytes > 8 || (size_t)(r->end - r->at) < bytes) {
        r->failed = true;
        return 0;
    }
    memcpy(&value, r->at, bytes);
    r->at += bytes;
    return value;
}

/* As esi_dwarf_fixed() of one byte. The first crash report reads all line tables by it. */
static inline __attribute__((always_inline)) uint8_t esi_dwarf_byte(struct esi_dwarf *r)
{
    if (!r->failed && r->at < r->end)
        return *r->at++;
    r->failed = true;
    return 0;
}

static inline void esi_dwarf_skip(struct esi_dwarf *r, uint64_t bytes)
{
    if (r->failed || bytes > (uint64_t)(r->end - r->at))
        r->failed = true;
    else
        r->at += bytes;
}

/* LEB128 numbers, seven bits a byte: unsigned here, signed below. */
static inline uint64_t esi_dwarf_uleb(struct esi_dwarf *r)
{
    uint64_t value = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
        uint8_t byte = esi_dwarf_byte(r);
        value |= (uint64_t)(byte & 0x7f) << shift;
        if (!(byte & 0x80))
            return value;
    }
    r->failed = true;
    return 0;
}

static inline int64_t esi_dwarf_sleb(struct esi_dwarf *r)
{
    uint64_t value = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
        uint8_t byte = esi_dwarf_byte(r);
        value |= (uint64_t)(byte & 0x7f) << shift;
        if (!(byte & 0x80)) {
            if (byte & 0x40 && shift + 7 < 64)
                value |= ~(uint64_t)0 << (shift + 7);
            return (int64_t)value;
        }
    }
    r->failed = true;
    return 0;
}

#endif
