/* guarded/scan_calls.c - replaces scanf(), fscanf() and sscanf().
 *
 * How much %s or %[ stores depends on the input. So the conversion gets the room of its target as its width. A text
 * that fills the room has its terminator in the red zone, where that harms nothing, and is found afterwards. */
#include <stdio.h>
#include <stdlib.h>
#include <wchar.h>
#include "base/assert.h"
#include "guarded/access.h"
#include "guarded/calls.h"

enum { FORMAT_BYTES = 512, NUMBER_BYTES = 24, LIMITS_MAX = 16, ARGUMENTS_MAX = 64, ROOM_BYTES_MAX = 1 << 20 };

struct conversion {
    const char *width_start, *width_end, *end;
    size_t position, width; /* 0: there is none */
    size_t item_bytes;
    bool is_stored, is_allocated;
    char letter;
};

struct scan {
    const char *rest;          /* of the caller's format: it is not copied yet */
    char format[FORMAT_BYTES]; /* with the new widths, if there are limits */
    size_t length;
    struct limit {
        uintptr_t target;
        size_t count, item_bytes;
        int number; /* of the conversion, as the result counts them */
    } limits[LIMITS_MAX];
    int limit_count;
};

/* ---- reading the format ---- */

ESI_CHECK_INLINE size_t conversion_item_bytes(char letter, const char *modifier, size_t modifier_length)
{
    const bool is_plain = modifier_length == 0;
    if (strchr("sc[", letter))
        return is_plain ? 1 : sizeof(wchar_t);
    if (strchr("aAeEfFgG", letter)) {
        if (is_plain)
            return sizeof(float);
        return modifier[0] == 'l' && modifier_length == 1 ? sizeof(double) : sizeof(long double);
    }
    if (letter == 'p' || (!is_plain && modifier[0] != 'h'))
        return sizeof(long);
    return sizeof(int) >> modifier_length;
}

/* Reads what follows a %. False: ISO C and POSIX do not have this conversion. */
static ESI_CHECK_CODE bool conversion_read(const char *at, struct conversion *out)
{
    const char *digits = "0123456789";
    *out = (struct conversion){0};
    if (at[strspn(at, digits)] == '$') {
        out->position = strtoul(at, NULL, 10);
        at += strspn(at, digits) + 1;
    }
    out->is_stored = *at != '*' && *at != '%';
    if (*at == '*')
        at++;
    out->width_start = at;
    at += strspn(at, digits);
    out->width_end = at;
    out->width = at > out->width_start ? strtoul(out->width_start, NULL, 10) : 0;
    out->is_allocated = *at == 'm';
    if (out->is_allocated)
        at++;
    const size_t modifier_length = strspn(at, "hljztLq");
    out->letter = at[modifier_length];
    if (modifier_length > 2 || !out->letter || !strchr("diouxXaAeEfFgGsc[pn%", out->letter))
        return false;
    out->item_bytes = conversion_item_bytes(out->letter, at, modifier_length);
    at += modifier_length + 1;
    if (out->letter == '[') {
        if (*at == '^')
            at++;
        at = *at ? strchr(at + 1, ']') : NULL; /* a ] at the start is a member */
        if (!at)
            return false;
        at++;
    }
    out->end = at;
    return true;
}

/* ---- the checks ---- */

/* Each argument is a pointer. */
static ESI_CHECK_CODE uintptr_t scan_target(va_list *arguments, size_t position)
{
    void *target = NULL;
    va_list copy;
    va_copy(copy, *arguments);
    for (; position > 0; position--)
        target = va_arg(copy, void *);
    va_end(copy);
    return (uintptr_t)target;
}

/* Without space for the new width, the conversion stays unchecked. */
static ESI_CHECK_CODE void scan_limit(struct scan *scan, const struct conversion *c, struct limit limit)
{
    if (scan->limit_count == LIMITS_MAX || scan->length + strlen(scan->rest) + NUMBER_BYTES > FORMAT_BYTES)
        return;
    scan->length += (size_t)snprintf(scan->format + scan->length, FORMAT_BYTES - scan->length, "%.*s%zu",
                                     (int)(c->width_start - scan->rest), scan->rest, limit.count);
    scan->rest = c->width_end;
    esi_assert(scan->length + strlen(scan->rest) < FORMAT_BYTES); /* scan_prepare() appends the rest */
    scan->limits[scan->limit_count++] = limit;
}

static ESI_CHECK_CODE void scan_check_target(struct scan *scan, const struct conversion *c, uintptr_t target,
                                             int number)
{
    const size_t count = c->letter == 'c' && c->width ? c->width : 1;
    esi_access_check(target, c->is_allocated ? sizeof(void *) : esi_access_bytes(count, c->item_bytes), true);
    volatile char *first = (volatile char *)target; /* a wild pointer faults here, with no stream locked */
    const char value = *first;
    *first = value;
    if (c->is_allocated || (c->letter != 's' && c->letter != '['))
        return;
    const size_t wanted =
        c->width && c->width < ROOM_BYTES_MAX ? (c->width + 1) * c->item_bytes : ROOM_BYTES_MAX;
    const size_t room = esi_access_room(target, wanted);
    if (room < wanted)
        scan_limit(scan, c, (struct limit){target, room / c->item_bytes, c->item_bytes, number});
}

/* Returns the format to use. */
static ESI_CHECK_CODE const char *scan_prepare(struct scan *scan, const char *format, va_list *arguments)
{
    struct conversion c = {.end = format};
    size_t next_position = 1;
    int number = 0;
    scan->rest = format;
    scan->length = 0;
    scan->limit_count = 0;
    if (!format) /* glibc returns an error */
        return format;
    esi_access_check((uintptr_t)format, strlen(format) + 1, false);
    for (const char *percent; (percent = strchr(c.end, '%')) && conversion_read(percent + 1, &c);) {
        const size_t position = c.position ? c.position : next_position;
        if (!c.is_stored || position > ARGUMENTS_MAX)
            continue;
        next_position++;
        if (c.letter != 'n') /* the result of scanf() does not count %n */
            number++;
        scan_check_target(scan, &c, scan_target(arguments, position), number);
    }
    if (scan->limit_count == 0)
        return format;
    memcpy(scan->format + scan->length, scan->rest, strlen(scan->rest) + 1);
    return scan->format;
}

static ESI_CHECK_CODE int scan_finish(const struct scan *scan, int result)
{
    for (const struct limit *limit = scan->limits; limit < scan->limits + scan->limit_count; limit++) {
        if (limit->number > result)
            break;
        const size_t length = limit->item_bytes == 1 ? strnlen((char *)limit->target, limit->count)
                                                     : wcsnlen((wchar_t *)limit->target, limit->count);
        esi_access_check(limit->target, (length + 1) * limit->item_bytes, true);
    }
    return result;
}

/* ---- the replacements ---- */

ESI_CHECK_INLINE void scan_check_text(const void *text)
{
    esi_access_check((uintptr_t)text, strlen(text) + 1, false);
}

/* A va_list is passed by its address: see print_calls.c. */
#define REPLACEMENTS(name, list_name, check_source)                                                         \
    static esi_function *original_##list_name;                                                              \
    static ESI_CHECK_CODE int checked_##list_name(const void *source, const char *format, va_list *list)    \
    {                                                                                                       \
        struct scan scan;                                                                                   \
        check_source(source);                                                                               \
        format = scan_prepare(&scan, format, list);                                                         \
        return scan_finish(&scan,                                                                           \
                           ((__typeof__(&checked_##list_name))original_##list_name)(source, format, list)); \
    }                                                                                                       \
    static ESI_CHECK_CODE int checked_##name(const void *source, const char *format, ...)                   \
    {                                                                                                       \
        va_list list;                                                                                       \
        va_start(list, format);                                                                             \
        const int result = checked_##list_name(source, format, &list);                                      \
        va_end(list);                                                                                       \
        return result;                                                                                      \
    }

/* glibc has the functions for each standard of C, under a prefix. */
#define STANDARD_REPLACEMENTS(prefix)                                          \
    REPLACEMENTS(prefix##sscanf, prefix##vsscanf, scan_check_text)             \
    REPLACEMENTS(prefix##fscanf, prefix##vfscanf, esi_runtime.check_stream)    \
    static ESI_CHECK_CODE int checked_##prefix##scanf(const char *format, ...) \
    {                                                                          \
        va_list list;                                                          \
        va_start(list, format);                                                \
        const int result = checked_##prefix##vfscanf(stdin, format, &list);    \
        va_end(list);                                                          \
        return result;                                                         \
    }
STANDARD_REPLACEMENTS()
STANDARD_REPLACEMENTS(__isoc99_)
STANDARD_REPLACEMENTS(__isoc23_)

#define VARIADIC_ROW(name, list_name)                                            \
    {                                                                            \
#name, (esi_function *)checked_##name, &original_##list_name, #list_name \
    }
#define LIST_ROW(name)                                                \
    {                                                                 \
#name, (esi_function *)checked_##name, &original_##name, NULL \
    }
#define STANDARD_ROWS(prefix)                                                                     \
    VARIADIC_ROW(prefix##sscanf, prefix##vsscanf), VARIADIC_ROW(prefix##fscanf, prefix##vfscanf), \
        VARIADIC_ROW(prefix##scanf, prefix##vfscanf), LIST_ROW(prefix##vsscanf), LIST_ROW(prefix##vfscanf)
static const struct esi_import scan_rows[] = {
    STANDARD_ROWS(), STANDARD_ROWS(__isoc99_), STANDARD_ROWS(__isoc23_), {.name = NULL}};

const struct esi_layer esi_guarded_scan_layer = {
    .purpose = "checks memory and descriptors",
    .scope = ESI_SCOPE_GUARDED,
    .rows = scan_rows,
    .only_checks = true,
    .hides = "scanf fscanf vfscanf __isoc99_scanf __isoc99_fscanf __isoc99_vfscanf __isoc23_scanf "
             "__isoc23_fscanf __isoc23_vfscanf",
};
