/* compiled.h - compiles a text, and compares its errors with the expected ones. */
#ifndef COMPILED_H
#define COMPILED_H

#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include "case.h"
#include "contract/compiler/compile.h"

/* Compiles `text` as the file t.contract. Returns all errors, without the lines that they show; free() them.
 */
static inline char *errors_of(const char *text)
{
    char *printed = NULL;
    size_t length = 0;
    FILE *to = open_memstream(&printed, &length);
    assert_non_null(to);
    struct esi_compiler compiler = {.report = {.to = to}};
    struct esi_file *file = esi_compile_text(&compiler, "t.contract", text, strlen(text));
    assert_int_equal(file == NULL, compiler.report.errors != 0);
    esi_compiler_fini(&compiler);
    assert_int_equal(fclose(to), 0);
    char *kept = printed;
    for (char *line = printed; *line;) {
        size_t width = strcspn(line, "\n") + 1;
        if (line[0] != ' ') {
            memmove(kept, line, width);
            kept += width;
        }
        line += width;
    }
    *kept = '\0';
    return printed;
}

/* `expected`: all errors, each with a \n; without "t.contract:" and "error: ". */
static inline void expect_errors(const char *text, const char *expected)
{
    char *printed = errors_of(text), *shortened = calloc(1, strlen(printed) + 1), *end = shortened;
    assert_non_null(shortened);
    for (const char *c = printed; *c;) {
        size_t skipped = strncmp(c, "t.contract:", 11) == 0 ? 11 : strncmp(c, "error: ", 7) == 0 ? 7 : 0;
        c += skipped;
        if (!skipped)
            *end++ = *c++;
    }
    assert_string_equal(shortened, expected);
    free(shortened);
    free(printed);
}

#define expect_right(text) expect_errors(text, "")

/* Expects that the first error is where `marked`, one line, has a ^, and that its text begins with
 * `start`. */
static inline void expect_first_error(const char *marked, const char *start)
{
    char *text = strdup(marked), *mark = strchr(text, '^'), expected[512];
    assert_non_null(mark);
    memmove(mark, mark + 1, strlen(mark));
    char *printed = errors_of(text);
    snprintf(expected, sizeof expected, "t.contract:1:%td: error: %s", mark - text + 1, start);
    if (strncmp(printed, expected, strlen(expected)) != 0)
        fail_msg("%.300s\nexpected: %s\nprinted: %s", marked, expected, printed);
    free(printed);
    free(text);
}

/* Returns a text that lasts for seven more calls. */
static inline __attribute__((format(printf, 1, 2))) char *text_of(const char *format, ...)
{
    static char texts[8][1 << 16];
    static unsigned calls;
    char *text = texts[calls++ % 8];
    va_list arguments;
    va_start(arguments, format);
    int length = vsnprintf(text, sizeof texts[0], format, arguments);
    va_end(arguments);
    assert_in_range(length, 0, sizeof texts[0] - 1);
    return text;
}

/* Returns `item` so many times, with its number for each # and the next number for each +. As text_of(). */
static inline char *repeated(const char *item, int count)
{
    char *text = text_of("%s", ""), *end = text;
    for (int i = 0; i < count; i++)
        for (const char *c = item; *c; c++)
            end += *c == '#' || *c == '+' ? sprintf(end, "%d", i + (*c == '+')) : sprintf(end, "%c", *c);
    return text;
}

#define COUNT(array) (sizeof(array) / sizeof(array)[0])

#endif
