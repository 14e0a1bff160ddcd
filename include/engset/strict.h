/* engset/strict.h - turns warnings about certain mistakes into errors, for the rest of the file.
 *
 * These warnings find a message that is used after it was given away, a handler of the wrong type, and an
 * error that the program ignores. They do not distinguish this library from others: an ignored result of
 * another library is an error too. With _FORTIFY_SOURCE libc has many functions whose result must be used,
 * and even `(void)write(...)` causes the warning. In that case -Wunused-result stays as the program has it,
 * usually a warning, and is an error only for es_new() and for the functions of a contract or an interface.
 * docs/start/install.md says which compiler refuses which mistake.
 *
 * If a file cannot have these errors, define ES_NO_STRICT before the include, or with -DES_NO_STRICT. To
 * change a single one back, write after the include: #pragma GCC diagnostic warning "-Wunused-result". With
 * _FORTIFY_SOURCE this pragma does not reach es_new() and the functions of a contract or an interface. */
#ifndef ENGSET_STRICT_H
#define ENGSET_STRICT_H
#if !defined(ES_NO_STRICT) && !defined(__cplusplus)

#pragma GCC diagnostic error "-Wincompatible-pointer-types"
#if !defined(_FORTIFY_SOURCE) || _FORTIFY_SOURCE == 0
#pragma GCC diagnostic error "-Wunused-result"
#elif defined(__clang__) || __GNUC__ >= 12
#define ESI_STRICT_PER_CALL
#endif
#if defined(__clang__)
#pragma GCC diagnostic error "-Winitializer-overrides"
#elif defined(__GNUC__)
#pragma GCC diagnostic error "-Woverride-init"
#pragma GCC diagnostic error "-Wfree-nonheap-object"
#if __GNUC__ >= 11
#pragma GCC diagnostic error "-Wmismatched-dealloc"
#endif
#if __GNUC__ >= 12
/* The second line is for memory that was given away on some ways only. The first one makes the error, but
 * lowers the level that -Wall sets. */
#pragma GCC diagnostic error "-Wuse-after-free"
#pragma GCC diagnostic error "-Wuse-after-free=2"
#endif
#endif

/* These find a forgotten & in a pattern, and a literal that a function has returned. The flags of engset.pc
 * switch them on, too; there the pragma would undo a program's -Werror. */
#if !defined(ES_CFLAGS) && !defined(ESI_RUNTIME)
#pragma GCC diagnostic warning "-Wuninitialized"
#if !defined(__clang__) && __GNUC__ >= 12
#pragma GCC diagnostic warning "-Wdangling-pointer"
#endif
#endif

#endif

/* ESI_WATCHED(function)(arguments) is a call in a macro, about which gcc warns also with -isystem.
 *
 * gcc says nothing about a call whose first token is written in a system header. The line marker, which has
 * no flag 3, makes the rest of this file an ordinary header, and so the parenthesis an ordinary token. Its
 * number is that of the next line. The pragma keeps -Wpedantic quiet about the marker. */
#if defined(__GNUC__) && !defined(__clang__) && !defined(__cplusplus) && __INCLUDE_LEVEL__ > 0
#pragma GCC system_header
# 58 __FILE__
#endif
#define ESI_WATCHED(function) (function) /* the note "in expansion of macro" shows the call */

/* ESI_MUST_USE(function, arguments) is a watched call whose result the program must use. Where that is no
 * error in the whole file, it is one between two pragmas. They enclose only the first token of the call, at
 * which the compilers report it, so the arguments keep the program's settings.
 *
 * gcc takes a pragma in an expression only among the members of a struct or in a block. A struct is allowed
 * outside a function, too. */
#define ESI_RESULT_ERROR_BEGIN \
    _Pragma("GCC diagnostic push") _Pragma("GCC diagnostic error \"-Wunused-result\"")
#define ESI_RESULT_ERROR_END _Pragma("GCC diagnostic pop")
#if !defined(ESI_STRICT_PER_CALL)
#define ESI_MUST_USE(function, ...) (function)(__VA_ARGS__) /* see the note "in expansion of macro" */
#elif defined(__clang__)
#define ESI_MUST_USE(function, ...) (ESI_RESULT_ERROR_BEGIN(function) ESI_RESULT_ERROR_END(__VA_ARGS__))
#else
#define ESI_MUST_USE(function, ...)                                                                \
    ((void)sizeof(struct { ESI_RESULT_ERROR_BEGIN char esi_byte; }),                               \
     (__builtin_choose_expr(sizeof(struct { ESI_RESULT_ERROR_END char esi_byte; }), function, 0))( \
         __VA_ARGS__))
#endif

#endif
