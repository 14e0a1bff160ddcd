/* starts.c - keeps which starts have completed, and which have failed. After its first line the file `starts`
 * has a line "VERSION HASH" for each version, the newest first. A simulated world has no such file. */
#include "upgrade/release/starts.h"

#include <engset/file.h>
#include <engset/logger.h>
#include <stdio.h>
#include <string.h>
#include "upgrade/release/record_io.h"
#include "upgrade/release/state.h"
#include "proc/node/status.h"

enum { LINES_BYTES = 4096, LINE_BYTES = ESI_VERSION_BYTES + ESI_HASH_DIGITS + 4 };

static const char format[] = ESI_STARTS_FORMAT "\n";

static const struct esi_version *started;
static bool may_try_older; /* if the start of this node fails */
static _Atomic(bool) was_up;
static char failed[ESI_GOOD_MAX][ESI_VERSION_BYTES];
static int failed_count;

struct starts {
    char path[PATH_MAX + 16];
    char line[LINE_BYTES], lines[LINES_BYTES]; /* each begins and ends with a line feed */
};

/* True: the file has the line of `version`. */
static bool starts_read(const struct esi_version *version, struct starts *out)
{
    es_term text = es_none();
    es_bin bytes;
    snprintf(out->path, sizeof out->path, "%s/starts", esi_release_options.folder);
    snprintf(out->line, sizeof out->line, "\n%s %s\n", version->name,
             version->is_builtin ? "builtin" : version->loaded.files.hash);
    memset(out->lines, 0, sizeof out->lines);
    out->lines[0] = '\n';
    if (es_file_read_all(out->path, &text) == ES_OK && es_get_bin(text, &bytes) &&
        esi_record_parse_starts((const char *)bytes.data, bytes.size, out->lines + 1, LINES_BYTES - 1) !=
            ES_OK)
        es_log(ES_LOG_WARNING, "release: %s: %s", out->path, es_last_detail());
    es_drop(text);
    return strstr(out->lines, out->line) != NULL;
}

/* False also if the file is missing, cannot be read or has another format. */
static bool starts_has(const struct esi_version *version)
{
    struct starts starts;
    return !esi_node_is_simulated() && starts_read(version, &starts);
}

static void starts_add(const struct esi_version *version)
{
    char text[sizeof format + LINE_BYTES + LINES_BYTES];
    struct starts starts;
    if (esi_node_is_simulated() || starts_read(version, &starts))
        return;
    snprintf(text, sizeof text, "%s%.*s%.*s", format, LINE_BYTES, starts.line + 1, LINES_BYTES,
             starts.lines + 1);
    if (es_file_write_all(starts.path, es_bytes(text, strlen(text))) != ES_OK)
        es_log(ES_LOG_WARNING,
               "release: %s cannot be written: if a later start of version %s fails, the node tries the "
               "version before it",
               starts.path, version->name);
}

void esi_starts_begin(const struct esi_version *version, bool has_older)
{
    may_try_older = has_older && !starts_has(version);
    started = version;
}

void esi_starts_complete(void)
{
    if (started == esi_version_current)
        starts_add(esi_version_current);
    for (int i = 0; i < failed_count; i++)
        es_log(ES_LOG_ERROR,
               "release: version %s is refused: its start has failed, and version %s has started", failed[i],
               esi_version_current->name);
}

void esi_starts_set_was_up(bool value)
{
    was_up = value;
}

bool esi_starts_was_up(void)
{
    return was_up;
}

bool esi_starts_try_older(void)
{
    if (was_up || !may_try_older || started != esi_version_current || failed_count == ESI_GOOD_MAX)
        return false;
    struct esi_version *version = esi_version_current;
    fprintf(
        stderr,
        "engset: version %s has never started in this directory: the node tries the good version before it\n",
        version->name);
    memcpy(failed[failed_count++], version->name, ESI_VERSION_BYTES);
    version->may_retire = true;
    return true;
}

bool esi_starts_have_failed(void)
{
    return failed_count > 0;
}

void esi_starts_refuse_failed(void)
{
    for (int i = 0; i < failed_count && esi_release_record.good_count > 1; i++) {
        esi_record_refuse(&esi_release_record, failed[i],
                          "its start has failed, and an earlier version has started");
        esi_release_mark_unrecorded();
    }
}

void esi_starts_forget_failed(void)
{
    failed_count = 0;
}
