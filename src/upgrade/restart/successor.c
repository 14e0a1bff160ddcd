/* successor.c - passes descriptors and the node's name from one OS process to the next, on both sides of a
 * restart. */
#include "upgrade/restart/successor.h"
#include "base/assert.h"

#include <engset/call.h>
#include <engset/link.h>
#include <engset/receive.h>
#include <engset/stream.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/memstream.h"
#include "base/uninterrupted.h"
#include "upgrade/load/folder.h"
#include "cluster/node/join.h"
#include "listener/socket.h"
#include "port/inherit.h"
#include "port/store.h"
#include "proc/node/os_signal.h"
#include "proc/schedule/schedule.h"

ES_ATOMS(engset_successor, awaits, line, done);

enum { NAME_BYTES = 32, FDS_MAX = 16, NODE_BYTES = 256, RELAY_MS = 10000 };

struct descriptors {
    int count;
    struct {
        char name[NAME_BYTES];
        int fd;
        ino_t inode; /* shows that the number has been closed, or used again */
    } all[FDS_MAX];
};

static struct {
    pthread_mutex_t lock; /* guards the lists; before a descriptor's lock */
    struct descriptors to_pass, passed;
    struct descriptors taken; /* the last duplicates of those that stay in `passed` */
    struct descriptors kept;  /* esi_successor_keep_listeners() */
} fds = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* The OS process that has started this one. The first three are written before main(). */
static struct {
    char wanted_version[ESI_VERSION_BYTES], node[NODE_BYTES];
    int socket;                     /* -1: this is no successor */
    _Atomic uint64_t draining_node; /* the atom of `node`, while it drains */
} predecessor = {.socket = -1};

/* ---- descriptors ---- */

static ino_t descriptor_inode(int fd)
{
    struct stat file;
    return fstat(fd, &file) == 0 ? file.st_ino : 0;
}

/* Returns -1 if there is none. */
static int descriptors_take(struct descriptors *list, const char *name)
{
    for (int i = 0; i < list->count; i++)
        if (strcmp(list->all[i].name, name) == 0) {
            const int fd = list->all[i].fd;
            list->all[i] = list->all[--list->count];
            return fd;
        }
    return -1;
}

static bool descriptors_add(struct descriptors *list, const char *name, int fd)
{
    if (list->count == FDS_MAX)
        return false;
    snprintf(list->all[list->count].name, NAME_BYTES, "%s", name);
    list->all[list->count].inode = descriptor_inode(fd);
    list->all[list->count++].fd = fd;
    return true;
}

static bool is_valid_name(const char *name)
{
    const size_t length = strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_");
    return length > 0 && length < NAME_BYTES && !name[length];
}

static bool is_listener_name(const char *name)
{
    return strncmp(name, ESI_LISTENER_FD_PREFIX, strlen(ESI_LISTENER_FD_PREFIX)) == 0;
}

es_err es_release_pass_fd(const char *name, int fd)
{
    if (!is_valid_name(name))
        return es_fail(ES_EINVAL, "release_pass_fd: a name must have 1 to %d letters, digits and _",
                       NAME_BYTES - 1);
    uint32_t before = esi_uninterrupted_lock(&fds.lock);
    (void)descriptors_take(&fds.to_pass, name);
    const bool fits = fd < 0 || descriptors_add(&fds.to_pass, name, fd);
    esi_uninterrupted_unlock(&fds.lock, before);
    return fits ? ES_OK
                : es_fail(ES_ELIMIT, "release_pass_fd: at most %d descriptors can be passed on", FDS_MAX);
}

/* Returns -1 if there is none, or it has been closed. */
static int descriptors_get(const struct descriptors *list, const char *name)
{
    for (int i = 0; i < list->count; i++)
        if (strcmp(list->all[i].name, name) == 0 && descriptor_inode(list->all[i].fd) == list->all[i].inode)
            return list->all[i].fd;
    return -1;
}

/* With the lock held. While the predecessor has an address, a process that restarts cannot bind it. So the
 * original of such a socket stays here for that time. */
static int64_t successor_take(struct esi_process *self, const char *name)
{
    if (descriptors_get(&fds.kept, name) >= 0)
        return esi_inherit_duplicate(self, descriptors_get(&fds.kept, name), "release_take_fd");
    const int original = descriptors_get(&fds.passed, name);
    if (original < 0)
        return esi_fail(self, ES_ENOTFOUND, "release_take_fd: no OS process has passed on %s", name);
    if (descriptors_get(&fds.taken, name) >= 0)
        return esi_fail(self, ES_ENOTFOUND, "release_take_fd: %s was taken, and is still open", name);
    const int64_t fd = esi_inherit_duplicate(self, original, "release_take_fd");
    if (fd < 0)
        return fd;
    (void)descriptors_take(&fds.taken, name);
    if (!predecessor.draining_node || !esi_inherit_holds_address(original) ||
        !descriptors_add(&fds.taken, name, (int)fd))
        close(descriptors_take(&fds.passed, name));
    return fd;
}

int64_t es_release_take_fd(const char *name)
{
    struct esi_process *self;
    if (!is_valid_name(name))
        return es_fail(ES_ENOTFOUND, "release_take_fd: no descriptor can have that name");
    const es_err error = esi_fd_enter("release_take_fd", &self);
    if (error != ES_OK)
        return error;
    pthread_mutex_lock(&fds.lock);
    const int64_t fd = successor_take(self, name);
    pthread_mutex_unlock(&fds.lock);
    esi_leave();
    return fd;
}

/* Only a release can restart, so another program loses nothing if the list is full. */
static bool successor_pass_listener(const char *name, int fd)
{
    const es_err error = es_release_pass_fd(name, fd);
    return error == ES_OK || !es_release_version().w;
}

__attribute__((constructor(150))) static void successor_register(void)
{
    esi_listener_restart_hooks.take = es_release_take_fd;
    esi_listener_restart_hooks.pass = successor_pass_listener;
}

/* ---- both OS processes ---- */

int64_t esi_successor_read(int socket, char *out, size_t size, int64_t deadline_ns)
{
    for (;;) {
        const int64_t ready = es_wait_fd(socket, POLLIN, deadline_ns);
        if (ready < 0)
            return ready;
        const ssize_t got = recv(socket, out, size, MSG_DONTWAIT);
        if (got >= 0 || (*es_errno() != EAGAIN && *es_errno() != EINTR))
            return got > 0 ? got : 0;
    }
}

/* ---- the old OS process ---- */

void esi_successor_keep_listeners(bool keeps)
{
    esi_enter();
    pthread_mutex_lock(&fds.lock);
    while (fds.kept.count > 0)
        close(fds.kept.all[--fds.kept.count].fd);
    for (int i = 0; keeps && i < fds.to_pass.count; i++) {
        const int copy =
            is_listener_name(fds.to_pass.all[i].name) ? fcntl(fds.to_pass.all[i].fd, F_DUPFD_CLOEXEC, 3) : -1;
        if (copy >= 0 && descriptors_add(&fds.kept, fds.to_pass.all[i].name, copy))
            esi_inherit_keep_path(fds.to_pass.all[i].fd);
    }
    pthread_mutex_unlock(&fds.lock);
    esi_leave();
}

/* For a socket that is kept while its listener does not run. */
static void descriptors_add_stored(void *list, const char *name, const char *tag, int fd)
{
    (void)name;
    if (tag[0] && descriptors_get(list, tag) < 0) {
        (void)descriptors_take(list, tag);
        (void)descriptors_add(list, tag, fd); /* its listener has warned if it does not fit */
    }
}

bool esi_successor_describe(const char *to, int socket, const char *node, posix_spawn_file_actions_t *actions,
                            char out[static ESI_SUCCESSOR_VARIABLE_BYTES])
{
    uint32_t before = esi_uninterrupted_lock(&fds.lock);
    struct descriptors list = fds.to_pass;
    for (int i = 0; i < fds.kept.count; i++) {
        (void)descriptors_take(&list, fds.kept.all[i].name);
        (void)descriptors_add(&list, fds.kept.all[i].name, fds.kept.all[i].fd);
    }
    esi_uninterrupted_unlock(&fds.lock, before);
    esi_store_each(descriptors_add_stored, &list);
    size_t length = (size_t)snprintf(out, ESI_SUCCESSOR_VARIABLE_BYTES, "ES_SUCCESSOR=%.47s %d %.255s",
                                     to ? to : "*", socket, node);
    /* A copy to the same number clears FD_CLOEXEC. */
    bool is_done = posix_spawn_file_actions_adddup2(actions, socket, socket) == 0;
    for (int i = 0; i < list.count; i++) {
        if (descriptor_inode(list.all[i].fd) != list.all[i].inode)
            continue;
        length += (size_t)snprintf(out + length, ESI_SUCCESSOR_VARIABLE_BYTES - length, " %s=%d",
                                   list.all[i].name, list.all[i].fd);
        esi_assert(length < ESI_SUCCESSOR_VARIABLE_BYTES);
        is_done &= posix_spawn_file_actions_adddup2(actions, list.all[i].fd, list.all[i].fd) == 0;
    }
    return is_done;
}

struct sockets_variable {
    FILE *text;
    posix_spawn_file_actions_t *actions;
    bool is_complete;
};

static void sockets_variable_add(void *context, const char *name, const char *tag, int fd)
{
    struct sockets_variable *variable = context;
    if (tag[0])
        return;
    variable->is_complete &= fprintf(variable->text, "%d %s\n", fd, name) > 0;
    variable->is_complete &= posix_spawn_file_actions_adddup2(variable->actions, fd, fd) == 0;
}

char *esi_successor_describe_sockets(posix_spawn_file_actions_t *actions)
{
    char *text = NULL;
    size_t size;
    struct sockets_variable variable = {.text = esi_memstream_open(&text, &size), .actions = actions};
    if (!variable.text)
        return NULL;
    variable.is_complete = fputs("ES_SOCKETS=", variable.text) >= 0;
    esi_store_each(sockets_variable_add, &variable);
    variable.is_complete &= fclose(variable.text) == 0;
    if (variable.is_complete)
        return text;
    free(text);
    return NULL;
}

void esi_successor_keep_paths(void)
{
    esi_enter();
    pthread_mutex_lock(&fds.lock);
    for (int i = 0; i < fds.to_pass.count; i++)
        esi_inherit_keep_path(fds.to_pass.all[i].fd);
    pthread_mutex_unlock(&fds.lock);
    esi_leave();
}

es_err esi_release_join(const es_release_options *options, const char *node, bool is_hidden)
{
    es_join_options join = options->join ? *options->join : (es_join_options){0};
    join.hidden |= is_hidden;
    join.port = is_hidden ? 0 : join.port;
    esi_join_override_name(is_hidden ? node : NULL);
    const es_err error = options->join_by ? options->join_by(node, &join) : es_node_join(node, &join);
    esi_join_override_name(NULL);
    return error;
}

bool esi_successor_relay(const char *node, es_pid client, es_ref tag, const char *text)
{
    es_atom name;
    es_term answer = es_none();
    const bool is_relayed =
        es_atom_make(node, strlen(node), &name) == ES_OK &&
        es_try_call(ES_AT(engset_successor, name), ES_TUPLE(client, tag, text), RELAY_MS, &answer) == ES_OK &&
        es_is(answer, es_am_true);
    es_drop(answer);
    return is_relayed;
}

/* ---- the new OS process ---- */

static int keep_from_children(const char *number)
{
    const long fd = strtol(number, NULL, 10);
    return fd > 2 && fd < INT32_MAX && fcntl((int)fd, F_SETFD, FD_CLOEXEC) == 0 ? (int)fd : -1;
}

static void successor_read_sockets(void)
{
    const char *text = secure_getenv("ES_SOCKETS");
    char name[ESI_STORE_NAME_BYTES], number[12];
    for (int used = 0; text && sscanf(text, " %11[0-9]%*c%255[^\n]%n", number, name, &used) == 2;
         text += used)
        esi_store_inherit(name, keep_from_children(number));
    (void)unsetenv("ES_SOCKETS"); /* it fails only for an invalid name */
}

/* Programs that this one starts get neither the variable nor the descriptors. */
__attribute__((constructor(150))) static void successor_read_variable(void)
{
    const char *text = secure_getenv("ES_SUCCESSOR");
    char name[NAME_BYTES], number[12];
    int used = 0;
    if (!text)
        return;
    if (sscanf(text, "%47s %11[0-9] %255s%n", predecessor.wanted_version, number, predecessor.node, &used) ==
        3)
        predecessor.socket = keep_from_children(number);
    for (text += used;
         predecessor.socket >= 0 && sscanf(text, " %31[^=]=%11[0-9]%n", name, number, &used) == 2;
         text += used)
        (void)descriptors_add(&fds.passed, name, keep_from_children(number));
    if (predecessor.socket >= 0) {
        successor_read_sockets();
        esi_join_defer();
        esi_os_signals_adopt_blocked();
    }
    (void)unsetenv("ES_SUCCESSOR"); /* it fails only for an invalid name */
}

const char *esi_successor_version(void)
{
    return predecessor.socket >= 0 && *predecessor.wanted_version != '*' ? predecessor.wanted_version : NULL;
}

es_atom es_release_predecessor(void)
{
    return (es_atom){predecessor.draining_node};
}

static void successor_send(const char *text)
{
    (void)!send(predecessor.socket, text, strlen(text),
                MSG_NOSIGNAL); /* a closed socket is found at the next read */
}

static void successor_relay_main(void)
{
    es_pid waiting = ES_NO_PID, client;
    es_term from;
    es_ref tag;
    es_bin text;
    for (;;)
        es_receive {
            es_case(ES_TUPLE(awaits, &client))
                waiting = client;
            es_case_call(from, ES_TUPLE(&client, &tag, &text)) {
                const bool is_sent = es_pid_equal(client, waiting) &&
                                     es_send(client, ES_TUPLE(tag, ES_TUPLE(line, text))) == ES_OK &&
                                     es_send(client, ES_TUPLE(tag, ES_TUPLE(done, (int)ES_OK, ""))) == ES_OK;
                es_reply_to(from, is_sent);
            }
            es_case(ES_ANY) {
            }
        }
}

static void successor_forget_predecessor(void)
{
    uint32_t before = esi_uninterrupted_lock(&fds.lock);
    while (fds.taken.count > 0)
        close(descriptors_take(&fds.passed, fds.taken.all[--fds.taken.count].name));
    for (int i = fds.passed.count - 1; i >= 0; i--) /* no listener has its address any more */
        if (is_listener_name(fds.passed.all[i].name))
            close(descriptors_take(&fds.passed, fds.passed.all[i].name));
    predecessor.draining_node = 0;
    esi_uninterrupted_unlock(&fds.lock, before);
}

static void successor_await_end(void)
{
    char byte;
    es_set_group_leader(es_self(), es_self());
    const es_pid relay = es_spawn_opt(ES_WITH(.name = "engset_successor"), successor_relay_main);
    for (int64_t got = 1; got > 0 || got == ES_ENOMEM;)
        got = esi_successor_read(predecessor.socket, &byte, 1, ES_INFINITY);
    successor_forget_predecessor();
    if (!es_pid_is_none(relay))
        es_send_exit(relay, es_am_shutdown);
}

es_err esi_successor_await_name(const char *application)
{
    char byte = 0, loaded[ESI_SUCCESSOR_NAME_LENGTH + 2];
    es_atom node;
    if (predecessor.socket < 0)
        return ES_OK;
    if (es_atom_make(predecessor.node, strlen(predecessor.node), &node) != ES_OK)
        return es_fail(ES_ENOMEM, "there is no atom for %s", predecessor.node);
    snprintf(loaded, sizeof loaded, "%c%s", ESI_SUCCESSOR_LOADED, application);
    successor_send(loaded);
    if (esi_successor_read(predecessor.socket, &byte, 1, ES_INFINITY) != 1 || byte != ESI_SUCCESSOR_GO)
        return es_fail(ES_ECLOSED, "the previous OS process has abandoned the restart");
    predecessor.draining_node = node.w;
    return es_pid_is_none(es_spawn(successor_await_end)) ? es_last_error() : ES_OK;
}

void esi_successor_notify(const char *failure)
{
    char text[300];
    snprintf(text, sizeof text, "%c%s", failure ? ESI_SUCCESSOR_FAILED : ESI_SUCCESSOR_UP,
             failure ? failure : "");
    if (predecessor.socket >= 0)
        successor_send(text);
}
