/* record_io.c - reads and writes the files `record` and `crashes` in the release folder. */
#include "upgrade/release/state.h"
#include "base/assert.h"

#include <engset/file.h>
#include <engset/logger.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include "proc/schedule/worker.h"

enum { CRASHES_READ_BYTES = 8192 };

static const char *record_io_path(const char *name, char out[static PATH_MAX + 16])
{
    snprintf(out, PATH_MAX + 16, "%s/%s", esi_release.folder, name);
    return out;
}

/* The descriptor belongs to no process, and keeps its number: a signal handler writes there. */
static void record_io_open_crashes(void)
{
    char path[PATH_MAX + 16];
    const int fd =
        open(record_io_path("crashes", path), O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0644);
    const int before = esi_release.crashes_fd;
    if (fd < 0 || (before >= 0 && dup3(fd, before, O_CLOEXEC) < 0))
        es_log(ES_LOG_WARNING, "release: %s cannot be written: crashes of the node refuse no version", path);
    if (before < 0)
        esi_release.crashes_fd = fd;
    else if (fd >= 0)
        close(fd);
}

void esi_release_follow_link(void)
{
    char path[PATH_MAX + 16];
    if (esi_node.is_sim || !realpath(esi_release.given_folder, path) || strcmp(path, esi_release.folder) == 0)
        return;
    memcpy(esi_release.folder, path, strlen(path) + 1);
    esi_release.is_recorded = false;
    record_io_open_crashes();
    esi_release_log("the release folder is %s now", esi_release.folder);
    const struct esi_version *good = esi_version_named(esi_release_good());
    if (!(good && good->is_builtin) && access(record_io_path(esi_release_good(), path), F_OK) != 0)
        esi_release_log("warning: the next start needs the known good version %s: copy it there",
                        esi_release_good());
}

es_err esi_release_save(void)
{
    static char text[ESI_RECORD_BYTES];
    char path[PATH_MAX + 16];
    esi_release_follow_link();
    size_t length = esi_record_print(&esi_release.record, text);
    es_err error =
        esi_node.is_sim ? ES_OK : es_file_write_all(record_io_path("record", path), es_bytes(text, length));
    esi_release.is_recorded |= error == ES_OK;
    return error == ES_OK ? ES_OK : esi_fail_within(error, "the record cannot be written");
}

void esi_release_forget_crashes(void)
{
    if (esi_release.crashes_fd >= 0 && ftruncate(esi_release.crashes_fd, 0) != 0)
        es_log(ES_LOG_WARNING, "release: the file crashes cannot be emptied");
}

static void record_io_read_crashes(void)
{
    char text[CRASHES_READ_BYTES];
    record_io_open_crashes();
    const int fd = esi_release.crashes_fd;
    if (fd < 0)
        return;
    const off_t size = lseek(fd, 0, SEEK_END),
                from = size > CRASHES_READ_BYTES ? size - CRASHES_READ_BYTES : 0;
    const ssize_t got = pread(fd, text, sizeof text, from);
    const char *first = got <= 0 ? NULL : from > 0 ? memchr(text, '\n', (size_t)got) : text;
    if (!first ||
        !esi_record_check_crashes(&esi_release.record, first, (size_t)(text + got - first), time(NULL)))
        return;
    const struct esi_refusal *refusal = &esi_release.record.refused[esi_release.record.refused_count - 1];
    es_log(ES_LOG_ERROR, "release: version %s is refused: %s", refusal->version, refusal->reason);
    if (esi_release_save() == ES_OK)
        esi_release_forget_crashes();
}

es_err esi_release_read(void)
{
    char path[PATH_MAX + 16];
    es_term text = es_none();
    es_bin bytes = {0};
    esi_release.record.good_count = esi_release.record.refused_count = 0;
    if (esi_node.is_sim)
        return ES_OK;
    es_err error = es_file_read_all(record_io_path("record", path), &text);
    if (error == ES_OK && es_get_bin(text, &bytes) &&
        (error = esi_record_parse((const char *)bytes.data, bytes.size, &esi_release.record)) != ES_OK)
        esi_fail_within(error, "%s is damaged, or of a later version of Engset; correct or remove it", path);
    es_drop(text);
    if (error != ES_OK && error != ES_ENOTFOUND)
        return error;
    esi_release.is_recorded = esi_release.record.good_count > 0;
    record_io_read_crashes();
    return ES_OK;
}
