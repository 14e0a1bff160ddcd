/* starts.c - reads and writes the file `starts`. After its first line it has a line "VERSION HASH" for each
 * version, the newest first. A simulated world has no such file. */
#include "upgrade/release/starts.h"

#include <engset/file.h>
#include <engset/logger.h>
#include <stdio.h>
#include <string.h>
#include "upgrade/release/state.h"
#include "proc/schedule/worker.h"

enum { LINES_BYTES = 4096, LINE_BYTES = ESI_VERSION_BYTES + ESI_HASH_DIGITS + 4 };

static const char format[] = ESI_STARTS_FORMAT "\n";

struct starts {
    char path[PATH_MAX + 16];
    char line[LINE_BYTES], lines[LINES_BYTES]; /* each begins and ends with a line feed */
};

/* True: the file has the line of `version`. */
static bool starts_read(const struct esi_version *version, struct starts *out)
{
    es_term text = es_none();
    es_bin bytes;
    snprintf(out->path, sizeof out->path, "%s/starts", esi_release.folder);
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

bool esi_starts_has(const struct esi_version *version)
{
    struct starts starts;
    return !esi_node.is_sim && starts_read(version, &starts);
}

void esi_starts_add(const struct esi_version *version)
{
    char text[sizeof format + LINE_BYTES + LINES_BYTES];
    struct starts starts;
    if (esi_node.is_sim || starts_read(version, &starts))
        return;
    snprintf(text, sizeof text, "%s%.*s%.*s", format, LINE_BYTES, starts.line + 1, LINES_BYTES,
             starts.lines + 1);
    if (es_file_write_all(starts.path, es_bytes(text, strlen(text))) != ES_OK)
        es_log(ES_LOG_WARNING,
               "release: %s cannot be written: if a later start of version %s fails, the node tries the "
               "version before it",
               starts.path, version->name);
}
