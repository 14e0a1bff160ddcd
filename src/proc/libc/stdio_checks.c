/* proc/libc/stdio_checks.c - lists the functions with the checks of their arguments, and generates their
 * replacements.
 *
 * These functions take only integers and pointers, in at most five registers, and return one or nothing. So one
 * type of function passes the arguments of all on. The names with underscores are those that glibc's headers
 * and the compiler call for the standard ones. */
#include "proc/libc/stdio_checks.h"

#include <stdio.h>
#include <string.h>
#include <syslog.h>
#include <wchar.h>
#include "proc/fault/facts.h"
#include "proc/fault/fault.h"
#include "proc/libc/check.h"
#include "proc/libc/closes.h"
#include "proc/libc/format_checks.h"

/* clang-format off */
/* The arguments are a, b, c, d and e. */
#define PLAIN_FUNCTIONS(X) \
    X(fclose, stream(a)) \
    X(pclose, stream(a); closes(a)) \
    X(fflush, if (a) stream(a)) \
    X(fflush_unlocked, if (a) stream(a)) \
    X(fopen, text(b)) \
    X(fopen64, text(b)) \
    X(fdopen, text(b)) \
    X(popen, text(b)) \
    X(fmemopen, text(c)) \
    X(freopen, text(b); stream(c); note_reopening()) \
    X(freopen64, text(b); stream(c); note_reopening()) \
    X(setvbuf, stream(a)) \
    X(setbuf, stream(a)) \
    X(setbuffer, stream(a)) \
    X(setlinebuf, stream(a)) \
    X(fileno, stream(a)) \
    X(fileno_unlocked, stream(a)) \
    X(fwide, stream(a)) \
    X(feof, stream(a)) \
    X(ferror, stream(a)) \
    X(clearerr, stream(a)) \
    X(feof_unlocked, stream(a)) \
    X(ferror_unlocked, stream(a)) \
    X(clearerr_unlocked, stream(a)) \
    X(flockfile, stream(a)) \
    X(ftrylockfile, stream(a)) \
    X(funlockfile, stream(a)) \
    X(fseek, stream(a)) \
    X(fseeko, stream(a)) \
    X(fseeko64, stream(a)) \
    X(rewind, stream(a)) \
    X(ftell, stream(a)) \
    X(ftello, stream(a)) \
    X(ftello64, stream(a)) \
    X(fgetpos, stream(a); esi_check_writable(b, sizeof(fpos_t))) \
    X(fgetpos64, stream(a); esi_check_writable(b, sizeof(fpos_t))) \
    X(fsetpos, stream(a); esi_check_readable(b, 1)) \
    X(fsetpos64, stream(a); esi_check_readable(b, 1)) \
    /* reading */ \
    X(getc, stream(a)) \
    X(fgetc, stream(a)) \
    X(getc_unlocked, stream(a)) \
    X(fgetc_unlocked, stream(a)) \
    X(getw, stream(a)) \
    X(fgetwc_unlocked, stream(a)) \
    X(getwc, stream(a)) \
    X(fgetwc, stream(a)) \
    X(ungetc, stream(b)) \
    X(ungetwc, stream(b)) \
    X(fgets, buffer(a, positive(b)); stream(c); if ((int)b > 0) b = within_stack(a, 1, (unsigned)b)) \
    X(__fgets_chk, buffer(a, positive(c)); stream(d)) \
    X(fgets_unlocked, buffer(a, positive(b)); stream(c)) \
    X(__fgets_unlocked_chk, buffer(a, positive(c)); stream(d)) \
    X(fgetws, buffer(a, positive(b) * sizeof(wchar_t)); stream(c)) \
    X(__fgetws_chk, buffer(a, positive(c) * sizeof(wchar_t)); stream(d)) \
    X(fread, buffer(a, b * c); stream(d); c = within_stack(a, b, c)) \
    X(__fread_chk, buffer(a, b ? c * d : 0); stream(e)) \
    X(fread_unlocked, buffer(a, b * c); stream(d)) \
    X(__fread_unlocked_chk, buffer(a, b ? c * d : 0); stream(e)) \
    X(getline, line(a, b); stream(c)) \
    X(getdelim, line(a, b); stream(d)) \
    X(__getdelim, line(a, b); stream(d)) \
    /* writing */ \
    X(putc, stream(b)) \
    X(fputc, stream(b)) \
    X(putc_unlocked, stream(b)) \
    X(fputc_unlocked, stream(b)) \
    X(putwc, stream(b)) \
    X(fputwc, stream(b)) \
    X(fputwc_unlocked, stream(b)) \
    X(putw, stream(b)) \
    X(puts, text(a)) \
    X(perror, if (a) text(a)) \
    X(fputs, text(a); stream(b)) \
    X(fputs_unlocked, text(a); stream(b)) \
    X(fputws, esi_check_string(a, sizeof(wchar_t), wcslen((const wchar_t *)a), SIZE_MAX); stream(b)) \
    X(fwrite, items(a, b * c, d)) \
    X(fwrite_unlocked, items(a, b * c, d)) \
    X(register_printf_function, esi_check_printf_stop()) \
    X(register_printf_specifier, esi_check_printf_stop()) \
    X(register_printf_modifier, esi_check_printf_stop())

/* The variadic function, the one with a va_list, the number of arguments up to the format, and the checks.
 * `list` points to the va_list. */
#define FORMAT_FUNCTIONS(X) \
    X(printf, vprintf, 1, prints(a)) \
    X(__printf_chk, __vprintf_chk, 2, prints(b)) \
    X(fprintf, vfprintf, 2, stream(a); prints(b)) \
    X(__fprintf_chk, __vfprintf_chk, 3, stream(a); prints(c)) \
    X(dprintf, vdprintf, 2, prints(b)) \
    X(__dprintf_chk, __vdprintf_chk, 3, prints(c)) \
    X(asprintf, vasprintf, 2, esi_check_writable(a, sizeof a); prints(b)) \
    X(__asprintf_chk, __vasprintf_chk, 3, esi_check_writable(a, sizeof a); prints(c)) \
    X(wprintf, vwprintf, 1, prints_wide(a)) \
    X(__wprintf_chk, __vwprintf_chk, 2, prints_wide(b)) \
    X(fwprintf, vfwprintf, 2, stream(a); prints_wide(b)) \
    X(__fwprintf_chk, __vfwprintf_chk, 3, stream(a); prints_wide(c)) \
    X(warn, vwarn, 1, prints(a)) \
    X(warnx, vwarnx, 1, prints(a)) \
    X(err, verr, 2, prints(b)) \
    X(errx, verrx, 2, prints(b)) \
    X(scanf, vscanf, 1, scans(a)) \
    X(fscanf, vfscanf, 2, stream(a); scans(b)) \
    X(__isoc99_scanf, __isoc99_vscanf, 1, scans(a)) \
    X(__isoc99_fscanf, __isoc99_vfscanf, 2, stream(a); scans(b)) \
    X(__isoc23_scanf, __isoc23_vscanf, 1, scans(a)) \
    X(__isoc23_fscanf, __isoc23_vfscanf, 2, stream(a); scans(b)) \
    X(wscanf, vwscanf, 1, scans_wide(a)) \
    X(fwscanf, vfwscanf, 2, stream(a); scans_wide(b)) \
    X(__isoc99_wscanf, __isoc99_vwscanf, 1, scans_wide(a)) \
    X(__isoc99_fwscanf, __isoc99_vfwscanf, 2, stream(a); scans_wide(b)) \
    X(__isoc23_wscanf, __isoc23_vwscanf, 1, scans_wide(a)) \
    X(__isoc23_fwscanf, __isoc23_vfwscanf, 2, stream(a); scans_wide(b)) \
    X(syslog, vsyslog, 2, if (is_logged(a)) prints(b)) \
    X(__syslog_chk, __vsyslog_chk, 3, if (is_logged(a)) prints(c))
/* clang-format on */

typedef uintptr_t word;

/* ---- the checks ---- */

static _Atomic(bool) has_reopened; /* relaxed: the thread that uses such a stream has got it in some order */

/* A freopen() that fails leaves a stream that looks closed, and programs close it once more. */
ESI_CHECK_INLINE void note_reopening(void)
{
    atomic_store_explicit(&has_reopened, true, memory_order_relaxed);
}

ESI_CHECK_INLINE void closes(word file)
{
    esi_closes_note(((const FILE *)file)->_fileno);
}

/* The standard streams stay valid when they are closed. */
static ESI_CHECK_CODE __attribute__((noinline)) void stream_check_closed(const FILE *file)
{
    const bool is_standard = file == stdin || file == stdout || file == stderr;
    if (!is_standard && !atomic_load_explicit(&has_reopened, memory_order_relaxed))
        esi_fault_refuse(ESI_FAULT_NO_STREAM);
}

/* The flags of each stream of glibc begin with a magic number. fclose() leaves others that allow neither reading
 * nor writing, unless free() overwrites them. */
ESI_CHECK_INLINE void stream(word address)
{
    const unsigned magic = 0xfbad0000, magic_mask = 0xffff0000, closed = 0xfbad240c;
    esi_check_shadow(address, sizeof(int), false);
    const unsigned flags = (unsigned)((const volatile FILE *)address)->_flags;
    if (__builtin_expect((flags & magic_mask) != magic, 0))
        esi_fault_refuse(ESI_FAULT_NO_STREAM);
    else if (__builtin_expect(flags == closed, 0))
        stream_check_closed((const FILE *)address);
}

ESI_CHECK_CODE void esi_check_stream(const void *file)
{
    stream((word)file);
}

/* Returns `count`, or as many items as fit between a local array and the top of the process's stack. The overrun
 * then ends in the stack, where the protector finds it, and not in the guard with the stream locked. */
ESI_CHECK_INLINE word within_stack(word address, size_t item_bytes, word count)
{
    const struct esi_process *self = esi_fault_process_of(esi_worker_here());
    const struct esi_stack *stack = self ? self->fiber.stack : NULL;
    if (!stack || !esi_stack_holds(stack, address) || item_bytes == 0)
        return count;
    const size_t fit = ((word)stack->high - address) / item_bytes;
    return count < fit ? count : fit;
}

ESI_CHECK_INLINE void text(word address)
{
    esi_check_string(address, 1, strlen((const char *)address), SIZE_MAX);
}

/* An argument of the type int. */
ESI_CHECK_INLINE size_t positive(word argument)
{
    return (int)argument > 0 ? (unsigned)argument : 0;
}

ESI_CHECK_INLINE void buffer(word address, size_t bytes)
{
    if (bytes > 0)
        esi_check_writable(address, bytes);
}

/* With nothing to write, glibc does not use the stream. */
ESI_CHECK_INLINE void items(word address, size_t bytes, word file)
{
    esi_check_readable(address, bytes);
    if (bytes > 0)
        stream(file);
}

/* The buffer of getline() and its size. glibc returns an error for NULL. */
ESI_CHECK_INLINE void line(word pointer, word size)
{
    if (!pointer || !size)
        return;
    esi_check_writable(pointer, sizeof(char *));
    esi_check_writable(size, sizeof(size_t));
    buffer(*(const word *)pointer, *(const word *)pointer ? *(const size_t *)size : 0);
}

/* syslog() reads no argument of a message that the mask leaves out. A mask of 0 changes nothing. */
ESI_CHECK_INLINE bool is_logged(word priority)
{
    return setlogmask(0) & LOG_MASK(LOG_PRI((int)priority));
}

#define prints(format)      esi_check_printf((const void *)(format), 1, list)
#define prints_wide(format) esi_check_printf((const void *)(format), sizeof(wchar_t), list)
#define scans(format)       esi_check_scanf((const void *)(format), 1, list)
#define scans_wide(format)  esi_check_scanf((const void *)(format), sizeof(wchar_t), list)

/* ---- the replacements ---- */

#define PLAIN_REPLACEMENT(name, checks)                                                 \
    static esi_function *original_##name;                                               \
    static ESI_CHECK_CODE word checked_##name(word a, word b, word c, word d, word e)   \
    {                                                                                   \
        checks;                                                                         \
        return ((word(*)(word, word, word, word, word))original_##name)(a, b, c, d, e); \
    }
PLAIN_FUNCTIONS(PLAIN_REPLACEMENT)

#define PARAMETERS_1 word a
#define PARAMETERS_2 word a, word b
#define PARAMETERS_3 word a, word b, word c
#define ARGUMENTS_1  a
#define ARGUMENTS_2  a, b
#define ARGUMENTS_3  a, b, c
#define FORMAT_1     a
#define FORMAT_2     b
#define FORMAT_3     c

/* A va_list is passed by its address: on x86-64 it is an array, and on aarch64 a large struct. */
#define FORMAT_REPLACEMENTS(name, list_name, count, checks)                                             \
    static esi_function *original_##list_name;                                                          \
    static ESI_CHECK_CODE int checked_##list_name(PARAMETERS_##count, va_list *list)                    \
    {                                                                                                   \
        checks;                                                                                         \
        return ((int (*)(PARAMETERS_##count, va_list *))original_##list_name)(ARGUMENTS_##count, list); \
    }                                                                                                   \
    static ESI_CHECK_CODE int checked_##name(PARAMETERS_##count, ...)                                   \
    {                                                                                                   \
        va_list list;                                                                                   \
        va_start(list, FORMAT_##count);                                                                 \
        const int result = checked_##list_name(ARGUMENTS_##count, &list);                               \
        va_end(list);                                                                                   \
        return result;                                                                                  \
    }
FORMAT_FUNCTIONS(FORMAT_REPLACEMENTS)

#define PLAIN_ROW(name, checks) {#name, (esi_function *)checked_##name, &original_##name, NULL},
#define FORMAT_ROWS(name, list_name, count, checks)                             \
    {#name, (esi_function *)checked_##name, &original_##list_name, #list_name}, \
        {#list_name, (esi_function *)checked_##list_name, &original_##list_name, NULL},

static const struct esi_import stdio_rows[] = {PLAIN_FUNCTIONS(PLAIN_ROW)
                                                   FORMAT_FUNCTIONS(FORMAT_ROWS){.name = NULL}};

const struct esi_layer esi_stdio_layer = {
    .purpose = "probes the arguments before a stream is locked",
    .scope = ESI_SCOPE_MARKED,
    .rows = stdio_rows,
    .only_checks = true,
    .compared = "fread fwrite", /* libcurl rewinds a stream only if its callback is fread() */
};
