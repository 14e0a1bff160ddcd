/* proc/libc/format_checks.h - touches the format of a call of printf() or scanf(), and what its pointer
 * arguments point to (check.h).
 *
 * The check ends at the first conversion that ISO C does not have, because the arguments that it takes are not
 * known. A format of NULL passes: glibc returns an error for it. */
#ifndef PROC_LIBC_FORMAT_CHECKS_H
#define PROC_LIBC_FORMAT_CHECKS_H

#include <stdarg.h>
#include <stddef.h>

/* `unit` is the size of a character of `format`: 1, or that of wchar_t. `arguments` stays unused. */
void esi_check_printf(const void *format, size_t unit, va_list *arguments);
void esi_check_scanf(const void *format, size_t unit, va_list *arguments);

/* The program gives a conversion a meaning of its own: from now on esi_check_printf() reads no argument. */
void esi_check_printf_stop(void);

#endif
