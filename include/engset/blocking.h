/* engset/blocking.h - runs a blocking call in another thread while the process waits.
 *
 * A process may also make a blocking call directly: after 10 ms the other processes continue in another
 * thread (docs/how-to/blocking-calls.md). This function is for calls that block often: no other process waits
 * for these 10 ms, and there may be many such calls. Files and name lookups have calls of their own:
 * engset/file.h, engset/resolve.h. */
#ifndef ENGSET_BLOCKING_H
#define ENGSET_BLOCKING_H

#include <engset/proc.h>

ES_BEGIN_DECLS

/* From now on the reads, writes, connects, polls and sleeps of a shared library make only the calling process wait,
 * and not its thread. `library` is the name of its file ("libpq.so.5"), or the part before a dot ("libpq"). Call
 * it before the library is used.
 *
 * The program thereby promises that the library keeps no thread-local state but errno, and no lock of another
 * library, across a wait. While a process holds a pthread lock that this library or the program has taken, a wait
 * blocks the thread. So does each wait in a destructor and in a simulated world.
 *
 * If a process is killed in such a wait, the library's call fails, as after a reset by the peer. The process ends
 * when it next waits or receives.
 *   ES_ENOTFOUND  the library is not loaded
 *   ES_EINVAL     it is libssl, libcrypto, libc or Engset itself, or the name is empty or has more than 47 bytes
 *   ES_ELIMIT     32 libraries are named already
 *   ES_EOS        the kernel has refused mprotect(2)
 *   ES_ENOMEM
 *
 * Any thread, also before the node starts. See docs/how-to/blocking-calls.md. */
ES_API ES_CHECKED es_err es_cooperate(const char *library);

/* Copies the `size_bytes` at `block`, runs `function(copy)` in a thread of its own, and copies the result
 * back to `block` when the function returns.
 *
 * If this process ends, or the deadline passes first, the function continues alone with its copy. Therefore
 * it may use only data in the block, and data that live as long as the program. It is not a process:
 * es_self() is ES_NO_PID there, and a fault ends the node. At most es_options.blocking_thread_limit such calls
 * (32) run at a time, and further ones wait for their turn. Files and name lookups have threads of their own. In
 * a simulated world, and if no thread can be created, the calling thread runs the function, and the deadline
 * does not count. The deadline is from es_deadline_in_ms(), or ES_INFINITY.
 *   ES_ETIMEOUT  `*block` is unchanged
 *   ES_ENOMEM
 *   ES_EINVAL    `function` is NULL
 *
 * Process only. */
ES_API ES_CHECKED es_err es_blocking(void (*function)(void *block), void *block, size_t size_bytes,
                                     int64_t deadline_ns);

ES_END_DECLS
#endif
