/* os_process.c - reads the threads of a node in /proc, and enters its namespaces. */
#include "cli/observe/transport/os_process.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/nsfs.h>
#include <sched.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#ifndef PIDFD_THREAD
#define PIDFD_THREAD O_EXCL /* Linux 6.9 */
#endif

enum { PATH_BYTES = 64, SOCKET_TYPE = SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK };

/* ---- the mark ---- */

struct thread_status {
    char name[ESI_THREAD_NAME_BYTES], state;
    pid_t group, parent;
    uid_t user;
    bool is_caught, is_pending; /* ESI_ATTACH_SIGNAL */
};

static bool mask_has_signal(const char *text)
{
    return strtoull(text, NULL, 16) >> (ESI_ATTACH_SIGNAL - 1) & 1;
}

static void status_parse_line(char *value, struct thread_status *status)
{
    const char *key = strsep(&value, "\t");
    if (!value)
        return;
    if (strcmp(key, "Name:") == 0)
        (void)snprintf(status->name, sizeof status->name, "%.*s", (int)strcspn(value, "\n"), value);
    else if (strcmp(key, "State:") == 0)
        status->state = *value;
    else if (strcmp(key, "Tgid:") == 0)
        status->group = (pid_t)strtol(value, NULL, 10);
    else if (strcmp(key, "PPid:") == 0)
        status->parent = (pid_t)strtol(value, NULL, 10);
    else if (strcmp(key, "Uid:") == 0) /* the effective one is the second */
        status->user = (uid_t)strtoul(value + strcspn(value, "\t"), NULL, 10);
    else if (strcmp(key, "SigCgt:") == 0)
        status->is_caught = mask_has_signal(value);
    else if (strcmp(key, "SigPnd:") == 0)
        status->is_pending = mask_has_signal(value);
}

/* All zero for a thread that has ended. */
static struct thread_status status_read(const struct esi_os_process *p, pid_t thread)
{
    struct thread_status status = {0};
    char path[PATH_BYTES], line[256];
    (void)snprintf(path, sizeof path, "task/%d/status", (int)thread);
    const int fd = openat(p->folder, path, O_RDONLY | O_CLOEXEC);
    FILE *file = fd < 0 ? NULL : fdopen(fd, "r");
    while (file && fgets(line, sizeof line, file))
        status_parse_line(line, &status);
    if (file)
        (void)fclose(file); /* it was only read */
    else if (fd >= 0)
        close(fd);
    return status;
}

static bool status_is_marked(const struct esi_os_process *p, struct thread_status status)
{
    return status.group == p->pid && status.is_caught && strcmp(status.name, ESI_ATTACH_MARK) == 0;
}

bool esi_os_process_scan(struct esi_os_process *p)
{
    struct dirent **entries = NULL;
    bool is_alive = false;
    *p = (struct esi_os_process){.pid = p->pid, .folder = p->folder};
    const int count = scandirat(p->folder, "task", &entries, NULL, NULL);
    for (int i = 0; i < count; i++) {
        const pid_t thread = (pid_t)strtol(entries[i]->d_name, NULL, 10);
        const struct thread_status status = status_read(p, thread);
        free(entries[i]);
        is_alive |= status.state && status.state != 'Z';
        if (strncmp(status.name, ESI_ATTACH_LISTENER, strlen(ESI_ATTACH_LISTENER)) == 0)
            memcpy(p->listener, status.name, sizeof p->listener);
        /* The oldest counts: a new thread has the name of its creator for a moment. */
        if (p->marked_thread || !status_is_marked(p, status))
            continue;
        p->marked_thread = thread;
        p->user = status.user;
        p->is_stopped = status.state == 'T';
        p->is_signal_pending = status.is_pending;
    }
    free((void *)entries);
    return is_alive;
}

/* Only a keeper's nodes are started with ES_KEEPER. Their forks have it too, but have no mark. */
static bool process_has_keeper(const struct esi_os_process *p)
{
    char *entry = NULL;
    size_t capacity = 0;
    bool is_found = false;
    const int fd = openat(p->folder, "environ", O_RDONLY | O_CLOEXEC);
    FILE *file = fd < 0 ? NULL : fdopen(fd, "r");
    while (file && !is_found && getdelim(&entry, &capacity, '\0', file) > 0)
        is_found = strncmp(entry, "ES_KEEPER=", strlen("ES_KEEPER=")) == 0;
    free(entry);
    if (file)
        (void)fclose(file); /* it was only read */
    else if (fd >= 0)
        close(fd);
    return is_found;
}

static bool process_is_kept_child(struct esi_os_process *p, pid_t parent)
{
    if (status_read(p, p->pid).parent != parent || !process_has_keeper(p))
        return false;
    return esi_os_process_scan(p) && p->marked_thread;
}

/* Reads all of /proc, since not every kernel has the file `children`. */
static struct esi_os_process process_open_kept_child(pid_t parent)
{
    struct esi_os_process found = {.folder = -1};
    DIR *all = opendir("/proc");
    for (const struct dirent *entry; all && found.folder < 0 && (entry = readdir(all));) {
        struct esi_os_process p = {.pid = (pid_t)strtol(entry->d_name, NULL, 10)};
        p.folder = p.pid > 0 ? openat(dirfd(all), entry->d_name, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
        if (p.folder < 0)
            continue;
        if (process_is_kept_child(&p, parent))
            found = p;
        else
            close(p.folder);
    }
    if (all)
        closedir(all);
    return found;
}

struct esi_os_process esi_os_process_open_kept(pid_t pid)
{
    const struct esi_os_process node = process_open_kept_child(pid);
    if (node.folder < 0)
        return node;
    const struct esi_os_process successor = process_open_kept_child(node.pid);
    if (successor.folder < 0)
        return node;
    close(node.folder);
    return successor;
}

/* A signal for the whole OS process would interrupt a system call of the program, or end the program if the
 * node has just stopped. So tgkill() serves where a pidfd cannot name a thread. */
bool esi_os_process_signal(const struct esi_os_process *p)
{
    const int pidfd = (int)syscall(SYS_pidfd_open, p->marked_thread, PIDFD_THREAD);
    long failed = -1;
    if (!status_is_marked(p, status_read(p, p->marked_thread)))
        errno = ESRCH;
    else if (pidfd >= 0)
        failed = syscall(SYS_pidfd_send_signal, pidfd, ESI_ATTACH_SIGNAL, NULL, 0);
    else
        failed = tgkill(p->pid, p->marked_thread, ESI_ATTACH_SIGNAL);
    if (pidfd >= 0)
        close(pidfd);
    return !failed;
}

/* ---- namespaces ---- */

/* The main thread may have ended, and then has no namespaces. */
static void namespace_path(const struct esi_os_process *p, const char *name, char out[PATH_BYTES])
{
    (void)snprintf(out, PATH_BYTES, "task/%d/%s", (int)(p->marked_thread ?: p->pid), name);
}

/* False also if this user may not see it. */
static bool namespace_differs(const struct esi_os_process *p, const char *name)
{
    char path[PATH_BYTES], peer_path[PATH_BYTES];
    struct stat local, peer;
    namespace_path(p, name, peer_path);
    (void)snprintf(path, sizeof path, "/proc/self/%s", name);
    return stat(path, &local) == 0 && fstatat(p->folder, peer_path, &peer, 0) == 0 &&
           local.st_ino != peer.st_ino;
}

/* Replaces `fd` by a socket of `network`. A user without privileges first enters the user namespace that owns
 * it, which only an OS process with one thread can do. So a child does that, and shares the descriptors. */
static bool socket_replace(int fd, int network)
{
    int status = -1;
    const int owner = ioctl(network, NS_GET_USERNS);
    const pid_t child = (pid_t)syscall(SYS_clone, (long)CLONE_FILES, NULL, NULL, NULL, NULL);
    if (child == 0) {
        const bool is_inside =
            setns(network, CLONE_NEWNET) == 0 ||
            (geteuid() != 0 && setns(owner, CLONE_NEWUSER) == 0 && setns(network, CLONE_NEWNET) == 0);
        const long made = is_inside ? syscall(SYS_socket, AF_UNIX, SOCKET_TYPE, 0) : -1;
        const bool is_done =
            made >= 0 && syscall(SYS_dup3, made, fd, O_CLOEXEC) == fd && syscall(SYS_close, made) == 0;
        (void)syscall(SYS_exit_group, !is_done); /* does not return */
    }
    while (child > 0 && waitpid(child, &status, __WALL) < 0 && errno == EINTR) {
    }
    if (owner >= 0)
        close(owner);
    return status == 0;
}

int esi_os_process_socket(const struct esi_os_process *p)
{
    const int fd = socket(AF_UNIX, SOCKET_TYPE, 0);
    if (fd < 0 || !namespace_differs(p, "ns/net"))
        return fd;
    char path[PATH_BYTES];
    namespace_path(p, "ns/net", path);
    const int network = openat(p->folder, path, O_RDONLY | O_CLOEXEC);
    const bool is_replaced = network >= 0 && socket_replace(fd, network);
    if (network >= 0)
        close(network);
    if (is_replaced)
        return fd;
    close(fd);
    return -1;
}

bool esi_os_process_connect(const struct esi_os_process *p, int fd)
{
    struct sockaddr_un address;
    struct ucred peer;
    const socklen_t size = esi_attach_address(p->listener, &address);
    /* A node in another user namespace cannot recognise root, which therefore connects as the node's user.
     * The system call, unlike seteuid(), changes only this thread. */
    const bool has_changed =
        geteuid() == 0 && namespace_differs(p, "ns/user") && syscall(SYS_setresuid, -1, p->user, -1) == 0;
    const bool is_connected = connect(fd, (struct sockaddr *)&address, size) == 0;
    if (has_changed && syscall(SYS_setresuid, -1, 0, -1) != 0)
        abort();
    return is_connected && getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}) == 0 &&
           peer.pid == p->pid;
}
