/* peer.c - checks the user and the ancestry of a watcher. */
#include "observe/attach/peer.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "platform/proc_self.h"
#include "proc/node/hooks.h"
#include "upgrade/release/operators.h"

enum { TEXT_BYTES = 128, OVERFLOW_UID = 65534, ANCESTORS_MAX = 1024 };

/* In a user namespace all users without a mapping have the same number. */
static bool uid_is_ambiguous(uid_t uid)
{
    char text[TEXT_BYTES];
    unsigned long overflow_uid = OVERFLOW_UID;
    if (esi_proc_read_start("/proc/sys/kernel/overflowuid", text, sizeof text))
        overflow_uid = strtoul(text, NULL, 10);
    if (uid != overflow_uid)
        return false;
    return !esi_proc_read_start("/proc/self/uid_map", text, sizeof text) || !strstr(text, " 4294967295\n");
}

/* Isolated children descend from a child server of this node (port/child_server.c), which also adopts their
 * orphans. A peer that has ended may have been one. `pid` is 0 outside the node's pid namespace. */
static const char *peer_refuse_child(pid_t pid)
{
    static const char refusal[] = "the node's isolated children and child programs may not attach";
    char path[TEXT_BYTES], text[TEXT_BYTES];
    for (int i = 0; i < ANCESTORS_MAX; i++) {
        if (pid <= 1)
            return NULL;
        (void)snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
        errno = 0;
        const char *name_end = esi_proc_read_start(path, text, sizeof text) ? strrchr(text, ')') : NULL;
        if (errno == EMFILE || errno == ENFILE || errno == ENOMEM)
            return "the node has no descriptor or no memory to check who attaches: try again";
        if (!name_end) /* /proc may hide other users */
            return kill(pid, 0) != 0 && errno == ESRCH ? refusal : NULL;
        pid = (pid_t)strtol(name_end + strlen(") S"), NULL, 10);
        if (pid == getpid())
            return strstr(text, "(engset-children)") ? refusal : NULL;
    }
    return refusal;
}

const char *esi_attach_refusal(const struct ucred *peer)
{
    if (peer->uid != 0 && peer->uid != geteuid())
        return "only the node's user and root may attach";
    if (uid_is_ambiguous(peer->uid))
        return "the node runs as `nobody` in a user namespace, and cannot distinguish that user from those "
               "outside: attach as root of that namespace";
    return peer_refuse_child(peer->pid);
}

const char *esi_attach_restriction(void)
{
    if (esi_remote_only_messages)
        return "the node has .messages_only, so attaching is read-only";
    if (esi_operators_are_listed())
        return "the node has a list of operators, so attaching is read-only: give the node's name, and "
               "--name "
               "with that of an operator";
    return NULL;
}
