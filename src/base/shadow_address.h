/* base/shadow_address.h - where the shadow of a guarded build lies (base/shadow.h). The compilers fix that. */
#ifndef BASE_SHADOW_ADDRESS_H
#define BASE_SHADOW_ADDRESS_H

#include <stdint.h>

#if defined(__aarch64__)
#define ESI_SHADOW_OFFSET ((uintptr_t)1 << 36)
#else
#define ESI_SHADOW_OFFSET ((uintptr_t)0x7fff8000) /* x86-64; other processors have no guarded build */
#endif

/* The aligned bytes of memory that one byte of the shadow describes. */
enum { ESI_GRANULE = 8 };

/* Only a guarded build has memory at the result. The attributes are those of a check: proc/libc/check.h. */
static inline __attribute__((always_inline, no_sanitize("thread", "undefined"))) uint8_t *
esi_shadow_of(uintptr_t address)
{
    return (uint8_t *)(address / ESI_GRANULE + ESI_SHADOW_OFFSET);
}

#endif
