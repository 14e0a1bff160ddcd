/* term/integer.h - integers from -2^63 to 2^64 - 1, and the C variables of any width that hold them. */
#ifndef TERM_INTEGER_H
#define TERM_INTEGER_H

#include <engset/match.h>

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__,
               "a narrow variable is the first bytes of a wide one");

struct esi_integer {
    uint64_t low; /* two's complement */
    bool is_negative;
};

struct esi_integer_type {
    uint8_t bits;
    bool is_signed;
};

/* False: `word` is no integer of that range. */
static inline bool esi_integer_of_term(uint64_t word, struct esi_integer *out)
{
    int64_t number = 0;
    bool is_int64 = es_get_int64((es_term){word}, &number);
    *out = (struct esi_integer){(uint64_t)number, number < 0};
    return is_int64 || es_get_uint64((es_term){word}, &out->low);
}

/* The integer that the low `type.bits` of `raw` stand for. */
static inline struct esi_integer esi_integer_of_bits(uint64_t raw, struct esi_integer_type type)
{
    uint64_t mask = type.bits < 64 ? ((uint64_t)1 << type.bits) - 1 : UINT64_MAX;
    bool is_negative = type.is_signed && (raw & mask) > mask / 2;
    return (struct esi_integer){is_negative ? raw | ~mask : raw & mask, is_negative};
}

static inline bool esi_integer_equal(struct esi_integer a, struct esi_integer b)
{
    return a.low == b.low && a.is_negative == b.is_negative;
}

static inline bool esi_integer_fits(struct esi_integer number, struct esi_integer_type type)
{
    return esi_integer_equal(number, esi_integer_of_bits(number.low, type));
}

/* The type of the variable of a binder of `kind`. 0 bits: it is no integer. */
static inline struct esi_integer_type esi_integer_type_of(uint64_t kind)
{
    static const struct esi_integer_type types[ESI_BIND_SEGMENTS + 1] = {
        [ESI_BIND_BOOL] = {1, false}, [ESI_BIND_I8] = {8, true},    [ESI_BIND_U8] = {8, false},
        [ESI_BIND_I16] = {16, true},  [ESI_BIND_U16] = {16, false}, [ESI_BIND_I32] = {32, true},
        [ESI_BIND_U32] = {32, false}, [ESI_BIND_I64] = {64, true},  [ESI_BIND_U64] = {64, false}};
    return types[kind];
}

/* False: `number` does not fit, and the variable is unchanged. */
static inline bool esi_integer_store(struct esi_integer number, uint64_t kind, void *variable)
{
    struct esi_integer_type type = esi_integer_type_of(kind);
    if (!esi_integer_fits(number, type))
        return false;
    memcpy(variable, &number.low, (type.bits + 7u) / 8);
    return true;
}

static inline struct esi_integer esi_integer_load(uint64_t kind, const void *variable)
{
    struct esi_integer_type type = esi_integer_type_of(kind);
    uint64_t raw = 0;
    memcpy(&raw, variable, (type.bits + 7u) / 8);
    return esi_integer_of_bits(raw, type);
}

#endif
