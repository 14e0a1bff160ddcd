/* guarded_release.c - searches the versions of a release folder for a file that needs libengset-guarded.
 *
 * The command does not link the library, so it cannot call esi_files_parse(). It takes only the names from
 * SHA256SUMS, and leaves each refusal to the node. */
#include "cli/guarded_release.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "platform/needed.h"
#include "upgrade/load/folder.h"

static const char guarded_library[] = "libengset-guarded.so";

/* The call does not wait for a FIFO. */
static int version_open_file(int folder, const char *version, const char *name)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", version, name);
    return openat(folder, path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
}

/* A line is "HASH  NAME" or "HASH *NAME". */
static bool version_lists_guarded(int folder, const char *version, const char *line)
{
    char hash[NAME_MAX + 1], name[NAME_MAX + 1], soname[ESI_SONAME_BYTES];
    if (sscanf(line, "%255s%*[ *]%255s", hash, name) != 2 || hash[0] == '#')
        return false;
    const int fd = version_open_file(folder, version, name);
    if (fd < 0)
        return false;
    const bool is_guarded = esi_needed_find(fd, guarded_library, soname);
    close(fd);
    return is_guarded;
}

static bool version_is_guarded(int folder, const char *version)
{
    char sums[ESI_SUMS_BYTES_MAX + 1] = "";
    const int fd = version_open_file(folder, version, "SHA256SUMS");
    if (fd < 0)
        return false;
    (void)!pread(fd, sums, ESI_SUMS_BYTES_MAX, 0); /* after an error the text is empty */
    close(fd);
    for (char *rest = sums; rest;)
        if (version_lists_guarded(folder, version, strsep(&rest, "\n")))
            return true;
    return false;
}

bool esi_release_is_guarded(const char *folder)
{
    DIR *versions = opendir(folder);
    if (!versions)
        return false;
    bool is_guarded = false;
    for (const struct dirent *entry; !is_guarded && (entry = readdir(versions));)
        is_guarded = entry->d_name[0] != '.' && version_is_guarded(dirfd(versions), entry->d_name);
    closedir(versions);
    return is_guarded;
}
