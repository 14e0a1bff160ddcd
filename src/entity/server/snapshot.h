/* entity/server/snapshot.h - notices whether a state has changed, without encoding it. A process has at most one
 * snapshot. Call from: that process, outside the runtime. */
#ifndef ENTITY_SERVER_SNAPSHOT_H
#define ENTITY_SERVER_SNAPSHOT_H

#include <engset/struct.h>

struct esi_snapshot {
    void *bytes;          /* of the state; the caller allocates them */
    int32_t marked_count; /* the number of blocks with its terms */
    bool is_suspect;      /* only the encoded state can show whether it has changed */
};

void esi_snapshot_take(struct esi_snapshot *snapshot, const struct es_struct_descriptor *type, void *state);

/* true: the stored fields of `state` are as at esi_snapshot_take(). false: they may have changed. */
bool esi_snapshot_is_current(const struct esi_snapshot *snapshot, const struct es_struct_descriptor *type,
                             const void *state);

#endif
