/* engset/thread.h - pthread_exit() and similar functions in a process.
 *
 * engset.h replaces these functions of POSIX and C with those of this header, as engset/mark.h describes for
 * others. This holds in C. It does not hold in C++, nor in a library that does not include engset.h: if a
 * process calls them there, the node exits with a crash dump. */
#ifndef ENGSET_THREAD_H
#define ENGSET_THREAD_H

#include <pthread.h>
#include <engset/base.h>

ES_BEGIN_DECLS

/* As pthread_exit() and thrd_exit(); engset.h substitutes these functions for them. They terminate the
 * calling process as if its function had returned, with the reason `normal`, and its thread continues with
 * other processes. First the handlers of pthread_cleanup_push() and the es_defer() functions of the blocks
 * that are left run, innermost first. Only this kind of exit runs these handlers; the es_defer() functions
 * also run at es_exit(). `value` is ignored. In a thread that is not a process they behave as usual.
 * Any thread. Source: pthread_exit(3). */
ES_API ES_NORETURN void es_pthread_exit(void *value);
ES_API ES_NORETURN void es_thrd_exit(int value);

/* Called by glibc's pthread_cleanup_push() and pthread_cleanup_pop() with their __pthread_unwind_buf_t; for
 * engset.h. */
ES_API void esi_cleanup_push(void *buffer);
ES_API void esi_cleanup_pop(void *buffer);
ES_API ES_NORETURN void esi_cleanup_next(void *buffer);

/* The block of pthread_cleanup_push() with -fexceptions. */
struct esi_cleanup {
    void (*handler)(void *);
    void *argument;
    int runs_at_end;
    /* Not first: glibc takes a record at the stack pointer for one of a frame that is already unwound. */
    struct _pthread_cleanup_buffer record;
};
ES_API void esi_cleanup_begin(struct esi_cleanup *block);
ES_API void esi_cleanup_end(struct esi_cleanup *block);

ES_END_DECLS

#if !defined(ES_NO_MARK) && !defined(__cplusplus)
#pragma redefine_extname pthread_exit es_pthread_exit
#pragma redefine_extname thrd_exit es_thrd_exit
#ifdef __GLIBC__
#pragma redefine_extname __pthread_register_cancel esi_cleanup_push
#pragma redefine_extname __pthread_unregister_cancel esi_cleanup_pop
#pragma redefine_extname __pthread_unwind_next esi_cleanup_next
#endif

#ifdef __EXCEPTIONS
#if __INCLUDE_LEVEL__ > 0
#pragma GCC system_header /* an inner block shadows the variable of an outer one */
#endif

#undef pthread_cleanup_push
#undef pthread_cleanup_pop
/* clang-format off */
/* With -fexceptions glibc's macros leave the handler to the unwinder. The exit of a process does not use
 * that, and it misses a cancellation where the compiler expects no exception. These macros serve all
 * three. */
#define pthread_cleanup_push(routine, arg)                                                 \
    do {                                                                                   \
        struct esi_cleanup esi_cleanup_block __attribute__((cleanup(esi_cleanup_end))) = { \
            (routine), (arg), 1, {0, 0, 0, 0}};                                            \
        esi_cleanup_begin(&esi_cleanup_block);                                             \
        do {
#define pthread_cleanup_pop(execute)               \
            do { } while (0); /* for a label */    \
        } while (0);                               \
        esi_cleanup_block.runs_at_end = (execute); \
    } while (0)
/* clang-format on */
#endif
#endif
#endif
