/* proc/libc/trampoline.h - a replacement that leaves no frame, for functions that look at their caller. */
#ifndef PROC_LIBC_TRAMPOLINE_H
#define PROC_LIBC_TRAMPOLINE_H

#include "platform/imports.h"

/* Defines the function `name`, and the variable `name##_original`. The function calls `hook` with its first
 * argument and its caller's stack pointer. It then jumps to the original, with up to three arguments. `hook`
 * must not be static. The code lies among the checks of check.h. */
#define ESI_TRAMPOLINE(name, hook) ESI_DEFINE_STUB(name, ESI_TRAMPOLINE_CODE(#hook, #name "_original"))

/* The same for syscall(2). The function jumps to `handler` for two numbers of system calls, and otherwise to the
 * original. Both get all arguments. */
#define ESI_SYSCALL_FILTER(name, handler, first, second) \
    ESI_DEFINE_STUB(                                     \
        name, ESI_FILTER_CODE(#handler, #name "_original", ESI_STRING_OF(first), ESI_STRING_OF(second)))

#define ESI_STRING_OF(number) #number

#define ESI_DEFINE_STUB(name, code)                                                              \
    __attribute__((visibility("hidden"))) esi_function name;                                     \
    __attribute__((visibility("hidden"), used, section(".data"))) esi_function *name##_original; \
    __asm__(".pushsection esi_checks, \"ax\", %progbits\n"                                       \
            ".p2align 4\n"                                                                       \
            ".globl " #name "\n"                                                                 \
            ".hidden " #name "\n"                                                                \
            ".type " #name ", %function\n" #name ":\n"                                           \
            ".cfi_startproc\n" code ".cfi_endproc\n"                                             \
            ".size " #name ", . - " #name "\n"                                                   \
            ".popsection")

/* clang-format off */
#if defined(__x86_64__)
#define ESI_TRAMPOLINE_CODE(hook, original) \
    "endbr64\n" \
    "subq $24, %rsp\n" \
    ".cfi_adjust_cfa_offset 24\n" \
    "movq %rdi, (%rsp)\n" \
    "movq %rsi, 8(%rsp)\n" \
    "movq %rdx, 16(%rsp)\n" \
    "leaq 32(%rsp), %rsi\n" \
    "call " hook "\n" \
    "movq (%rsp), %rdi\n" \
    "movq 8(%rsp), %rsi\n" \
    "movq 16(%rsp), %rdx\n" \
    "addq $24, %rsp\n" \
    ".cfi_adjust_cfa_offset -24\n" \
    "jmp *" original "(%rip)\n"
#define ESI_FILTER_CODE(handler, original, first, second) \
    "endbr64\n" \
    "cmpl $" first ", %edi\n" \
    "je " handler "\n" \
    "cmpl $" second ", %edi\n" \
    "je " handler "\n" \
    "jmp *" original "(%rip)\n"
#elif defined(__aarch64__)
#define ESI_TRAMPOLINE_CODE(hook, original) \
    "hint #34\n" /* bti c */ \
    "stp x0, x1, [sp, #-32]!\n" \
    ".cfi_adjust_cfa_offset 32\n" \
    "stp x2, x30, [sp, #16]\n" \
    ".cfi_offset x30, -8\n" \
    "add x1, sp, #32\n" \
    "bl " hook "\n" \
    "ldp x2, x30, [sp, #16]\n" \
    ".cfi_restore x30\n" \
    "ldp x0, x1, [sp], #32\n" \
    ".cfi_adjust_cfa_offset -32\n" \
    "adrp x16, " original "\n" \
    "ldr x16, [x16, :lo12:" original "]\n" \
    "br x16\n"
#define ESI_FILTER_CODE(handler, original, first, second) \
    "hint #34\n" \
    "cmp w0, #" first "\n" \
    "b.eq 1f\n" \
    "cmp w0, #" second "\n" \
    "b.eq 1f\n" \
    "adrp x16, " original "\n" \
    "ldr x16, [x16, :lo12:" original "]\n" \
    "br x16\n" \
    "1: b " handler "\n"
#else
#define ESI_TRAMPOLINE_CODE(hook, original) "" /* imports.c finds no slot there */
#define ESI_FILTER_CODE(handler, original, first, second) ""
#endif
/* clang-format on */

#endif
