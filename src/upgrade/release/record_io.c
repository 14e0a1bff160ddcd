/* record_io.c - reads and writes the files `record` and `crashes` in the release folder. */
#include "upgrade/release/record_io.h"

#include <engset/file.h>
#include <engset/logger.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include "base/text.h"
#include "port/reserve.h"
#include "proc/node/status.h"
#include "upgrade/release/client_output.h"
#include "upgrade/release/state.h"

enum { CRASHES_READ_BYTES = 8192 };

static char crashed_good[ESI_VERSION_BYTES];
static bool is_recorded;
static _Atomic int crashes_fd = -1; /* -1: crashes of the node are not recorded */

static const char *record_io_path(const char *name, char out[static PATH_MAX + 16])
{
    snprintf(out, PATH_MAX + 16, "%s/%s", esi_release_options.folder, name);
    return out;
}

/* The descriptor belongs to no process, and keeps its number: a signal handler writes there. */
static void record_io_open_crashes(void)
{
    char path[PATH_MAX + 16];
    const int fd =
        open(record_io_path("crashes", path), O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0644);
    const int before = crashes_fd;
    if (fd < 0 || (before >= 0 && dup3(fd, before, O_CLOEXEC) < 0))
        es_log(ES_LOG_WARNING,
               "release: %s cannot be written: a version that crashes the node will not be refused", path);
    if (before < 0)
        crashes_fd = fd;
    else if (fd >= 0)
        close(fd);
}

void esi_release_follow_link(void)
{
    char path[PATH_MAX + 16];
    if (esi_node_is_simulated() || !esi_release_resolve_folder())
        return;
    is_recorded = false;
    record_io_open_crashes();
    esi_release_log("the release directory is %s now", esi_release_options.folder);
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
    size_t length = esi_record_print(&esi_release_record, text);
    esi_fd_reserve_lend();
    es_err error = esi_node_is_simulated()
                       ? ES_OK
                       : es_file_write_all(record_io_path("record", path), es_bytes(text, length));
    esi_fd_reserve_recall();
    is_recorded |= error == ES_OK;
    return error == ES_OK ? ES_OK : esi_fail_within(error, "the record cannot be written");
}

bool esi_release_is_recorded(void)
{
    return is_recorded;
}

void esi_release_mark_unrecorded(void)
{
    is_recorded = false;
}

void esi_release_node_crashes(void)
{
    const struct esi_version *version = esi_version_in_loader;
    const int fd = crashes_fd;
    char bytes[ESI_VERSION_BYTES + 32];
    if (!version)
        version = esi_version_candidate;
    if (!version)
        version = esi_version_current;
    if (!version || fd < 0)
        return;
    struct esi_text text;
    esi_text_init(&text, bytes, sizeof bytes);
    esi_text_str(&text, "\n"); /* the line before may be torn */
    esi_text_str(&text, version->name);
    esi_text_str(&text, " ");
    esi_text_i64(&text, time(NULL));
    esi_text_str(&text, "\n");
    if (write(fd, bytes, text.length) > 0)
        (void)fsync(fd); /* the node ends in any case */
}

void esi_release_forget_crashes(void)
{
    if (crashes_fd >= 0 && ftruncate(crashes_fd, 0) != 0)
        es_log(ES_LOG_WARNING, "release: the file crashes cannot be emptied");
}

static void record_io_read_crashes(void)
{
    char text[CRASHES_READ_BYTES];
    record_io_open_crashes();
    const int fd = crashes_fd;
    if (fd < 0)
        return;
    const off_t size = lseek(fd, 0, SEEK_END);
    const off_t from = size > CRASHES_READ_BYTES ? size - CRASHES_READ_BYTES : 0;
    const ssize_t got = pread(fd, text, sizeof text, from);
    if (got <= 0)
        return;
    const int good_count = esi_release_record.good_count;
    const char *first = from > 0 ? memchr(text, '\n', (size_t)got) : text; /* skips a partial line */
    if (!first ||
        !esi_record_check_crashes(&esi_release_record, first, (size_t)(text + got - first), time(NULL)))
        return;
    const struct esi_refusal *refusal = &esi_release_record.refused[esi_release_record.refused_count - 1];
    es_log(ES_LOG_ERROR, "release: version %s is refused: %s", refusal->version, refusal->reason);
    if (esi_release_record.good_count < good_count)
        memcpy(crashed_good, refusal->version, sizeof crashed_good);
    if (esi_release_save() == ES_OK)
        esi_release_forget_crashes();
}

es_err esi_release_read(void)
{
    char path[PATH_MAX + 16];
    es_term text = es_none();
    es_bin bytes = {0};
    esi_release_record.good_count = esi_release_record.refused_count = 0;
    crashed_good[0] = '\0';
    if (esi_node_is_simulated())
        return ES_OK;
    es_err error = es_file_read_all(record_io_path("record", path), &text);
    if (error == ES_OK && es_get_bin(text, &bytes)) {
        error = esi_record_parse((const char *)bytes.data, bytes.size, &esi_release_record);
        if (error != ES_OK)
            esi_fail_within(error, "%s is damaged, or from a later version of Engset; correct or remove it",
                            path);
    }
    es_drop(text);
    if (error != ES_OK && error != ES_ENOTFOUND)
        return error;
    is_recorded = esi_release_record.good_count > 0;
    record_io_read_crashes();
    return ES_OK;
}

const char *esi_release_crashed_good(void)
{
    return crashed_good[0] ? crashed_good : NULL;
}

void esi_release_close_files(void)
{
    if (crashes_fd >= 0)
        close(crashes_fd);
    crashes_fd = -1;
    is_recorded = false;
}

void esi_release_leave_files(void)
{
    crashes_fd = -1;
}
