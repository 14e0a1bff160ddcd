/* engset/blocking.h - calls that block a thread, made without a delay for other processes.
 *
 * es_cooperate() lets a library wait without a thread. ES_BLOCKING leaves the call in the process, and gives
 * it a thread. es_blocking() moves the call to another thread, so that it can have a deadline. A process may
 * also make a blocking call directly: its scheduler then stands still until the watchdog gives it to another
 * thread (docs/threads/blocking.md). Files and name lookups have calls of their own: engset/file.h,
 * engset/resolve.h. */
#ifndef ENGSET_BLOCKING_H
#define ENGSET_BLOCKING_H

#include <engset/each.h>
#include <engset/proc.h>

ES_BEGIN_DECLS

/* From now on the reads, writes, connects, accepts, polls, sleeps and getaddrinfo(3) of a shared library make
 * only the calling process wait, and not its thread. `library` is the name of its file ("libpq.so.5"), or the
 * part before a dot or a version ("libpq"). Call it before the library is used.
 *
 * The program thereby promises that the library keeps no thread-local state in another library, and no lock
 * that it implements itself, across a wait. The process keeps its thread during the wait if the library uses
 * thread-local state of its own, or has the address of errno. While a process holds a pthread lock, a wait
 * blocks the thread. So does each wait in ES_BLOCKING, in a destructor and in a simulated world.
 *
 * If a process is killed in such a wait, the library's call fails: on a connected stream socket as after a
 * reset by the peer, and otherwise with EINTR. The process ends when it next waits or receives, at the
 * latest.
 *   ES_ENOTFOUND  the library is not loaded
 *   ES_EINVAL     it is libssl, libcrypto, libc or Engset itself, or the name is empty or has more than 47
 *                 bytes
 *   ES_ELIMIT     32 libraries are named already
 *   ES_EOS        the kernel has refused mprotect(2)
 *   ES_ENOMEM
 *
 * Any thread, also before the node starts. See docs/threads/blocking.md. */
ES_API ES_CHECKED es_err es_cooperate(const char *library);

/* For ES_COOPERATE. `address` lies in the module. */
ES_API void esi_module_cooperate(const void *address);

/* `ES_COOPERATE;` at file scope does the same for the program's own code: for all files of that executable or
 * shared object, from its loading on. A process that is killed in such a wait ends there, as in es_read().
 * The code must not keep the address of a thread-local variable across these calls. With -static it has no
 * effect, and the log says so. See docs/coming-from/threads.md. */
#define ES_COOPERATE                                                               \
    static void __attribute__((constructor(151), used)) esi_cooperate_object(void) \
    {                                                                              \
        esi_module_cooperate((const void *)(uintptr_t)&esi_cooperate_object);      \
    }                                                                              \
    struct esi_cooperate_semicolon

/* For ES_BLOCKING. esi_blocking_begin() returns the value for esi_blocking_end(). */
ES_API bool esi_blocking_begin(void);
ES_API void esi_blocking_end(const bool *is_outermost);

/* Runs the block that follows in a thread that the process has to itself. The other processes continue in
 * another thread immediately.
 *
 *     ES_BLOCKING {
 *         status = sqlite3_step(statement);
 *     }
 *
 * The process stays in its thread, as after es_pin(), until its next Engset call after the
 * block. So errno, thread-local variables and pthread locks stay right. A block costs a few thread switches,
 * even if nothing in it blocks. `break` and `continue` leave the block, not a loop around it; `return` and
 * `goto` may also leave it, and so may longjmp() unless the program is linked with -static.
 *
 * The block may call Engset, and wait. Such a call takes a scheduler back, and a call that blocks after it
 * delays other processes as it does outside a block. Put that one into an inner block: blocks nest. A fault,
 * es_exit() and an exit signal act as in any code, and the destructors of es_own() run in the same thread.
 *
 * Near es_options.dedicated_thread_limit the process first waits, without a thread, while other calls of this
 * block hold most of the threads. Past the limit the block takes a spare thread, which others may use while
 * it waits in Engset, and without one it keeps its scheduler. In a simulated world, in a node that the
 * program's loop drives, and in a thread outside the runtime it is a plain block. Any thread. */
#define ES_BLOCKING ESI_BLOCKING(ESI_COUNTER)

/* The loop has no condition, so that the compiler knows that the block runs, and once. */
#define ESI_BLOCKING(n)                                                                 \
    for (const bool ESI_CAT(esi_blocking_, n)                                           \
             __attribute__((cleanup(esi_blocking_end), unused)) = esi_blocking_begin(); \
         ; __extension__({ goto ESI_CAT(esi_blocking_done_, n); }))                     \
        if (0) {                                                                        \
            ESI_CAT(esi_blocking_done_, n) : break;                                     \
        } else

/* Copies the `size_bytes` at `block`, runs `function(copy)` in a thread of its own, and copies the result
 * back to `block` when the function returns.
 *
 * If this process ends, or the deadline passes first, the function continues alone with its copy. Therefore
 * it may use only data in the block, and data that live as long as the program. It is not a process:
 * es_self() is ES_NO_PID there, and a fault ends the node. At most es_options.blocking_thread_limit such
 * calls (32) run at a time, and further ones wait for their turn. Files and name lookups have threads of
 * their own. In a simulated world, and if no thread can be created, the calling thread runs the function, and
 * the deadline does not count. The deadline is from es_deadline_in_ms(), or ES_INFINITY.
 *   ES_ETIMEOUT  `*block` is unchanged
 *   ES_ENOMEM
 *   ES_EINVAL    `function` is NULL
 *
 * Process only. */
ES_API ES_CHECKED es_err es_blocking(void (*function)(void *block), void *block, size_t size_bytes,
                                     int64_t deadline_ns);

ES_END_DECLS
#endif
