/* upgrade/release/snapshot.h - a copy of the release handler's state, which other threads read also while the
 * handler is busy. */
#ifndef UPGRADE_RELEASE_SNAPSHOT_H
#define UPGRADE_RELEASE_SNAPSHOT_H

#include "upgrade/release/state.h"

struct esi_release_snapshot {
    char names[ESI_VERSIONS][ESI_VERSION_BYTES]; /* by slot of esi_versions; "": it is free */
    bool is_old[ESI_VERSIONS];
    const struct esi_version *current; /* NULL: no release is open */
    char application[256];
    int64_t trial_ms;
    char command[3 * ESI_VERSION_BYTES]; /* "": none runs */
    struct esi_record record;
};

/* Renews the copy if the caller is the release handler. Any process. */
void esi_release_publish(void);

/* As esi_release_publish(), and names the command that runs from now on; "": none. The release handler. */
void esi_release_publish_command(const char *name, const char *version);

/* Any thread. */
void esi_release_snapshot_read(struct esi_release_snapshot *out);
void esi_release_snapshot_read_good(char out[static ESI_VERSION_BYTES]);

#endif
