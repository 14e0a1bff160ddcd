/* platform/sim/disk.h - the simulated machine's files.
 *
 * They are a layer over the real ones. A file that was not written is read from the real file, as long as no
 * program changes that. Written data stays in memory, and is gone with the world. Paths are compared as text,
 * without following symbolic links. Devices and fifos are the real ones. */
#ifndef PLATFORM_SIM_DISK_H
#define PLATFORM_SIM_DISK_H

#include <limits.h>
#include <sys/stat.h>
#include "platform/sim/file.h"

struct esi_sim_socket;

enum esi_sim_node_kind { ESI_SIM_REGULAR, ESI_SIM_DIRECTORY, ESI_SIM_SOCKET_FILE, ESI_SIM_GONE };

/* The layer's entry for a path. */
struct esi_sim_node {
    char *path;
    enum esi_sim_node_kind kind; /* GONE: it hides a real file, which was removed */
    mode_t mode;                 /* without the file type */
    uint64_t inode;
    int64_t modified_ns;
    char *bytes;
    size_t size, room;
    size_t synced;        /* so many bytes from its beginning are on the disk unchanged */
    bool has_synced_name; /* its directory was synced since it came to `path` */
    bool is_clean;        /* the same as the real file, from which it was read when it was opened */
    bool is_removed;      /* no path has it any more */
    int openers;
    struct esi_sim_socket *socket; /* of a socket's path; NULL: the socket is closed */
};

/* ---- the layer (layer.c) ---- */

/* Makes `path` absolute, without . and .., as all functions below need it. 0, ENOENT or ENAMETOOLONG. */
int esi_sim_whole_path(const char *path, char out[PATH_MAX]);

/* Finds the file at `path`: `*node` if the layer has it, else NULL; and its status in `*out`. 0, or ENOENT,
 * ENOTDIR ... */
int esi_sim_look(const char *path, struct esi_sim_node **node, struct stat *out);

/* Makes a new entry at `path`, in place of the layer's earlier one. 0: it is `*out`; else ENOSPC. */
int esi_sim_put(const char *path, enum esi_sim_node_kind kind, mode_t mode, struct esi_sim_node **out);

/* Copies the real file at `path`, which the layer does not have, into the layer. 0, or why not. */
int esi_sim_load(const char *path, const struct stat *status, struct esi_sim_node **out);

/* Removes the file at `path`. 0, or ENOSPC. */
int esi_sim_drop(const char *path);

/* Does `path` lie in `directory`, at any depth? */
bool esi_sim_is_below(const char *path, const char *directory);

/* Moves `node` and everything below it to `to`. 0, or ENOSPC, ENAMETOOLONG. */
int esi_sim_move(struct esi_sim_node *node, const char *to);

/* Notes that one opener has closed `node`. Frees it if it is no longer needed. */
void esi_sim_node_left(struct esi_sim_node *node);

/* Extends the file to at least `size` bytes; the new ones are 0. False: no memory. */
bool esi_sim_node_reach(struct esi_sim_node *node, size_t size);

void esi_sim_node_stat(const struct esi_sim_node *node, struct stat *out);

/* Lists the names in the directory `path`, those of the layer and the real ones, sorted, each with a
 * terminating 0, in memory from malloc(). Returns how many; -1 and errno. */
int64_t esi_sim_names_at(const char *path, char **out, size_t *size);

/* Returns 0, or the error code of an injected disk fault. */
int esi_sim_disk_injections(bool writes);

/* Notes that the disk has the current names in `directory`. */
void esi_sim_sync_names(const char *directory);

/* ---- for sockets (disk.c) ---- */

int esi_sim_disk_bind(const char *path, struct esi_sim_socket *socket);
void esi_sim_disk_unbind(struct esi_sim_socket *socket);
struct esi_sim_socket *esi_sim_disk_socket(const char *path, int *code);

#endif
