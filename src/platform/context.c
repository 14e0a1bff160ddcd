/* platform/context.c - builds the first saved context of a new stack, in the layout that the assembly files
 * expect. */
#include "platform/context.h"

#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include "base/assert.h"
#include "base/layout.h"

void esi_context_entry(void);

/* clang-format off */
#define SAVED(name, field) {"register." #name, offsetof(struct picture, field)}
/* clang-format on */

#if defined(__x86_64__)

struct floating_point {
    uint32_t mxcsr;
    uint16_t x87_control;
    uint16_t x87_status;
};

/* As the ABI starts a program: rounding to nearest, and no trap. All bits 0 would enable every trap. */
#define FLOATING_POINT_DEFAULT .mxcsr = 0x1f80, .x87_control = 0x037f

struct picture {
    struct floating_point floating_point;
    uint64_t r15, r14, r13, argument /* r12 */, entry /* rbx */, rbp;
    uint64_t goes_on;
    uint64_t behind[2]; /* where a caller's frame would be: zero, and keeps the stack aligned */
};
_Static_assert(offsetof(struct picture, goes_on) == 56, "as context_x86_64.S has it");
_Static_assert(offsetof(struct picture, behind) % 16 == 0, "a call finds the stack 16-aligned");

ESI_LAYOUT({"context.size", offsetof(struct picture, behind)}, SAVED(rip, goes_on), SAVED(rbp, rbp),
           SAVED(rbx, entry), SAVED(r12, argument), SAVED(r13, r13), SAVED(r14, r14), SAVED(r15, r15));

/* The caller's control, without flags. */
static struct floating_point floating_point_control(void)
{
    struct floating_point control = {0};
    __asm__ volatile("stmxcsr %0\n\tfnstcw %1" : "=m"(control.mxcsr), "=m"(control.x87_control));
    control.mxcsr &= ~UINT32_C(0x3f);
    return control;
}

void esi_context_load_control(uint64_t control)
{
    struct floating_point words;
    memcpy(&words, &control, sizeof words);
    __asm__ volatile("ldmxcsr %0\n\tfnclex\n\tfldcw %1" : : "m"(words.mxcsr), "m"(words.x87_control));
}

#elif defined(__aarch64__)

struct floating_point {
    uint64_t fpcr, fpsr;
};

#define FLOATING_POINT_DEFAULT .fpcr = 0

struct picture {
    uint64_t d8_to_d15[8];
    uint64_t entry /* x19 */, argument /* x20 */, x21_to_x28[8];
    uint64_t x29, goes_on /* x30 */;
    struct floating_point floating_point;
    uint64_t behind[2]; /* where a caller's frame would be: zero */
};
_Static_assert(offsetof(struct picture, goes_on) == 152, "as context_aarch64.S has it");
_Static_assert(offsetof(struct picture, floating_point) == 160, "as context_aarch64.S has it");
_Static_assert(offsetof(struct picture, behind) == 176, "as context_aarch64.S has it");

ESI_LAYOUT({"context.size", offsetof(struct picture, behind)}, SAVED(pc, goes_on), SAVED(x19, entry),
           SAVED(x20, argument), SAVED(x21, x21_to_x28[0]), SAVED(x22, x21_to_x28[1]),
           SAVED(x23, x21_to_x28[2]), SAVED(x24, x21_to_x28[3]), SAVED(x25, x21_to_x28[4]),
           SAVED(x26, x21_to_x28[5]), SAVED(x27, x21_to_x28[6]), SAVED(x28, x21_to_x28[7]), SAVED(x29, x29),
           SAVED(x30, goes_on));

static struct floating_point floating_point_control(void)
{
    struct floating_point control = {0};
    __asm__ volatile("mrs %0, fpcr" : "=r"(control.fpcr));
    return control;
}

void esi_context_load_control(uint64_t control)
{
    __asm__ volatile("msr fpcr, %0\n\tmsr fpsr, xzr" : : "r"(control));
}

#else
#error "no context switch for this machine: configure with -Dcontext=ucontext"
#endif

/* A new stack does not take its maker's control: the maker is whichever process has run last. */
static __thread struct floating_point of_thread
    __attribute__((tls_model("initial-exec"))) = {FLOATING_POINT_DEFAULT};

void esi_context_init_thread(void)
{
    of_thread = floating_point_control();
}

/* On both machines the control is in the first word. */
uint64_t esi_context_thread_control(void)
{
    uint64_t control;
    memcpy(&control, &of_thread, sizeof control);
    return control;
}

void esi_context_inherit(void *made)
{
    struct picture *picture = made;
    picture->floating_point = floating_point_control();
}

void *esi_context_make(void *low, void *high, void **(*entry)(void *argument), void *argument)
{
    esi_assert((uintptr_t)high % 16 == 0);
    esi_assert((uintptr_t)high - (uintptr_t)low >= sizeof(struct picture));
    struct picture *picture = (struct picture *)(void *)((char *)high - sizeof *picture);
    memset(picture, 0, sizeof *picture);
    picture->floating_point = of_thread;
    picture->entry = (uint64_t)(uintptr_t)entry;
    picture->argument = (uint64_t)(uintptr_t)argument;
    picture->goes_on = (uint64_t)(uintptr_t)esi_context_entry;
    return picture;
}

bool esi_context_place(const void *from, uintptr_t *pc, uintptr_t *sp, uintptr_t *fp)
{
    const struct picture *picture = from;
    *pc = picture->goes_on;
    *sp = (uintptr_t)picture->behind;
#if defined(__x86_64__)
    *fp = picture->rbp;
#else
    *fp = picture->x29;
#endif
    return true;
}
