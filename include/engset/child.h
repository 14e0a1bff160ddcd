/* engset/child.h - child programs: a process starts another program, writes to it, reads from it and ends it.
 *
 * A child belongs to the process that started it. When that process ends, whatever the cause, the child gets
 * its stop signal (SIGTERM). If it still runs after the grace time, it gets SIGKILL. The same happens when
 * the node ends, also by SIGKILL. No zombie remains. There is one exception: a child that has changed to
 * another user, whom the node may not signal (CAP_KILL), continues without its pipes. A node that stops does
 * not wait for such a child, and logs it.
 *
 * A child has a process group of its own, so both signals also reach the programs that it has started. If the
 * node has a controlling terminal, the child stays in the node's group instead, and can read the terminal. A
 * child that exits by itself takes no other program along.
 *
 * A child inherits the properties that the node has when the child starts, as after fork(2) and execve(2):
 * user, groups, capabilities, seccomp filters, root directory, namespaces, control group, umask, limits, and
 * the nice value of the program's first thread. Options change some of them. Three things differ. A child has
 * only the three descriptors that the options name. It gets the limit of descriptors that the node had before
 * it raised its own. No signal is blocked in it; signals that the node ignores are ignored in it too, so that
 * a child of a program under nohup survives SIGHUP, except SIGPIPE, SIGCHLD and the C library's own signals
 * (32, 33).
 *
 * A small OS process beside the node, "engset-children", starts the children. It is forked for the first one,
 * which takes some milliseconds, and more in a large node. When the node's rights have changed since then,
 * the next child gets a new one, and the old one ends with its last child. Without /proc each child gets a
 * new one. One that has had no child for a minute ends. Give up rights in all threads: see engset/rights.h.
 *
 * Do not call fork() in a process's code to continue without exec: the copy has none of the node's other
 * threads, and its first call of the runtime ends it with a message.
 *
 * The pipes of a child are streams of engset/stream.h: use es_read(), es_write(), es_packet(), es_active()
 * and es_close(). Deadlines are as there. In a simulated world es_simulate_program() defines what a child
 * program is. Source: OTP's open_port({spawn_executable, ...}, ...) and erl_child_setup. */
#ifndef ENGSET_CHILD_H
#define ENGSET_CHILD_H

#include <sys/resource.h>
#include <sys/types.h>
#include <engset/proc.h>

ES_BEGIN_DECLS

/* The standard input, output or error of a child. */
enum {
    ES_CHILD_INHERIT = 0,   /* the node's own */
    ES_CHILD_NULL = 1,      /* /dev/null */
    ES_CHILD_PIPE = 2,      /* a pipe; es_child has the other end */
    ES_CHILD_AS_OUTPUT = 3, /* error only: the same as its output */
};
/* A descriptor of the caller, which still owns it; it stays open. The child's end of an es_pipe() blocks,
 * although the caller's end does not; the same holds for any other pipe. A socket or a terminal with
 * O_NONBLOCK is refused with ES_EINVAL: clear the flag with fcntl(2). es_read() and es_write() on sockets
 * work without it. */
#define ES_CHILD_FD(fd) ((fd) + 4)

/* A limit as setrlimit(2) has it: {RLIMIT_NOFILE, 100, 100}. */
typedef struct es_child_limit {
    int resource;
    rlim_t soft, hard;
} es_child_limit;

/* How to start a child program. A field that is 0 has its default. Strings, lists and numbers are lent for
 * the call. */
typedef struct es_child_options {
    const char *program;          /* a path, or a name without '/', which is searched in PATH */
    const char *const *arguments; /* what follows the program's name, ends with NULL; NULL: none */
    const char *name;             /* its argv[0]; NULL: `program` */
    /* Changes to the node's environment, in this order: "NAME=value" sets a variable, "NAME" removes it; ends
     * with NULL. The child gets NOTIFY_SOCKET only if it is set here. */
    const char *const *environment;
    bool clear_environment;   /* the child does not inherit the node's environment */
    const char *directory;    /* its working directory; NULL: the node's. `program` is not relative to it */
    int input, output, error; /* ES_CHILD_..., or ES_CHILD_FD(fd) */
    bool own_group;           /* a process group of its own even at a terminal; es_child_kill() signals it */
    bool exit_message;        /* the owner gets {child_exit, Ref, Status} when the child has ended */
    int stop_signal;          /* the signal that asks the child to end; 0: SIGTERM */
    /* Time from the stop signal to SIGKILL; 0: 5,000. ES_INFINITY: no SIGKILL. Another negative value:
     * SIGKILL at once. */
    int64_t grace_ms;
    /* From here on: properties in which the child differs from the node. NULL or a count of 0: as the node.
     *
     * The real, effective and saved user: .user = &(uid_t){0}. A user other than the node's needs `groups`
     * too. */
    const uid_t *user;
    const gid_t *groups; /* the first is its group, the others are its supplementary groups */
    int group_count;
    const mode_t *umask;
    const int *nice; /* -20 to 19 */
    const es_child_limit *limits;
    int limit_count;
    ESI_RESERVED(132);
} es_child_options;

/* A child program that runs or has ended. A small value: copies refer to the same child. */
typedef struct es_child {
    es_ref ref;     /* identifies the child in {child_exit, Ref, Status} */
    int64_t os_pid; /* for people and logs; to send a signal, use es_child_kill() */
    /* The owner's ends of the pipes: streams of engset/stream.h, closed by es_close() or when the owner ends;
     * -1 if there is no pipe. */
    int input, output, error;
} es_child;

/* The exit status of a child. 0 to 255: its exit code; ES_CHILD_SIGNALED(n): signal n ended it. */
#define ES_CHILD_SIGNALED(number) (256 + (number))

/* Starts a child program that this process owns. Waits until the program runs, or has failed to start.
 *   ES_ENOTFOUND  no such program, or no such directory
 *   ES_EINVAL     invalid options: no program, a descriptor that is not open, a variable without a name,
 *                 another .user without .groups
 *   ES_ENOMEM     no memory, in the node or for the child
 *   ES_EOS        another error, in errno: EACCES not executable, ENOEXEC not a program, E2BIG arguments too
 *                 long, EAGAIN too many OS processes, EPERM or EACCES a user, group, nice value or limit that
 *                 the node may not set
 *
 * es_last_detail() gives the path and the cause. Process only. */
ES_API ES_CHECKED es_err es_child_start(const es_child_options *options, es_child *out);

/* Waits until `child` has ended, writes its exit status to `*status` (may be NULL) and forgets the child. Its
 * pipes stay open until es_close(). After this call `exit_message` sends no message (one may already be in
 * the mailbox).
 *   ES_ETIMEOUT   it has not ended by `deadline_ns`
 *   ES_ENOTFOUND  it is not a child of this process, or already forgotten: also when its message was sent
 *   ES_ENOMEM     no memory to wait for it
 *
 * Process only: the owner. */
ES_API ES_CHECKED es_err es_child_wait(es_child child, int64_t deadline_ns, int *status);

/* Sends a signal to the child, or with .own_group to its whole process group, and returns when the signal
 * is sent. Returns ES_OK also if the child has just ended.
 *   ES_ENOTFOUND  as es_child_wait()
 *   ES_EINVAL     no such signal
 *   ES_EOS        errno is EPERM: the child has changed to another user, by a set-user-ID program or .user,
 *                 and the node may not signal it (CAP_KILL)
 *
 * Process only: the owner. */
ES_API es_err es_child_kill(es_child child, int signal);

/* Ends the child as when its owner ends: sends the stop signal, and SIGKILL after the grace time. Does not
 * wait for the end; es_child_wait() does. ES_ENOTFOUND, and ES_EOS as es_child_kill(): the node then tries
 * SIGKILL once a second. Process only: the owner. */
ES_API es_err es_child_stop(es_child child);

/* ------------------------ in a simulated world */

/* What a simulated child program receives. Valid until it ends. */
typedef struct es_simulated_child {
    int argument_count;
    const char *const *arguments;   /* its name first; NULL at the end */
    const char *const *environment; /* "NAME=value"; NULL at the end */
    int input, output, error;       /* its descriptors 0, 1 and 2: streams, for es_read() and es_write() */
    ESI_RESERVED(36);
} es_simulated_child;

/* From now on es_child_start() of `path` in a simulated world runs `program`. NULL removes the registration.
 * `path` is a whole path, or a name as in es_child_options.program. A program that is requested by its name
 * is also found by the last part of a registered path. A path that is not registered is ES_ENOTFOUND.
 *
 * `program` runs as a process of its own, which shares only its streams with the process that started it. Its
 * return value is its exit status (0 to 255; 0 also if it exits with `normal`). A fault or es_abort() counts
 * as the signal by which a real program would end. Any other exit reason is status 1. Descriptors that it has
 * not closed are closed when it ends.
 *
 * A signal of es_child_kill() or es_child_stop() arrives as an exit signal with the reason {signal, sigterm},
 * or {signal, Number}. A program that traps exits gets it as a message; any other program ends by it. Signals
 * that a program ignores by default, and stop signals, have no effect. SIGKILL cannot be trapped. The user,
 * groups, umask, nice value and limits of the options have no effect. The standard input is empty unless it
 * is a pipe or a descriptor of the caller.
 *
 *   ES_ENOMEM
 *   ES_EINVAL  an empty path
 *
 * Any thread, but only one at a time, and not while a child is being started. */
ES_API ES_CHECKED es_err es_simulate_program(const char *path,
                                             int (*program)(const es_simulated_child *child));

ES_END_DECLS
#endif
