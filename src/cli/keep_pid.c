/* keep_pid.c - the keeper: an OS process that stands for the node before an init system, also across
 * restarts.
 *
 *   init -- keeper -- node -- successor        the keeper adopts the successor when the node exits
 *
 * Signals. The keeper forwards each signal to each node; during a restart there are two. The nodes have a
 * process group of their own, so Ctrl-C or a signal for the keeper's group does not also reach them directly.
 * A shutdown's kill(-1, SIGTERM) does, and proc/node/stop_signal.c does not take those two for a first and a
 * second signal.
 *
 * Death. PR_SET_PDEATHSIG would kill a successor when its predecessor exits. Instead the nodes hold the read
 * end of a pipe, the lifeline, for which O_ASYNC sends SIGKILL to their group. Only the keeper has the write
 * end. The server of child programs leaves that group, since it stops the children after the node's death.
 *
 * Successors. A node reports its successors through a second pipe (platform/keeper.h). It does so before it
 * exits, so the keeper reads the reports after it has reaped a node, and then knows whether another one is
 * left. */
#include "cli/keep_pid.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cli/verb.h"

enum { READ_END, WRITE_END };

struct keeper {
    pid_t *nodes; /* in no order */
    size_t count;
    int reports, signals;
    bool was_sent_term;
};

static void keeper_check(bool is_done, const char *what)
{
    if (is_done)
        return;
    fprintf(stderr, "error: engset run cannot %s: %s\n", what, strerror(errno));
    _exit(ESI_FAILED);
}

/* ---- the nodes ---- */

static void nodes_add(struct keeper *k, pid_t pid)
{
    k->nodes = reallocarray(k->nodes, k->count + 1, sizeof *k->nodes);
    keeper_check(k->nodes, "allocate memory");
    k->nodes[k->count++] = pid;
    if (k->was_sent_term)         /* the restart must not outlive the stop */
        (void)kill(pid, SIGTERM); /* it may have exited */
}

/* Does nothing for an orphan. */
static void nodes_remove(struct keeper *k, pid_t pid)
{
    for (size_t i = 0; i < k->count; i++) {
        if (k->nodes[i] == pid) {
            k->nodes[i] = k->nodes[--k->count];
            return;
        }
    }
}

static void nodes_read_reports(struct keeper *k)
{
    for (pid_t report; read(k->reports, &report, sizeof report) == sizeof report;) {
        if (report > 0)
            nodes_add(k, report);
        else
            nodes_remove(k, -report);
    }
}

static void nodes_signal(const struct keeper *k, int number)
{
    for (size_t i = 0; i < k->count; i++)
        (void)kill(k->nodes[i], number); /* it may have exited */
}

/* A node that is no child of the keeper is the child of another node, or that node has died before it could
 * report that it has reaped it. */
static bool nodes_have_child(const struct keeper *k)
{
    siginfo_t unused;
    for (size_t i = 0; i < k->count; i++)
        if (waitid(P_PID, (id_t)k->nodes[i], &unused, WEXITED | WNOHANG | WNOWAIT) == 0)
            return true;
    return false;
}

/* ---- the keeper ---- */

/* Lets the signal have its default action here. PID 1 is immune to that. */
static void keeper_raise(int number)
{
    sigset_t one;
    sigemptyset(&one);
    sigaddset(&one, number);
    (void)raise(number); /* the number is valid */
    keeper_check(sigprocmask(SIG_UNBLOCK, &one, NULL) == 0, "change its signal mask");
    keeper_check(sigprocmask(SIG_BLOCK, &one, NULL) == 0, "change its signal mask");
}

static _Noreturn void keeper_exit_as(int status)
{
    if (WIFEXITED(status))
        _exit(WEXITSTATUS(status));
    (void)prctl(PR_SET_DUMPABLE, 0L, 0L, 0L, 0L); /* at worst a second core file replaces the node's */
    (void)signal(WTERMSIG(status), SIG_DFL);      /* it fails for SIGKILL */
    keeper_raise(WTERMSIG(status));
    _exit(128 + WTERMSIG(status));
}

/* Reaps nodes and orphans, and exits after the last node. */
static void keeper_reap(struct keeper *k)
{
    int status;
    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
        nodes_read_reports(k);
        nodes_remove(k, pid);
        if (!nodes_have_child(k))
            keeper_exit_as(status);
    }
}

static void keeper_forward(struct keeper *k, int number)
{
    nodes_signal(k, number);
    if (number == SIGTERM)
        k->was_sent_term = true;
    if (number != SIGTSTP)
        return;
    /* A shell waits for the keeper to stop. Where no shell could continue it, the kernel does not stop it,
     * and the nodes must continue too. Otherwise this SIGCONT merges with the pending one. */
    keeper_raise(SIGTSTP);
    (void)kill(getpid(), SIGCONT); /* a program may always signal itself */
}

static _Noreturn void keeper_run(struct keeper *k)
{
    struct pollfd events[] = {{.fd = k->signals, .events = POLLIN}, {.fd = k->reports, .events = POLLIN}};
    struct signalfd_siginfo received;
    for (;;) {
        (void)poll(events, 2, -1); /* after an error the reads find nothing */
        if (events[1].revents & POLLHUP)
            events[1].fd = -1;
        nodes_read_reports(k);
        if (read(k->signals, &received, sizeof received) != sizeof received)
            continue;
        if (received.ssi_signo == SIGCHLD)
            keeper_reap(k);
        else
            keeper_forward(k, (int)received.ssi_signo);
    }
}

/* An inherited socket or pipe must close when the node closes it. */
static void keeper_close_inherited(const struct keeper *k, int lifeline)
{
    const int last = MAX(lifeline, MAX(k->reports, k->signals));
    for (int fd = STDERR_FILENO + 1; fd < last; fd++)
        if (fd != lifeline && fd != k->reports && fd != k->signals)
            close(fd);
    (void)close_range((unsigned)last + 1, ~0u, 0); /* before Linux 5.9 these stay open */
}

/* ---- the first node ---- */

/* A background process group is stopped when it reads from its controlling terminal. setsid() would avoid
 * that too, but a session leader acquires the first serial line that it opens, and hangs it up when it
 * exits. */
static void node_leave_terminal(void)
{
    const int terminal = open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (terminal < 0)
        return;
    (void)ioctl(terminal, TIOCNOTTY); /* it fails only after a hang-up */
    close(terminal);
}

/* systemd names the pid for which its sockets and its watchdog are meant. */
static void node_take_variable(const char *name, pid_t keeper)
{
    char text[16];
    const char *value = getenv(name);
    if (!value || strtol(value, NULL, 10) != keeper)
        return;
    snprintf(text, sizeof text, "%d", (int)getpid());
    keeper_check(setenv(name, text, 1) == 0, "set a variable");
}

static void node_prepare(pid_t keeper, const int lifeline[2], const int reports[2])
{
    char text[48];
    keeper_check(setpgid(0, 0) == 0, "create a process group");
    node_leave_terminal();
    const int held = lifeline[READ_END];
    keeper_check(fcntl(held, F_SETOWN, -getpid()) == 0, "name the owner of a pipe");
    keeper_check(fcntl(held, F_SETSIG, SIGKILL) == 0, "choose the signal of a pipe");
    keeper_check(fcntl(held, F_SETFL, O_ASYNC) == 0, "enable the signal of a pipe");
    close(lifeline[WRITE_END]); /* only now, since the keeper may have died already */
    close(reports[READ_END]);
    snprintf(text, sizeof text, "%d %d %d", (int)keeper, held, reports[WRITE_END]);
    keeper_check(setenv("ES_KEEPER", text, 1) == 0, "set a variable");
    node_take_variable("LISTEN_PID", keeper);
    node_take_variable("WATCHDOG_PID", keeper);
}

void esi_keep_pid(void)
{
    int lifeline[2], reports[2];
    sigset_t handled, before;
    if (getenv("ES_KEEPER"))
        return;
    /* These two stop a background job when another of its programs uses the terminal. */
    sigfillset(&handled);
    sigdelset(&handled, SIGTTIN);
    sigdelset(&handled, SIGTTOU);
    keeper_check(sigprocmask(SIG_BLOCK, &handled, &before) == 0, "change its signal mask");
    const sighandler_t on_child = signal(SIGCHLD, SIG_DFL); /* with SIG_IGN there would be no exit status */
    keeper_check(prctl(PR_SET_CHILD_SUBREAPER, 1L, 0L, 0L, 0L) == 0, "adopt orphans");
    keeper_check(pipe(lifeline) == 0, "open a pipe");
    keeper_check(pipe2(reports, O_NONBLOCK) == 0, "open a pipe");
    struct keeper k = {.reports = reports[READ_END],
                       .signals = signalfd(-1, &handled, SFD_NONBLOCK | SFD_CLOEXEC)};
    keeper_check(k.signals >= 0, "receive signals");
    const pid_t keeper = getpid();
    const pid_t node = fork();
    keeper_check(node >= 0, "start the node");
    if (node == 0) {
        node_prepare(keeper, lifeline, reports);
        (void)signal(SIGCHLD, on_child); /* it was the action before */
        keeper_check(sigprocmask(SIG_SETMASK, &before, NULL) == 0, "change its signal mask");
        return;
    }
    keeper_close_inherited(&k, lifeline[WRITE_END]);
    nodes_add(&k, node);
    keeper_run(&k);
}
