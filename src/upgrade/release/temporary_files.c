/* temporary_files.c - finds the files that port/file_replace.c has not renamed, by their names. */
#include "upgrade/release/temporary_files.h"

#include <dirent.h>
#include <string.h>
#include <unistd.h>
#include "port/file_replace.h"
#include "proc/node/status.h"
#include "upgrade/release/state.h"

static bool name_is_temporary(const char *name)
{
    static const char *const replaced[] = {"record", "record.empty", "starts", "trial", "attempts"};
    for (size_t i = 0; i < sizeof replaced / sizeof *replaced; i++) {
        if (esi_file_is_temporary_of(name, replaced[i]))
            return true;
    }
    return false;
}

void esi_temporary_files_remove(void)
{
    DIR *directory = esi_node_is_simulated() ? NULL : opendir(esi_release_options.folder);
    if (!directory)
        return;
    for (const struct dirent *entry; (entry = readdir(directory));) {
        if (name_is_temporary(entry->d_name))
            (void)unlinkat(dirfd(directory), entry->d_name, 0); /* at worst it stays until the next start */
    }
    closedir(directory);
}
