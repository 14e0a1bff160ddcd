/* attempts_io.c - reads and replaces the file `attempts`. */
#include "upgrade/release/attempts_io.h"

#include <engset/file.h>
#include <engset/libc.h>
#include <engset/logger.h>
#include <errno.h>
#include <stdio.h>
#include <unistd.h>
#include "port/file_replace.h"
#include "port/reserve.h"
#include "proc/node/status.h"
#include "upgrade/release/state.h"

enum { PATH_BYTES = PATH_MAX + 16 };

static struct {
    bool is_simulated;
    struct esi_attempts simulated; /* its contents then */
    bool has_warned;
} file;

void esi_attempts_open(void)
{
    file.is_simulated = esi_node_is_simulated();
    file.simulated.count = 0;
    file.has_warned = false;
}

static const char *attempts_path(char out[static PATH_BYTES])
{
    snprintf(out, PATH_BYTES, "%s/attempts", esi_release_options.folder);
    return out;
}

bool esi_attempts_load(struct esi_attempts *out)
{
    static char text[2 * ESI_ATTEMPTS_BYTES]; /* an editor may have added blanks */
    char path[PATH_BYTES];
    *out = file.simulated;
    if (file.is_simulated)
        return true;
    const int fd = open(attempts_path(path), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return *es_errno() == ENOENT;
    const ssize_t size = pread(fd, text, sizeof text, 0);
    close(fd);
    if (size > 0)
        esi_attempts_parse(text, (size_t)size, out);
    return size >= 0;
}

static bool attempts_save(const struct esi_attempts *attempts)
{
    static char text[ESI_ATTEMPTS_BYTES];
    char path[PATH_BYTES];
    int stream = -1;
    if (file.is_simulated) {
        file.simulated = *attempts;
        return true;
    }
    const size_t length = esi_attempts_print(attempts, text);
    if (!es_pid_is_none(es_self()))
        return es_file_write_all(attempts_path(path), es_bytes(text, length)) == ES_OK;
    const bool is_written = esi_file_replace(attempts_path(path), text, length, &stream) == 0;
    if (stream >= 0) /* it is no regular file */
        close(stream);
    return is_written;
}

/* Multiplies a number by `factor`, and adds `difference`. */
static bool attempts_change(enum esi_attempt_kind kind, const char *version, int factor, int64_t difference)
{
    static struct esi_attempts attempts;
    if (!esi_attempts_load(&attempts))
        return false;
    const int64_t before = esi_attempts_get(&attempts, kind, version);
    const int64_t after = before * factor + difference;
    if (after == before)
        return true;
    esi_attempts_set(&attempts, kind, version, after);
    return attempts_save(&attempts);
}

/* The same, also in a node that has run out of descriptors. */
static bool attempts_update(enum esi_attempt_kind kind, const char *version, int factor, int64_t difference)
{
    esi_fd_reserve_lend();
    const bool is_changed = attempts_change(kind, version, factor, difference);
    esi_fd_reserve_recall();
    if (!is_changed && !file.has_warned)
        es_log(ES_LOG_WARNING,
               "release: %s/attempts cannot be written: resets and withdrawn refusals are not counted",
               esi_release_options.folder);
    file.has_warned |= !is_changed;
    return is_changed;
}

int64_t esi_attempts_read(enum esi_attempt_kind kind, const char *version)
{
    static struct esi_attempts attempts;
    esi_fd_reserve_lend();
    const bool is_read = esi_attempts_load(&attempts);
    esi_fd_reserve_recall();
    return is_read ? esi_attempts_get(&attempts, kind, version) : 0;
}

bool esi_attempts_add(enum esi_attempt_kind kind, const char *version, int64_t difference)
{
    return attempts_update(kind, version, 1, difference);
}

bool esi_attempts_forget(enum esi_attempt_kind kind, const char *version)
{
    return attempts_update(kind, version, 0, 0);
}
