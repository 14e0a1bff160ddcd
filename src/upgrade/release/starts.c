/* starts.c - keeps which starts have completed, and which have failed. After its first line the file `starts`
 * has a line "VERSION HASH" for each version, the newest first. A simulated world has no such file. */
#include "upgrade/release/starts.h"

#include <engset/file.h>
#include <engset/logger.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "upgrade/release/attempts_io.h"
#include "upgrade/release/notes.h"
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
static char counted[ESI_VERSION_BYTES]; /* `attempts` has this start; "": it does not */
static char skipped[ESI_GOOD_MAX][ESI_VERSION_BYTES];
static int skipped_count;

struct starts {
    char path[PATH_MAX + 16];
    char line[LINE_BYTES], lines[LINES_BYTES]; /* each begins and ends with a line feed */
};

static void starts_read_lines(struct starts *out)
{
    es_term text = es_none();
    es_bin bytes;
    snprintf(out->path, sizeof out->path, "%s/starts", esi_release_options.folder);
    memset(out->lines, 0, sizeof out->lines);
    out->lines[0] = '\n';
    if (es_file_read_all(out->path, &text) == ES_OK && es_get_bin(text, &bytes) &&
        esi_record_parse_starts((const char *)bytes.data, bytes.size, out->lines + 1, LINES_BYTES - 1) !=
            ES_OK)
        es_log(ES_LOG_WARNING, "release: %s: %s", out->path, es_last_detail());
    es_drop(text);
}

/* True: the file has the line of `version`. */
static bool starts_read(const struct esi_version *version, struct starts *out)
{
    starts_read_lines(out);
    snprintf(out->line, sizeof out->line, "\n%s %s\n", version->name,
             version->is_builtin ? "builtin" : version->loaded.files.hash);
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

static bool version_exists(const char *name)
{
    char path[PATH_MAX + ESI_VERSION_BYTES];
    const es_application *builtin = esi_release_options.builtin;
    snprintf(path, sizeof path, "%s/%s", esi_release_options.folder, name);
    return (builtin && strcmp(builtin->version, name) == 0) || access(path, F_OK) == 0;
}

bool esi_starts_find_newest(char out[static ESI_VERSION_BYTES])
{
    struct starts starts;
    starts_read_lines(&starts);
    for (const char *line = starts.lines + 1; *line; line = strchr(line, '\n') + 1) {
        snprintf(out, ESI_VERSION_BYTES, "%.*s", (int)strcspn(line, " "), line);
        if (version_exists(out))
            return true;
    }
    return false;
}

/* ---- starts that do not end ---- */

/* After the first three attempts the count rises at each start of the node, and its parity chooses the version. The
 * choice holds for all nodes of one es_release_run(), or a failure of the older version would lead back to this one. */
static bool starts_skips(const char *version)
{
    for (int i = 0; i < skipped_count; i++) {
        if (strcmp(skipped[i], version) == 0)
            return true;
    }
    const int64_t count = esi_attempts_read(ESI_ATTEMPT_START, version);
    if (count < ESI_LOOP_COUNT || (count - ESI_LOOP_COUNT) % 2 == 1 || skipped_count == ESI_GOOD_MAX)
        return false;
    if (!esi_attempts_add(ESI_ATTEMPT_START, version, 1))
        return false;
    snprintf(skipped[skipped_count++], ESI_VERSION_BYTES, "%s", version);
    return true;
}

int esi_starts_skip_unfinished(void)
{
    const struct esi_record *record = &esi_release_record;
    int back = 0;
    if (failed_count == 0)
        skipped_count = 0;
    while (back + 1 < record->good_count && starts_skips(esi_record_good(record, back)))
        back++;
    return back;
}

static void starts_report_skipped(void)
{
    if (skipped_count == 0 || strcmp(skipped[0], started->name) == 0)
        return;
    esi_release_note_set(
        ESI_NOTE_START_SKIPPED,
        "version %s has never completed a start, and three attempts did not end, so version %s "
        "runs. Starts alternate between the two until the record changes",
        skipped[0], started->name);
}

void esi_starts_close(void)
{
    if (*counted)
        (void)esi_attempts_add(ESI_ATTEMPT_START, counted, -1);
    *counted = '\0';
}

/* ---- this start ---- */

void esi_starts_begin(const struct esi_version *version, bool has_older)
{
    may_try_older = has_older && !starts_has(version);
    started = version;
    if (may_try_older && esi_attempts_add(ESI_ATTEMPT_START, version->name, 1))
        memcpy(counted, version->name, sizeof counted);
    starts_report_skipped();
}

void esi_starts_complete(void)
{
    *counted = '\0';
    if (started == esi_version_current) {
        starts_add(esi_version_current);
        (void)esi_attempts_forget(ESI_ATTEMPT_START, started->name);
    }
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
    skipped_count = 0;
}
