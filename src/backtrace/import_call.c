/* backtrace/import_call.c - decodes a call, and the stub of the PLT to which it leads. */
#include "backtrace/import_call.h"

#include <string.h>
#include "backtrace/module.h"

/* Copies code of `module`. False: the bytes are not all its code. */
static __attribute__((unused)) bool code_read(const struct esi_module *module, uintptr_t at, void *out,
                                              size_t bytes)
{
    if (esi_module_of(at) != module || esi_module_of(at + bytes - 1) != module)
        return false;
    memcpy(out, (const void *)at, bytes);
    return true;
}

#if defined(__x86_64__)

/* Returns the address that an instruction names in its last four bytes, relative to its `end`. */
static uintptr_t operand_before(uintptr_t end)
{
    int32_t distance;
    memcpy(&distance, (const void *)(end - sizeof distance), sizeof distance);
    return end + (uintptr_t)(intptr_t)distance;
}

/* Returns the address of the table's entry that the call before `back` uses, or 0. */
static uintptr_t call_slot(const struct esi_module *module, uintptr_t back)
{
    enum { INDIRECT_BYTES = 6, ENDBR_BYTES = 4, STUB_BYTES = 8 };
    uint8_t code[STUB_BYTES];
    if (!code_read(module, back - INDIRECT_BYTES, code, INDIRECT_BYTES))
        return 0;
    if (code[0] == 0xff && code[1] == 0x15) /* call *offset(%rip) */
        return operand_before(back);
    if (code[1] != 0xe8) /* call offset */
        return 0;
    uintptr_t stub = operand_before(back);
    if (code_read(module, stub, code, ENDBR_BYTES) && memcmp(code, "\xf3\x0f\x1e\xfa", ENDBR_BYTES) == 0)
        stub += ENDBR_BYTES;
    if (!code_read(module, stub, code, STUB_BYTES))
        return 0;
    const int prefix = code[0] == 0xf2;                                    /* bnd */
    const bool is_jump = code[prefix] == 0xff && code[prefix + 1] == 0x25; /* jmp *offset(%rip) */
    return is_jump ? operand_before(stub + prefix + INDIRECT_BYTES) : 0;
}

#elif defined(__aarch64__)

static intptr_t sign_extended(uint32_t value, unsigned bits)
{
    return (int32_t)(value << (32 - bits)) >> (32 - bits);
}

/* As above. A stub begins with `adrp x16, page` and `ldr x17, [x16, offset]`. */
static uintptr_t call_slot(const struct esi_module *module, uintptr_t back)
{
    const uint32_t bl = 0x94000000, bti = 0xd503245f, adrp = 0x90000010, ldr = 0xf9400211;
    uint32_t code[2];
    if (!code_read(module, back - sizeof *code, code, sizeof *code) || (code[0] & 0xfc000000) != bl)
        return 0;
    uintptr_t stub = back - sizeof *code + (uintptr_t)(sign_extended(code[0], 26) * 4);
    if (code_read(module, stub, code, sizeof *code) && code[0] == bti)
        stub += sizeof *code;
    if (!code_read(module, stub, code, sizeof code) || (code[0] & 0x9f00001f) != adrp ||
        (code[1] & 0xffc003ff) != ldr)
        return 0;
    const intptr_t pages = sign_extended((code[0] >> 5 & 0x7ffff) << 2 | (code[0] >> 29 & 3), 21);
    const uintptr_t offset = (code[1] >> 10 & 0xfff) * sizeof(uintptr_t);
    return (stub & ~(uintptr_t)0xfff) + (uintptr_t)(pages * 0x1000) + offset;
}

#else

static uintptr_t call_slot(const struct esi_module *module, uintptr_t back)
{
    (void)module, (void)back;
    return 0;
}

#endif

__attribute__((no_sanitize("address", "thread"))) uintptr_t esi_import_called(uintptr_t return_address)
{
    const struct esi_module *module = esi_module_of(return_address - 1);
    const uintptr_t slot = module && module->is_lasting ? call_slot(module, return_address) : 0;
    if (!slot || slot % sizeof slot != 0 || !esi_module_holds(module, slot))
        return 0;
    return *(const volatile uintptr_t *)slot;
}
