/* overflow.c - proves that a stack overflow in libc's conversion of a number changes no data.
 *
 * The unwind tables of glibc's multiplication are wrong: they give a saved register as the return address.
 * A trap in that slot makes the conversion fault, or gives other digits. */
#include <alloca.h>
#include "boundary.h"

enum { FRAME_BYTES = 200, SHIFT_MAX_BYTES = 512, STACK_ALIGNMENT = 16, TEXT_BYTES = 400 };

static volatile double number;
static size_t shift_bytes;
static char expected[TEXT_BYTES], text[TEXT_BYTES];
static void (*converting)(void);

static void prints(void)
{
    snprintf(text, sizeof text, "%.17g", number);
}

static void parses(void)
{
    EXPECT(strtod(text, NULL) == number);
}

static __attribute__((noinline)) int descend(int depth)
{
    volatile char frame[FRAME_BYTES];
    frame[0] = 1;
    converting();
    return depth < 0 ? 0 : descend(depth + 1) + frame[0];
}

static void overflows(void)
{
    volatile char *shift = alloca(shift_bytes + 1);
    shift[0] = (char)descend(0);
}

/* Each shift lets the stack end at another instruction. */
static void expect_overflows(void (*convert)(void))
{
    static const double numbers[] = {19.99, 1e100, 1e-100, 1e300};
    converting = convert;
    for (size_t i = 0; i < COUNT_OF(numbers); i++) {
        number = numbers[i];
        prints();
        memcpy(expected, text, sizeof text);
        for (shift_bytes = 0; shift_bytes < SHIFT_MAX_BYTES; shift_bytes += STACK_ALIGNMENT) {
            if (!EXPECT(ends_with(overflows, ES_TUPLE(ES_ANY, es_am_stack_overflow, ES_ANY))))
                return;
            EXPECT(strcmp(text, expected) == 0);
        }
    }
}

static void play_without_sanitizer(void (*body)(void))
{
    if (ESI_ASAN || ESI_TSAN)
        skip_since("the stack would end in the sanitizer's own conversion");
    play_real(body);
}

STORY_WITH(an_overflow_in_printf_leaves_the_right_digits, 1, "", play_without_sanitizer)
{
    expect_overflows(prints);
}

STORY_WITH(an_overflow_in_strtod_ends_only_its_process, 1, "", play_without_sanitizer)
{
    expect_overflows(parses);
}
