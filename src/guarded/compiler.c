/* guarded/compiler.c - the functions that gcc and clang call from code with -fsanitize=address (version 8 of that
 * interface) and with -fsanitize=bounds. */
#include <inttypes.h>
#include <stdio.h>
#include "guarded/access.h"
#include "guarded/stacks.h"
#include "guarded/start.h"

/* The names are the compilers'. NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* Declares a function, and begins its definition. */
#define DEFINE(...)           \
    ESI_EXPORTED __VA_ARGS__; \
    __VA_ARGS__

/* ---- modules ---- */

/* Each object's constructor calls this, and then the next function. */
DEFINE(void __asan_init(void))
{
    esi_guarded_add_module(__builtin_return_address(0));
}

DEFINE(void __asan_version_mismatch_check_v8(void))
{
}

DEFINE(void __asan_register_globals(const struct esi_global *globals, size_t count))
{
    esi_globals_add(globals, count);
}

DEFINE(void __asan_unregister_globals(const struct esi_global *globals, size_t count))
{
    esi_globals_remove(globals, count);
}

/* Each object of a module passes the variables of all. */
DEFINE(void __asan_register_elf_globals(uintptr_t *is_added, const struct esi_global *start,
                                        const struct esi_global *end))
{
    if (!*is_added)
        esi_globals_add(start, (size_t)(end - start));
    *is_added = true;
}

DEFINE(void __asan_unregister_elf_globals(uintptr_t *is_added, const struct esi_global *start,
                                          const struct esi_global *end))
{
    if (*is_added)
        esi_globals_remove(start, (size_t)(end - start));
    *is_added = false;
}

/* ---- accesses ---- */

/* The inline check has failed, or a large function leaves the check to us. `tail` is for -fsanitize-recover. */
#define ACCESS(kind, is_write, size, tail)                                          \
    DEFINE(ESI_CHECK_CODE void __asan_report_##kind##size##tail(uintptr_t address)) \
    {                                                                               \
        esi_access_fail(address, size, is_write);                                   \
    }                                                                               \
    DEFINE(ESI_CHECK_CODE void __asan_##kind##size##tail(uintptr_t address))        \
    {                                                                               \
        esi_access_check(address, size, is_write);                                  \
    }
#define ACCESSES(kind, is_write, tail)                                                          \
    ACCESS(kind, is_write, 1, tail)                                                             \
    ACCESS(kind, is_write, 2, tail)                                                             \
    ACCESS(kind, is_write, 4, tail)                                                             \
    ACCESS(kind, is_write, 8, tail)                                                             \
    ACCESS(kind, is_write, 16, tail)                                                            \
    DEFINE(ESI_CHECK_CODE void __asan_report_##kind##_n##tail(uintptr_t address, size_t bytes)) \
    {                                                                                           \
        esi_access_fail(address, bytes, is_write);                                              \
    }                                                                                           \
    DEFINE(ESI_CHECK_CODE void __asan_##kind##N##tail(uintptr_t address, size_t bytes))         \
    {                                                                                           \
        esi_access_check(address, bytes, is_write);                                             \
    }
ACCESSES(load, false, )
ACCESSES(store, true, )
ACCESSES(load, false, _noabort)
ACCESSES(store, true, _noabort)

DEFINE(ESI_CHECK_CODE void *__asan_memmove(void *to, const void *from, size_t bytes))
{
    esi_access_check((uintptr_t)from, bytes, false);
    esi_access_check((uintptr_t)to, bytes, true);
    return memmove(to, from, bytes);
}

ESI_EXPORTED __typeof__(__asan_memmove) __asan_memcpy __attribute__((alias("__asan_memmove")));

DEFINE(ESI_CHECK_CODE void *__asan_memset(void *to, int value, size_t bytes))
{
    esi_access_check((uintptr_t)to, bytes, true);
    return memset(to, value, bytes);
}

struct type {
    uint16_t kind;
    uint16_t info; /* of an integer: twice the logarithm of its bits, plus 1 if it is signed */
    char name[];
};

struct subscript {
    const char *file;
    uint32_t line, column;
    const struct type *array, *index;
};

/* Only gcc calls it; clang traps. An index with more than 64 bits is passed by its address. */
DEFINE(ESI_CHECK_CODE void __ubsan_handle_out_of_bounds(const struct subscript *subscript, uintptr_t index))
{
    struct esi_violation violation = {.error = "index out of bounds"};
    const unsigned bits = 1u << (subscript->index->info >> 1), unused = bits < 64 ? 64 - bits : 0;
    const uint64_t value = bits > 64 ? *(const uint64_t *)index : index;
    if (subscript->index->info & 1) /* a text that is too long is cut */
        (void)snprintf(violation.access, sizeof violation.access, "index %" PRId64,
                       (int64_t)(value << unused) >> unused);
    else /* as above */
        (void)snprintf(violation.access, sizeof violation.access, "index %" PRIu64, value);
    (void)snprintf(violation.object, sizeof violation.object, "an array of the type %s",
                   subscript->array->name); /* as above */
    esi_runtime.fail(&violation);
}

ESI_EXPORTED __typeof__(__ubsan_handle_out_of_bounds) __ubsan_handle_out_of_bounds_abort
    __attribute__((alias("__ubsan_handle_out_of_bounds")));

/* ---- frames ---- */

DEFINE(void __asan_handle_no_return(void))
{
    esi_stacks_before_jump();
}

/* The compiler has left 32 bytes before the array, and behind its size rounded up to 32. */
DEFINE(ESI_CHECK_CODE void __asan_alloca_poison(uintptr_t start, size_t size))
{
    const uintptr_t red_zone = 32, high = ((start + size + red_zone - 1) & ~(red_zone - 1)) + red_zone;
    esi_shadow_set(start - red_zone, start, ESI_POISON_ALLOCA_LEFT);
    esi_shadow_set_behind(start + size, high, ESI_POISON_ALLOCA_RIGHT);
}

DEFINE(ESI_CHECK_CODE void __asan_allocas_unpoison(uintptr_t low, uintptr_t high))
{
    if (low && low < high)
        esi_shadow_set(low, high, 0);
}

#define SET_SHADOW(value)                                                             \
    DEFINE(ESI_CHECK_CODE void __asan_set_shadow_##value(void *shadow, size_t bytes)) \
    {                                                                                 \
        memset(shadow, 0x##value, bytes);                                             \
    }

/* Frames stay on their stack: a process may end or hibernate at any time. */
ESI_EXPORTED extern int __asan_option_detect_stack_use_after_return;
int __asan_option_detect_stack_use_after_return;

/* These do nothing, and return 0. Most are called by programs that see __SANITIZE_ADDRESS__. Their poison is not
 * taken: it would outlast an munmap(). */
#define NOTHING(name)            \
    DEFINE(uintptr_t name(void)) \
    {                            \
        return 0;                \
    }
#define NO_FRAME(class) NOTHING(__asan_stack_malloc_##class) NOTHING(__asan_stack_free_##class)

/* clang-format off */
SET_SHADOW(00) SET_SHADOW(01) SET_SHADOW(02) SET_SHADOW(03) SET_SHADOW(04) SET_SHADOW(05) SET_SHADOW(06) SET_SHADOW(07)
SET_SHADOW(f1) SET_SHADOW(f2) SET_SHADOW(f3) SET_SHADOW(f5) SET_SHADOW(f8)
NO_FRAME(0) NO_FRAME(1) NO_FRAME(2) NO_FRAME(3) NO_FRAME(4) NO_FRAME(5) NO_FRAME(6) NO_FRAME(7) NO_FRAME(8)
NO_FRAME(9) NO_FRAME(10)
NOTHING(__asan_before_dynamic_init) NOTHING(__asan_after_dynamic_init) NOTHING(__asan_poison_cxx_array_cookie)
NOTHING(__asan_poison_memory_region) NOTHING(__asan_unpoison_memory_region)
NOTHING(__asan_address_is_poisoned) NOTHING(__asan_region_is_poisoned)
NOTHING(__sanitizer_annotate_contiguous_container)
NOTHING(__sanitizer_start_switch_fiber) NOTHING(__sanitizer_finish_switch_fiber)
NOTHING(__lsan_ignore_object) NOTHING(__lsan_disable) NOTHING(__lsan_enable)
    /* clang-format on */

    DEFINE(size_t __asan_load_cxx_array_cookie(const size_t *cookie))
{
    return *cookie;
}

/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
