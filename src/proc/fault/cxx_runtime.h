/* proc/fault/cxx_runtime.h - finds the C++ runtimes of the program, and moves their state out of a thread.
 *
 * A C++ runtime keeps two words for each thread (Itanium C++ ABI, 2.2.2): the exceptions that are caught, and
 * how many are thrown and not yet caught. They belong to the code that runs, so a process takes them along
 * when it leaves its thread. Between two processes the words of a worker thread are zero.
 *
 * This library does not link a C++ runtime. Most programs have none or one. A module that is linked with
 * -static-libstdc++ brings another. */
#ifndef PROC_FAULT_CXX_RUNTIME_H
#define PROC_FAULT_CXX_RUNTIME_H

#include <stdatomic.h>
#include <stdbool.h>

enum { ESI_CXX_RUNTIMES_MAX = 16 };

/* __cxa_eh_globals */
struct esi_cxx_words {
    void *caught; /* the innermost exception that is caught, or NULL */
    unsigned uncaught_count;
};

/* The words of all runtimes. */
struct esi_cxx_state {
    int count;
    struct esi_cxx_words of[ESI_CXX_RUNTIMES_MAX];
};

/* Only grows. */
extern _Atomic(int) esi_cxx_runtime_count __attribute__((visibility("hidden")));

/* Has the program a C++ runtime? relaxed: a runtime is counted before code that uses it runs. Any thread. */
static inline bool esi_cxx_is_used(void)
{
    return __builtin_expect(atomic_load_explicit(&esi_cxx_runtime_count, memory_order_relaxed) != 0, 0);
}

/* Finds the runtime that the program was linked with, and the one that the loaded module `path` uses (NULL or
 * "": no module). The module that holds a runtime is never unloaded afterwards. Takes the loader's lock. Any
 * thread. */
void esi_cxx_find(const char *path);

/* Does the calling thread handle an exception, or unwind its stack for one? */
bool esi_cxx_has_exceptions(void);

/* Moves the calling thread's words to `*out`, and leaves zeros. */
void esi_cxx_take(struct esi_cxx_state *out);

/* Gives the words to the calling thread, whose own are zero. It may be another thread than that of
 * esi_cxx_take(). */
void esi_cxx_put(const struct esi_cxx_state *state);

/* Zeroes the calling thread's words, because the frames that handle its exceptions are left for good. The
 * exceptions leak: their destructors are code of the process. */
void esi_cxx_discard_now(void);
static inline void esi_cxx_discard(void)
{
    if (esi_cxx_is_used())
        esi_cxx_discard_now();
}

/* Has a libstdc++ thrown an exception in the calling thread, which is not caught yet? Then it writes that runtime's
 * std::type_info of std::exception, or NULL. */
bool esi_cxx_is_throwing(const void **std_exception);

/* Catches that exception, an _Unwind_Exception, and calls std::terminate(). */
void esi_cxx_terminate(void *exception);

/* An exception for which libstdc++ has called std::terminate(). */
struct esi_cxx_uncaught {
    void *header;              /* its __cxa_exception */
    const void *std_exception; /* the std::type_info of std::exception in its runtime, or NULL */
    void (*end_catch)(void);   /* destroys it; or NULL */
};

/* Sets the function that is called in place of libstdc++'s default terminate handler. If it returns, that
 * handler runs. A handler of the program's own is not replaced. Any thread. */
typedef void esi_cxx_terminate_hook(const struct esi_cxx_uncaught *exception);
void esi_cxx_set_terminate_hook(esi_cxx_terminate_hook *hook);

/* The terminate handler, which calls that function. Other files only compare its address. */
void esi_cxx_on_terminate(void);

#endif
