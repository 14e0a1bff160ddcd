/* proc/fault/instruction.c - decodes lengths and control flow of x86-64 and aarch64 instructions.
 *
 * tests/faults/test_leaves.py compares the x86-64 decoder with objdump on all of libc. */
#include "proc/fault/instruction.h"

#include <stdbool.h>
#include <string.h>

#if defined(__x86_64__)

/* What follows each opcode. A row has 16 opcodes.
 *
 *   .  nothing              b  1 byte     z  2 or 4 bytes, by operand size   m  a ModRM operand
 *   p  (it is a prefix)     w  2 bytes    v  2, 4 or 8 bytes, likewise       B  m, then b
 *   a  an address           e  3 bytes    d  4 bytes                         Z  m, then z */
static const char one_byte_forms[] = "mmmmbz..mmmmbz.."
                                     "mmmmbz..mmmmbz.."
                                     "mmmmbzp.mmmmbzp."
                                     "mmmmbzp.mmmmbzp."
                                     "pppppppppppppppp"
                                     "................"
                                     "...mppppzZbB...."
                                     "bbbbbbbbbbbbbbbb"
                                     "BZ.Bmmmmmmmmmmmm"
                                     "................"
                                     "aaaa....bz......"
                                     "bbbbbbbbvvvvvvvv"
                                     "BBw...BZe.w..b.."
                                     "mmmm....mmmmmmmm"
                                     "bbbbbbbbdd.b...."
                                     "p.pp..BZ......mm";
static const char two_byte_forms[] = "mmmm.........m.B"
                                     "mmmmmmmmmmmmmmmm"
                                     "mmmm....mmmmmmmm"
                                     "................"
                                     "mmmmmmmmmmmmmmmm"
                                     "mmmmmmmmmmmmmmmm"
                                     "mmmmmmmmmmmmmmmm"
                                     "BBBBmmm.mmmmmmmm"
                                     "dddddddddddddddd"
                                     "mmmmmmmmmmmmmmmm"
                                     "...mBm.....mBmmm"
                                     "mmmmmmmmmmBmmmmm"
                                     "mmBmBBBm........"
                                     "mmmmmmmmmmmmmmmm"
                                     "mmmmmmmmmmmmmmmm"
                                     "mmmmmmmmmmmmmmmm";

/* An opcode is its map plus its last byte. VEX and EVEX prefixes number the maps in this order. */
enum { MAP_0F = 0x100, MAP_0F38 = 0x200, MAP_0F3A = 0x300 };

struct decoder {
    uintptr_t at, end;
    bool has_16_bit_operand, has_64_bit_operand, has_32_bit_address;
};

static unsigned decoder_read(struct decoder *d)
{
    const uintptr_t at = d->at++;
    return at < d->end ? *(const uint8_t *)at : 0;
}

static unsigned decoder_read_opcode(struct decoder *d)
{
    unsigned byte = decoder_read(d);
    while (one_byte_forms[byte] == 'p') {
        d->has_16_bit_operand |= byte == 0x66;
        d->has_32_bit_address |= byte == 0x67;
        d->has_64_bit_operand = (byte & 0xf8) == 0x48; /* REX.W */
        byte = decoder_read(d);
    }
    if (byte == 0xc5) { /* two-byte VEX */
        d->at++;
        return MAP_0F + decoder_read(d);
    }
    if (byte == 0xc4 || byte == 0x62) { /* three-byte VEX, EVEX */
        const unsigned map = (decoder_read(d) & 7) << 8;
        d->at += byte == 0xc4 ? 1 : 2;
        return map + decoder_read(d);
    }
    if (byte != 0x0f)
        return byte;
    byte = decoder_read(d);
    if (byte == 0x38 || byte == 0x3a)
        return (byte == 0x38 ? MAP_0F38 : MAP_0F3A) + decoder_read(d);
    return MAP_0F + byte;
}

/* Skips the SIB byte and the displacement too. Returns the reg field, which extends some opcodes. */
static unsigned decoder_read_modrm(struct decoder *d)
{
    enum { MOD_PLAIN, MOD_DISP8, MOD_DISP32, MOD_REGISTER };
    enum { BASE_IN_SIB = 4, BASE_NONE = 5 };
    const unsigned modrm = decoder_read(d);
    const unsigned mod = modrm >> 6;
    unsigned base = modrm & 7;
    if (mod != MOD_REGISTER && base == BASE_IN_SIB)
        base = decoder_read(d) & 7;
    if (mod == MOD_DISP8)
        d->at += 1;
    else if (mod == MOD_DISP32 || (mod == MOD_PLAIN && base == BASE_NONE))
        d->at += 4;
    return (modrm >> 3) & 7;
}

static unsigned decoder_immediate_bytes(const struct decoder *d, char form)
{
    const unsigned operand_bytes = d->has_16_bit_operand && !d->has_64_bit_operand ? 2 : 4;
    switch (form) {
    case 'b':
    case 'B':
        return 1;
    case 'w':
        return 2;
    case 'e':
        return 3;
    case 'd':
        return 4;
    case 'z':
    case 'Z':
        return operand_bytes;
    case 'v':
        return d->has_64_bit_operand ? 8 : operand_bytes;
    case 'a':
        return d->has_32_bit_address ? 4 : 8;
    default:
        return 0;
    }
}

static char opcode_form(unsigned opcode)
{
    if (opcode < MAP_0F)
        return one_byte_forms[opcode];
    if (opcode < MAP_0F38)
        return two_byte_forms[opcode - MAP_0F];
    return (opcode & ~0xffu) == MAP_0F3A ? 'B' : 'm';
}

static enum esi_flow opcode_flow(unsigned opcode, unsigned extension)
{
    enum { INDIRECT_CALL = 2, INDIRECT_JUMP = 4 };
    switch (opcode) {
    case 0x90:
    case MAP_0F + 0x1f:
        return ESI_FLOW_PADDING;
    case 0x70 ... 0x7f:
    case 0xe0 ... 0xe3: /* loop, jrcxz */
    case MAP_0F + 0x80 ... MAP_0F + 0x8f:
        return ESI_FLOW_BRANCH;
    case 0xe9:
    case 0xeb:
        return ESI_FLOW_JUMP;
    case 0xe8:
        return ESI_FLOW_CALL;
    case 0xc2:
    case 0xc3:
        return ESI_FLOW_RETURN;
    case 0xcc:          /* int3 */
    case 0xf4:          /* hlt */
    case MAP_0F + 0x0b: /* ud2 */
        return ESI_FLOW_TRAP;
    case 0xff:
        if (extension == INDIRECT_CALL)
            return ESI_FLOW_CALL;
        return extension == INDIRECT_JUMP ? ESI_FLOW_RETURN : ESI_FLOW_NEXT;
    default:
        return ESI_FLOW_NEXT;
    }
}

struct esi_instruction esi_instruction_decode(uintptr_t at, uintptr_t end)
{
    struct decoder d = {.at = at, .end = end};
    const unsigned opcode = decoder_read_opcode(&d);
    char form = opcode_form(opcode);
    unsigned extension = 0;
    if (form == 'm' || form == 'B' || form == 'Z')
        extension = decoder_read_modrm(&d);
    if ((opcode == 0xf6 || opcode == 0xf7) && extension > 1)
        form = 'm'; /* in this group only `test` has an immediate */
    const uintptr_t next = d.at + decoder_immediate_bytes(&d, form);
    if (next > end)
        return (struct esi_instruction){ESI_FLOW_TRAP, end, 0};
    const enum esi_flow flow = opcode_flow(opcode, extension);
    uintptr_t target = 0;
    if (form == 'd') {
        int32_t distance;
        memcpy(&distance, (const void *)d.at, sizeof distance);
        target = next + (uintptr_t)(intptr_t)distance;
    } else if (flow == ESI_FLOW_BRANCH || flow == ESI_FLOW_JUMP) {
        const int8_t distance = *(const int8_t *)d.at;
        target = next + (uintptr_t)(intptr_t)distance;
    }
    return (struct esi_instruction){flow, next, target};
}

#elif defined(__aarch64__)

static const struct encoding {
    uint32_t mask, value;
    enum esi_flow flow;
    unsigned first_bit, bits; /* of the signed distance, which counts instructions */
} encodings[] = {
    {0xfc000000, 0x14000000, ESI_FLOW_JUMP, 0, 26},   /* b */
    {0xfc000000, 0x94000000, ESI_FLOW_CALL, 0, 26},   /* bl */
    {0xff000000, 0x54000000, ESI_FLOW_BRANCH, 5, 19}, /* b.cond */
    {0x7e000000, 0x34000000, ESI_FLOW_BRANCH, 5, 19}, /* cbz, cbnz */
    {0x7e000000, 0x36000000, ESI_FLOW_BRANCH, 5, 14}, /* tbz, tbnz */
    {0xfe200000, 0xd6200000, ESI_FLOW_CALL, 0, 0},    /* blr */
    {0xfe200000, 0xd6000000, ESI_FLOW_RETURN, 0, 0},  /* br, ret */
    {0xffffffff, 0xd503201f, ESI_FLOW_PADDING, 0, 0}, /* nop */
    {0xffe00000, 0xd4200000, ESI_FLOW_TRAP, 0, 0},    /* brk */
    {0xffff0000, 0x00000000, ESI_FLOW_TRAP, 0, 0},    /* udf */
    {0x00000000, 0x00000000, ESI_FLOW_NEXT, 0, 0},    /* all others */
};

struct esi_instruction esi_instruction_decode(uintptr_t at, uintptr_t end)
{
    uint32_t code;
    if (at + sizeof code > end)
        return (struct esi_instruction){ESI_FLOW_TRAP, end, 0};
    memcpy(&code, (const void *)at, sizeof code);
    const struct encoding *e = encodings;
    while ((code & e->mask) != e->value)
        e++;
    uintptr_t target = 0;
    if (e->bits > 0) {
        const int32_t distance = (int32_t)(code << (32 - e->first_bit - e->bits)) >> (32 - e->bits);
        target = at + (uintptr_t)(intptr_t)distance * sizeof code;
    }
    return (struct esi_instruction){e->flow, at + sizeof code, target};
}

#else

struct esi_instruction esi_instruction_decode(uintptr_t at, uintptr_t end)
{
    (void)at;
    return (struct esi_instruction){ESI_FLOW_TRAP, end, 0};
}

#endif
