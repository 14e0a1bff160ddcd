/* guarded/print_calls.c - replaces the functions that format text into a buffer.
 *
 * If the stated size is not all allowed, or there is none, the text is measured first. So only an overflow that would
 * happen is an error. */
#include <errno.h>
#include <stdio.h>
#include <wchar.h>
#include "guarded/access.h"
#include "guarded/calls.h"

enum { CHECKED_WHOLE_BYTES = 16 << 10 }; /* the shadow of a larger buffer takes longer than the measuring */

static ESI_CHECK_CODE void print_check(char *buffer, size_t size, const char *format, va_list *arguments)
{
    esi_runtime.check_printf(format, 1, arguments);
    if (size <= CHECKED_WHOLE_BYTES && esi_access_room((uintptr_t)buffer, size) == size)
        return;
    const int saved_errno = errno; /* for %m */
    va_list copy;
    va_copy(copy, *arguments);
    const int length = vsnprintf(NULL, 0, format, copy);
    va_end(copy);
    errno = saved_errno;
    if (length >= 0)
        esi_access_check((uintptr_t)buffer, (size_t)length < size ? (size_t)length + 1 : size, true);
}

/* A wide text cannot be measured, so the stated size counts. */
static ESI_CHECK_CODE void print_check_wide(wchar_t *buffer, size_t size, const wchar_t *format,
                                            va_list *arguments)
{
    esi_runtime.check_printf(format, sizeof *format, arguments);
    esi_access_check((uintptr_t)buffer, esi_access_bytes(size, sizeof *buffer), true);
}

#define LIST(...) __VA_ARGS__

/* A va_list is passed by its address: on x86-64 it is an array, and on aarch64 a large struct. */
#define REPLACEMENTS(name, list_name, parameters, arguments, checks)                              \
    static esi_function *original_##list_name;                                                    \
    static ESI_CHECK_CODE int checked_##list_name(LIST parameters, va_list *list)                 \
    {                                                                                             \
        checks;                                                                                   \
        return ((int (*)(LIST parameters, va_list *))original_##list_name)(LIST arguments, list); \
    }                                                                                             \
    static ESI_CHECK_CODE int checked_##name(LIST parameters, ...)                                \
    {                                                                                             \
        va_list list;                                                                             \
        va_start(list, format);                                                                   \
        const int result = checked_##list_name(LIST arguments, &list);                            \
        va_end(list);                                                                             \
        return result;                                                                            \
    }

/* clang-format off */
#define FUNCTIONS(X) \
    X(sprintf, vsprintf, (char *to, const char *format), (to, format), print_check(to, SIZE_MAX, format, list)) \
    X(__sprintf_chk, __vsprintf_chk, (char *to, int flag, size_t known, const char *format), \
      (to, flag, known, format), print_check(to, SIZE_MAX, format, list)) \
    X(snprintf, vsnprintf, (char *to, size_t size, const char *format), (to, size, format), \
      print_check(to, size, format, list)) \
    X(__snprintf_chk, __vsnprintf_chk, (char *to, size_t size, int flag, size_t known, const char *format), \
      (to, size, flag, known, format), print_check(to, size, format, list)) \
    X(swprintf, vswprintf, (wchar_t *to, size_t size, const wchar_t *format), (to, size, format), \
      print_check_wide(to, size, format, list)) \
    X(__swprintf_chk, __vswprintf_chk, (wchar_t *to, size_t size, int flag, size_t known, const wchar_t *format), \
      (to, size, flag, known, format), print_check_wide(to, size, format, list))
/* clang-format on */

FUNCTIONS(REPLACEMENTS)

#define ROWS(name, list_name, ...)                                              \
    {#name, (esi_function *)checked_##name, &original_##list_name, #list_name}, \
        {#list_name, (esi_function *)checked_##list_name, &original_##list_name, NULL},
static const struct esi_import print_rows[] = {FUNCTIONS(ROWS){.name = NULL}};

const struct esi_layer esi_guarded_print_layer = {
    .purpose = "checks memory and descriptors",
    .scope = ESI_SCOPE_GUARDED,
    .rows = print_rows,
    .only_checks = true,
};
