/* sd_notify.c - notifies the service manager that the program is ready or stopping: es_ready(). */
#include "cluster/node/sd_notify.h"

#include <engset/cluster.h>
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>
#include "platform/environment.h"
#include "platform/keeper.h"

/* systemd: a datagram to a Unix socket. A name that begins with @ is abstract. */
static es_err notify_systemd(const char *text)
{
    const char *path = esi_machine_getenv("NOTIFY_SOCKET");
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    if (!path || !*path)
        return ES_OK;
    size_t length = strlen(path);
    if (length >= sizeof to.sun_path)
        return es_fail(ES_EINVAL, "ready: NOTIFY_SOCKET is too long");
    memcpy(to.sun_path, path, length);
    if (*path == '@')
        to.sun_path[0] = '\0';
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + length);
    bool is_sent = fd >= 0 && sendto(fd, text, strlen(text), MSG_NOSIGNAL, (struct sockaddr *)&to, size) >= 0;
    if (fd >= 0)
        close(fd);
    return is_sent ? ES_OK : es_fail(ES_EOS, "ready: cannot notify systemd at %s", path);
}

/* Kubernetes: a probe checks whether the file exists. */
static es_err notify_by_file(bool is_ready)
{
    const char *path = esi_machine_getenv("ENGSET_READY_FILE");
    if (!path || !*path)
        return ES_OK;
    if (!is_ready)
        return unlink(path) == 0 || errno == ENOENT
                   ? ES_OK
                   : es_fail(ES_EOS, "ready: cannot remove the file %s of ENGSET_READY_FILE", path);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    if (fd < 0)
        return es_fail(ES_EOS, "ready: cannot create the file %s of ENGSET_READY_FILE", path);
    close(fd);
    return ES_OK;
}

static _Atomic(bool) is_handed_over;

es_err esi_sd_notify_hand_over(int pid)
{
    char text[32];
    snprintf(text, sizeof text, "MAINPID=%d", pid);
    is_handed_over = true;
    return esi_keeper_pid() ? ES_OK : notify_systemd(text); /* a keeper remains the main process */
}

es_err esi_sd_notify_started(void)
{
    return notify_systemd("READY=1");
}

es_err es_ready(bool is_ready)
{
    if (is_handed_over)
        return ES_OK;
    es_err error = notify_systemd(is_ready ? "READY=1" : "STOPPING=1"), other = notify_by_file(is_ready);
    return error != ES_OK ? error : other;
}
