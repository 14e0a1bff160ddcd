/* backtrace/unwind.c - reads DWARF's call frame information, as far as C code needs it.
 *
 * The sorted table in .eh_frame_hdr leads to a function's entry. The entry's instructions say how to compute
 * the CFA (the stack pointer before the call) from a register, and where the return address and the caller's
 * frame pointer were saved. Tables are trusted if they are in a known module. An unknown instruction or
 * format ends the unwinding. Format: LSB Core, "Exception Frames". */
#include "backtrace/unwind.h"

#include <dlfcn.h>
#include <string.h>
#include <ucontext.h>
#include "backtrace/dwarf.h"
#include "backtrace/module.h"
#include "platform/valgrind.h"

#ifdef DLFO_STRUCT_HAS_EH_DBASE
#pragma weak _dl_find_object /* the program may run with an older libc */
#endif

#if defined(__x86_64__)
enum { REGISTER_BX = 3, REGISTER_FP = 6, REGISTER_SP = 7, REGISTER_RETURN = 16 };
#elif defined(__aarch64__)
enum { REGISTER_X15 = 15, REGISTER_FP = 29, REGISTER_SP = 31, REGISTER_RETURN = 30 };
#else
enum { REGISTER_FP = -1, REGISTER_SP = -2, REGISTER_RETURN = -3 };
#endif

enum {
    ENCODING_OMIT = 0xff,
    ENCODING_PCREL_SDATA4 = 0x1b,
    ENCODING_UDATA4 = 0x03,
    ENCODING_DATAREL_SDATA4 = 0x3b
};
enum { SAVED_STATES_MAX = 4 };

struct esi_frame esi_frame_of_context(const void *context)
{
    const ucontext_t *u = context;
#if defined(__x86_64__)
    const greg_t *r = u->uc_mcontext.gregs;
    return (struct esi_frame){(uintptr_t)r[REG_RIP], (uintptr_t)r[REG_RSP], (uintptr_t)r[REG_RBP], 0, false};
#elif defined(__aarch64__)
    return (struct esi_frame){u->uc_mcontext.pc,
                              u->uc_mcontext.sp,
                              u->uc_mcontext.regs[29],
                              u->uc_mcontext.regs[30],
                              false,
                              u->uc_mcontext.regs[REGISTER_X15]};
#else
    (void)u;
    return (struct esi_frame){0};
#endif
}

static bool is_memory_checked; /* by valgrind; a request for each word would double the time of a search */

__attribute__((constructor(101))) static void unwind_ask_valgrind(void)
{
    is_memory_checked = esi_valgrind_make_defined(&is_memory_checked, sizeof is_memory_checked);
}

__attribute__((no_sanitize("address", "thread"))) bool esi_stack_read(struct esi_stack_span stack,
                                                                      uintptr_t address, uintptr_t *out)
{
    if (address % sizeof *out != 0 || address < stack.low || address >= stack.high ||
        stack.high - address < sizeof *out)
        return false;
    /* volatile and not instrumented: the word may lie in a sanitizer's red zone. */
    *out = *(const volatile uintptr_t *)address;
    if (__builtin_expect(is_memory_checked, false))
        esi_valgrind_make_defined(out, sizeof *out); /* a search also reads words that were never written */
    return true;
}

/* ---- reading tables ---- */

/* Returns the contents of an entry (of a function, or a common one that functions share), without its length
 * word. */
static struct esi_dwarf entry_at(const uint8_t *entry)
{
    uint32_t length;
    memcpy(&length, entry, sizeof length);
    if (length == 0 || length == UINT32_MAX)
        return (struct esi_dwarf){.failed = true};
    return (struct esi_dwarf){entry + 4, entry + 4 + length, false};
}

/* ---- what a function's entry says ---- */

struct function {
    uintptr_t start, end;
    uint64_t code_align;
    int64_t data_align;
    uint64_t return_register;
    bool has_key_b;
    struct esi_dwarf common, own; /* instructions */
};

/* Reads the common entry into `*f`. False: it is damaged, or has no augmentation that this file supports. */
static bool read_common(const uint8_t *entry, struct function *f, uint8_t *encoding)
{
    struct esi_dwarf r = entry_at(entry);
    (void)esi_dwarf_fixed(&r, 4); /* marks it as a common one */
    uint8_t version = (uint8_t)esi_dwarf_fixed(&r, 1);
    const char *letters = (const char *)r.at;
    while (!r.failed && esi_dwarf_fixed(&r, 1) != 0)
        ;
    f->code_align = esi_dwarf_uleb(&r);
    f->data_align = esi_dwarf_sleb(&r);
    f->return_register = version == 1 ? esi_dwarf_fixed(&r, 1) : esi_dwarf_uleb(&r);
    *encoding = ENCODING_PCREL_SDATA4;
    f->has_key_b = false;
    if (r.failed || letters[0] != 'z')
        return false;
    uint64_t length = esi_dwarf_uleb(&r);
    struct esi_dwarf data = r;
    esi_dwarf_skip(&r, length);
    for (const char *l = letters + 1; *l && !data.failed; l++) {
        if (*l == 'R')
            *encoding = (uint8_t)esi_dwarf_fixed(&data, 1);
        else if (*l == 'L')
            (void)esi_dwarf_fixed(&data, 1);
        else if (*l == 'P') {
            uint8_t how = (uint8_t)esi_dwarf_fixed(&data, 1);
            esi_dwarf_skip(&data, (how & 0x0f) == 0x0b || (how & 0x0f) == 0x03 ? 4 : 8);
        } else if (*l == 'B')
            f->has_key_b = true;
        else
            return false; /* 'S', a signal's frame, or unknown */
    }
    f->common = r;
    return !r.failed && !data.failed;
}

static bool read_function(const uint8_t *entry, struct function *f)
{
    struct esi_dwarf r = entry_at(entry);
    const uint8_t *pointer_at = r.at;
    if (r.failed)
        return false;
    uint32_t back = (uint32_t)esi_dwarf_fixed(&r, 4);
    uint8_t encoding;
    if (back == 0 || !read_common(pointer_at - back, f, &encoding) || encoding != ENCODING_PCREL_SDATA4)
        return false;
    uintptr_t here = (uintptr_t)r.at;
    f->start = here + (uintptr_t)(intptr_t)(int32_t)esi_dwarf_fixed(&r, 4);
    f->end = f->start + (uintptr_t)esi_dwarf_fixed(&r, 4);
    esi_dwarf_skip(&r, esi_dwarf_uleb(&r));
    f->own = r;
    return !r.failed;
}

/* Returns the .eh_frame_hdr of the module that holds `pc`. Our table may still hold a module that was
 * unloaded, unless it is a lasting one. For the others the loader is asked; since glibc 2.35 this also works
 * in a signal handler. */
static const uint8_t *find_header(uintptr_t pc)
{
    const struct esi_module *module = esi_module_of(pc);
    if (module && module->is_lasting)
        return module->frame_header;
#ifdef DLFO_STRUCT_HAS_EH_DBASE
    struct dl_find_object found;
    if (_dl_find_object && _dl_find_object((void *)pc, &found) == 0)
        return found.dlfo_eh_frame;
#endif
    return NULL;
}

/* Binary search in .eh_frame_hdr. */
static bool unwind_find_function(uintptr_t pc, struct function *f)
{
    const uint8_t *header = find_header(pc);
    if (!header || header[0] != 1 || header[1] != ENCODING_PCREL_SDATA4 || header[2] != ENCODING_UDATA4 ||
        header[3] != ENCODING_DATAREL_SDATA4)
        return false;
    uint32_t count, low = 0;
    memcpy(&count, header + 8, sizeof count);
    const uint8_t *rows = header + 12;
    int64_t wanted = (int64_t)(pc - (uintptr_t)header);
    uint32_t high = count;
    while (low < high) { /* the last row that starts at or before pc */
        uint32_t middle = low + (high - low) / 2;
        int32_t start;
        memcpy(&start, rows + 8 * (size_t)middle, sizeof start);
        if (start <= wanted)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == 0)
        return false;
    int32_t entry;
    memcpy(&entry, rows + 8 * (size_t)(low - 1) + 4, sizeof entry);
    return read_function(header + entry, f) && pc >= f->start && pc < f->end;
}

/* ---- running the instructions ---- */

/* Where a register of the caller is: saved at an offset from the CFA, or still in the register. */
struct saved {
    bool is_on_stack, is_lost;
    int64_t offset;
};

struct rules {
    uint64_t cfa_register;
    int64_t cfa_offset;
    const uint8_t *cfa_expression; /* its length, and then its operations; NULL: the two fields above apply */
    bool is_signed;                /* the return address */
    struct saved fp, back;         /* the frame pointer, the return address */
};

struct machine {
    struct rules rules, initial, kept[SAVED_STATES_MAX];
    int kept_count;
    uintptr_t at; /* the address for which the rules are valid */
};

static struct saved *saved_of(struct machine *m, const struct function *f, uint64_t reg, struct saved *other)
{
    if (reg == f->return_register)
        return &m->rules.back;
    return reg == REGISTER_FP ? &m->rules.fp : other;
}

static void restore(struct machine *m, const struct function *f, uint64_t reg)
{
    if (reg == f->return_register)
        m->rules.back = m->initial.back;
    else if (reg == REGISTER_FP)
        m->rules.fp = m->initial.fp;
}

/* Runs an instruction whose operand is in its low six bits. False: `op` is another one. */
static bool run_short(struct machine *m, const struct function *f, struct esi_dwarf *r, uint8_t op)
{
    struct saved other;
    uint64_t low = op & 0x3f;
    switch (op & 0xc0) {
    case 0x40: /* advance_loc */
        m->at += low * f->code_align;
        return true;
    case 0x80: /* offset */
        *saved_of(m, f, low, &other) =
            (struct saved){true, false, (int64_t)esi_dwarf_uleb(r) * f->data_align};
        return true;
    case 0xc0:
        restore(m, f, low);
        return true;
    default:
        return false;
    }
}

/* Runs an instruction that says where a register is saved. False: `op` is another one. */
static bool run_saving(struct machine *m, const struct function *f, struct esi_dwarf *r, uint8_t op)
{
    struct saved other;
    uint64_t reg;
    switch (op) {
    case 0x05: /* offset_extended */
    case 0x11: /* offset_extended_sf */
        reg = esi_dwarf_uleb(r);
        *saved_of(m, f, reg, &other) = (struct saved){
            true, false, (op == 0x05 ? (int64_t)esi_dwarf_uleb(r) : esi_dwarf_sleb(r)) * f->data_align};
        return true;
    case 0x06: /* restore_extended */
        restore(m, f, esi_dwarf_uleb(r));
        return true;
    case 0x07: /* undefined; for the return address it marks the outermost frame */
        saved_of(m, f, esi_dwarf_uleb(r), &other)->is_lost = true;
        return true;
    case 0x08: /* same_value */
        *saved_of(m, f, esi_dwarf_uleb(r), &other) = (struct saved){0};
        return true;
    case 0x09: /* register */
        saved_of(m, f, esi_dwarf_uleb(r), &other)->is_lost = true;
        (void)esi_dwarf_uleb(r);
        return true;
    case 0x10: /* expression */
    case 0x16: /* val_expression */
        saved_of(m, f, esi_dwarf_uleb(r), &other)->is_lost = true;
        esi_dwarf_skip(r, esi_dwarf_uleb(r));
        return true;
    case 0x14: /* val_offset */
    case 0x15: /* val_offset_sf: the width of the second operand is the same */
        saved_of(m, f, esi_dwarf_uleb(r), &other)->is_lost = true;
        (void)esi_dwarf_uleb(r);
        return true;
    default:
        return false;
    }
}

/* Runs an instruction that says where the CFA is. False: `op` is another one. */
static bool run_cfa(struct rules *rules, const struct function *f, struct esi_dwarf *r, uint8_t op)
{
    switch (op) {
    case 0x0c: /* def_cfa */
    case 0x12: /* def_cfa_sf */
        rules->cfa_register = esi_dwarf_uleb(r);
        rules->cfa_offset = op == 0x0c ? (int64_t)esi_dwarf_uleb(r) : esi_dwarf_sleb(r) * f->data_align;
        rules->cfa_expression = NULL;
        return true;
    case 0x0d: /* def_cfa_register */
        rules->cfa_register = esi_dwarf_uleb(r);
        return true;
    case 0x0e: /* def_cfa_offset */
        rules->cfa_offset = (int64_t)esi_dwarf_uleb(r);
        return true;
    case 0x13: /* def_cfa_offset_sf */
        rules->cfa_offset = esi_dwarf_sleb(r) * f->data_align;
        return true;
    case 0x0f: /* def_cfa_expression */
        rules->cfa_expression = r->at;
        esi_dwarf_skip(r, esi_dwarf_uleb(r));
        return true;
    default:
        return false;
    }
}

/* Runs any other instruction. False: it is unknown. */
static bool run_other(struct machine *m, const struct function *f, struct esi_dwarf *r, uint8_t op)
{
    switch (op) {
    case 0x00: /* nop */
        return true;
    case 0x2d: /* aarch64: negate_ra_state */
        m->rules.is_signed = !m->rules.is_signed;
        return true;
    case 0x02: /* advance_loc1, 2, 4 */
    case 0x03:
    case 0x04:
        m->at += esi_dwarf_fixed(r, op == 0x04 ? 4 : op - 1u) * f->code_align;
        return true;
    case 0x0a: /* remember_state */
        if (m->kept_count == SAVED_STATES_MAX)
            return false;
        m->kept[m->kept_count++] = m->rules;
        return true;
    case 0x0b: /* restore_state */
        if (m->kept_count == 0)
            return false;
        m->rules = m->kept[--m->kept_count];
        return true;
    case 0x2e: /* GNU_args_size */
        (void)esi_dwarf_uleb(r);
        return true;
    default:
        return false;
    }
}

/* Runs the instructions until the rules for `pc` are complete. */
static bool unwind_run(struct machine *m, const struct function *f, struct esi_dwarf r, uintptr_t pc)
{
    while (!r.failed && r.at < r.end) {
        struct rules before = m->rules;
        uint8_t op = (uint8_t)esi_dwarf_fixed(&r, 1);
        if (!run_short(m, f, &r, op) && !run_saving(m, f, &r, op) && !run_cfa(&m->rules, f, &r, op) &&
            !run_other(m, f, &r, op))
            return false;
        if (m->at > pc) {
            m->rules = before;
            return true;
        }
    }
    return !r.failed;
}

/* ---- a step ---- */

static bool find_saved(const struct saved *saved, struct esi_stack_span stack, uintptr_t cfa,
                       uintptr_t *value)
{
    if (saved->is_lost)
        return false;
    return !saved->is_on_stack || esi_stack_read(stack, cfa + (uintptr_t)saved->offset, value);
}

/* On aarch64 the PLT pushes the return address before it jumps to the loader's resolver. glibc's table for the
 * resolver leaves those bytes above the CFA, which is then not the caller's stack pointer. */
static void rules_include_plt_frame(struct rules *rules)
{
#if defined(__aarch64__)
    enum { PLT_FRAME_BYTES = 16 };
    if (rules->cfa_register != REGISTER_SP || !rules->back.is_on_stack || rules->back.offset < 0)
        return;
    rules->cfa_offset += PLT_FRAME_BYTES;
    rules->back.offset -= PLT_FRAME_BYTES;
    rules->fp.offset -= PLT_FRAME_BYTES;
#else
    (void)rules;
#endif
}

/* Finds the function of `frame`, and the rules for that place in it. */
static bool unwind_find_rules(const struct esi_frame *frame, struct function *f, struct rules *out)
{
    uintptr_t pc = frame->pc - (frame->is_call ? 1 : 0);
    if (!unwind_find_function(pc, f))
        return false;
    struct machine m = {.at = f->start};
    if (!unwind_run(&m, f, f->common, UINTPTR_MAX))
        return false;
    m.initial = m.rules;
    if (!unwind_run(&m, f, f->own, pc))
        return false;
    *out = m.rules;
    rules_include_plt_frame(out);
    return true;
}

/* Returns 0 if it depends on a register that a frame does not have. */
static uintptr_t unwind_cfa(const struct esi_frame *frame, const struct rules *rules)
{
    if (rules->cfa_expression)
        return 0;
    if (rules->cfa_register == REGISTER_SP)
        return frame->sp + (uintptr_t)rules->cfa_offset;
    return rules->cfa_register == REGISTER_FP ? frame->fp + (uintptr_t)rules->cfa_offset : 0;
}

/* Returns the value of the register in which `f` has its return address unless it has saved that; 0: unknown. */
static uintptr_t unwind_link(const struct esi_frame *frame, const struct function *f)
{
#if defined(__aarch64__)
    if (f->return_register == REGISTER_X15 && frame->is_call)
        return frame->x15;
    if (f->return_register == REGISTER_X15)
        return frame->link;
#endif
    return f->return_register == REGISTER_RETURN ? frame->link : 0;
}

bool esi_frame_layout_find(uintptr_t return_address, struct esi_frame_layout *out)
{
    const struct esi_frame frame = {.pc = return_address, .is_call = true};
    struct function f;
    struct rules rules;
    if (!unwind_find_rules(&frame, &f, &rules) || rules.cfa_expression || rules.fp.is_lost ||
        rules.back.is_lost)
        return false;
    out->is_from_fp = rules.cfa_register == REGISTER_FP;
    out->cfa_offset = (uintptr_t)rules.cfa_offset;
    out->back_below_cfa = (uintptr_t)-rules.back.offset;
    out->fp_below_cfa = rules.fp.is_on_stack ? (uintptr_t)-rules.fp.offset : 0;
    return (out->is_from_fp || rules.cfa_register == REGISTER_SP) && rules.back.is_on_stack &&
           rules.back.offset < 0;
}

/* Reads the register with that number in DWARF. A frame whose CFA depends on a scratch register calls only
 * functions that leave it alone. Any callee may have changed the other registers, and has saved them where
 * nobody has looked. */
static bool register_read(const struct esi_frame *frame, const ucontext_t *context, uint64_t number,
                          uintptr_t *out)
{
    if (number == REGISTER_SP || number == REGISTER_FP) {
        *out = number == REGISTER_SP ? frame->sp : frame->fp;
        return true;
    }
#if defined(__x86_64__)
    static const int slots[] = {REG_RAX, REG_RDX, REG_RCX, REG_RBX, REG_RSI, REG_RDI, REG_RBP, REG_RSP,
                                REG_R8,  REG_R9,  REG_R10, REG_R11, REG_R12, REG_R13, REG_R14, REG_R15};
    enum { REGISTER_R12 = 12 };
    const bool is_scratch = number != REGISTER_BX && number < REGISTER_R12;
    if (number < sizeof slots / sizeof *slots && (is_scratch || !frame->is_call)) {
        *out = (uintptr_t)context->uc_mcontext.gregs[slots[number]];
        return true;
    }
#else
    (void)context;
#endif
    return false;
}

/* Evaluates the expressions that OpenSSL's assembly uses. Returns 0 for any other. */
static uintptr_t expression_evaluate(struct esi_dwarf r, const struct esi_frame *frame,
                                     const ucontext_t *context, struct esi_stack_span stack)
{
    enum { DEREF = 0x06, MUL = 0x1e, PLUS = 0x22, PLUS_UCONST = 0x23, LIT0 = 0x30, BREG0 = 0x70, RANGE = 32 };
    enum { DEPTH_MAX = 4 };
    uintptr_t values[DEPTH_MAX];
    int depth = 0;
    const uint64_t length = esi_dwarf_uleb(&r);
    r.end = r.at + length; /* run_cfa() has skipped so many bytes */
    while (!r.failed && r.at < r.end) {
        const unsigned op = (unsigned)esi_dwarf_fixed(&r, 1);
        if (op - LIT0 < RANGE && depth < DEPTH_MAX) {
            values[depth++] = op - LIT0;
        } else if (op - BREG0 < RANGE && depth < DEPTH_MAX) {
            if (!register_read(frame, context, op - BREG0, &values[depth]))
                return 0;
            values[depth++] += (uintptr_t)esi_dwarf_sleb(&r);
        } else if (op == DEREF && depth > 0) {
            if (!esi_stack_read(stack, values[depth - 1], &values[depth - 1]))
                return 0;
        } else if (op == PLUS_UCONST && depth > 0) {
            values[depth - 1] += esi_dwarf_uleb(&r);
        } else if ((op == PLUS || op == MUL) && depth > 1) {
            const uintptr_t left = values[depth - 2], right = values[depth - 1];
            depth--;
            values[depth - 1] = op == PLUS ? left + right : left * right;
        } else {
            return 0;
        }
    }
    return !r.failed && depth == 1 ? values[0] : 0;
}

/* As unwind_cfa(), with all registers. */
static uintptr_t unwind_cfa_by_context(const struct esi_frame *frame, const struct function *f,
                                       const struct rules *rules, const ucontext_t *context,
                                       struct esi_stack_span stack)
{
    if (rules->cfa_expression) {
        const struct esi_dwarf expression = {.at = rules->cfa_expression, .end = f->own.end};
        return expression_evaluate(expression, frame, context, stack);
    }
    uintptr_t base;
    return register_read(frame, context, rules->cfa_register, &base) ? base + (uintptr_t)rules->cfa_offset
                                                                     : 0;
}

bool esi_unwind_step(struct esi_frame *frame, struct esi_stack_span stack)
{
    return esi_unwind_step_by_context(frame, NULL, stack);
}

bool esi_unwind_step_by_context(struct esi_frame *frame, const void *context, struct esi_stack_span stack)
{
    struct function f;
    struct rules rules;
    if (!unwind_find_rules(frame, &f, &rules))
        return false;
    const uintptr_t cfa =
        context ? unwind_cfa_by_context(frame, &f, &rules, context, stack) : unwind_cfa(frame, &rules);
    uintptr_t back = unwind_link(frame, &f), fp = frame->fp;
    if (!cfa || !find_saved(&rules.back, stack, cfa, &back) || !find_saved(&rules.fp, stack, cfa, &fp) ||
        back == 0)
        return false;
    frame->pc = esi_without_signature(back);
    frame->sp = cfa;
    frame->fp = fp;
    frame->link = 0;
    frame->is_call = true;
    return true;
}

bool esi_return_find(const void *context, bool is_call, struct esi_stack_span stack, struct esi_return *out)
{
    struct esi_frame frame = esi_frame_of_context(context);
    struct function f;
    struct rules rules;
    frame.is_call = is_call;
    if (!unwind_find_rules(&frame, &f, &rules) || f.return_register != REGISTER_RETURN)
        return false;
    uintptr_t cfa = unwind_cfa(&frame, &rules), back = is_call ? 0 : frame.link;
#if defined(__x86_64__)
    if (!rules.cfa_expression &&
        rules.cfa_register == REGISTER_BX) /* the loader, while it binds a function at its first call */
        cfa = (uintptr_t)(((const ucontext_t *)context)->uc_mcontext.gregs[REG_RBX] + rules.cfa_offset);
#endif
    if (!cfa || !find_saved(&rules.back, stack, cfa, &back) || back == 0)
        return false;
    *out = (struct esi_return){.address = esi_without_signature(back), .cfa = cfa};
    if (rules.back.is_on_stack)
        out->slot = cfa + (uintptr_t)rules.back.offset;
    if (rules.is_signed)
        out->key = f.has_key_b ? ESI_KEY_B : ESI_KEY_A;
    return true;
}

struct esi_frame esi_frame_behind(struct esi_frame frame)
{
    struct esi_stack_span own = {frame.sp, UINTPTR_MAX};
    (void)esi_unwind_step(&frame, own);
    return frame;
}

int esi_unwind(struct esi_frame frame, struct esi_stack_span stack, uintptr_t *pcs, int max)
{
    int count = 0;
    while (count < max) {
        pcs[count++] = frame.pc;
        uintptr_t sp = frame.sp;
        if (!esi_unwind_step(&frame, stack) || frame.sp < sp)
            break;
    }
    return count;
}

bool esi_function_bounds(uintptr_t pc, uintptr_t *start, uintptr_t *end)
{
    struct function f;
    if (!unwind_find_function(pc, &f))
        return false;
    *start = f.start;
    *end = f.end;
    return true;
}
