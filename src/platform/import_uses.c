/* platform/import_uses.c - searches machine code for the instructions that name a slot. */
#include "platform/import_uses.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define READS_CODE __attribute__((no_sanitize("address", "thread", "undefined")))

static inline READS_CODE void uses_note(struct esi_import_uses *uses, uintptr_t slot, enum esi_import_use use)
{
    if (slot >= uses->low && slot < uses->high && slot % sizeof slot == 0)
        uses->found[(slot - uses->low) / sizeof slot] |= (uint8_t)use;
}

#if defined(__aarch64__)

enum { STEP_BYTES = 4, NEAR_INSTRUCTIONS = 16 };

/* Returns the first of the next instructions whose bits under `mask` are `pattern`, or NULL. */
static READS_CODE const uint32_t *code_find(const uint32_t *after, const uint32_t *end, uint32_t mask,
                                            uint32_t pattern)
{
    for (const uint32_t *at = after + 1; at < end && at <= after + NEAR_INSTRUCTIONS; at++) {
        if ((*at & mask) == pattern)
            return at;
    }
    return NULL;
}

/* `adrp xA, page` and `ldr xB, [xA, offset]` load a slot. `blr xB` or `br xB` follows for a call. */
static inline READS_CODE void code_read(struct esi_import_uses *uses, const void *at, const void *end)
{
    const uint32_t adrp = 0x90000000, ldr = 0xf9400000, branch = 0xd61f0000, target_mask = 31;
    const uint32_t first = *(const uint32_t *)at;
    if ((first & 0x9f000000) != adrp)
        return;
    const uint32_t *load = code_find(at, end, 0xffc003e0, ldr | (first & target_mask) << 5);
    if (!load)
        return;
    const intptr_t pages = (int32_t)(((first >> 5 & 0x7ffff) << 2 | (first >> 29 & 3)) << 11) >> 11;
    const uintptr_t page = ((uintptr_t)at & ~(uintptr_t)0xfff) + (uintptr_t)(pages * 0x1000);
    const uintptr_t offset = (*load >> 10 & 0xfff) * sizeof(uintptr_t);
    const bool is_call = code_find(load, end, 0xffdfffff, branch | (*load & target_mask) << 5) != NULL;
    uses_note(uses, page + offset, is_call ? ESI_USE_CALL : ESI_USE_ADDRESS);
}

#else

enum { STEP_BYTES = 1, INSTRUCTION_BYTES = 6 };

/* An opcode, a ModR/M byte that means offset(%rip), and the offset. */
static inline READS_CODE void code_read(struct esi_import_uses *uses, const uint8_t *at, const uint8_t *end)
{
    const uint8_t indirect = 0xff, call = 0x15, jump = 0x25;
    int32_t offset;
    if (end - at < INSTRUCTION_BYTES || (at[1] & 0xc7) != 0x05)
        return;
    __builtin_memcpy(&offset, at + 2, sizeof offset);
    const bool is_call = at[0] == indirect && (at[1] == call || at[1] == jump);
    const uintptr_t slot = (uintptr_t)at + INSTRUCTION_BYTES + (uintptr_t)(intptr_t)offset;
    uses_note(uses, slot, is_call ? ESI_USE_CALL : ESI_USE_ADDRESS);
}

#endif

static void uses_begin(struct esi_import_uses *uses, uintptr_t first_slot)
{
    struct esi_import_slot slot;
    uses->low = first_slot;
    uses->high = first_slot + sizeof first_slot;
    struct esi_imports imports;
    esi_imports_begin(uses->dso, &imports);
    while (esi_imports_next(&imports, &slot)) {
        if (slot.kind != ESI_SLOT_ADDRESS)
            continue;
        uses->low = MIN(uses->low, (uintptr_t)slot.address);
        uses->high = MAX(uses->high, (uintptr_t)(slot.address + 1));
    }
    uses->found = calloc((uses->high - uses->low) / sizeof first_slot, 1);
}

/* Reads some more of the code. False: all is read. */
static READS_CODE bool uses_search_on(struct esi_import_uses *uses)
{
    enum { PART_BYTES = 4096 };
    if (uses->segment == uses->dso->segment_count)
        return false;
    const ElfW(Phdr) *segment = &uses->dso->segments[uses->segment];
    const bool is_code = segment->p_type == PT_LOAD && (segment->p_flags & PF_X) && (segment->p_flags & PF_R);
    if (!is_code || uses->offset >= segment->p_filesz) {
        uses->segment++;
        uses->offset = 0;
        return true;
    }
    const uint8_t *code = (const uint8_t *)(uses->dso->base + segment->p_vaddr);
    const uint8_t *end = code + segment->p_filesz;
    const size_t part_end = MIN(uses->offset + PART_BYTES, segment->p_filesz);
    for (size_t offset = uses->offset; offset < part_end; offset += STEP_BYTES)
        code_read(uses, code + offset, end);
    uses->offset = part_end;
    return true;
}

bool esi_import_has_use(struct esi_import_uses *uses, const struct esi_import_slot *slot,
                        enum esi_import_use use)
{
    const uintptr_t address = (uintptr_t)slot->address;
    if (!uses->found)
        uses_begin(uses, address);
    if (!uses->found)
        return true;
    while (!(uses->found[(address - uses->low) / sizeof address] & use)) {
        if (!uses_search_on(uses))
            return false;
    }
    return true;
}

void esi_import_uses_fini(struct esi_import_uses *uses)
{
    free(uses->found);
}
