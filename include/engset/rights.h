/* engset/rights.h - drops privileges in all threads.
 *
 * Linux keeps capabilities, seccomp filters, Landlock rules, no_new_privs and namespaces for each thread. A
 * process may continue in any thread of the node, and so does the body of ES_MAIN. After a plain capset() or
 * prctl() it has the old privileges again after a wait. The node logs an error when it finds that its threads
 * differ.
 *
 * The following do not need this header: setuid(), setgid(), setgroups() and similar functions, which glibc
 * applies to all threads; chroot(); seccomp() with SECCOMP_FILTER_FLAG_TSYNC; and everything that main() does
 * before the node starts. */
#ifndef ENGSET_RIGHTS_H
#define ENGSET_RIGHTS_H

#include <engset/base.h>

ES_BEGIN_DECLS

/* Runs `function(argument)` once in each thread of the OS process, including those of the program and its
 * libraries. Threads and child programs that start later inherit what it has done. The function must return 0
 * on success, and set errno on failure.
 *
 *     static int forbid_new_rights(void *unused) { return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); }
 *
 * All threads pause during the call, usually for a few milliseconds. They run the function one at a time, the
 * calling thread first, and the others in a signal handler. So the function should only make system calls,
 * with less than 8 KiB of stack: no malloc(), no stdio, no `es_` function, no setuid(). A fault in it
 * terminates the node.
 *
 * As with setuid(), a call that blocks another thread continues if SA_RESTART applies to it: read(),
 * accept(), a lock. poll(), nanosleep() and similar functions fail with EINTR (signal(7)). Blocking Engset
 * calls are not affected.
 *
 * The threads that serve a tool such as `engset top` lack the program's descriptors. If the function fails in
 * them, as with Landlock, that is not an error: they exit, and the tool must attach again.
 *
 * After an error the program should exit, since it still has its privileges. es_last_detail() names the
 * cause.
 *   ES_EOS       the function has failed in a thread, and errno is from the first; it has still run in all
 * After the other errors it has run in none:
 *   ES_ENOTFOUND /proc cannot be read. Call this before chroot(), and before Landlock forbids it
 *   ES_ETIMEOUT  a thread has handled no signal for 8 s: it hangs in the kernel, or is a worker of io_uring
 *   ES_ELIMIT    a filter has rejected rt_tgsigqueueinfo(2), or too many signals are pending (ulimit -i)
 *   ES_EINVAL    `function` is NULL
 *   ES_ENOMEM
 *
 * Any thread, also before the node starts. See docs/operations/deploy.md.
 * Source: psx_syscall(3) of libcap. */
ES_API ES_CHECKED es_err es_in_all_threads(int (*function)(void *argument), void *argument);

ES_END_DECLS
#endif
