/* restart.c - starts the program again as a new OS process, gives it the node's name, and drains. successor.h
 * has the protocol. */
#include <engset/blocking.h>
#include <engset/link.h>
#include <engset/logger.h>
#include <engset/stream.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include "base/assert.h"
#include "cluster/epmd/registration.h"
#include "cluster/node/sd_notify.h"
#include "cluster/service/vacate.h"
#include "listener/listener.h"
#include "platform/clock.h"
#include "platform/keeper.h"
#include "platform/proc_self.h"
#include "platform/program.h"
#include "port/fd_limit.h"
#include "port/reserve.h"
#include "proc/node/os_signal.h"
#include "proc/node/stages.h"
#include "proc/node/status.h"
#include "proc/process/process.h"
#include "proc/schedule/active_time.h"
#include "upgrade/command/commands.h"
#include "upgrade/trial/trial.h"
#include "upgrade/release/attempts_io.h"
#include "upgrade/release/client_output.h"
#include "upgrade/release/record_io.h"
#include "upgrade/release/state.h"
#include "upgrade/restart/successor.h"
#include "upgrade/trial/peers.h"
#include "upgrade/trial/responses.h"

ES_ATOMS(moves, engset_release_command);

enum {
    START_MS = 30000,
    LEAVE_MS = 2000,
    REACH_MS = 10000,
    REACH_AGAIN_MS = 100,
    DRAIN_MS = 600000,
    DRAIN_POLL_MS = 100,
    NODE_BYTES = 256
};

static struct {
    bool has_begun, is_over;
    es_pid process;
    es_pid session; /* of the command: it ends when its client has the result */
    int64_t deadline_ns;
    pid_t successor; /* 0: it has ended */
    bool has_fallen_back;
} drain;

/* ---- how this OS process was started ---- */

static struct {
    char program[PATH_MAX];
    char *arguments; /* each ends in a zero byte */
    size_t size;     /* 0: they could not be read */
} start;

static void start_read_arguments(void)
{
    const int fd = open(ESI_PROC_SELF("cmdline"), O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return;
    for (ssize_t got = 1; got > 0;) {
        char *larger = realloc(start.arguments, start.size + BUFSIZ);
        start.arguments = larger ? larger : start.arguments;
        got = larger ? read(fd, larger + start.size, BUFSIZ) : -1;
        start.size = got < 0 ? 0 : start.size + (size_t)got;
    }
    close(fd);
}

/* posix_spawn() cannot set a limit, and the other threads of the predecessor need its raised one. So the successor
 * returns to the original limit itself. */
static void start_restore_fd_limit(void)
{
    const char *text = secure_getenv("ES_SUCCESSOR_NOFILE");
    struct rlimit limit;
    if (!text || getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return;
    limit.rlim_cur = strtoull(text, NULL, 10);
    (void)setrlimit(RLIMIT_NOFILE, &limit); /* after a failure it keeps the raised one */
    (void)unsetenv("ES_SUCCESSOR_NOFILE");
}

/* Runs before main(), which may write into its arguments and change the working directory. */
__attribute__((constructor(150))) static void start_init(void)
{
    const char *program = secure_getenv("ES_PROGRAM");
    if (program)
        snprintf(start.program, sizeof start.program, "%s", program);
    else
        esi_program_start_path(start.program);
    (void)unsetenv("ES_PROGRAM"); /* it fails only for an invalid name */
    start_restore_fd_limit();
    start_read_arguments();
}

__attribute__((destructor)) static void start_fini(void)
{
    start.size = 0;
    free(start.arguments);
}

static bool start_has_name_from_stdin(void)
{
    const char *name = getenv("ENGSET_NODE");
    return name && strcmp(name, "stdin") == 0;
}

void esi_restart_init(void)
{
    const char *name = getenv("ENGSET_NODE");
    if (esi_release_options.node && name && *name && !start_has_name_from_stdin())
        esi_release_set_node(name);
    drain.has_begun = drain.is_over = drain.has_fallen_back = false;
}

/* ---- the new OS process ---- */

struct launch {
    char **arguments, **environment;
    const char *version; /* NULL: the known good one */
    const char *node;
    es_bin peers;
    int socket;
    pid_t pid;
    int failure; /* an errno */
    long leaked_count;
};

/* Returns the number of descriptors that a new program would inherit, apart from the standard ones. With
 * `sets_cloexec` it will not inherit them. */
static long inheritable_count(bool sets_cloexec)
{
    long count = 0;
    DIR *descriptors = opendir(ESI_PROC_SELF("fd"));
    if (!descriptors)
        return 0;
    for (const struct dirent *entry; (entry = readdir(descriptors));) {
        const int fd = (int)strtol(entry->d_name, NULL, 10);
        if (fd <= STDERR_FILENO || fcntl(fd, F_GETFD) != 0)
            continue;
        count++;
        if (sets_cloexec)
            (void)fcntl(fd, F_SETFD, FD_CLOEXEC); /* it fails if the descriptor has been closed */
    }
    closedir(descriptors);
    return count;
}

/* A leak through fopen() would outlive the restart that is to end it. A program may also rely on inheriting a
 * few descriptors, such as the lock of flock(1), so they stay unless they take half of the limit with which
 * the successor starts. Returns how many the successor does not get. */
static long launch_withhold_leaked(void)
{
    const bool is_leak = (rlim_t)inheritable_count(false) > esi_fd_limit_original().rlim_cur / 2;
    return is_leak ? inheritable_count(true) : 0;
}

static void launch_kill(void *block)
{
    const pid_t pid = *(pid_t *)block;
    if (waitpid(pid, NULL, WNOHANG) == 0 && kill(pid, SIGKILL) == 0)
        (void)waitpid(pid, NULL, 0); /* at worst a zombie stays */
    esi_keeper_remove(pid);
}

/* In a thread of es_blocking(). */
static void launch_spawn(void *block)
{
    struct launch *l = block;
    char variable[ESI_SUCCESSOR_VARIABLE_BYTES], program[sizeof "ES_PROGRAM=" + PATH_MAX], running[PATH_MAX];
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t blocked;
    esi_os_signals_survived(&blocked);
    /* A fall-back takes the file that runs, if that still exists: the new file may be the cause. */
    esi_program_real_path(running);
    const char *path = !l->version && access(running, X_OK) == 0 ? running : start.program;
    snprintf(program, sizeof program, "ES_PROGRAM=%s", start.program);
    l->environment[0] = variable;
    l->environment[1] = program;
    l->leaked_count = launch_withhold_leaked();
    l->failure = ENOMEM;
    if (posix_spawn_file_actions_init(&actions) != 0)
        return;
    l->environment[2] = esi_successor_describe_sockets(&actions);
    if (l->environment[2] && posix_spawnattr_init(&attributes) == 0) {
        if (posix_spawnattr_setsigmask(&attributes, &blocked) == 0 &&
            posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK) == 0 &&
            esi_keeper_pass_on(&actions) &&
            esi_successor_describe(l->version, l->socket, l->node, &actions, variable))
            l->failure = posix_spawn(&l->pid, path, &actions, &attributes, l->arguments, l->environment);
        (void)posix_spawnattr_destroy(&attributes); /* only frees */
    }
    free(l->environment[2]);
    (void)posix_spawn_file_actions_destroy(&actions); /* only frees */
    if (l->failure == 0 && !esi_keeper_add(l->pid)) {
        l->failure = errno;
        launch_kill(&l->pid);
    }
}

/* The first three variables are left for launch_spawn(). The next three, and both lists, are memory of the caller. */
static void launch_make_lists(struct launch *l)
{
    size_t count = 0, variables = 0;
    for (size_t i = 0; i < start.size; i++)
        count += start.arguments[i] == '\0';
    l->arguments = (char **)es_alloc((count + 1) * sizeof(char *));
    for (size_t i = 0, at = 0; i < count; at += strlen(l->arguments[i++]) + 1)
        l->arguments[i] = start.arguments + at;
    while (environ[variables])
        variables++;
    l->environment = (char **)es_alloc((variables + 8) * sizeof(char *));
    const size_t peers_bytes = sizeof "ES_SUCCESSOR_PEERS=" + l->peers.size;
    l->environment[3] = es_alloc(peers_bytes);
    snprintf(l->environment[3], peers_bytes, "ES_SUCCESSOR_PEERS=%.*s", (int)l->peers.size,
             l->peers.size ? (const char *)l->peers.data : "");
    l->environment[4] = esi_responses_describe();
    const size_t limit_bytes = sizeof "ES_SUCCESSOR_NOFILE=18446744073709551615";
    l->environment[5] = es_alloc(limit_bytes);
    snprintf(l->environment[5], limit_bytes, "ES_SUCCESSOR_NOFILE=%llu",
             (unsigned long long)esi_fd_limit_original().rlim_cur);
    memcpy((void *)(l->environment + 6), (const void *)environ, variables * sizeof(char *));
    l->environment[6 + variables] = esi_keeper_variable();
}

/* Starts the new OS process, and returns the socket to it. The socket belongs to no process: it closes when
 * this OS process ends. */
static int64_t launch(struct launch *l)
{
    char reason[96];
    int pair[2];
    if (start.size == 0)
        return es_fail(ES_EOS, "/proc/self/cmdline could not be read at the start of this node");
    launch_make_lists(l);
    l->failure =
        socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair) == 0 ? 0 : *es_errno();
    if (l->failure == 0) {
        l->socket = pair[1];
        if (es_blocking(launch_spawn, l, sizeof *l, ES_INFINITY) != ES_OK)
            l->failure = ENOMEM;
        close(pair[1]);
        if (l->failure)
            close(pair[0]);
    }
    if (l->leaked_count > 0)
        esi_release_log(
            "the new OS process does not inherit %ld descriptors, which this one seems to have leaked",
            l->leaked_count);
    es_free((void *)l->arguments);
    es_free(l->environment[3]);
    es_free(l->environment[4]);
    es_free(l->environment[5]);
    es_free((void *)l->environment);
    return l->failure ? es_fail(ES_EOS, "%s cannot be started: %s", start.program,
                                strerror_r(l->failure, reason, sizeof reason))
                      : pair[0];
}

static es_err restart_await(int socket, char wanted)
{
    char text[ESI_DETAIL_BYTES] = "";
    esi_active_watch(START_MS);
    int64_t got = esi_successor_read(socket, text, sizeof text - 1, es_now_ns() + START_MS * ESI_NS_PER_MS);
    if (got == ES_ETIMEOUT && esi_pause_ended_within(START_MS)) /* the successor may have been paused, too */
        got = esi_successor_read(socket, text, sizeof text - 1, es_now_ns() + START_MS * ESI_NS_PER_MS);
    const char *application = esi_version_current->application->name;
    if (got > 1 && text[0] == ESI_SUCCESSOR_LOADED &&
        strncmp(text + 1, application, ESI_SUCCESSOR_NAME_LENGTH) != 0)
        return es_fail(ES_EINVAL, "it is the application %s, and this node runs %s", text + 1, application);
    if (got > 0 && text[0] == wanted)
        return ES_OK;
    if (got > 0)
        return es_fail(ES_EINVAL, "the new OS process has failed: %s", text + 1);
    return got == ES_ETIMEOUT
               ? es_fail(ES_ETIMEOUT, "the new OS process has not started within %d s", START_MS / 1000)
               : es_fail(ES_EINVAL, "the new OS process has ended during its start: see its log");
}

/* Lets the new OS process take the name, and waits until its application runs. */
static es_err restart_go(int socket)
{
    return send(socket, (const char[]){ESI_SUCCESSOR_GO}, 1, MSG_NOSIGNAL) == 1
               ? restart_await(socket, ESI_SUCCESSOR_UP)
               : es_fail(ES_EINVAL, "the new OS process has ended during its start: see its log");
}

/* ---- draining ---- */

static void drain_set_successor(pid_t pid)
{
    drain.successor = pid;
    if (esi_sd_notify_hand_over(pid) != ES_OK)
        esi_release_log("systemd cannot be notified of the new main process");
}

/* An application cannot undo its drain, so a third OS process takes the name. False: it has failed. */
static bool drain_fall_back(void)
{
    struct launch l = {.node = es_atom_text(es_node_name())};
    esi_assert(!drain.has_fallen_back);
    drain.has_fallen_back = true;
    const int socket = (int)launch(&l);
    if (socket >= 0 && restart_await(socket, ESI_SUCCESSOR_LOADED) == ES_OK && restart_go(socket) == ES_OK) {
        drain_set_successor(l.pid);
        /* This call connects the two: without a port mapper the new one cannot. */
        (void)esi_successor_relay(esi_release_options.node, es_self(), esi_release_client().tag, "");
        esi_release_log("the known good version runs in the OS process %d", (int)l.pid);
        return true;
    }
    esi_release_log("the known good version does not start: %s", es_last_detail());
    if (socket >= 0)
        (void)!es_blocking(launch_kill, &l.pid, sizeof l.pid, ES_INFINITY);
    return false;
}

static void drain_check_successor(void)
{
    const pid_t pid = drain.successor;
    int status = 0; /* stays if the program reaps its children itself */
    if (!pid || waitpid(pid, &status, WNOHANG) == 0)
        return;
    drain.successor = 0;
    esi_keeper_remove(pid);
    if (status == 0 || (WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM)) {
        esi_release_log("the new OS process %d has stopped; this one drains, and then exits", (int)pid);
        esi_registration_allow_mapper(true);
        return;
    }
    es_log(ES_LOG_ERROR, "release: the new OS process %d has ended %s %d while this one drains", (int)pid,
           WIFSIGNALED(status) ? "by signal" : "with status",
           WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
    if (drain.has_fallen_back || !drain_fall_back()) {
        es_log(ES_LOG_ERROR,
               "release: no OS process accepts new work, so this one exits: start the node again");
        es_halt(1);
    }
}

static void drain_main(void)
{
    bool (*is_drained)(void) = esi_version_current->application->drain;
    for (;;) {
        const bool has_connections = !esi_listeners_drain();
        if ((!is_drained || is_drained()) && !has_connections)
            return;
        es_sleep(DRAIN_POLL_MS);
    }
}

bool esi_restart_drains(void)
{
    es_info info;
    if (!drain.has_begun || drain.is_over)
        return drain.has_begun;
    drain_check_successor();
    if (es_process_info(drain.session, &info))
        return true;
    const bool is_late = es_now_ns() >= drain.deadline_ns;
    if (is_late || (!es_pid_is_none(drain.process) && !es_process_info(drain.process, &info))) {
        esi_release_log("this OS process ends: %s",
                        is_late ? "its drain timeout has expired" : "it has drained");
        drain.is_over = true;
        esi_stop_request();
    } else if (es_pid_is_none(drain.process)) {
        drain.process = esi_spawn_unmarked(NULL, drain_main);
    }
    return true;
}

/* ---- the command ---- */

static es_err restart_check(const struct esi_release_request *request)
{
    if (getpid() == 1)
        return es_fail(ES_EINVAL,
                       "this node is PID 1: its container would stop with it, and the new OS process too. "
                       "Start a new container instead, or use engset run --keep-pid");
    if (!esi_release_options.node || esi_node_is_simulated())
        return es_fail(ES_EINVAL,
                       "this node cannot pass on its name: start it with engset run, or with .node "
                       "in its release options");
    if (start_has_name_from_stdin())
        return es_fail(ES_EINVAL,
                       "with ENGSET_NODE=stdin this node belongs to the program that has started it: "
                       "let that program start it again");
    if (es_release_predecessor().w)
        return es_fail(ES_EBUSY, "the previous OS process still drains");
    return esi_version_name_is_valid(request->version)
               ? ES_OK
               : es_fail(ES_ENOTFOUND, "\"%s\" is not a version", request->version);
}

/* The connection to the client has ended with the name. The client may not be in the port mapper for a
 * moment, and a line that is sent then is lost. If the client calls the new OS process instead, that one ends
 * the command with the line `result` (NULL: there is no new one), and the session here has nothing left to
 * do. */
static void restart_await_client(const char *result)
{
    const int64_t give_up_ns = es_now_ns() + REACH_MS * ESI_NS_PER_MS;
    const struct esi_release_client client = esi_release_client();
    while (!result || !esi_successor_relay(esi_release_options.node, client.pid, client.tag, result)) {
        if (esi_release_reaches(client.pid) || es_now_ns() >= give_up_ns)
            return;
        es_sleep(REACH_AGAIN_MS);
    }
    esi_release_forget_client();
    es_send_exit(drain.session, es_am_shutdown);
}

/* Gives up the name, and takes it back if the new OS process does not come up. */
static es_err restart_hand_over(int socket, struct launch *l)
{
    char reason[ESI_DETAIL_BYTES];
    const es_term drained = esi_services_vacate();
    const struct esi_release_client client = esi_release_client();
    if (!es_pid_is_none(client.pid)) /* it must keep waiting when its connection ends */
        es_send(client.pid, ES_TUPLE(client.tag, moves));
    (void)!es_node_leave(LEAVE_MS);
    /* A port mapper here would end with the drain, and the new OS process could not be found for a moment. */
    esi_registration_allow_mapper(false);
    es_err error = esi_release_join(&esi_release_options, l->node, true);
    /* The successor may call this node, which accepts no connection while the reserve is lent. */
    if (esi_fd_reserve_is_lent())
        esi_fd_reserve_keep(false);
    if (error == ES_OK)
        error = restart_go(socket);
    if (error == ES_OK) {
        es_drop(drained);
        return ES_OK;
    }
    snprintf(reason, sizeof reason, "%s", es_last_detail());
    (void)!es_blocking(launch_kill, &l->pid, sizeof l->pid, ES_INFINITY);
    l->pid = 0;
    (void)!es_node_leave(LEAVE_MS);
    esi_registration_allow_mapper(true);
    enum { JOIN_TRIES = 20 };
    for (int tries = 0; tries < JOIN_TRIES; tries++) {
        if (esi_release_join(&esi_release_options, esi_release_options.node, false) == ES_OK)
            break;
        es_sleep(DRAIN_POLL_MS); /* the port mapper may still list the new OS process */
    }
    esi_services_readmit(drained);
    es_drop(drained);
    restart_await_client(NULL);
    return es_fail(error, "%s", reason);
}

static es_err restart_run(const struct esi_release_request *request)
{
    const char *node = esi_release_options.node;
    char old_name[NODE_BYTES], result[2 * NODE_BYTES], reason[ESI_DETAIL_BYTES];
    const int at = (int)strcspn(node, "@");
    snprintf(old_name, sizeof old_name, "%.*s_old%d%s", at, node, (int)getpid(), node + at);
    struct launch l = {.version = request->version, .node = old_name, .peers = request->peers};
    esi_successor_keep_listeners(true);
    const int64_t socket = launch(&l);
    if (socket < 0) {
        esi_successor_keep_listeners(false);
        return (es_err)socket;
    }
    es_err error = restart_await((int)socket, ESI_SUCCESSOR_LOADED);
    if (error == ES_OK)
        error = restart_hand_over((int)socket, &l);
    if (error != ES_OK) {
        snprintf(reason, sizeof reason, "%s", es_last_detail());
        if (l.pid)
            (void)!es_blocking(launch_kill, &l.pid, sizeof l.pid, ES_INFINITY);
        (void)esi_attempts_forget(ESI_ATTEMPT_TRIAL, request->version); /* that kill was no reset */
        if (es_own_fd((int)socket) == ES_OK)
            es_close((int)socket);
        esi_successor_keep_listeners(false);
        return es_fail(error, "%s", reason);
    }
    esi_successor_keep_paths();
    esi_assert(!drain.has_begun); /* an OS process that drains refuses the command */
    drain.has_begun = true;
    esi_listeners_retire();
    drain.session = es_whereis(engset_release_command);
    drain.process = esi_spawn_unmarked(NULL, drain_main);
    drain.deadline_ns =
        es_now_ns() + (request->command.timeout_ms ? request->command.timeout_ms : DRAIN_MS) * ESI_NS_PER_MS;
    esi_release_leave_files();
    esi_trial_step(ESI_TRIAL_EVENT_END, ESI_TRIAL_RULE_NONE);
    drain_set_successor(l.pid);
    snprintf(result, sizeof result, "version %s runs in the OS process %d; the old one, %d, drains as %s",
             request->version, (int)l.pid, (int)getpid(), old_name);
    restart_await_client(result);
    esi_release_log("%s", result);
    return ES_OK;
}

es_err esi_restart(const struct esi_release_request *request)
{
    es_err error = restart_check(request);
    if (error != ES_OK)
        return error;
    esi_fd_reserve_lend(); /* only a restart ends a leak of descriptors */
    error = restart_run(request);
    if (error != ES_OK)
        esi_fd_reserve_keep(true);
    return error;
}
