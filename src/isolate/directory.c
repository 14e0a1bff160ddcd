/* directory.c - finds and checks es_isolation.directory, in the node, at each start of a confined child.
 *
 * The child may overwrite every file below that directory whose name it guesses. So the directory must contain neither
 * the files of other users, nor code or keys of the node. */
#include "isolate/isolate.h"

#include <engset/memory.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include "behaviour/part.h"
#include "supervise/application.h"

#define FIELD ".isolation.directory"

/* Is `path` that directory, or below it? Landlock compares inodes, so a bind mount makes no difference here either. */
static bool directory_contains(const struct stat *directory, const char *path, char buffer[static PATH_MAX])
{
    if (!path || !realpath(path, buffer))
        return false;
    for (;;) {
        struct stat above;
        const bool exists = stat(*buffer ? buffer : "/", &above) == 0;
        if (exists && above.st_dev == directory->st_dev && above.st_ino == directory->st_ino)
            return true;
        char *slash = strrchr(buffer, '/');
        if (!slash)
            return false;
        *slash = '\0';
    }
}

/* Returns the name of a directory that it contains and must not, or NULL. */
static const char *directory_find_protected(const struct stat *directory, char buffer[static PATH_MAX])
{
    const struct esi_version_hooks *versions = esi_version_hooks;
    const struct {
        const char *name, *path;
    } all[] = {
        {"working", "."},
        {"home", getenv("HOME")},
        {"release", versions ? versions->directory() : NULL},
        {"temporary", getenv("TMPDIR")}, /* it has the node's copies of its modules */
    };
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        if (directory_contains(directory, all[i].path, buffer))
            return all[i].name;
    }
    return NULL;
}

/* Returns the directory of the system above `path` that the sandbox may list (sandbox.c), or NULL. Landlock's rules add
 * up, so the child would learn the names of all files there. */
static const char *directory_find_listable(const char *path, char buffer[static PATH_MAX])
{
    static const char *const all[] = {"/usr", "/lib", "/lib64", "/etc", "/sys"};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        struct stat about;
        if (stat(all[i], &about) == 0 && directory_contains(&about, path, buffer))
            return all[i];
    }
    return NULL;
}

static es_err directory_check(const char *path, char out[static PATH_MAX])
{
    struct stat about;
    if (stat(path, &about) != 0)
        return es_fail(ES_EINVAL, FIELD " \"%.80s\": %s; create it before the child starts", path,
                       strerrordesc_np(errno));
    if (!S_ISDIR(about.st_mode))
        return es_fail(ES_EINVAL, FIELD " \"%.80s\" is not a directory", path);
    if (about.st_mode & S_IWOTH)
        return es_fail(ES_EINVAL, FIELD " \"%.80s\" is writable by everyone: use a private directory", path);
    const char *contained = directory_find_protected(&about, out);
    if (contained)
        return es_fail(ES_EINVAL,
                       FIELD " \"%.80s\" contains the %s directory: use one that has only the child's files",
                       path, contained);
    const char *listable = directory_find_listable(path, out);
    if (listable)
        return es_fail(ES_EINVAL,
                       FIELD " \"%.80s\" is below %s, which the child can list: use one below /var", path,
                       listable);
    if (!realpath(path, out))
        return es_fail(ES_EINVAL, FIELD " \"%.80s\": %s", path, strerrordesc_np(errno));
    return ES_OK;
}

/* `name` is NAME.KEY, and is split in place. A running child keeps its directory, so the read counts as one by the
 * library, which a reload cannot change. */
static es_err directory_check_setting(char *name, char out[static PATH_MAX])
{
    char *key = strchr(name, '.');
    struct esi_setting setting;
    *key++ = '\0';
    es_err error =
        esi_application_read(name, key, &(struct esi_setting_rule){.type = ESI_SETTING_OF_LIBRARY}, &setting);
    if (error == ES_OK || error == ES_ENOTFOUND)
        error = esi_setting_check(name, key, &setting, (struct esi_setting_rule){.type = ESI_SETTING_TEXT});
    es_drop(setting.owner);
    if (error != ES_OK)
        return error;
    char *path = es_setting_text(name, key);
    error = directory_check(path, out);
    es_free(path);
    return error;
}

es_err esi_isolated_directory_find(es_bin field, char out[static PATH_MAX])
{
    *out = '\0';
    if (field.size == 0)
        return ES_OK;
    char *text = es_alloc(field.size + 1);
    memcpy(text, field.data, field.size);
    text[field.size] = '\0';
    const es_err error = *text == '$' ? directory_check_setting(text + 1, out) : directory_check(text, out);
    es_free(text);
    return error;
}
