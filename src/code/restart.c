/* restart.c - starts the program again as a new OS process, gives it the node's name, and drains. successor.h has
 * the protocol. */
#include <engset/blocking.h>
#include <engset/file.h>
#include <engset/link.h>
#include <engset/stream.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include "code/commands.h"
#include "code/successor.h"
#include "dist/ready.h"
#include "proc/process/process.h"
#include "proc/schedule/worker.h"

ES_ATOMS(moves, engset_release_command);

enum {
    NS_PER_MS = 1000000,
    START_MS = 30000,
    LEAVE_MS = 2000,
    REACH_MS = 10000,
    REACH_AGAIN_MS = 100,
    DRAIN_MS = 600000,
    DRAIN_LOOK_MS = 100,
    NODE_BYTES = 256
};

static char program[PATH_MAX];
static struct {
    bool has_begun, is_over;
    es_pid process;
    es_pid session; /* of the command: it ends when its client has the result */
    int64_t deadline_ns;
} drain;

void esi_restart_init(void)
{
    const ssize_t length = readlink("/proc/self/exe", program, sizeof program - 1);
    program[length > 0 ? length : 0] = '\0';
    drain.has_begun = drain.is_over = false;
}

/* ---- the new OS process ---- */

struct launch {
    char **arguments, **environment;
    const char *version, *node;
    int socket;
    pid_t pid;
    int failure; /* an errno */
};

/* In a thread of es_blocking(). */
static void launch_spawn(void *block)
{
    struct launch *l = block;
    char variable[ESI_SUCCESSOR_VARIABLE_BYTES];
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t how;
    sigset_t none;
    sigemptyset(&none);
    l->environment[0] = variable;
    l->failure = ENOMEM;
    if (posix_spawn_file_actions_init(&actions) != 0)
        return;
    if (posix_spawnattr_init(&how) == 0) {
        if (posix_spawnattr_setsigmask(&how, &none) == 0 &&
            posix_spawnattr_setflags(&how, POSIX_SPAWN_SETSIGMASK) == 0 &&
            esi_successor_describe(l->version, l->socket, l->node, &actions, variable))
            l->failure = posix_spawn(&l->pid, program, &actions, &how, l->arguments, l->environment);
        (void)posix_spawnattr_destroy(&how); /* only frees */
    }
    (void)posix_spawn_file_actions_destroy(&actions); /* only frees */
}

static void launch_kill(void *block)
{
    const pid_t pid = *(pid_t *)block;
    if (waitpid(pid, NULL, WNOHANG) == 0 && kill(pid, SIGKILL) == 0)
        (void)waitpid(pid, NULL, 0); /* at worst a zombie stays */
}

/* Both lists are memory of the caller. The first variable is left for launch_spawn(). */
static void launch_make_lists(struct launch *l, es_bin command_line)
{
    size_t count = 0, variables = 0;
    for (size_t i = 0; i < command_line.size; i++)
        count += ((const char *)command_line.data)[i] == '\0';
    l->arguments = (char **)es_alloc((count + 1) * sizeof(char *));
    for (size_t i = 0, at = 0; i < count; at += strlen(l->arguments[i++]) + 1)
        l->arguments[i] = (char *)(uintptr_t)command_line.data + at;
    while (environ[variables])
        variables++;
    l->environment = (char **)es_alloc((variables + 2) * sizeof(char *));
    memcpy((void *)(l->environment + 1), (const void *)environ, variables * sizeof(char *));
}

/* Returns the socket to it, which belongs to no process: it closes when this OS process ends. */
static int64_t launch(struct launch *l)
{
    char why[96];
    es_term command_line;
    es_bin bytes = {0};
    int pair[2];
    es_err error = es_file_read_all("/proc/self/cmdline", &command_line);
    if (error != ES_OK)
        return error;
    (void)es_get_bin(command_line, &bytes);
    launch_make_lists(l, bytes);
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
    es_free((void *)l->arguments);
    es_free((void *)l->environment);
    es_drop(command_line);
    return l->failure
               ? es_fail(ES_EOS, "%s cannot be started: %s", program, strerror_r(l->failure, why, sizeof why))
               : pair[0];
}

static es_err restart_await(int socket, char wanted)
{
    char text[ESI_DETAIL_BYTES] = "";
    const int64_t got =
        esi_successor_read(socket, text, sizeof text - 1, es_now_ns() + START_MS * (int64_t)NS_PER_MS);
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

/* ---- draining ---- */

static void drain_main(void)
{
    bool (*is_drained)(void) = esi_version_current->application->drain;
    while (is_drained && !is_drained())
        es_sleep(DRAIN_LOOK_MS);
}

bool esi_restart_drains(void)
{
    es_info info;
    if (!drain.has_begun || drain.is_over)
        return drain.has_begun;
    if (es_process_info(drain.session, &info))
        return true;
    const bool is_late = es_now_ns() >= drain.deadline_ns;
    if (is_late || (!es_pid_is_none(drain.process) && !es_process_info(drain.process, &info))) {
        esi_release_tell("this OS process ends: %s",
                         is_late ? "its time to drain is over" : "it has drained");
        drain.is_over = kill(getpid(), SIGTERM) == 0;
    } else if (es_pid_is_none(drain.process)) {
        drain.process = esi_spawn_unmarked(NULL, drain_main);
    }
    return true;
}

/* ---- the command ---- */

static es_err restart_check(const struct esi_order *order)
{
    if (getpid() == 1)
        return es_fail(ES_EINVAL,
                       "this node is PID 1: its container would end with it, and the new OS process too. "
                       "Start a new container instead");
    if (!esi_release.options.node || esi_node.is_sim)
        return es_fail(ES_EINVAL, "this node cannot pass on its name: start it by engset run, or with .node "
                                  "in its release options");
    if (es_release_predecessor().w)
        return es_fail(ES_EBUSY, "the OS process before this one still drains");
    return esi_version_name_is_valid(order->version)
               ? ES_OK
               : es_fail(ES_ENOTFOUND, "\"%s\" is no version", order->version);
}

/* The connection to the client has ended with the name. The client may not be in the port mapper for a moment,
 * and a line that is sent then is lost. */
static void restart_await_client(void)
{
    const int64_t give_up_ns = es_now_ns() + REACH_MS * (int64_t)NS_PER_MS;
    while (!esi_release_reaches(esi_release.client) && es_now_ns() < give_up_ns)
        es_sleep(REACH_AGAIN_MS);
}

/* Gives up the name, and takes it back if the new OS process does not come up. */
static es_err restart_hand_over(int socket, struct launch *l)
{
    char why[ESI_DETAIL_BYTES];
    if (!es_pid_is_none(esi_release.client)) /* it is to wait for the result, although its connection ends */
        es_send(esi_release.client, ES_TUPLE(esi_release.tag, moves));
    (void)!es_node_leave(LEAVE_MS);
    es_err error = esi_release_join(&esi_release.options, l->node, true);
    if (error == ES_OK && send(socket, (const char[]){ESI_SUCCESSOR_GO}, 1, MSG_NOSIGNAL) != 1)
        error = es_fail(ES_EINVAL, "the new OS process has ended during its start: see its log");
    if (error == ES_OK && (error = restart_await(socket, ESI_SUCCESSOR_UP)) == ES_OK)
        return ES_OK;
    snprintf(why, sizeof why, "%s", es_last_detail());
    (void)!es_blocking(launch_kill, &l->pid, sizeof l->pid, ES_INFINITY);
    l->pid = 0;
    (void)!es_node_leave(LEAVE_MS);
    for (int tries = 0;
         tries < 20 && esi_release_join(&esi_release.options, esi_release.options.node, false) != ES_OK;
         tries++)
        es_sleep(DRAIN_LOOK_MS); /* the port mapper may still know the other one */
    restart_await_client();
    return es_fail(error, "%s", why);
}

es_err esi_restart(const struct esi_order *order)
{
    const char *node = esi_release.options.node;
    char old_name[NODE_BYTES], why[ESI_DETAIL_BYTES];
    es_err error = restart_check(order);
    if (error != ES_OK)
        return error;
    const int at = (int)strcspn(node, "@");
    snprintf(old_name, sizeof old_name, "%.*s_old%d%s", at, node, (int)getpid(), node + at);
    struct launch l = {.version = order->version, .node = old_name};
    const int64_t socket = launch(&l);
    if (socket < 0)
        return (es_err)socket;
    if ((error = restart_await((int)socket, ESI_SUCCESSOR_LOADED)) == ES_OK)
        error = restart_hand_over((int)socket, &l);
    if (error != ES_OK) {
        snprintf(why, sizeof why, "%s", es_last_detail());
        if (l.pid)
            (void)!es_blocking(launch_kill, &l.pid, sizeof l.pid, ES_INFINITY);
        if (es_own_fd((int)socket) == ES_OK)
            es_close((int)socket);
        return es_fail(error, "%s", why);
    }
    drain.has_begun = true;
    drain.session = es_whereis(engset_release_command);
    drain.process = esi_spawn_unmarked(NULL, drain_main);
    drain.deadline_ns =
        es_now_ns() + (order->command.timeout_ms ? order->command.timeout_ms : DRAIN_MS) * NS_PER_MS;
    esi_release.crashes_fd = -1; /* the files are the successor's */
    esi_release.is_on_trial = false;
    if (esi_ready_hand_over(l.pid) != ES_OK)
        esi_release_tell("systemd cannot be told of the new main process");
    restart_await_client();
    esi_release_tell("version %s runs in the OS process %d; the old one, %d, drains as %s", order->version,
                     (int)l.pid, (int)getpid(), old_name);
    return ES_OK;
}
