/* base/assert.c - ends a node whose own state is invalid. */
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include "base/abort.h"
#include "base/assert.h"
#include "base/last_message.h"

void (*esi_panic_hook)(const char *file, int line, const char *text);

/* The thread that panics first writes the dump. relaxed: the flag publishes no other data. */
static atomic_flag is_ending = ATOMIC_FLAG_INIT;

/* Writes `number`, which is not negative, to the end of `text`, and returns where it begins. */
static const char *digits(int number, char text[12])
{
    char *at = text + 11;
    *at = '\0';
    do
        *--at = (char)('0' + number % 10);
    while ((number /= 10) > 0);
    return at;
}

void esi_panic(const char *file, int line, const char *text)
{
    char number[12], bytes[1024];
    const char *const parts[] = {"engset: broken invariant at ", file, ":", digits(line, number), ": ", text};
    size_t length = 0;
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        const size_t more = strnlen(parts[i], sizeof bytes - 1 - length);
        memcpy(bytes + length, parts[i], more);
        length += more;
    }
    bytes[length++] = '\n';
    esi_last_write(bytes, length);
    if (!atomic_flag_test_and_set_explicit(&is_ending, memory_order_relaxed) && esi_panic_hook)
        esi_panic_hook(file, line, text);
    esi_abort_node();
}
