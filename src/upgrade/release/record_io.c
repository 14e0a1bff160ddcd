/* record_io.c - reads and writes the files `record` and `crashes` in the release folder. */
#include "upgrade/release/record_io.h"

#include <engset/file.h>
#include <engset/logger.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>
#include "base/text.h"
#include "platform/clock.h"
#include "port/reserve.h"
#include "proc/node/status.h"
#include "upgrade/release/attempts_io.h"
#include "upgrade/release/client_output.h"
#include "upgrade/release/state.h"

enum { CRASHES_READ_BYTES = 8192, RETRY_MS = 1000 };

static struct {
    bool is_current; /* it has the known good version */
    bool was_empty;
} record_file;

static struct {
    _Atomic int fd;                       /* -1: crashes of the node are not recorded */
    char refused_good[ESI_VERSION_BYTES]; /* the known good version that its lines have refused; "": none */
} crashes_file = {.fd = -1};

static struct {
    char version[ESI_VERSION_BYTES]; /* "": this run is not short, or does not count */
    int64_t end_ns;
} short_run;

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
    const int before = crashes_file.fd;
    if (fd < 0 || (before >= 0 && dup3(fd, before, O_CLOEXEC) < 0))
        es_log(ES_LOG_WARNING,
               "release: %s cannot be written: a version that crashes the node will not be refused", path);
    if (before < 0)
        crashes_file.fd = fd;
    else if (fd >= 0)
        close(fd);
}

void esi_release_follow_link(void)
{
    char path[PATH_MAX + 16];
    if (esi_node_is_simulated() || !esi_release_resolve_folder())
        return;
    record_file.is_current = false;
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
    record_file.is_current |= error == ES_OK;
    return error == ES_OK ? ES_OK : esi_fail_within(error, "the record cannot be written");
}

bool esi_release_is_recorded(void)
{
    return record_file.is_current;
}

void esi_release_mark_unrecorded(void)
{
    record_file.is_current = false;
}

void esi_release_node_crashes(void)
{
    const struct esi_version *version = esi_version_in_loader;
    const int fd = crashes_file.fd;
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

/* A crash handler cannot replace a file. So a short run notes in advance where its line would begin, unless the one
 * before it has done that. */
void esi_release_begin_short_run(void)
{
    const char *good = esi_release_good();
    if (crashes_file.fd < 0 || esi_release_record.good_count < 2)
        return;
    const int64_t next = lseek(crashes_file.fd, 0, SEEK_END) + 1;
    const int64_t noted = esi_attempts_read(ESI_ATTEMPT_RUN, good);
    const bool continues = noted > 0 && noted <= next;
    if (!continues && !esi_attempts_add(ESI_ATTEMPT_RUN, good, next - noted))
        return;
    snprintf(short_run.version, sizeof short_run.version, "%s", good);
    short_run.end_ns = es_now_ns() + ESI_LOOP_S * (int64_t)ESI_NS_PER_S;
}

void esi_release_end_short_runs(void)
{
    if (*short_run.version && esi_attempts_forget(ESI_ATTEMPT_RUN, short_run.version))
        *short_run.version = '\0';
}

int64_t esi_release_check_short_run(void)
{
    if (*short_run.version && es_now_ns() >= short_run.end_ns)
        esi_release_end_short_runs();
    if (!*short_run.version)
        return ES_INFINITY;
    return MAX((short_run.end_ns - es_now_ns()) / ESI_NS_PER_MS, RETRY_MS);
}

void esi_release_forget_crashes(void)
{
    esi_release_end_short_runs();
    if (crashes_file.fd >= 0 && ftruncate(crashes_file.fd, 0) != 0)
        es_log(ES_LOG_WARNING, "release: the file crashes cannot be emptied");
}

/* Returns the offset of the short runs' lines in the text that begins at `from` in the file. */
static size_t record_io_find_short_runs(off_t from)
{
    const char *good = esi_release_good();
    const int64_t noted = good ? esi_attempts_read(ESI_ATTEMPT_RUN, good) : 0;
    return noted > 0 ? (size_t)MAX(noted - 1 - from, 0) : SIZE_MAX;
}

static void record_io_read_crashes(void)
{
    char text[CRASHES_READ_BYTES];
    record_io_open_crashes();
    const int fd = crashes_file.fd;
    if (fd < 0)
        return;
    const off_t size = lseek(fd, 0, SEEK_END);
    const off_t from = size > CRASHES_READ_BYTES ? size - CRASHES_READ_BYTES : 0;
    const ssize_t got = pread(fd, text, sizeof text, from);
    if (got <= 0)
        return;
    const int good_count = esi_release_record.good_count;
    const char *first = from > 0 ? memchr(text, '\n', (size_t)got) : text; /* skips a partial line */
    if (!first || !esi_record_check_crashes(&esi_release_record, first, (size_t)(text + got - first),
                                            record_io_find_short_runs(from + (first - text)), time(NULL)))
        return;
    const struct esi_refusal *refusal = &esi_release_record.refused[esi_release_record.refused_count - 1];
    es_log(ES_LOG_ERROR, "release: version %s is refused: %s", refusal->version, refusal->reason);
    if (esi_release_record.good_count < good_count) {
        memcpy(crashes_file.refused_good, refusal->version, sizeof crashes_file.refused_good);
        memcpy(short_run.version, refusal->version, sizeof short_run.version); /* it is forgotten below */
    }
    if (esi_release_save() == ES_OK)
        esi_release_forget_crashes();
}

/* After a power cut, some file systems leave a file without its data, or with zeros. */
static bool record_io_is_empty(es_bin bytes)
{
    for (size_t i = 0; i < bytes.size; i++) {
        if (bytes.data[i] != 0 && bytes.data[i] != '\n')
            return false;
    }
    return true;
}

/* The record stays until the application has started, so that a reset before that leads to the same choice. */
static void record_io_set_aside(es_bin bytes)
{
    char path[PATH_MAX + 16];
    const bool is_kept = es_file_write_all(record_io_path("record.empty", path), bytes) == ES_OK;
    es_log(ES_LOG_WARNING,
           "release: %s/record is empty, and is %s: the node has forgotten its good and refused versions",
           esi_release_options.folder, is_kept ? "set aside as record.empty" : "ignored");
}

bool esi_release_record_was_empty(void)
{
    return record_file.was_empty;
}

es_err esi_release_read(void)
{
    char path[PATH_MAX + 16];
    es_term text = es_none();
    es_bin bytes = {0};
    esi_release_record.good_count = esi_release_record.refused_count = 0;
    crashes_file.refused_good[0] = '\0';
    short_run.version[0] = '\0';
    record_file.was_empty = false;
    if (esi_node_is_simulated())
        return ES_OK;
    es_err error = es_file_read_all(record_io_path("record", path), &text);
    record_file.was_empty = error == ES_OK && es_get_bin(text, &bytes) && record_io_is_empty(bytes);
    if (record_file.was_empty) {
        record_io_set_aside(bytes);
    } else if (error == ES_OK) {
        error = esi_record_parse((const char *)bytes.data, bytes.size, &esi_release_record);
        if (error != ES_OK)
            esi_fail_within(error, "%s is damaged, or from a later version of Engset; correct or remove it",
                            path);
    }
    es_drop(text);
    if (error != ES_OK && error != ES_ENOTFOUND)
        return error;
    record_file.is_current = esi_release_record.good_count > 0;
    record_io_read_crashes();
    return ES_OK;
}

const char *esi_release_crashed_good(void)
{
    return crashes_file.refused_good[0] ? crashes_file.refused_good : NULL;
}

void esi_release_close_files(void)
{
    if (crashes_file.fd >= 0)
        close(crashes_file.fd);
    crashes_file.fd = -1;
    record_file.is_current = false;
}

void esi_release_leave_files(void)
{
    short_run.version[0] = '\0';
    crashes_file.fd = -1;
}
