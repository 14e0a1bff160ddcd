/* proc/libc/check.h - touches the arguments of a call before libc takes a lock.
 *
 * A bad pointer then faults here, in code that holds nothing, and ends only its process. A check touches no
 * byte that the function may leave alone in a correct program. The code of all checks is in one section, so
 * that a report can begin at their caller. */
#ifndef PROC_LIBC_CHECK_H
#define PROC_LIBC_CHECK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include "base/shadow.h"

/* For each function of a check. It may read what another thread writes, and does not use the value. */
#define ESI_CHECK_CODE   __attribute__((section("esi_checks"), no_sanitize("thread", "undefined")))
#define ESI_CHECK_INLINE static inline __attribute__((always_inline, no_sanitize("thread", "undefined")))

/* The linker defines these. */
extern const char esi_checks_start[] __asm__("__start_esi_checks")
    __attribute__((weak, visibility("hidden")));
extern const char esi_checks_end[] __asm__("__stop_esi_checks") __attribute__((weak, visibility("hidden")));

/* Is `pc` in a check? Async-signal-safe. */
static inline bool esi_checks_hold(uintptr_t pc)
{
    return (pc >= (uintptr_t)esi_checks_start && pc < (uintptr_t)esi_checks_end) ||
           (pc >= esi_shadow.checks_start && pc < esi_shadow.checks_end);
}

/* In a guarded build it returns only if the program may access all these bytes. */
ESI_CHECK_INLINE void esi_check_shadow(uintptr_t address, size_t bytes, bool is_write)
{
    if (esi_shadow_is_on())
        esi_shadow.check(address, bytes, is_write);
}

/* Keeps the compiler from leaving out the computation of `value`. */
ESI_CHECK_INLINE void esi_check_use(size_t value)
{
    __asm__ volatile("" ::"r"(value));
}

/* Reads a byte of each page. */
ESI_CHECK_INLINE void esi_check_readable(uintptr_t address, size_t bytes)
{
    enum { PAGE_BYTES_MIN = 4096 };
    esi_check_shadow(address, bytes, false);
    for (size_t at = 0; at < bytes; at += PAGE_BYTES_MIN - (address + at) % PAGE_BYTES_MIN)
        esi_check_use(*(const volatile unsigned char *)(address + at));
}

/* For a string whose `length` was just measured, up to `length_max`. */
ESI_CHECK_INLINE void esi_check_string(uintptr_t address, size_t unit, size_t length, size_t length_max)
{
    esi_check_use(length);
    esi_check_shadow(address, (length < length_max ? length + 1 : length) * unit, false);
}

/* Writes the first byte again. The rest of a buffer may be shorter than its stated size, if the data is. Only a
 * guarded build takes the size at its word. */
ESI_CHECK_INLINE void esi_check_writable(uintptr_t address, size_t bytes)
{
    esi_check_shadow(address, bytes, true);
    volatile unsigned char *byte = (volatile unsigned char *)address;
    const unsigned char value = *byte;
    *byte = value;
}

#endif
