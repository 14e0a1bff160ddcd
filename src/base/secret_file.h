/* base/secret_file.h - decides whether a file may hold a cookie or a private key.
 *
 * The function is inline, since libengset-tls uses it too. */
#ifndef BASE_SECRET_FILE_H
#define BASE_SECRET_FILE_H

#include <stdbool.h>
#include <sys/stat.h>
#include <unistd.h>

/* Only the owner has rights to it, as Erlang demands. Or it belongs to root, and a group of this program may
 * read it: Kubernetes mounts a secret so. */
static inline bool esi_secret_file_is_safe(const struct stat *file)
{
    const mode_t of_others = file->st_mode & (S_IRWXG | S_IRWXO);
    return of_others == 0 || (of_others == S_IRGRP && file->st_uid == 0 &&
                              (file->st_gid == getegid() || group_member(file->st_gid)));
}

#endif
