/* tests/backtrace/frame.c - each instruction of DWARF's call frame information, in functions that never run
 * and on a stack that the test fills. */
#include "case.h"
#include "tables.h"
#include "backtrace/unwind.h"

static uintptr_t words[16];

/* Word i of the stack holds 100 + i. */
static struct esi_stack_span filled_stack(void)
{
    for (uintptr_t i = 0; i < 16; i++)
        words[i] = 100 + i;
    return (struct esi_stack_span){(uintptr_t)words, (uintptr_t)(words + 16)};
}

TEST(test_only_whole_words_within_the_stack_are_read)
{
    struct esi_stack_span stack = filled_stack();
    uintptr_t word = 0;
    assert_true(esi_stack_read(stack, stack.low, &word) && word == 100);
    assert_true(esi_stack_read(stack, (uintptr_t)&words[15], &word) && word == 115);
    assert_false(esi_stack_read(stack, stack.low - sizeof word, &word));
    assert_false(esi_stack_read(stack, stack.high, &word));
    assert_false(esi_stack_read(stack, stack.low + 4, &word));
    stack.high--;
    assert_false(esi_stack_read(stack, (uintptr_t)&words[15], &word));
}

#if defined(__x86_64__)

#define FUNCTION(name, code)                                                                             \
    extern const char name[] __attribute__((visibility("hidden")));                                      \
    __asm__(".pushsection .text\n.globl " #name "\n.hidden " #name "\n" #name ":\n.cfi_startproc\n" code \
            "\nnop\n.cfi_endproc\n.popsection")

/* Each row has a name, instructions, and what a step finds when sp is at word 0 and fp at word 8: the words
 * of the CFA, of the return address, and of the saved fp (SAME: it is not saved). A CFA of 0: there is no
 * step. Register 6 is fp, 7 is sp, 16 the return address. */
#define ROWS(X)                                                                                            \
    X(offset, "0x0e,32, 0x86,2, 0x83,3", 4, 3, 2)                                                          \
    X(offset_extended, "0x0e,32, 0x05,6,3, 0x05,16,2", 4, 2, 1)                                            \
    X(offset_signed, "0x11,6,0x7f", 1, 0, 2)                                                               \
    X(restored, "0x0e,32, 0x86,2, 0x90,3, 0xc6, 0xd0", 4, 3, SAME)                                         \
    X(restored_extended, "0x0e,32, 0x86,2, 0x06,6", 4, 3, SAME)                                            \
    X(same_value, "0x0e,32, 0x86,2, 0x08,6", 4, 3, SAME)                                                   \
    X(cfa, "0x0c,6,16", 10, 9, SAME)                                                                       \
    X(cfa_signed, "0x12,6,2", 6, 5, SAME)                                                                  \
    X(cfa_register, "0x0e,24, 0x0d,6", 11, 10, SAME)                                                       \
    X(cfa_offset_signed, "0x13,0x7d", 3, 2, SAME)                                                          \
    X(cfa_found_again, "0x0f,2,0x77,8, 0x0c,7,16", 2, 1, SAME)                                             \
    X(remembered, "0x0e,16, 0x0a, 0x0e,24, 0x0a, 0x0a, 0x0a, 0x86,1, 0x0b, 0x0b, 0x0b", 3, 2, SAME)        \
    X(other_registers,                                                                                     \
      "0x07,3, 0x09,3,12, 0x10,3,1,0x30, 0x16,3,1,0x30, 0x14,3,1, 0x15,3,1, 0x2e,63, 0x0e,16", 2, 1, SAME) \
    X(outermost, "0x07,16", 0, 0, 0)                                                                       \
    X(fp_in_a_register, "0x09,6,3", 0, 0, 0)                                                               \
    X(fp_by_expression, "0x10,6,1,0x30", 0, 0, 0)                                                          \
    X(fp_by_value, "0x14,6,1", 0, 0, 0)                                                                    \
    X(cfa_by_expression, "0x0f,2,0x77,8", 0, 0, 0)                                                         \
    X(cfa_of_another_register, "0x0d,3", 0, 0, 0)                                                          \
    X(remembered_too_often, "0x0a, 0x0a, 0x0a, 0x0a, 0x0a", 0, 0, 0)                                       \
    X(never_remembered, "0x0b", 0, 0, 0)

#define DEFINE(name, bytes, cfa, back, fp) FUNCTION(frame_##name, "nop\n.cfi_escape " bytes);
#define ROW(name, bytes, cfa, back, fp)    {#name, frame_##name, cfa, back, fp},
ROWS(DEFINE)

FUNCTION(frame_grows,
         "nop\n.cfi_def_cfa_offset 16\n.skip 100\n.cfi_def_cfa_offset 24\n.skip 300\n.cfi_def_cfa_offset 32\n"
         ".skip 66000\n.cfi_def_cfa_offset 40");
FUNCTION(frame_with_cleanup,
         ".cfi_personality 0x1b, frame_grows\n.cfi_lsda 0x1b, frame_grows\nnop\n.cfi_def_cfa_offset 16");
FUNCTION(frame_of_a_signal, ".cfi_signal_frame\nnop");

enum { SAME = -1 };

static struct esi_frame frame_at(const char *pc, bool is_call)
{
    return (struct esi_frame){(uintptr_t)pc, (uintptr_t)words, (uintptr_t)&words[8], 0, is_call};
}

/* Returns the word of the CFA; 0: there is no step. */
static uintptr_t cfa_at(const char *pc, bool is_call)
{
    struct esi_frame frame = frame_at(pc, is_call);
    return esi_unwind_step(&frame, filled_stack()) ? (frame.sp - (uintptr_t)words) / sizeof *words : 0;
}

TEST(test_each_instruction_leads_to_the_caller_or_ends_the_unwinding)
{
    static const struct {
        const char *name, *code;
        int cfa, back, fp;
    } rows[] = {ROWS(ROW)};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct esi_frame frame = frame_at(rows[i].code + 1, false), expected = frame;
        bool has_caller = esi_unwind_step(&frame, filled_stack());
        if (rows[i].cfa)
            expected = (struct esi_frame){words[rows[i].back], (uintptr_t)&words[rows[i].cfa],
                                          rows[i].fp == SAME ? expected.fp : words[rows[i].fp], 0, true};
        if (has_caller != (rows[i].cfa != 0) || frame.pc != expected.pc || frame.sp != expected.sp ||
            frame.fp != expected.fp || frame.is_call != expected.is_call)
            fail_msg("%s", rows[i].name);
    }
}

TEST(test_a_rule_holds_from_its_address_on_and_a_call_lies_before_its_return_address)
{
    static const int changes[] = {1, 101, 401, 66401};
    for (int i = 0; i < 4; i++) {
        assert_int_equal(cfa_at(frame_grows + changes[i] - 1, false), i + 1);
        assert_int_equal(cfa_at(frame_grows + changes[i], true), i + 1);
        assert_int_equal(cfa_at(frame_grows + changes[i], false), i + 2);
    }
}

TEST(test_a_function_with_cleanup_has_a_caller_and_the_frame_of_a_signal_has_none)
{
    assert_int_equal(cfa_at(frame_with_cleanup + 1, false), 2);
    assert_int_equal(cfa_at(frame_of_a_signal, false), 0);
}

TEST(test_the_bounds_of_a_function_are_exact)
{
    uintptr_t start, end;
    for (int i = 0; i < 2; i++) {
        assert_true(esi_function_bounds((uintptr_t)(frame_offset + i), &start, &end));
        assert_true(start == (uintptr_t)frame_offset && end == start + 2);
    }
}

TEST(test_unwinding_ends_with_its_room_or_at_a_return_address_of_0)
{
    struct esi_stack_span stack = filled_stack();
    uintptr_t pcs[8] = {0};
    words[0] = words[1] = words[2] = (uintptr_t)frame_grows + 1;
    words[3] = 0;
    assert_int_equal(esi_unwind(frame_at(frame_grows, false), stack, pcs, 2), 2);
    assert_true(pcs[0] == (uintptr_t)frame_grows && pcs[1] == words[0] && pcs[2] == 0);
    assert_int_equal(esi_unwind(frame_at(frame_grows, false), stack, pcs, 8), 4);
}

#endif

int main(void)
{
    return run_all_tests(make_tables, free_tables);
}
