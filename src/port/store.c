/* store.c - keeps sockets by name: those of es_socket_store(), of listeners and of systemd. */
#include "port/store.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include "base/uninterrupted.h"
#include "platform/os.h"
#include "port/fd.h"
#include "proc/process/own.h"
#include "proc/schedule/schedule.h"

enum { SOCKETS_MAX = 64, LISTEN_FDS_START = 3 };

struct entry {
    char name[ESI_STORE_NAME_BYTES], tag[ESI_STORE_TAG_BYTES];
    int fd;
    dev_t device; /* a program that reads LISTEN_FDS itself may have closed the descriptor */
    ino_t inode;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards these; the successor's may be held */
static struct entry entries[SOCKETS_MAX];
static int entry_count;

/* ---- entries, with the lock held ---- */

static bool entry_is_open(const struct entry *entry)
{
    struct stat file;
    return fstat(entry->fd, &file) == 0 && file.st_dev == entry->device && file.st_ino == entry->inode;
}

static void entry_forget(struct entry *entry)
{
    *entry = entries[--entry_count];
}

static struct entry *entry_find(const char *name)
{
    for (int i = 0; i < entry_count && !esi_platform_is_sim(); i++) {
        if (strcmp(entries[i].name, name) != 0)
            continue;
        if (entry_is_open(&entries[i]))
            return &entries[i];
        entry_forget(&entries[i]);
        break;
    }
    return NULL;
}

/* False: there is none. */
static bool entry_close(const char *name)
{
    struct entry *entry = entry_find(name);
    if (!entry)
        return false;
    close(entry->fd);
    entry_forget(entry);
    return true;
}

/* False: the table is full, or `fd` is not open. */
static bool entry_add(const char *name, const char *tag, int fd)
{
    struct stat file;
    if (entry_count == SOCKETS_MAX || fstat(fd, &file) != 0)
        return false;
    struct entry *entry = &entries[entry_count++];
    *entry = (struct entry){.fd = fd, .device = file.st_dev, .inode = file.st_ino};
    snprintf(entry->name, sizeof entry->name, "%s", name);
    snprintf(entry->tag, sizeof entry->tag, "%s", tag);
    return true;
}

/* ---- storing ---- */

/* Reads the caller's text outside the runtime, where a bad pointer ends only its process. False: it is no name. */
static bool name_copy(const char *name, char out[static ESI_STORE_NAME_BYTES])
{
    size_t length = 0;
    for (; length < ESI_STORE_NAME_BYTES - 1 && name[length] >= ' ' && name[length] <= '~'; length++)
        out[length] = name[length];
    out[length] = '\0';
    return length > 0 && name[length] == '\0';
}

/* Returns 0, or errno; ENOSPC: the table is full. */
static int store_replace(const char *name, const char *tag, int fd)
{
    const int copy = esi_os_duplicate(fd);
    if (copy < 0)
        return errno;
    entry_close(name);
    if (entry_add(name, tag, copy))
        return 0;
    close(copy);
    return ENOSPC;
}

es_err esi_store_put(const char *name, const char *tag, int fd)
{
    char copy[ESI_STORE_NAME_BYTES], reason[96];
    struct stat file;
    if (!name_copy(name, copy))
        return es_fail(ES_EINVAL, "socket_store: a name must have 1 to 255 printable ASCII characters");
    if (esi_platform_is_sim())
        return es_fail(ES_EINVAL, "socket_store: a simulated world stores no sockets: bind an address there");
    if (fstat(fd, &file) != 0 || !S_ISSOCK(file.st_mode))
        return es_fail(ES_EINVAL, "socket_store: descriptor %d is not a socket", fd);
    const uint32_t before = esi_uninterrupted_lock(&lock);
    const int code = store_replace(copy, tag, fd);
    esi_uninterrupted_unlock(&lock, before);
    if (code == ENOSPC)
        return es_fail(ES_ELIMIT, "socket_store: %d sockets are stored: see es_socket_remove()", SOCKETS_MAX);
    return code ? es_fail(ES_EOS, "socket_store: %s", strerror_r(code, reason, sizeof reason)) : ES_OK;
}

es_err es_socket_store(const char *name, int fd)
{
    return esi_store_put(name, "", fd);
}

es_err es_socket_remove(const char *name)
{
    char copy[ESI_STORE_NAME_BYTES];
    const bool is_valid = name_copy(name, copy);
    const uint32_t before = esi_uninterrupted_lock(&lock);
    const bool was_there = is_valid && entry_close(copy);
    esi_uninterrupted_unlock(&lock, before);
    return was_there ? ES_OK : es_fail(ES_ENOTFOUND, "socket_remove: no socket is stored as \"%s\"", copy);
}

/* ---- finding ---- */

bool esi_store_find(const char *name, char tag[static ESI_STORE_TAG_BYTES])
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    const struct entry *entry = entry_find(name);
    if (entry)
        memcpy(tag, entry->tag, sizeof entry->tag);
    esi_uninterrupted_unlock(&lock, before);
    return entry != NULL;
}

void esi_store_each(esi_store_visit *visit, void *context)
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    for (int i = 0; i < entry_count; i++) {
        if (entry_is_open(&entries[i]))
            visit(context, entries[i].name, entries[i].tag, entries[i].fd);
    }
    esi_uninterrupted_unlock(&lock, before);
}

static es_err store_lacks(struct esi_process *self, const char *name)
{
    char names[160] = "";
    size_t length = 0;
    for (int i = 0; i < entry_count && length < sizeof names && !esi_platform_is_sim(); i++)
        length += (size_t)snprintf(names + length, sizeof names - length, " \"%.60s\"", entries[i].name);
    return esi_fail(self, ES_ENOTFOUND, "socket_retrieve: no socket is stored as \"%.60s\"; %s%s", name,
                    length ? "there are" : "systemd has passed none, nor has es_socket_store() any", names);
}

/* A program that retrieves a socket leaves LISTEN_FDS to us. Programs that it starts then get none of them. */
static void store_close_on_exec(void)
{
    for (int i = 0; i < entry_count; i++) {
        if (entry_is_open(&entries[i]))
            (void)fcntl(entries[i].fd, F_SETFD, FD_CLOEXEC); /* it is open */
    }
}

static int64_t store_duplicate(struct esi_process *self, const struct entry *entry)
{
    store_close_on_exec();
    const int fd = esi_os_duplicate(entry->fd);
    if (fd < 0)
        return esi_fd_refused(self, "socket_retrieve", errno);
    const es_err error = esi_own_fd(self, fd);
    if (error == ES_OK)
        return fd;
    close(fd);
    return esi_fail(self, error, "socket_retrieve: %s", es_strerror(error));
}

int64_t es_socket_retrieve(const char *name)
{
    struct esi_process *self;
    char copy[ESI_STORE_NAME_BYTES];
    const bool is_valid = name_copy(name, copy);
    const es_err error = esi_fd_enter("socket_retrieve", &self);
    if (error != ES_OK)
        return error;
    pthread_mutex_lock(&lock);
    const struct entry *entry = is_valid ? entry_find(copy) : NULL;
    const int64_t result = entry ? store_duplicate(self, entry) : store_lacks(self, copy);
    pthread_mutex_unlock(&lock);
    esi_leave();
    return result;
}

/* ---- inherited sockets ---- */

void esi_store_inherit(const char *name, int fd)
{
    (void)entry_add(name, "", fd); /* if this fails, es_socket_retrieve() says that it is missing */
}

/* Copies the name with `index` from the list of LISTEN_FDNAMES. */
static void systemd_name(const char *list, int index, char out[static ESI_STORE_NAME_BYTES])
{
    for (; list && index > 0; index--) {
        const char *colon = strchr(list, ':');
        list = colon ? colon + 1 : NULL;
    }
    const int length = list ? (int)strcspn(list, ":") : 0;
    if (length == 0)
        snprintf(out, ESI_STORE_NAME_BYTES, "unknown");
    else
        snprintf(out, ESI_STORE_NAME_BYTES, "%.*s", length, list);
}

/* All sockets of one unit have the same name. */
static void systemd_inherit(const char *list, int index, int count)
{
    char name[ESI_STORE_NAME_BYTES], other[ESI_STORE_NAME_BYTES], numbered[ESI_STORE_NAME_BYTES];
    int same_count = 0, number = 0;
    systemd_name(list, index, name);
    for (int i = 0; i < count; i++) {
        systemd_name(list, i, other);
        same_count += strcmp(name, other) == 0;
        if (i == index)
            number = same_count;
    }
    snprintf(numbered, sizeof numbered, "%.240s:%d", name, number);
    esi_store_inherit(same_count > 1 ? numbered : name, LISTEN_FDS_START + index);
}

/* 0: the variable is not a number. */
static long systemd_number(const char *variable)
{
    const char *text = secure_getenv(variable);
    char *end = NULL;
    const long number = text ? strtol(text, &end, 10) : 0;
    return end && *end == '\0' ? number : 0;
}

/* Changes neither the variables nor the descriptors: the program may call sd_listen_fds(3), or exec another one. */
__attribute__((constructor(150))) static void store_read_variables(void)
{
    const long passed = systemd_number("LISTEN_FDS");
    if (passed <= 0 || systemd_number("LISTEN_PID") != getpid())
        return;
    const int count = passed < SOCKETS_MAX ? (int)passed : SOCKETS_MAX;
    for (int i = 0; i < count; i++)
        systemd_inherit(secure_getenv("LISTEN_FDNAMES"), i, count);
}
