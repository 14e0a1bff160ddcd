/* cookie.c - reads the cookie file, and makes it. */
#include "dist/cookie.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "dist/self.h"

/* Writes a new cookie to `fd`, and closes that. */
static bool cookie_write_new(int fd)
{
    static const char digits[] = "0123456789abcdef";
    uint8_t random[32];
    char text[2 * sizeof random];
    esi_secret_bytes(random, sizeof random);
    for (size_t i = 0; i < sizeof random; i++) {
        text[2 * i] = digits[random[i] >> 4];
        text[2 * i + 1] = digits[random[i] & 15];
    }
    bool is_written = fchmod(fd, 0400) == 0 && write(fd, text, sizeof text) == sizeof text;
    explicit_bzero(random, sizeof random); /* a core file would have them */
    explicit_bzero(text, sizeof text);
    return close(fd) == 0 && is_written;
}

/* Makes the file with a new cookie. Another node may make it at the same moment: then that one counts. The
 * file gets its name when it is whole, so no node reads an empty one. */
static es_err make(const char *path)
{
    char draft[PATH_MAX + sizeof ".XXXXXX"];
    snprintf(draft, sizeof draft, "%s.XXXXXX", path);
    int fd = mkostemp(draft, O_CLOEXEC);
    if (fd < 0)
        return es_fail(ES_EOS, "join: %s cannot be made: %s", path, strerror(errno));
    es_err error = ES_OK;
    if (!cookie_write_new(fd))
        error = es_fail(ES_EOS, "join: %s cannot be written", path);
    else if (link(draft, path) != 0 && errno != EEXIST && /* NFS has only this call, FAT only the next */
             renameat2(AT_FDCWD, draft, AT_FDCWD, path, RENAME_NOREPLACE) != 0 && errno != EEXIST)
        error = es_fail(ES_EOS, "join: %s cannot be made: %s", path, strerror(errno));
    (void)unlink(draft); /* it is gone after a rename */
    return error;
}

static es_err check(const char *path, int fd)
{
    struct stat about;
    if (fstat(fd, &about) != 0)
        return es_fail(ES_EOS, "join: %s: %s", path, strerror(errno));
    if (about.st_uid != geteuid())
        return es_fail(ES_EAUTH, "join: %s belongs to another user: chown %u %s", path, geteuid(), path);
    if (about.st_mode & 077)
        return es_fail(ES_EAUTH, "join: others can read %s: chmod 400 %s", path, path);
    return ES_OK;
}

es_err esi_cookie_read(const char *path, char out[ESI_COOKIE_MOST + 1])
{
    char own[PATH_MAX];
    if (!path) {
        const char *home = getenv("HOME");
        if (!home || snprintf(own, sizeof own, "%s/.erlang.cookie", home) >= (int)sizeof own)
            return es_fail(ES_EOS, "join: HOME is not set, so there is no .erlang.cookie");
        path = own;
        es_err error = access(path, F_OK) == 0 ? ES_OK : make(path);
        if (error != ES_OK)
            return error;
    }
    int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return es_fail(ES_EOS, "join: %s: %s", path, strerror(errno));
    es_err error = check(path, fd);
    ssize_t length = error == ES_OK ? read(fd, out, ESI_COOKIE_MOST + 1) : 0;
    (void)close(fd); /* the file was only read */
    if (error != ES_OK)
        return error;
    while (length > 0 && strchr(" \t\r\n", out[length - 1]))
        length--;
    if (length <= 0 || length > ESI_COOKIE_MOST)
        return es_fail(ES_EINVAL, "join: %s has no cookie of 1 to %d characters", path, ESI_COOKIE_MOST);
    out[length] = '\0';
    return ES_OK;
}

bool esi_cookie_is_weak(const char *cookie)
{
    enum { SHORT = 16, OF_ERLANG = 20 };
    const size_t length = strlen(cookie);
    return length < SHORT || (length == OF_ERLANG && strspn(cookie, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") == length);
}
