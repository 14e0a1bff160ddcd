/* backtrace/import_call.c - decodes a call, and the stub of the PLT to which it leads. */
#include "backtrace/import_call.h"

#include <string.h>
#include "backtrace/module.h"
#include "backtrace/unwind.h"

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

enum { DIRECT_BYTES = 5, INDIRECT_BYTES = 6, ENDBR_BYTES = 4, STUB_BYTES = 8, STEP_BYTES = 1 };

/* Returns where the direct call, or jump, that ends at `end` leads; 0: there is none. */
static uintptr_t branch_target(const struct esi_module *module, uintptr_t end, bool is_call)
{
    uint8_t code[DIRECT_BYTES];
    if (!code_read(module, end - DIRECT_BYTES, code, sizeof code) || code[0] != (is_call ? 0xe8 : 0xe9))
        return 0;
    return operand_before(end);
}

/* Returns the address of the table's entry that the call, or jump, before `end` uses; 0: none. */
static uintptr_t branch_slot(const struct esi_module *module, uintptr_t end, bool is_call)
{
    uint8_t code[STUB_BYTES];
    if (!code_read(module, end - INDIRECT_BYTES, code, INDIRECT_BYTES))
        return 0;
    if (code[0] == 0xff && code[1] == (is_call ? 0x15 : 0x25)) /* *offset(%rip) */
        return operand_before(end);
    uintptr_t stub = branch_target(module, end, is_call);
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

enum { STEP_BYTES = 4 };

/* As above. */
static uintptr_t branch_target(const struct esi_module *module, uintptr_t end, bool is_call)
{
    const uint32_t bl = 0x94000000, b = 0x14000000;
    uint32_t code;
    if (!code_read(module, end - sizeof code, &code, sizeof code) ||
        (code & 0xfc000000) != (is_call ? bl : b))
        return 0;
    return end - sizeof code + (uintptr_t)(sign_extended(code, 26) * 4);
}

/* As above. A stub begins with `adrp x16, page` and `ldr x17, [x16, offset]`. */
static uintptr_t branch_slot(const struct esi_module *module, uintptr_t end, bool is_call)
{
    const uint32_t bti = 0xd503245f, adrp = 0x90000010, ldr = 0xf9400211;
    uint32_t code[2];
    uintptr_t stub = branch_target(module, end, is_call);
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

enum { STEP_BYTES = 1 };

static uintptr_t branch_target(const struct esi_module *module, uintptr_t end, bool is_call)
{
    (void)module, (void)end, (void)is_call;
    return 0;
}

static uintptr_t branch_slot(const struct esi_module *module, uintptr_t end, bool is_call)
{
    return branch_target(module, end, is_call);
}

#endif

static __attribute__((no_sanitize("address", "thread"))) uintptr_t branch_import(uintptr_t end, bool is_call)
{
    const struct esi_module *module = esi_module_of(end - 1);
    const uintptr_t slot = module && module->is_lasting ? branch_slot(module, end, is_call) : 0;
    if (!slot || slot % sizeof slot != 0 || !esi_module_holds(module, slot))
        return 0;
    return *(const volatile uintptr_t *)slot;
}

uintptr_t esi_import_called(uintptr_t return_address)
{
    return branch_import(return_address, true);
}

uintptr_t esi_function_called(uintptr_t return_address)
{
    const struct esi_module *module = esi_module_of(return_address - 1);
    if (!module || !module->is_lasting || branch_slot(module, return_address, true))
        return 0;
    return branch_target(module, return_address, true);
}

/* The bytes are not decoded in order. Those that only look like a jump do not lead to that import. */
uintptr_t esi_tail_call_find(uintptr_t function, uintptr_t callee)
{
    uintptr_t start, end, callee_start, callee_end, found = 0;
    if (!esi_function_bounds(function, &start, &end) || start != function ||
        !esi_function_bounds(callee, &callee_start, &callee_end))
        return 0;
    for (uintptr_t at = start + STEP_BYTES; at <= end; at += STEP_BYTES) {
        if (branch_import(at, false) == callee_start)
            found = found ? start + 1 : at;
    }
    return found;
}

#if defined(__x86_64__)

/* Returns the length of a call through a register or through memory that begins at `code`; 0: there is none. */
static size_t call_indirect_bytes(const uint8_t *code, size_t bytes_max)
{
    const unsigned mode = code[1] >> 6, operation = code[1] >> 3 & 7, operand = code[1] & 7;
    const size_t index_bytes = mode != 3 && operand == 4;
    if (code[0] != 0xff || operation != 2 || 2 + index_bytes > bytes_max)
        return 0;
    const unsigned base = index_bytes ? code[2] & 7u : operand;
    if (mode == 2 || (mode == 0 && base == 5))
        return 2 + index_bytes + sizeof(int32_t);
    return 2 + index_bytes + (mode == 1 ? sizeof(int8_t) : 0);
}

static bool code_ends_with_call(const uint8_t *end, size_t bytes_max)
{
    if (bytes_max >= DIRECT_BYTES && end[-DIRECT_BYTES] == 0xe8)
        return true;
    for (size_t bytes = 2; bytes <= bytes_max && bytes <= INDIRECT_BYTES + 1; bytes++) {
        if (call_indirect_bytes(end - bytes, bytes) == bytes)
            return true;
    }
    return false;
}

#else

/* `bl`, or `blr` with or without authentication. */
static bool code_ends_with_call(const uint8_t *end, size_t bytes_max)
{
    uint32_t code;
    if (bytes_max < sizeof code || (uintptr_t)end % sizeof code != 0)
        return false;
    memcpy(&code, end - sizeof code, sizeof code);
    return (code & 0xfc000000) == 0x94000000 || (code & 0xfefff000) == 0xd63f0000;
}

#endif

bool esi_is_behind_call(uintptr_t address)
{
    enum { CALL_BYTES_MAX = 8 };
    const struct esi_module *module = esi_module_of(address - 1);
    uintptr_t start = address - CALL_BYTES_MAX, end;
    const bool is_mapped = module && module->is_lasting && esi_module_of(start) == module;
    if (!is_mapped && !esi_function_bounds(address - 1, &start, &end))
        return false;
    return code_ends_with_call((const uint8_t *)address, address - start);
}
