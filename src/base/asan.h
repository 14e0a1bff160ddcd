/* base/asan.h - tells whether the program has AddressSanitizer's runtime, whatever this library was built with. */
#ifndef BASE_ASAN_H
#define BASE_ASAN_H

#include <stdbool.h>
#include <stddef.h>

/* Declares a function or a variable of that runtime. Its address is NULL in other programs. */
#define ESI_OF_ASAN(symbol) __asm__(#symbol) __attribute__((weak, visibility("default")))

/* libengset-guarded has many names of that runtime, but not this one. */
extern void esi_asan_get_shadow_mapping(size_t *scale, size_t *offset) ESI_OF_ASAN(__asan_get_shadow_mapping);

static inline bool esi_asan_is_linked(void)
{
    return __builtin_expect(esi_asan_get_shadow_mapping != NULL, 0);
}

#endif
