/* child_server.c - see child_server.h.
 *
 * After the fork, this code runs in a copy of one thread of the node, which may have had many. Locks may be
 * held for ever, so this code may not call a library function that takes one. It uses only system calls, and
 * gets memory from mmap(). It makes them through syscall(2), since sanitizers wrap the usual functions. For
 * the same reason this code is not instrumented. */
#include "port/child_server.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include "base/asan.h"
#include "base/assert.h"
#include "platform/bare.h"
#include "platform/keeper.h"
#include "platform/proc_self.h"
#include "platform/sanitize.h"
#include "platform/thread_rights.h"
#include "platform/valgrind.h"
#include "port/child_arguments.h"
#include "proc/schedule/worker.h"

#undef errno /* this code never moves to another thread */
#define errno (*__errno_location())

#define BARE ESI_BARE

#ifndef ESI_COVERAGE /* scripts/coverage sets it */
#define ESI_COVERAGE 0
#endif

/* A variadic call passes each argument with the type that is written. An argument that the kernel reads as a
 * long must be written as one. Otherwise its upper half is whatever was on the stack. */
#define SYS(name, ...) syscall(SYS_##name, ##__VA_ARGS__)

/* The data of an epoll event: one of these, or FROM_CHILD plus the child's index. */
enum { FROM_NODE, FROM_SIGNAL, FROM_CHILD };

enum { SIGNAL_SET_BYTES = 8, STATUS_OF_SIGNAL = 256, TRIES_AGAIN_NS = 1000000000, STACK_BYTES = 65536 };

/* For the rest of a group whose child had no limit. The node's stop waits for them. */
enum { GROUP_GRACE_S = 5 };

struct child {
    int32_t pid; /* 0: the entry is free */
    int line;    /* -1: the owner has closed it */
    int stop_signal;
    bool has_own_group, signals_group, is_stopping;
    bool has_exited; /* during its stop; the rest of its group still has the grace time */
    int64_t grace_ns;
    int64_t kill_at_ns; /* used while it is stopping; 0: SIGKILL was sent */
};

/* If the child fails before it runs its program, it writes the reason here. Shared with the child. */
struct trial {
    volatile int32_t step, code;
};

static struct {
    int socket, poll, signals;
    bool is_replaced; /* no more requests will come */
    bool node_is_gone;
    struct child *children; /* in memory from mmap() */
    uint32_t room, count;
    bool has_left_one; /* a child still runs, since this server may not signal it */
    struct trial *trial;
    char *stack;          /* of a child that does not yet run its program */
    uint64_t ignored;     /* ignored signals, for requests that do not state them */
    char node_status[48]; /* the path of the node's status in /proc */
    bool has_served;
    bool is_emulated;      /* as by qemu-user, whose clone(2) does only what fork(2) does */
    int64_t idle_since_ns; /* since the last request, or the end of the last child */
} server;

/* ---------------------------------------------------------------- helper functions */

static BARE int64_t now_ns(void)
{
    struct timespec now = {0};
    SYS(clock_gettime, CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
}

static BARE void *map(size_t bytes, int flags, int fd)
{
    long memory = SYS(mmap, NULL, bytes, PROT_READ | PROT_WRITE, flags, fd, 0L);
    return memory == -1 ? NULL : (void *)memory;
}

static BARE bool poll_for(int fd, uint64_t what)
{
    struct epoll_event event = {.events = EPOLLIN, .data.u64 = what};
    return SYS(epoll_ctl, server.poll, EPOLL_CTL_ADD, fd, &event) == 0;
}

static BARE void child_server_tell(int line, struct esi_child_answer answer)
{
    /* Any socket buffer has room for two answers. If the owner has ended, the answer is lost. */
    SYS(sendto, line, &answer, sizeof answer, MSG_DONTWAIT | MSG_NOSIGNAL, NULL, 0);
}

/* The control data of a message: descriptors and credentials. */
union control {
    struct cmsghdr align;
    char bytes[CMSG_SPACE(ESI_CHILD_FDS * sizeof(int)) + CMSG_SPACE(sizeof(struct ucred))];
};

/* Takes the descriptors that came with a request and returns their number. `*sender`: the credentials of the
 * sender, from the kernel. */
static BARE int take_control(const union control *control, size_t size, int *fds, struct ucred *sender)
{
    int count = 0;
    for (size_t at = 0; at + sizeof(struct cmsghdr) <= size;) {
        const struct cmsghdr *header = (const void *)(control->bytes + at);
        const int *from = (const void *)CMSG_DATA(header);
        if (header->cmsg_type == SCM_RIGHTS) {
            count = (int)((header->cmsg_len - CMSG_LEN(0)) / sizeof(int));
            for (int i = 0; i < count && i < ESI_CHILD_FDS; i++)
                fds[i] = from[i];
        } else if (header->cmsg_type == SCM_CREDENTIALS) {
            *sender = *(const struct ucred *)(const void *)from;
        }
        at += CMSG_ALIGN(header->cmsg_len);
    }
    return count;
}

/* ---------------------------------------------------------------- running children */

static BARE struct child *free_place(void)
{
    for (uint32_t i = 0; i < server.room; i++)
        if (!server.children[i].pid)
            return &server.children[i];
    uint32_t room = server.room ? 2 * server.room : 64;
    struct child *larger = map(room * sizeof *larger, MAP_PRIVATE | MAP_ANONYMOUS, -1);
    if (!larger)
        return NULL;
    for (uint32_t i = 0; i < server.room; i++)
        larger[i] = server.children[i];
    if (server.children)
        SYS(munmap, server.children, server.room * sizeof *larger);
    server.children = larger;
    uint32_t first = server.room;
    server.room = room;
    return &larger[first];
}

/* Returns 0 or errno. EPERM: the child now runs as another user, through a set-user-ID program or .user, and
 * this server may not signal it. */
static BARE int signal_child(const struct child *c, int number)
{
    if (c->has_own_group)
        SYS(kill, -c->pid, number); /* it succeeds if it reaches any member, so its result says nothing */
    const bool was_signalled = c->has_own_group && SYS(getpgid, c->pid) == c->pid;
    return SYS(kill, c->pid, was_signalled ? 0 : number) == 0 ? 0 : errno;
}

/* As signal_child(), for es_child_kill(). */
static BARE int signal_for_owner(const struct child *c, int number)
{
    if (c->signals_group)
        return signal_child(c, number);
    return SYS(kill, c->pid, number) == 0 ? 0 : errno;
}

static BARE int stop_child(struct child *c)
{
    if (c->is_stopping)
        return signal_child(c, 0);
    c->is_stopping = true;
    int code = signal_child(c, c->stop_signal);
    signal_child(c, SIGCONT); /* a stopped process would not handle the signal */
    c->kill_at_ns = now_ns() + (code == EPERM ? 0 : c->grace_ns);
    return code;
}

static BARE void close_line(struct child *c)
{
    if (c->line < 0)
        return;
    ESI_BARE_CLOSE(c->line); /* epoll drops it by itself, since there is no other copy */
    c->line = -1;
}

static BARE void hear_owner(struct child *c)
{
    struct esi_child_command command = {0};
    union control control;
    struct ucred nobody;
    struct iovec part = {&command, sizeof command};
    struct msghdr message = {
        .msg_iov = &part, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof control};
    int fds[ESI_CHILD_FDS];
    long length = SYS(recvmsg, c->line, &message, MSG_CMSG_CLOEXEC | MSG_DONTWAIT);
    if (length < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    int count = length > 0 ? take_control(&control, message.msg_controllen, fds, &nobody) : 0;
    if (length <= 0)
        close_line(c);
    int32_t code =
        length == sizeof command && command.signal ? signal_for_owner(c, command.signal) : stop_child(c);
    for (int i = 0; i < count; i++) {
        SYS(write, fds[i], &code, sizeof code);
        ESI_BARE_CLOSE(fds[i]);
    }
}

/* ---------------------------------------------------------------- children that have ended */

static BARE struct child *child_of(int32_t pid)
{
    for (uint32_t i = 0; i < server.room; i++)
        if (server.children[i].pid == pid && !server.children[i].has_exited)
            return &server.children[i];
    return NULL;
}

static BARE void child_forget(struct child *c)
{
    c->pid = 0;
    server.count--;
    server.idle_since_ns = now_ns();
}

static BARE void child_server_child_ended(struct child *c, const siginfo_t *info)
{
    bool has_exited = info->si_code == CLD_EXITED;
    if (c->line >= 0)
        child_server_tell(c->line,
                          (struct esi_child_answer){
                              .kind = ESI_CHILD_ENDED,
                              .value = has_exited ? info->si_status : STATUS_OF_SIGNAL + info->si_status});
    close_line(c);
    /* A shell exits at the stop signal, while the program that it has started still cleans up. */
    c->has_exited = c->is_stopping && c->has_own_group && c->kill_at_ns;
    if (!c->has_exited)
        child_forget(c);
    else if (c->grace_ns == ESI_CHILD_FOR_EVER_NS)
        c->kill_at_ns = now_ns() + GROUP_GRACE_S * INT64_C(1000000000);
}

/* The number of a group is not used again while it has a member, and this server adopts those members. */
static BARE void forget_empty_groups(void)
{
    for (uint32_t i = 0; i < server.room; i++) {
        struct child *c = &server.children[i];
        if (c->pid && c->has_exited && SYS(kill, -c->pid, 0) != 0)
            child_forget(c);
    }
}

/* Reaps all OS processes that have ended, and tells their owners. Grandchildren that lost their parent are
 * among them. */
static BARE void reap(void)
{
    for (;;) {
        siginfo_t info;
        info.si_pid = 0;
        if (SYS(waitid, P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT, NULL) != 0 || !info.si_pid)
            break;
        struct child *c = child_of(info.si_pid);
        SYS(wait4, info.si_pid, NULL, 0, NULL);
        if (c)
            child_server_child_ended(c, &info);
    }
    forget_empty_groups();
}

/* ---------------------------------------------------------------- starting a child */

static BARE void child_server_give_up(enum esi_child_step step)
{
    server.trial->step = (int32_t)step;
    server.trial->code = errno;
    SYS(exit_group, 127);
}

static BARE void close_from(unsigned first)
{
    if (ESI_BARE_CLOSE_RANGE(first, ~0u) == 0)
        return;
    for (unsigned fd = first; fd < 65536; fd++) /* before Linux 5.9 */
        ESI_BARE_CLOSE(fd);
}

/* Signals that a child may not ignore, even if its parent does. A program that writes to a closed pipe must
 * end, wait(2) must work, and two signals belong to the C library. The library's posix_spawn(), with which
 * GNU make starts commands, leaves those two ignored, and its sigaction() refuses them. */
#define BIT(signal)   (UINT64_C(1) << ((signal)-1))
#define NEVER_IGNORED (BIT(SIGPIPE) | BIT(SIGCHLD) | BIT(32) | BIT(33))

enum { SIGNALS = 64 };

static BARE void set_action(int number, void *handler)
{
    struct esi_kernel_action action = {.handler = handler};
    SYS(rt_sigaction, number, &action, NULL, SIGNAL_SET_BYTES);
}

/* The child ignores the signals that the node ignores, as after fork() and exec(). nohup and background jobs
 * of a shell need this. */
static BARE void inherit_signals(const struct esi_inherited *from)
{
    uint64_t none = 0, ignored = (from->rights ? from->ignored : server.ignored) & ~NEVER_IGNORED;
    for (int number = 1; number <= SIGNALS; number++)
        if (ignored & BIT(number))
            set_action(number, (void *)SIG_IGN);
    SYS(rt_sigprocmask, SIG_SETMASK, &none, NULL, SIGNAL_SET_BYTES);
}

static BARE void child_server_inherit(const struct esi_child_request *request)
{
    const struct esi_inherited *from = &request->inherited;
    for (int i = 0; i < RLIM_NLIMITS; i++)
        if (SYS(prlimit64, 0, i, &from->limits[i], NULL) != 0)
            child_server_give_up(ESI_CHILD_STEP_LIMITS);
    if (from->umask >= 0)
        SYS(umask, from->umask);
    /* If the child may not have the node's nice value, it keeps this server's, which has a lower priority. */
    if (SYS(setpriority, PRIO_PROCESS, 0, from->nice) != 0 && request->has_nice)
        child_server_give_up(ESI_CHILD_STEP_NICE);
    inherit_signals(from);
}

static BARE void change_user(const struct esi_child_request *request)
{
    const gid_t *groups = (const void *)((const char *)request + request->groups_at);
    if (request->group_count && (SYS(setgroups, (long)request->group_count - 1, groups + 1) != 0 ||
                                 SYS(setresgid, groups[0], groups[0], groups[0]) != 0))
        child_server_give_up(ESI_CHILD_STEP_USER);
    if (request->has_user && SYS(setresuid, request->user, request->user, request->user) != 0)
        child_server_give_up(ESI_CHILD_STEP_USER);
}

/* Runs in the child, until execve(). */
static BARE void child_server_become(const struct esi_child_request *request, char **arguments,
                                     const int *fds, int32_t parent)
{
    if (request->has_own_group && SYS(setpgid, 0, 0) != 0)
        child_server_give_up(ESI_CHILD_STEP_SETUP);
    for (int i = 0; i < 3; i++) /* all of fds are above 2, since the server's own 0 to 2 are open */
        if (SYS(dup3, fds[ESI_CHILD_FD_INPUT + i], i, 0) < 0)
            child_server_give_up(ESI_CHILD_STEP_SETUP);
    if (SYS(fchdir, fds[ESI_CHILD_FD_DIRECTORY]) != 0)
        child_server_give_up(ESI_CHILD_STEP_DIRECTORY);
    /* These descriptors close on exec, but the server may continue slightly earlier. Its socket must not stay
     * open in the child. */
    if (!server.is_emulated)
        close_from(3);
    child_server_inherit(request);
    change_user(request);
    SYS(prctl, PR_SET_PDEATHSIG, (long)SIGKILL, 0L, 0L, 0L); /* after change_user(), since that resets it */
    if (SYS(getppid) != parent)
        SYS(exit_group, 127);
    SYS(execve, (const char *)(request + 1), arguments, arguments + request->argument_count + 1);
    child_server_give_up(ESI_CHILD_STEP_EXEC);
}

/* Finds the strings after the path: two lists, each with a terminating NULL. */
static BARE void child_server_find_strings(const struct esi_child_request *request, char **list)
{
    char *at = (char *)(uintptr_t)(request + 1);
    for (uint32_t i = 0; i < request->argument_count + request->environment_count; i++) {
        while (*at++)
            ;
        list[i < request->argument_count ? i : i + 1] = at;
    }
}

/* What a new child needs before it runs its program. */
struct launch {
    const struct esi_child_request *request;
    char **arguments;
    const int *fds;
    int32_t parent;
};

static BARE int begin_child(void *launch_of_child)
{
    const struct launch *launch = launch_of_child;
    child_server_become(launch->request, launch->arguments, launch->fds, launch->parent);
    return 127;
}

/* The C library's clone(2) by its other name, which ThreadSanitizer leaves alone. */
extern int __clone(int (*function)(void *), void *stack, int flags, void *argument, ...);

/* CLONE_VFORK: the server continues when the child runs its program or has failed. `trial` then tells which.
 * CLONE_VM: until then the child uses the server's memory, since copying the page tables takes longer than
 * all the rest. A child that changes its user gets a copy: no process of another user may see this memory. */
static BARE long launch(const struct esi_child_request *request, char **arguments, const int *fds)
{
    struct launch launch = {request, arguments, fds, (int32_t)SYS(getpid)};
    int memory = request->has_user || request->group_count ? 0 : CLONE_VM;
    server.trial->step = 0;
    return __clone(begin_child, server.stack + STACK_BYTES, memory | CLONE_VFORK | SIGCHLD, &launch);
}

/* An emulator ignores CLONE_VFORK, so the server waits until execve() or the child's exit closes a pipe. */
static BARE long launch_emulated(const struct esi_child_request *request, char **arguments, const int *fds)
{
    int ends[2];
    char unused;
    if (SYS(pipe2, ends, O_CLOEXEC) != 0)
        return -1;
    const long pid = launch(request, arguments, fds);
    const int code = errno;
    ESI_BARE_CLOSE(ends[1]);
    SYS(read, ends[0], &unused, sizeof unused);
    ESI_BARE_CLOSE(ends[0]);
    errno = code;
    return pid;
}

static BARE struct esi_child_answer child_server_failed(enum esi_child_step step, int code)
{
    return (struct esi_child_answer){.kind = ESI_CHILD_FAILED, .step = (int32_t)step, .value = code};
}

static BARE struct esi_child_answer child_server_start(const struct esi_child_request *request,
                                                       char **arguments, const int *fds)
{
    struct child *c = free_place();
    if (!c)
        return child_server_failed(ESI_CHILD_STEP_SERVER, ENOMEM);
    if (!poll_for(fds[ESI_CHILD_FD_LINE], FROM_CHILD + (uint64_t)(c - server.children)))
        return child_server_failed(ESI_CHILD_STEP_SERVER, errno);
    child_server_find_strings(request, arguments);
    long pid =
        server.is_emulated ? launch_emulated(request, arguments, fds) : launch(request, arguments, fds);
    if (pid < 0)
        return child_server_failed(ESI_CHILD_STEP_FORK, errno);
    if (server.trial->step) {
        SYS(wait4, pid, NULL, 0, NULL);
        return child_server_failed((enum esi_child_step)server.trial->step, server.trial->code);
    }
    *c = (struct child){.pid = (int32_t)pid,
                        .line = fds[ESI_CHILD_FD_LINE],
                        .stop_signal = request->stop_signal,
                        .has_own_group = request->has_own_group,
                        .signals_group = request->signals_group,
                        .grace_ns = request->grace_ns};
    server.count++;
    return (struct esi_child_answer){.kind = ESI_CHILD_STARTED, .pid = (int32_t)pid};
}

static BARE struct esi_child_answer start_from_text(const int *fds)
{
    struct esi_child_request head;
    if (SYS(pread64, fds[ESI_CHILD_FD_TEXT], &head, sizeof head, 0L) != sizeof head)
        return child_server_failed(ESI_CHILD_STEP_SERVER, errno);
    size_t list_bytes = (head.argument_count + head.environment_count + 2) * sizeof(char *);
    struct esi_child_request *request = map(head.bytes, MAP_PRIVATE, fds[ESI_CHILD_FD_TEXT]);
    char **list = map(list_bytes, MAP_PRIVATE | MAP_ANONYMOUS, -1);
    struct esi_child_answer answer = request && list ? child_server_start(request, list, fds)
                                                     : child_server_failed(ESI_CHILD_STEP_SERVER, ENOMEM);
    if (request)
        SYS(munmap, request, head.bytes);
    if (list)
        SYS(munmap, list, list_bytes);
    return answer;
}

/* Has the node changed its user since this server was forked? Then no request may use the rights of the old
 * user. */
static BARE bool is_stranger(const struct ucred *sender)
{
    return sender->uid != (uid_t)SYS(getuid) || sender->gid != (gid_t)SYS(getgid);
}

/* No more requests come: the node has ended, or has another server. */
static BARE void hear_the_last(bool node_is_gone)
{
    if (!node_is_gone) {
        server.is_replaced = true;
        /* epoll still reports when the node closes the socket */
        struct epoll_event event = {.events = 0, .data.u64 = FROM_NODE};
        SYS(epoll_ctl, server.poll, EPOLL_CTL_MOD, server.socket, &event);
        return;
    }
    server.node_is_gone = true;
    ESI_BARE_CLOSE(server.socket);
    for (uint32_t i = 0; i < server.room; i++)
        if (server.children[i].pid)
            stop_child(&server.children[i]);
}

static BARE void hear_node(bool is_closed)
{
    union control control;
    char byte;
    struct iovec part = {&byte, 1};
    struct msghdr message = {
        .msg_iov = &part, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof control};
    int fds[ESI_CHILD_FDS];
    struct ucred sender = {.uid = (uid_t)-1};
    long length = SYS(recvmsg, server.socket, &message, MSG_CMSG_CLOEXEC | MSG_DONTWAIT);
    if (length < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    if (length <= 0) {
        hear_the_last(is_closed || length < 0);
        return;
    }
    server.has_served = true;
    server.idle_since_ns = now_ns();
    int count = take_control(&control, message.msg_controllen, fds, &sender);
    if (!count)
        /* this server has no free descriptor, not even for the line. The kernel closes the line, and the node
         * sees that */
        return;
    struct esi_child_answer answer = is_stranger(&sender) ? child_server_failed(ESI_CHILD_STEP_SERVER, EPERM)
                                     : count == ESI_CHILD_FDS
                                         ? start_from_text(fds)
                                         : child_server_failed(ESI_CHILD_STEP_SERVER, EMFILE);
    child_server_tell(fds[ESI_CHILD_FD_LINE], answer);
    for (int i = answer.kind == ESI_CHILD_STARTED ? 1 : 0; i < count; i++)
        ESI_BARE_CLOSE(fds[i]);
}

/* ---------------------------------------------------------------- without children */

/* Nothing tells the server that the node gives up rights, so it checks. /proc does not show all of them, and the
 * checks cost time, so the server also ends after a while. */
enum { IDLE_CHECK_MS = 500, IDLE_MAX_S = 60 };

static BARE bool has_rights_of_node(void)
{
    struct esi_rights own, node;
    return esi_rights_read("/proc/self/status", &own) && esi_rights_read(server.node_status, &node) &&
           esi_rights_compare(&own, &node) == 0;
}

/* Does a program still run that a child has left behind? The node knows it as its descendant only while this
 * server is its parent (observe/attach/peer.c). */
static BARE bool has_orphans(void)
{
    siginfo_t info;
    return SYS(waitid, P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT, NULL) == 0;
}

/* Returns the milliseconds until the next check, or -1. To end, the server shuts down receiving: it still gets the
 * requests that were sent, and then the end of them. The node forks a new server for the next one. */
static BARE int idle_check(void)
{
    const int64_t idle_ms = (now_ns() - server.idle_since_ns) / 1000000;
    if (!server.has_served && idle_ms < IDLE_CHECK_MS)
        return IDLE_CHECK_MS; /* the first request is on its way */
    const bool is_usable = has_rights_of_node();
    if (is_usable && idle_ms / 1000 < IDLE_MAX_S)
        return IDLE_CHECK_MS;
    if (!is_usable || !has_orphans())
        SYS(shutdown, server.socket, SHUT_RD);
    return -1;
}

/* ---------------------------------------------------------------- the loop */

/* Sends SIGKILL. A child that may not be signalled is tried again later, since it may change its user back.
 * If the node has ended, the server leaves such a child: the node waits for the server to end. */
static BARE void kill_child(struct child *c, int64_t now)
{
    if (c->has_exited) {
        SYS(kill, -c->pid, SIGKILL);
        child_forget(c);
        return;
    }
    bool is_refused = signal_child(c, SIGKILL) == EPERM;
    c->kill_at_ns = is_refused ? now + TRIES_AGAIN_NS : 0;
    if (!is_refused || !server.node_is_gone)
        return;
    server.has_left_one = true;
    c->pid = 0;
    server.count--;
}

/* Kills the children whose grace time is over. Returns the milliseconds until the next one is due, or -1 if
 * there is none. */
static BARE int kill_late(void)
{
    int64_t now = now_ns(), next = INT64_MAX;
    for (uint32_t i = 0; i < server.room; i++) {
        struct child *c = &server.children[i];
        if (!c->pid || !c->is_stopping || !c->kill_at_ns)
            continue;
        if (c->kill_at_ns <= now)
            kill_child(c, now);
        if (c->pid && c->kill_at_ns && c->kill_at_ns < next)
            next = c->kill_at_ns;
    }
    if (next == INT64_MAX)
        return -1;
    int64_t left_ms = (next - now) / 1000000 + 1;
    return left_ms > 1000000 ? 1000000 : (int)left_ms;
}

static BARE void child_server_serve(const struct epoll_event *event)
{
    uint64_t what = event->data.u64;
    if (what == FROM_NODE) {
        hear_node(event->events & EPOLLHUP);
    } else if (what == FROM_SIGNAL) {
        struct signalfd_siginfo info;
        SYS(read, server.signals, &info, sizeof info);
        reap();
    } else if (server.children[what - FROM_CHILD].line >= 0) {
        hear_owner(&server.children[what - FROM_CHILD]);
    }
}

static BARE void child_server_loop(void)
{
    for (;;) {
        /* one event at a time, since handling an event may remove the child of the next */
        struct epoll_event event;
        int timeout_ms = kill_late();
        if ((server.node_is_gone || server.is_replaced) && !server.count)
            return;
        if (!server.count)
            timeout_ms = idle_check();
        if (SYS(epoll_pwait, server.poll, &event, 1, timeout_ms, NULL, SIGNAL_SET_BYTES) == 1)
            child_server_serve(&event);
    }
}

/* ---------------------------------------------------------------- starting the server */

/* Resets all signals to their default action, and notes which were ignored. */
static BARE void forget_handlers(void)
{
    for (int number = 1; number <= SIGNALS; number++) {
        struct esi_kernel_action now;
        if (SYS(rt_sigaction, number, NULL, &now, SIGNAL_SET_BYTES) != 0 || now.handler == (void *)SIG_DFL)
            continue;
        if (now.handler == (void *)SIG_IGN)
            server.ignored |= BIT(number);
        set_action(number, (void *)SIG_DFL);
    }
}

/* Does this server need the memory within MARGIN of `at`? It needs its stack, errno, and the data of this
 * file. */
enum { MARGIN = 1 << 20 };
static BARE bool is_needed(uintptr_t at)
{
    char here;
    const uintptr_t needed[] = {(uintptr_t)&here, (uintptr_t)&errno, (uintptr_t)&server};
    for (int i = 0; i < 3; i++)
        if (needed[i] + MARGIN > at && needed[i] < at + 2 * MARGIN)
            return true;
    return false;
}

static BARE void unmap(uintptr_t from, uintptr_t end)
{
    for (uintptr_t at = from; at < end; at += MARGIN) {
        if (!is_needed(at))
            continue;
        if (at > from)
            SYS(munmap, from, at - from);
        from = at + MARGIN;
    }
    if (from < end)
        SYS(munmap, from, end - from);
}

static BARE uintptr_t take_hex(const char **at)
{
    uintptr_t number = 0;
    for (;; ++*at) {
        char c = **at;
        if (c >= '0' && c <= '9')
            number = number << 4 | (uintptr_t)(c - '0');
        else if (c >= 'a' && c <= 'f')
            number = number << 4 | (uintptr_t)(c - 'a' + 10);
        else
            return number;
    }
}

/* Unmaps the range of one line: "START-END rw-p OFFSET DEVICE INODE  PATH". Keeps private memory that has a
 * file, and small ranges but the heap, since they may belong to a library. */
static BARE void unmap_line(const char *at)
{
    uintptr_t start = take_hex(&at);
    at++;
    uintptr_t end = take_hex(&at);
    bool is_shared = at[4] == 's';
    while (*at != '\n' && *at != '/' && *at != '[')
        at++;
    bool is_heap = at[0] == '[' && at[1] == 'h';
    bool has_no_file = *at == '\n' || (at[0] == '[' && at[1] == 'a'); /* [anon:NAME] */
    if (is_heap || (end - start >= MARGIN && (is_shared || has_no_file)))
        unmap(start, end);
}

/* Unmaps the node's memory. Otherwise each start of a child would copy its page tables, and each page that
 * the node writes would exist twice. */
static BARE void drop_memory(void)
{
    char text[8192]; /* more than the longest path */
    long length = 0, count;
    /* NOLINTNEXTLINE(misc-redundant-expression): two of the constants are 0 in this build */
    if (esi_asan_is_linked() || ESI_TSAN || ESI_COVERAGE || esi_valgrind_is_running())
        return; /* these tools need memory that this code does not know of */
    int maps = (int)SYS(openat, AT_FDCWD, "/proc/self/maps", O_RDONLY, 0);
    while ((count = SYS(read, maps, text + length, sizeof text - (size_t)length)) > 0) {
        long begin = 0;
        length += count;
        for (long i = 0; i < length; i++)
            if (text[i] == '\n') {
                unmap_line(text + begin);
                begin = i + 1;
            }
        for (long i = begin; i < length; i++)
            text[i - begin] = text[i];
        length -= begin;
    }
    ESI_BARE_CLOSE(maps);
}

/* Makes 0 to 2 /dev/null and 3 the socket. It closes all other descriptors first, since the node may have none
 * left. */
static BARE bool keep_only(int socket)
{
    server.socket = 3;
    if (socket != server.socket && SYS(dup3, socket, server.socket, O_CLOEXEC) < 0)
        return false;
    close_from(4);
    int null = (int)SYS(openat, AT_FDCWD, "/dev/null", O_RDWR, 0);
    if (null < 0)
        return false;
    for (int i = 0; i < 3; i++)
        if (null != i && SYS(dup3, null, i, 0) < 0)
            return false;
    if (null > 2)
        ESI_BARE_CLOSE(null);
    return true;
}

static BARE bool set_up(int socket)
{
    static const char name[] = "engset-children";
    uint64_t all = ~UINT64_C(0), ended = UINT64_C(1) << (SIGCHLD - 1);
    SYS(rt_sigprocmask, SIG_SETMASK, &all, NULL, SIGNAL_SET_BYTES);
    forget_handlers();
    esi_child_arguments_replace(name);
    SYS(prctl, PR_SET_NAME, name, 0L, 0L, 0L);
    SYS(prctl, PR_SET_CHILD_SUBREAPER, 1L, 0L, 0L, 0L);
    if (!keep_only(socket))
        return false;
    drop_memory();
    struct rlimit descriptors;
    SYS(prlimit64, 0, RLIMIT_NOFILE, NULL, &descriptors);
    descriptors.rlim_cur = descriptors.rlim_max;
    SYS(prlimit64, 0, RLIMIT_NOFILE, &descriptors, NULL);
    SYS(chdir, "/"); /* so that the server does not keep a file system busy */
    server.trial = map(sizeof *server.trial, MAP_SHARED | MAP_ANONYMOUS, -1);
    server.stack = map(STACK_BYTES, MAP_PRIVATE | MAP_ANONYMOUS, -1);
    server.poll = (int)SYS(epoll_create1, EPOLL_CLOEXEC);
    server.signals = (int)SYS(signalfd4, -1, &ended, SIGNAL_SET_BYTES, SFD_CLOEXEC | SFD_NONBLOCK);
    return server.trial && server.stack && server.poll >= 0 && server.signals >= 0 &&
           poll_for(server.socket, FROM_NODE) && poll_for(server.signals, FROM_SIGNAL);
}

static BARE void child_server_run(int socket, const char *node_status, bool is_emulated)
{
    server.is_emulated = is_emulated;
    for (size_t i = 0; i < sizeof server.node_status; i++)
        server.node_status[i] = node_status[i];
    esi_this_worker = NULL; /* errno would note its use there, in memory that is unmapped */
    server.idle_since_ns = now_ns();
    if (set_up(socket))
        child_server_loop();
    SYS(exit_group, server.has_left_one ? ESI_CHILD_SERVER_LEFT_ONE : 0);
}

/* ---------------------------------------------------------------- the node's side */

/* A program with the static library binds a function at its first call. The loader may need the heap for that,
 * which the server has unmapped. So the node makes the first call, which fails with EINVAL. */
static void child_server_bind_clone(void)
{
    const int result = __clone(NULL, NULL, 0, NULL);
    esi_assert(result == -1);
}

es_err esi_child_server_begin(int *out, int *pid)
{
    int pair[2], on = 1;
    child_server_bind_clone();
    /* In a PID namespace without a /proc of its own, getpid() names another program there. */
    char node[32] = "", node_status[sizeof server.node_status] = "";
    if (readlink(esi_proc_self_has_ended() ? "/proc/thread-self" : "/proc/self", node, sizeof node - 1) > 0)
        (void)snprintf(node_status, sizeof node_status, "/proc/%s/status", node);
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0)
        return ES_EOS;
    /* The server sends no signal when it ends, and the program's calls of wait(2) do not see it, since only
     * this module handles it. All signals are blocked, so that no handler of the program runs in the copy. */
    uint64_t all = ~UINT64_C(0), before;
    long made = setsockopt(pair[1], SOL_SOCKET, SO_PASSCRED, &on, sizeof on);
    if (made == 0) {
        SYS(rt_sigprocmask, SIG_SETMASK, &all, &before, SIGNAL_SET_BYTES);
        made = SYS(clone, 0L, NULL, NULL, NULL, NULL);
        const bool is_emulated = made < 0 && errno == EINVAL; /* qemu-user insists on the signal */
        if (is_emulated)
            made = SYS(clone, (long)SIGCHLD, NULL, NULL, NULL, NULL);
        if (made == 0)
            child_server_run(pair[1], node_status, is_emulated);
        int code = errno;
        SYS(rt_sigprocmask, SIG_SETMASK, &before, NULL, SIGNAL_SET_BYTES);
        errno = code;
    }
    int code = errno;
    close(pair[1]);
    if (made < 0) {
        close(pair[0]);
        errno = code;
        return ES_EOS;
    }
    /* A keeper's death kills the node's process group. The server must outlive that, to stop the children. */
    if (esi_keeper_pid())
        (void)setpgid((pid_t)made, (pid_t)made); /* it fails only if the server has exited */
    *out = pair[0];
    *pid = (int)made;
    return ES_OK;
}

es_err esi_child_server_ask(int socket, const int fds[ESI_CHILD_FDS])
{
    union {
        struct cmsghdr align;
        char bytes[CMSG_SPACE(ESI_CHILD_FDS * sizeof(int))];
    } control = {.bytes = {0}};
    char byte = 0;
    struct iovec part = {&byte, 1};
    struct msghdr message = {
        .msg_iov = &part, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof control};
    struct cmsghdr *header = CMSG_FIRSTHDR(&message);
    header->cmsg_level = SOL_SOCKET;
    header->cmsg_type = SCM_RIGHTS;
    header->cmsg_len = CMSG_LEN(ESI_CHILD_FDS * sizeof(int));
    memcpy(CMSG_DATA(header), fds, ESI_CHILD_FDS * sizeof(int));
    while (sendmsg(socket, &message, MSG_DONTWAIT | MSG_NOSIGNAL) < 0) {
        if (errno == EINTR)
            continue;
        /* ETOOMANYREFS: the number of descriptors in flight is limited for an ordinary user. */
        return errno == EAGAIN || errno == ETOOMANYREFS ? ES_EBUSY
               : errno == EPIPE || errno == ECONNRESET  ? ES_ECLOSED
                                                        : ES_EOS;
    }
    return ES_OK;
}

bool esi_child_server_wait(int pid)
{
    int status = 0;
    while (waitpid(pid, &status, __WALL) < 0 && errno == EINTR)
        ;
    return !WIFEXITED(status) || WEXITSTATUS(status) != ESI_CHILD_SERVER_LEFT_ONE;
}
