/* proc/libc/format_checks.c - parses formats as far as is needed to find their pointer arguments.
 *
 * A conversion may name its argument by position (%2$s), and the way to an argument leads over all before it.
 * So a printf format is read twice: first for the types of the arguments, then for the pointers. */
#include "proc/libc/format_checks.h"

#include <stdatomic.h>
#include <string.h>
#include <wchar.h>
#include "proc/libc/check.h"

enum { ARGUMENTS_MAX = 64, NONE = -1, NUMBER_MAX = 1 << 27 };

static _Atomic(bool) has_own_conversions; /* relaxed: glibc does not order a registration and a use either */

void esi_check_printf_stop(void)
{
    atomic_store_explicit(&has_own_conversions, true, memory_order_relaxed);
}

/* ---- reading a format ---- */

struct reader {
    const char *at;
    size_t unit;
    int next_argument;
};

ESI_CHECK_INLINE int reader_peek(const struct reader *r)
{
    return r->unit == 1 ? *(const unsigned char *)r->at : (int)*(const wchar_t *)(const void *)r->at;
}

ESI_CHECK_INLINE bool reader_take(struct reader *r, int wanted)
{
    const bool is_there = reader_peek(r) == wanted;
    if (is_there)
        r->at += r->unit;
    return is_there;
}

/* Moves behind the next `wanted`. False: the format ends before. */
ESI_CHECK_INLINE bool reader_find(struct reader *r, int wanted)
{
    while (reader_peek(r) != wanted && reader_peek(r) != '\0')
        r->at += r->unit;
    return reader_take(r, wanted);
}

/* Returns 0 if there is no digit. */
ESI_CHECK_INLINE int reader_number(struct reader *r)
{
    int number = 0;
    for (; reader_peek(r) >= '0' && reader_peek(r) <= '9'; r->at += r->unit)
        number = number < NUMBER_MAX ? 10 * number + reader_peek(r) - '0' : number;
    return number;
}

/* Reads "3$" and returns 2. NONE: there is no position, and nothing is read. */
ESI_CHECK_INLINE int reader_position(struct reader *r)
{
    const char *before = r->at;
    const int number = reader_number(r);
    if (number > 0 && reader_take(r, '$'))
        return number - 1;
    r->at = before;
    return NONE;
}

ESI_CHECK_INLINE int reader_argument(struct reader *r, int position)
{
    return position == NONE ? r->next_argument++ : position;
}

enum length { LENGTH_PLAIN, LENGTH_LONG, LENGTH_LONGEST };

ESI_CHECK_INLINE enum length reader_length(struct reader *r)
{
    if (reader_take(r, 'l'))
        return reader_take(r, 'l') ? LENGTH_LONGEST : LENGTH_LONG;
    if (reader_take(r, 'L') || reader_take(r, 'q'))
        return LENGTH_LONGEST;
    if (reader_take(r, 'z') || reader_take(r, 'j') || reader_take(r, 't'))
        return LENGTH_LONG;
    while (reader_take(r, 'h'))
        continue;
    return LENGTH_PLAIN;
}

/* ---- printf ---- */

/* An integer takes a word on the machines that have checks. */
enum type {
    TYPE_UNKNOWN,
    TYPE_ABSENT,
    TYPE_WORD,
    TYPE_DOUBLE,
    TYPE_LONG_DOUBLE,
    TYPE_TEXT,
    TYPE_WIDE,
    TYPE_COUNT
};

struct conversion {
    enum type type;
    int argument, width_argument, precision_argument; /* or NONE */
    int precision;                                    /* or NONE */
};

ESI_CHECK_INLINE enum type printf_type(int letter, enum length length)
{
    switch (letter) { /* clang-format off */
    case 'd': case 'i': case 'o': case 'u': case 'x': case 'X': case 'c': case 'p':
        return TYPE_WORD;
    case 'a': case 'A': case 'e': case 'E': case 'f': case 'F': case 'g': case 'G': /* clang-format on */
        return length == LENGTH_LONGEST ? TYPE_LONG_DOUBLE : TYPE_DOUBLE;
    case 's':
        if (length == LENGTH_PLAIN)
            return TYPE_TEXT;
        return length == LENGTH_LONG ? TYPE_WIDE : TYPE_UNKNOWN;
    case 'n':
        return TYPE_COUNT;
    case 'm':
    case '%':
        return TYPE_ABSENT;
    default:
        return TYPE_UNKNOWN;
    }
}

ESI_CHECK_INLINE bool is_printf_flag(int letter)
{
    return letter == '-' || letter == '+' || letter == ' ' || letter == '#' || letter == '0' ||
           letter == '\'' || letter == 'I';
}

/* Reads the next conversion. False: there is none, or an unknown one. */
ESI_CHECK_INLINE bool printf_next(struct reader *r, struct conversion *out)
{
    if (!reader_find(r, '%'))
        return false;
    const int position = reader_position(r);
    while (is_printf_flag(reader_peek(r)))
        r->at += r->unit;
    *out = (struct conversion){TYPE_UNKNOWN, NONE, NONE, NONE, NONE};
    if (reader_take(r, '*'))
        out->width_argument = reader_argument(r, reader_position(r));
    else
        reader_number(r);
    if (reader_take(r, '.')) {
        if (reader_take(r, '*'))
            out->precision_argument = reader_argument(r, reader_position(r));
        else
            out->precision = reader_number(r);
    }
    const enum length length = reader_length(r);
    out->type = printf_type(reader_peek(r), length);
    if (out->type == TYPE_UNKNOWN)
        return false;
    r->at += r->unit;
    if (out->type != TYPE_ABSENT)
        out->argument = reader_argument(r, position);
    return true;
}

ESI_CHECK_INLINE void types_note(uint8_t types[ARGUMENTS_MAX], int argument, enum type type)
{
    if (argument != NONE && argument < ARGUMENTS_MAX)
        types[argument] = (uint8_t)type;
}

/* Fetches the arguments before the first of an unknown type, and returns their number. */
ESI_CHECK_INLINE int arguments_fetch(const uint8_t types[ARGUMENTS_MAX], va_list *arguments,
                                     uintptr_t words[ARGUMENTS_MAX])
{
    int count = 0;
    for (; count < ARGUMENTS_MAX && types[count] != TYPE_UNKNOWN; count++) {
        words[count] = 0;
        if (types[count] == TYPE_DOUBLE) /* NOLINT(bugprone-branch-clone): the types differ */
            (void)va_arg(*arguments, double);
        else if (types[count] == TYPE_LONG_DOUBLE)
            (void)va_arg(*arguments, long double);
        else
            words[count] = va_arg(*arguments, uintptr_t);
    }
    return count;
}

/* A text with a precision needs no terminator. If it is converted, the precision counts the output: then only
 * its first character is certainly read. */
ESI_CHECK_INLINE void printf_check_text(uintptr_t text, size_t text_unit, size_t format_unit, int precision)
{
    if (!text || precision == 0) /* glibc prints "(null)" */
        return;
    const size_t max = precision < 0 ? SIZE_MAX : (size_t)precision;
    if (precision > 0 && text_unit != format_unit)
        esi_check_readable(text, 1);
    else if (text_unit == 1)
        esi_check_string(text, 1,
                         precision < 0 ? strlen((const char *)text) : strnlen((const char *)text, max), max);
    else
        esi_check_string(text, text_unit,
                         precision < 0 ? wcslen((const wchar_t *)text) : wcsnlen((const wchar_t *)text, max),
                         max);
}

static ESI_CHECK_CODE void printf_check_pointers(struct reader r, const uint8_t types[ARGUMENTS_MAX],
                                                 va_list *arguments)
{
    uintptr_t words[ARGUMENTS_MAX];
    va_list copy;
    va_copy(copy, *arguments);
    const int count = arguments_fetch(types, &copy, words);
    va_end(copy);
    for (struct conversion c; printf_next(&r, &c);) {
        if (c.type < TYPE_TEXT || c.argument >= count || c.precision_argument >= count)
            continue;
        const int precision = c.precision_argument == NONE ? c.precision : (int)words[c.precision_argument];
        if (c.type == TYPE_COUNT)
            esi_check_writable(words[c.argument], 1);
        else
            printf_check_text(words[c.argument], c.type == TYPE_WIDE ? sizeof(wchar_t) : 1, r.unit,
                              precision);
    }
}

ESI_CHECK_CODE void esi_check_printf(const void *format, size_t unit, va_list *arguments)
{
    const struct reader start = {format, unit, 0};
    struct reader r = start;
    uint8_t types[ARGUMENTS_MAX] = {TYPE_UNKNOWN};
    bool has_pointers = false;
    if (!format)
        return;
    for (struct conversion c; printf_next(&r, &c);) {
        types_note(types, c.width_argument, TYPE_WORD);
        types_note(types, c.precision_argument, TYPE_WORD);
        types_note(types, c.argument, c.type);
        has_pointers |= c.type >= TYPE_TEXT;
    }
    esi_check_shadow((uintptr_t)format, (size_t)(r.at - start.at) + unit, false);
    if (has_pointers && !atomic_load_explicit(&has_own_conversions, memory_order_relaxed))
        printf_check_pointers(start, types, arguments);
}

/* ---- scanf ---- */

/* Reads the letter of a conversion, or its set in brackets. False: it is unknown. */
ESI_CHECK_INLINE bool scanf_take_letter(struct reader *r)
{
    if (reader_take(r, '[')) {
        reader_take(r, '^');
        reader_take(r, ']'); /* the first one is a member */
        return reader_find(r, ']');
    }
    if (printf_type(reader_peek(r), LENGTH_PLAIN) < TYPE_WORD)
        return false;
    r->at += r->unit;
    return true;
}

/* Each argument is a pointer. */
static ESI_CHECK_CODE void scanf_check_target(va_list *arguments, int argument)
{
    uintptr_t target = 0;
    va_list copy;
    va_copy(copy, *arguments);
    for (int i = 0; i <= argument; i++)
        target = (uintptr_t)va_arg(copy, void *);
    va_end(copy);
    esi_check_writable(target, 1);
}

ESI_CHECK_CODE void esi_check_scanf(const void *format, size_t unit, va_list *arguments)
{
    struct reader r = {format, unit, 0};
    while (format && r.next_argument < ARGUMENTS_MAX && reader_find(&r, '%')) {
        if (reader_take(&r, '%'))
            continue;
        const int position = reader_position(&r);
        const bool is_stored = !reader_take(&r, '*');
        reader_number(&r);
        reader_take(&r, 'm');
        reader_length(&r);
        if (!scanf_take_letter(&r))
            return;
        if (is_stored)
            scanf_check_target(arguments, reader_argument(&r, position));
    }
}
