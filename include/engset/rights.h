/* engset/rights.h - drops privileges in all threads.
 *
 * Linux keeps capabilities, seccomp filters, Landlock rules, no_new_privs and namespaces for each thread. A process
 * goes on in any thread of the node, and so does the body of ES_MAIN. After a plain capset() or prctl() it has the
 * old rights again after a wait. The node logs an error when it finds that its threads differ.
 *
 * These need no call of this header: setuid(), setgid(), setgroups() and their like, which glibc carries out in
 * all threads; chroot(); seccomp() with SECCOMP_FILTER_FLAG_TSYNC; all that main() does before the node starts. */
#ifndef ENGSET_RIGHTS_H
#define ENGSET_RIGHTS_H

#include <engset/base.h>

ES_BEGIN_DECLS

/* Runs `function(argument)` once in each thread of the OS process, also in those of the program and its libraries.
 * Threads and child programs that start later inherit what it has done. It returns 0, or else sets errno.
 *
 *     static int forbid_new_rights(void *unused) { return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); }
 *
 * All threads pause during the call, usually for a few milliseconds. They run the function one at a time, the
 * calling thread first, and the others in a signal handler. So the function should only make system calls, with
 * less than 8 KiB of stack: no malloc(), no stdio, no `es_` function, no setuid(). A fault in it ends the node.
 *
 * As with setuid(), a call that blocks another thread continues if SA_RESTART applies to it: read(), accept(), a
 * lock. poll(), nanosleep() and their like fail with EINTR (signal(7)). The waits of Engset are not affected.
 *
 * The threads that serve a tool such as `engset top` lack the program's descriptors. If the function fails in them,
 * as with Landlock, that is no error: they end, and the tool must attach again.
 *
 * After an error the program should end, since it still has its rights. es_last_detail() names the cause.
 *   ES_EOS       the function has failed in a thread, and errno is from the first; it has still run in all
 * After the other errors it has run in none:
 *   ES_ENOTFOUND /proc cannot be read. Call this before chroot(), and before Landlock forbids it
 *   ES_ETIMEOUT  a thread has taken no signal for 8 s: it hangs in the kernel, or is a worker of io_uring
 *   ES_ELIMIT    a filter has refused rt_tgsigqueueinfo(2), or too many signals are pending (ulimit -i)
 *   ES_EINVAL    `function` is NULL
 *   ES_ENOMEM
 *
 * Any thread, also before the node starts. See docs/reference/deployment.md.
 * Source: psx_syscall(3) of libcap. */
ES_API ES_CHECKED es_err es_in_all_threads(int (*function)(void *argument), void *argument);

ES_END_DECLS
#endif
