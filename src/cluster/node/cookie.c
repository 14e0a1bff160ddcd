/* cookie.c - finds, creates and reads the cookie file. */
#include "cluster/node/cookie.h"

#include <engset/logger.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/assert.h"
#include "base/secret_file.h"
#include "base/text_file.h"
#include "cluster/node/identity.h"
#include "platform/environment.h"
#include "platform/platform.h"

/* Writes a new cookie to `fd`, and closes `fd`. */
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

/* Creates the file with a new cookie. If another node creates it at the same moment, the first file stays.
 * The file gets its name when it is complete, so no node reads an empty one. */
static es_err cookie_create(const char *path)
{
    char temporary[PATH_MAX + sizeof ".XXXXXX"];
    snprintf(temporary, sizeof temporary, "%s.XXXXXX", path);
    int fd = mkostemp(temporary, O_CLOEXEC);
    if (fd < 0)
        return es_fail(ES_EOS, "join: %s cannot be created: %s", path, strerror(errno));
    es_err error = ES_OK;
    if (!cookie_write_new(fd))
        error = es_fail(ES_EOS, "join: %s cannot be written", path);
    else if (link(temporary, path) != 0 && errno != EEXIST && /* NFS has only this call, FAT only the next */
             renameat2(AT_FDCWD, temporary, AT_FDCWD, path, RENAME_NOREPLACE) != 0 && errno != EEXIST)
        error = es_fail(ES_EOS, "join: %s cannot be created: %s", path, strerror(errno));
    (void)unlink(temporary); /* it is gone after a rename */
    return error;
}

static es_err cookie_check_mode(const char *path, int fd, bool is_reread)
{
    struct stat status;
    if (fstat(fd, &status) != 0)
        return es_fail(ES_EOS, "%s: %s", path, strerror(errno));
    if (is_reread && !S_ISREG(status.st_mode))
        return es_fail(ES_EINVAL, "%s is not a regular file, so it cannot be reread", path);
    if (!esi_secret_file_is_safe(&status))
        return es_fail(ES_EAUTH,
                       "others can read %s: chmod 400 %s (in Kubernetes: defaultMode 0400, and fsGroup)",
                       path, path);
    return ES_OK;
}

/* Writes the path of the cookie file below the folder in the environment variable `variable`. Returns false
 * if the variable is not set, or the path is too long. */
static bool cookie_path_below(const char *variable, const char *below, char out[PATH_MAX])
{
    const char *folder = esi_machine_getenv(variable);
    return folder && snprintf(out, PATH_MAX, "%s%s/.erlang.cookie", folder, below) < PATH_MAX;
}

/* Searches for the file where Erlang does, and creates it if there is none. */
static es_err cookie_find(char out[PATH_MAX])
{
    const char *xdg = esi_machine_getenv("XDG_CONFIG_HOME");
    if (cookie_path_below("HOME", "", out) && access(out, F_OK) == 0)
        return ES_OK;
    const bool has_config = xdg && *xdg ? cookie_path_below("XDG_CONFIG_HOME", "/erlang", out)
                                        : cookie_path_below("HOME", "/.config/erlang", out);
    if (has_config && access(out, F_OK) == 0)
        return ES_OK;
    if (!has_config && !esi_machine_getenv("HOME"))
        return es_fail(ES_EOS, "join: HOME is not set, so there is no .erlang.cookie");
    if (esi_machine_getenv("HOME") && !cookie_path_below("HOME", "", out))
        return es_fail(ES_EOS, "join: HOME is too long, so there is no .erlang.cookie");
    return cookie_create(out);
}

/* Erlang takes the printable ASCII characters at the start of the file, and allows only blanks and line ends
 * after them. This node takes `length` of the `size` bytes. Returns a text that describes the difference, or
 * NULL if there is none. */
static const char *cookie_difference(const char *text, size_t size, size_t length)
{
    esi_assert(length <= size);
    size_t printable = 0, end;
    while (printable < size && text[printable] >= ' ' && text[printable] <= '~')
        printable++;
    for (end = printable; end < size && text[end] && strchr(" \r\n", text[end]);)
        end++;
    if (end == size)
        return printable == length
                   ? NULL
                   : "has whitespace after the cookie, which Erlang keeps and this node ignores: remove it";
    if (esi_text_file_read(text, size).has_mark)
        return "begins with a byte order mark, so Erlang rejects it: save it as ASCII, on all nodes";
    if (end > printable && end < length)
        return "has a second line, so Erlang rejects it: keep only the first, on all nodes";
    return "has a character that Erlang rejects: use only printable ASCII, on all nodes";
}

/* `text` has the `size` bytes of the file, and becomes the cookie. */
static es_err cookie_trim(const char *path, char text[ESI_COOKIE_MAX + 1], size_t size,
                          const char **difference)
{
    esi_assert(size <= ESI_COOKIE_MAX + 1);
    size_t length = size;
    while (length > 0 && strchr(" \t\r\n", text[length - 1]))
        length--;
    if (memchr(text, '\0', length)) /* the cookie would end there */
        return es_fail(ES_EINVAL, "%s has a zero byte: this is UTF-16, or no text; save it as ASCII", path);
    if (length == 0) /* for Erlang blanks alone are a cookie */
        while (length < size && text[length] == ' ')
            length++;
    if (length == 0 || length > ESI_COOKIE_MAX)
        return es_fail(ES_EINVAL, "%s has no cookie of 1 to %d characters", path, ESI_COOKIE_MAX);
    *difference = cookie_difference(text, size, length);
    text[length] = '\0';
    return ES_OK;
}

/* The first read may wait for the writer of a pipe. */
static es_err cookie_load(const char *path, bool is_reread, char out[ESI_COOKIE_MAX + 1],
                          const char **difference)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | (is_reread ? O_NONBLOCK : 0));
    if (fd < 0)
        return es_fail(ES_EOS, "%s: %s", path, strerror(errno));
    const es_err error = cookie_check_mode(path, fd, is_reread);
    const ssize_t size = error == ES_OK ? read(fd, out, ESI_COOKIE_MAX + 1) : 0;
    (void)close(fd); /* the file was only read */
    return error == ES_OK ? cookie_trim(path, out, size > 0 ? (size_t)size : 0, difference) : error;
}

/* Returns true if the default cookie is that of all simulated machines, which has no file. */
static bool cookie_is_simulated(void)
{
    return esi_platform_is_sim() && !esi_machine_getenv("HOME") && !esi_machine_getenv("XDG_CONFIG_HOME");
}

es_err esi_cookie_read(const char *path, char out[ESI_COOKIE_MAX + 1])
{
    static const char simulated[] = "the cookie of all simulated machines";
    char default_path[PATH_MAX];
    const char *difference = NULL;
    if (!path && cookie_is_simulated()) {
        memcpy(out, simulated, sizeof simulated);
        return ES_OK;
    }
    es_err error = path ? ES_OK : cookie_find(default_path);
    if (error != ES_OK)
        return error;
    path = path ? path : default_path;
    error = cookie_load(path, false, out, &difference);
    if (error != ES_OK)
        return es_fail(error, "join: %s", es_last_detail());
    if (difference)
        es_log(ES_LOG_WARNING, "join: %s %s", path, difference);
    return ES_OK;
}

es_err esi_cookie_reread(const char *path, char out[ESI_COOKIE_MAX + 1], const char **difference)
{
    return cookie_load(path, true, out, difference);
}

es_err esi_cookie_locate(const char *path, char out[PATH_MAX])
{
    out[0] = '\0';
    if (!path)
        return cookie_is_simulated() ? ES_OK : cookie_find(out);
    if (path[0] != '/' && !getcwd(out, PATH_MAX))
        return es_fail(ES_EOS, "the directory of %s has no path: %s", path, strerror(errno));
    const size_t used = strlen(out), capacity = PATH_MAX - used;
    if ((size_t)snprintf(out + used, capacity, "%s%s", used ? "/" : "", path) >= capacity)
        return es_fail(ES_EOS, "the path of the cookie file is too long");
    return ES_OK;
}

bool esi_cookie_is_weak(const char *cookie)
{
    enum { SHORT = 16, OF_ERLANG = 20 };
    const size_t length = strlen(cookie);
    return length < SHORT || (length == OF_ERLANG && strspn(cookie, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") == length);
}
