/* port/child_server.h - the server of children: an OS process beside the node that starts child programs.
 * Also the messages that they exchange.
 *
 * The server is forked from the node for its first child. It has one thread and makes only system calls. So a
 * child inherits no descriptor and no lock of the node, whatever the node does at the moment. Starting a
 * further child costs the same for a large node as for a small one. A server without children ends when the
 * node has other rights than it has, and else after a minute.
 *
 * The node sends the server a request with descriptors. One of them is the child's *line*, a socket pair. The
 * server keeps one end while the child lives, and the process that owns the child has the other end. The
 * server sends the answer, and later the child's exit status, on the line; the owner sends signals. The
 * owner's end is closed when the owner ends, or when the node ends in any way. The server then stops the
 * child: first with its stop signal, and after the grace time with SIGKILL. If the server dies, the kernel
 * kills its children. The server reaps every child at once. Source: OTP's erl_child_setup. */
#ifndef PORT_CHILD_SERVER_H
#define PORT_CHILD_SERVER_H

#include <sys/types.h>
#include <engset/base.h>
#include "port/child_inherit.h"

/* The descriptors of a request, in order. The server closes its copies when the child has them. */
enum {
    ESI_CHILD_FD_LINE,
    ESI_CHILD_FD_TEXT, /* a memfd: struct esi_child_request, then strings */
    ESI_CHILD_FD_DIRECTORY,
    ESI_CHILD_FD_INPUT,
    ESI_CHILD_FD_OUTPUT,
    ESI_CHILD_FD_ERROR,
    ESI_CHILD_FDS,
};

/* An unlimited grace time. It is half of the largest value, so that adding the current time does not
 * overflow. */
#define ESI_CHILD_FOR_EVER_NS (INT64_MAX / 2)

/* The request. The strings follow it, each with its terminating 0: the path, the arguments (the name first),
 * the environment. */
struct esi_child_request {
    uint64_t bytes; /* size of the whole request, with this struct */
    uint32_t argument_count, environment_count;
    int32_t stop_signal;
    uint32_t has_own_group, signals_group; /* the second: es_child_kill() reaches the group too */
    int64_t grace_ns;                      /* from the stop signal to SIGKILL */
    /* the server ignores the rights in it: the child has those of the server */
    struct esi_inherited inherited;
    uint32_t has_user, has_nice; /* the program asked for it, so a failure is an error */
    uid_t user;
    uint32_t group_count;
    uint64_t groups_at; /* offset in bytes from the start of the request to the groups (gid_t) */
};

/* Sent by the server on the line. */
struct esi_child_answer {
    int32_t kind;  /* enum esi_child_answer_kind */
    int32_t pid;   /* STARTED */
    int32_t step;  /* FAILED: enum esi_child_step */
    int32_t value; /* FAILED: errno; ENDED: the status as in engset/child.h */
};
enum esi_child_answer_kind { ESI_CHILD_STARTED = 1, ESI_CHILD_FAILED, ESI_CHILD_ENDED };
enum esi_child_step {
    ESI_CHILD_STEP_SERVER = 1,
    ESI_CHILD_STEP_FORK,
    ESI_CHILD_STEP_SETUP,
    ESI_CHILD_STEP_LIMITS,
    ESI_CHILD_STEP_NICE,
    ESI_CHILD_STEP_USER,
    ESI_CHILD_STEP_DIRECTORY,
    ESI_CHILD_STEP_EXEC
};

/* Sent to the server on the line: a signal for the child. 0: stop the child, as if its owner had ended. The
 * write end of a pipe may come with the command. The server writes the result of kill(2) to it, as an
 * int32_t: 0 or errno. */
struct esi_child_command {
    int32_t signal;
};

/* Forks the server and returns the node's end of its socket, which closes on exec. `*pid` is for
 * esi_child_server_wait(). The server has the rights of the calling thread. This is cheapest while the node
 * has little memory and one thread. ES_EOS: errno gives the reason. Call from: any thread. */
ES_CHECKED es_err esi_child_server_begin(int *socket, int *pid);

/* Sends the server the request in `fds`, which still belong to the caller. The answer comes on the line. Does
 * not wait.
 *   ES_EBUSY    the server is busy: try again
 *   ES_ECLOSED  the server has ended
 *   ES_EOS      errno gives the reason */
ES_CHECKED es_err esi_child_server_ask(int socket, const int fds[ESI_CHILD_FDS]);

/* The server's exit status if it had to leave a running child. */
enum { ESI_CHILD_SERVER_LEFT_ONE = 1 };

/* Waits until the server has ended, at most as long as the longest grace time. The caller has closed the
 * server's socket, so the server stops all its children. False: a child still runs. It runs as another user,
 * and the server may not signal it. */
bool esi_child_server_wait(int pid);

#endif
