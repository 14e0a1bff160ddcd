/* engset/language.h - for other headers: what C and C++ spell differently, so that a macro is written once.
 *
 * The languages differ most in temporary objects. A compound literal of C lasts until the end of its block,
 * and a temporary of C++ only until the end of its statement. So in C++ a macro whose value points to a
 * temporary does not return that value itself, but an esi_temporary that contains it. Only other macros can
 * unwrap that, and no variable or return value can hold it.
 *
 * The headers must compile as C++17, also inside `extern "C"`. They include no header of the C++ library: see
 * engset/mark.h. */
#ifndef ENGSET_LANGUAGE_H
#define ENGSET_LANGUAGE_H

#include <engset/base.h>

#if __INCLUDE_LEVEL__ > 0
#pragma GCC system_header /* see ESI_HIDES_MACROS */
#endif

/* Ends a macro at file scope, and takes the semicolon that follows it. */
#define ESI_SEMICOLON ESI_STATIC_ASSERT(1, "")

#ifndef __cplusplus

#define ESI_STATIC_ASSERT _Static_assert
#define ESI_AUTO          __auto_type

/* The expression 0, which does not compile unless `condition` holds. */
#define ESI_ASSERTED(condition, text)     \
    (0 * sizeof(struct {                  \
         _Static_assert(condition, text); \
         char unused;                     \
     }))

/* Whether the expression `x`, which is not evaluated, has the type T. */
#define ESI_HAS_TYPE(x, T) _Generic((x), T : 1, default : 0)

/* Whether zeroed memory is a T, which may be copied by memcpy() and freed without further ado. */
#define ESI_IS_PLAIN(T) 1

/* Before the definition of a constant that other files can use. */
#define ESI_EXTERN

/* In the definition of static data that a constructor reads: its initializer must be constant. */
#define ESI_CONSTINIT

/* Before braces: ESI_VALUE(T){...} is a T, and ESI_STATIC_ARRAY(T){...} an array in an initializer at file
 * scope. */
#define ESI_VALUE(T)        (T)
#define ESI_STATIC_ARRAY(T) (T[])

/* A temporary array with these elements, and the address of a temporary struct with these fields. */
#define ESI_ARRAY(T, ...)   ((T[]){__VA_ARGS__})
#define ESI_ADDRESS(T, ...) (&(T){__VA_ARGS__})

/* Before parentheses: ESI_TEMPORARY(x) wraps a value that points to a temporary. ESI_USE(x) unwraps it, and
 * leaves another pointer or term as it is. */
#define ESI_TEMPORARY
#define ESI_USE

#else

#define ESI_STATIC_ASSERT             static_assert
#define ESI_AUTO                      auto
#define ESI_ASSERTED(condition, text) (true ? 0 : ([] { static_assert(condition, text); }, 0))
#define ESI_HAS_TYPE(x, T)            __is_same(__typeof__(x) const, T const)
#define ESI_IS_PLAIN(T)               (__is_trivially_constructible(T) && __is_trivially_copyable(T))
#define ESI_EXTERN                    extern

#ifdef __cpp_constinit
#define ESI_CONSTINIT constinit
#else
#define ESI_CONSTINIT
#endif

#define ESI_VALUE(T)        T
#define ESI_STATIC_ARRAY(T) __extension__(T[])
#define ESI_ARRAY(T, ...)   esi_array<T>({__VA_ARGS__})
#define ESI_ADDRESS(T, ...) esi_address<T>({__VA_ARGS__})
#define ESI_TEMPORARY       esi_wrap
#define ESI_USE             esi_use

/* A field that a macro's arguments omit has its default. g++ does not warn about that if a system header
 * defines the macro; clang++ does. */
#if defined(__clang__) && !defined(ES_NO_STRICT)
#if __has_warning("-Wmissing-designated-field-initializers")
#pragma clang diagnostic ignored "-Wmissing-designated-field-initializers"
#endif
#endif

#define ESI_DANGLES \
    __attribute__((unavailable("a literal lasts only until the end of its statement: use es_keep()")))

extern "C++" {
template <class T, size_t count> static inline auto esi_array(T (&&elements)[count]) -> T (&)[count]
{
    return static_cast<T(&)[count]>(elements);
}

template <class T> static inline T *esi_address(T &&value)
{
    return &value;
}

template <class T> struct esi_temporary {
    T esi_value;
    esi_temporary() = default;
    esi_temporary(const esi_temporary &) ESI_DANGLES;
    operator T() const ESI_DANGLES;
};

/* Returns a reference, because `auto t = ...` takes a value without calling the copy constructor. */
template <class T>
static inline esi_temporary<T> &&esi_wrap(T value, esi_temporary<T> &&wrapper = esi_temporary<T>())
{
    wrapper.esi_value = value;
    return static_cast<esi_temporary<T> &&>(wrapper);
}

template <class T> static inline T esi_use(esi_temporary<T> &&wrapper)
{
    return wrapper.esi_value;
}
template <class T> T esi_use(const esi_temporary<T> &) ESI_DANGLES;
template <class T> static inline T *esi_use(T *pointer)
{
    return pointer;
}
static inline decltype(nullptr) esi_use(decltype(nullptr))
{
    return nullptr;
}
}

#endif
#endif
