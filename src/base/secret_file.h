/* base/secret_file.h - decides whether a file may hold a cookie or a private key.
 *
 * The functions are inline, since libengset-tls uses them too. */
#ifndef BASE_SECRET_FILE_H
#define BASE_SECRET_FILE_H

#include <stdbool.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* Not group_member(): it takes 256 KiB of the stack, and that of a process is smaller. */
static inline bool esi_secret_file_is_our_group(gid_t group)
{
    int count = getgroups(0, NULL);
    gid_t *groups = count > 0 ? malloc((size_t)count * sizeof *groups) : NULL;
    bool is_ours = group == getegid();
    for (count = groups ? getgroups(count, groups) : 0; count > 0; count--)
        is_ours = is_ours || groups[count - 1] == group;
    free(groups);
    return is_ours;
}

/* Only the owner has rights to it, as Erlang demands. Or it belongs to root, and a group of this program may
 * read it: Kubernetes mounts a secret so. Or the group is root's: systemd's LoadCredential= gives the unit's
 * user access through an ACL, whose mask appears as the rights of the group. */
static inline bool esi_secret_file_is_safe(const struct stat *file)
{
    const mode_t of_others = file->st_mode & (S_IRWXG | S_IRWXO);
    if (of_others == 0)
        return true;
    if (of_others != S_IRGRP || file->st_uid != 0)
        return false;
    return file->st_gid == 0 || esi_secret_file_is_our_group(file->st_gid);
}

#endif
