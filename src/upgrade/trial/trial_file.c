/* trial_file.c - reads and writes the file that names the version on trial. It is separate from the record, which
 * earlier releases of Engset must be able to read. */
#include "upgrade/trial/trial_file.h"

#include <engset/file.h>
#include <engset/logger.h>
#include <stdio.h>
#include <string.h>
#include "proc/node/status.h"
#include "upgrade/trial/trial.h"
#include "upgrade/release/notes.h"
#include "upgrade/release/state.h"

#define FORMAT "engset-trial 1"

enum { PATH_BYTES = PATH_MAX + 16, TEXT_BYTES = 256 };

static struct {
    char version[ESI_VERSION_BYTES]; /* "": there is no file */
    bool is_left;                    /* the note is set, and the file stays for the next start */
} file;

static const char *trial_file_path(char out[static PATH_BYTES])
{
    snprintf(out, PATH_BYTES, "%s/trial", esi_release_options.folder);
    return out;
}

/* Writes the version that the file names; "": it is missing, damaged or of a later format. */
static void trial_file_parse(char out[static ESI_VERSION_BYTES])
{
    _Static_assert(ESI_VERSION_BYTES == 48, "the width in the format of sscanf()");
    char path[PATH_BYTES], copy[TEXT_BYTES] = "";
    es_term text = es_none();
    es_bin bytes;
    if (es_file_read_all(trial_file_path(path), &text) == ES_OK && es_get_bin(text, &bytes) &&
        bytes.size > 0 && bytes.size < sizeof copy)
        memcpy(copy, bytes.data, bytes.size);
    es_drop(text);
    const bool has_version = sscanf(copy, FORMAT "%*[\r\n]%47s", out) == 1;
    if (!has_version || !esi_version_name_is_valid(out))
        *out = '\0';
}

void esi_trial_file_read(void)
{
    *file.version = '\0';
    file.is_left = false;
    esi_release_set_left(NULL);
    if (esi_node_is_simulated())
        return;
    trial_file_parse(file.version);
    if (!*file.version || esi_version_is_on_trial() || esi_record_was_good(&esi_release_record, file.version))
        return;
    esi_release_set_left(file.version);
    if (esi_record_refusal(&esi_release_record, file.version)) /* the log and the status have that already */
        return;
    file.is_left = true;
    esi_release_note_set(ESI_NOTE_TRIAL_LEFT,
                         "version %s was still on trial when the node stopped, so the known good version %s "
                         "runs. Upgrade again, and promote the version before the next restart",
                         file.version, esi_version_current->name);
}

void esi_trial_file_forget(void)
{
    file.is_left = false;
    esi_release_note_clear(ESI_NOTE_TRIAL_LEFT);
}

void esi_trial_file_update(void)
{
    char path[PATH_BYTES], text[TEXT_BYTES];
    const char *version = esi_version_is_on_trial() ? esi_version_current->name : "";
    if (file.is_left || strcmp(version, file.version) == 0 || esi_node_is_simulated())
        return;
    snprintf(file.version, sizeof file.version, "%s", version);
    snprintf(text, sizeof text, FORMAT "\n%s\n", version);
    trial_file_path(path);
    const es_err error =
        *version ? es_file_write_all(path, es_bytes(text, strlen(text))) : es_file_remove(path);
    if (error != ES_OK && error != ES_ENOTFOUND)
        es_log(ES_LOG_WARNING, "release: the next start cannot report the version on trial: %s",
               es_last_detail());
}
