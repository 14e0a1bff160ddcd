/* upgrade/load/folder.h - reads the versions in a release folder.
 *
 * The functions wait for the disk, and use the real file system also in a simulated world: call them through
 * es_blocking(). After an error es_last_detail() gives the path, the cause and what to do. */
#ifndef UPGRADE_LOAD_FOLDER_H
#define UPGRADE_LOAD_FOLDER_H

#include <engset/base.h>
#include <stdbool.h>
#include "upgrade/load/sha256.h"

enum { ESI_VERSION_BYTES = 48, ESI_FILE_NAME_BYTES = 96, ESI_FILES_MAX = 16, ESI_SUMS_BYTES_MAX = 8192 };

/* A copy of a file in memory, which cannot be changed. esi_module_load() may replace it by a private file. */
struct esi_copy {
    char name[ESI_FILE_NAME_BYTES];
    char hash[ESI_HASH_DIGITS + 1];
    int fd; /* -1: closed */
};

/* The files of a version. The last one is the module. */
struct esi_files {
    int count;
    struct esi_copy all[ESI_FILES_MAX];
    char hash[ESI_HASH_DIGITS + 1]; /* of all their hashes */
};

/* A valid name has letters, digits and . _ + -, beginning with a letter or a digit. So it is never a path. */
bool esi_version_name_is_valid(const char *name);

/* Parses the text of SHA256SUMS into `out`, without descriptors. ES_ESYNTAX, ES_ELIMIT. Any thread. */
es_err esi_files_parse(const char *text, size_t size, struct esi_files *out);

/* Opens each file of `version` once, checks its owner, mode and hash, and copies it. `is_insecure`: any owner
 * and mode will do. ES_ENOTFOUND, ES_EAUTH, ES_ESYNTAX, ES_ELIMIT, ES_EOS. */
es_err esi_files_open(const char *folder, const char *version, bool is_insecure, struct esi_files *out);
void esi_files_close(struct esi_files *files);

/* Writes the highest version in the folder that is below `below` (NULL: any), in the order of strverscmp().
 * ES_ENOTFOUND: there is none. ES_EOS. */
es_err esi_folder_highest(const char *folder, const char *below, char out[static ESI_VERSION_BYTES]);

#endif
