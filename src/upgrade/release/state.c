/* state.c - checks and keeps the options of the open release, and holds its record. */
#include "upgrade/release/state.h"

#include <engset/libc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "proc/schedule/schedule.h"
#include "upgrade/release/operators.h"

ES_ATOMS(wake_up);

enum { TRIAL_MS = 600000, TRIAL_REDUCTIONS = 10000 };

es_release_options esi_release_options;
struct esi_record esi_release_record;
_Atomic(uint64_t) esi_release_handler;

static struct {
    char given[2 * PATH_MAX]; /* absolute, with its symbolic links */
    char resolved[PATH_MAX];
} folder;

static char left[ESI_VERSION_BYTES];

es_err esi_release_set_options(const es_release_options *o)
{
    char reason[96], directory[PATH_MAX] = "";
    if (!o->folder ||
        (o->builtin && (!o->builtin->version || !esi_version_name_is_valid(o->builtin->version))))
        return es_fail(
            ES_EINVAL,
            "a release needs a .folder, and its .builtin a .version of letters, digits and . _ + -");
    if (o->builtin && !o->builtin->name)
        return es_fail(ES_EINVAL, ".builtin has no name: define it with ES_APPLICATION()");
    if (!realpath(o->folder, folder.resolved) || (*o->folder != '/' && !getcwd(directory, sizeof directory)))
        return es_fail(ES_ENOTFOUND, "%s: %s", o->folder, strerror_r(*es_errno(), reason, sizeof reason));
    snprintf(folder.given, sizeof folder.given, "%s/%s", directory, o->folder);
    esi_release_options = *o;
    esi_operators_set(o->operators);
    esi_release_options.folder = folder.resolved;
    esi_release_options.trial_ms = o->trial_ms ? o->trial_ms : TRIAL_MS;
    esi_release_options.trial_reductions = o->trial_reductions ? o->trial_reductions : TRIAL_REDUCTIONS;
    return ES_OK;
}

void esi_release_set_node(const char *name)
{
    esi_release_options.node = name;
}

bool esi_release_resolve_folder(void)
{
    char path[PATH_MAX];
    if (!realpath(folder.given, path) || strcmp(path, folder.resolved) == 0)
        return false;
    memcpy(folder.resolved, path, strlen(path) + 1);
    return true;
}

const char *esi_release_good(void)
{
    return esi_record_good(&esi_release_record, 0);
}

const char *esi_release_left(void)
{
    return *left ? left : NULL;
}

void esi_release_set_left(const char *version)
{
    snprintf(left, sizeof left, "%s", version ?: "");
}

void esi_release_wake_handler(void)
{
    struct esi_message *message;
    if (esi_message_copy(es_from_atom(wake_up), &message) != ES_OK)
        return; /* the handler does that work at its next check */
    if (!esi_signal_push(esi_release_handler, message))
        esi_message_free(message);
}
