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

/* The start of this node. */
static struct {
    const struct esi_version *version;
    bool may_try_older; /* if it fails */
    _Atomic(bool) was_up;
    char counted[ESI_VERSION_BYTES]; /* `attempts` has this start; "": it does not */
} start;

/* The starts of all nodes of one es_release_run(). */
static struct {
    struct esi_version_names failed, skipped;
} run;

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

/* Counts each skip, so that the next start chooses the other version. Returns a version whose skip cannot be counted,
 * or NULL. */
static const char *starts_count_skips(const struct esi_start_choice *choice)
{
    for (int back = 0; back < choice->skipped_count; back++) {
        const char *name = esi_record_good(&esi_release_record, back);
        if (esi_version_names_have(&run.skipped, name))
            continue;
        if (run.skipped.count == ESI_GOOD_MAX || !esi_attempts_add(ESI_ATTEMPT_START, name, 1))
            return name;
        snprintf(run.skipped.all[run.skipped.count++], ESI_VERSION_BYTES, "%s", name);
    }
    return NULL;
}

struct esi_start_choice esi_starts_choose(void)
{
    struct esi_attempts attempts;
    if (!esi_starts_have_failed())
        run.skipped.count = 0;
    if (!esi_attempts_load(&attempts))
        attempts.count = 0;
    const struct esi_start_facts facts = {.record = &esi_release_record,
                                          .attempts = &attempts,
                                          .named = esi_release_options.version,
                                          .crashed_good = esi_release_crashed_good(),
                                          .has_failed_start = esi_starts_have_failed(),
                                          .skipped = &run.skipped};
    for (;;) {
        const struct esi_start_choice choice = esi_choose_start(&facts);
        const char *uncounted = starts_count_skips(&choice);
        if (!uncounted)
            return choice;
        esi_attempts_set(&attempts, ESI_ATTEMPT_START, uncounted, 0); /* or it would be skipped for ever */
    }
}

static void starts_report_skipped(void)
{
    if (run.skipped.count == 0 || strcmp(run.skipped.all[0], start.version->name) == 0)
        return;
    esi_release_note_set(
        ESI_NOTE_START_SKIPPED,
        "version %s has never completed a start, and three attempts did not end, so version %s "
        "runs. The next start tries the newer one again. Restart the node, upgrade it, or promote the "
        "version that runs",
        run.skipped.all[0], start.version->name);
}

void esi_starts_close(void)
{
    if (*start.counted)
        (void)esi_attempts_add(ESI_ATTEMPT_START, start.counted, -1);
    *start.counted = '\0';
}

/* ---- this start ---- */

void esi_starts_begin(const struct esi_version *version, bool has_older)
{
    start.may_try_older = has_older && !starts_has(version);
    start.version = version;
    if (start.may_try_older && esi_attempts_add(ESI_ATTEMPT_START, version->name, 1))
        memcpy(start.counted, version->name, sizeof start.counted);
    starts_report_skipped();
}

void esi_starts_complete(void)
{
    *start.counted = '\0';
    if (start.version == esi_version_current) {
        starts_add(esi_version_current);
        (void)esi_attempts_forget(ESI_ATTEMPT_START, start.version->name);
    }
    for (int i = 0; i < run.failed.count; i++)
        es_log(ES_LOG_ERROR,
               "release: version %s is refused: its start has failed, and version %s has started",
               run.failed.all[i], esi_version_current->name);
}

void esi_starts_set_was_up(bool value)
{
    start.was_up = value;
}

bool esi_starts_was_up(void)
{
    return start.was_up;
}

bool esi_starts_try_older(void)
{
    if (start.was_up || !start.may_try_older || start.version != esi_version_current ||
        run.failed.count == ESI_GOOD_MAX)
        return false;
    struct esi_version *version = esi_version_current;
    fprintf(
        stderr,
        "engset: version %s has never started in this directory: the node tries the good version before it\n",
        version->name);
    memcpy(run.failed.all[run.failed.count++], version->name, ESI_VERSION_BYTES);
    version->may_retire = true;
    return true;
}

bool esi_starts_have_failed(void)
{
    return run.failed.count > 0;
}

void esi_starts_refuse_failed(void)
{
    for (int i = 0; i < run.failed.count && esi_release_record.good_count > 1; i++) {
        esi_record_refuse(&esi_release_record, run.failed.all[i],
                          "its start has failed, and an earlier version has started");
        esi_release_mark_unrecorded();
    }
}

void esi_starts_forget_failed(void)
{
    run.failed.count = 0;
    run.skipped.count = 0;
}
