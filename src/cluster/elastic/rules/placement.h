/* cluster/elastic/rules/placement.h - decides which shards a member takes and gives up. No decision here is
 * needed for safety: member.h opens a shard only after a swap of the map. The models of P3 and P6
 * are models/member_yield.pml and models/member_join.pml.
 *
 * P1  A member is *able* if it is eligible, is heard, and may swap the map. Able members have equal shares,
 *     and the oldest get the remainder. A member claims free shards up to its share, and any shard that stays
 *     free for a beat.
 * P2  A member gives up its surplus, four shards at a time, while an able one is short. A singleton stays
 *     where it runs.
 * P3  Members rank by how many they hear, and then by age. A member yields all its shards while an eligible,
 *     better member renews unheard, four times in a row. So the eligible members all hear each other, and
 *     the best one never yields.
 * P4  A member whose writers have lacked the store for 4 s yields too, if one that has the store is able.
 * P5  A member that is drained, rests or yields by P4 ranks last. So it is outranked, and not ready, while it
 *     cannot reach an eligible one.
 * P6  A member that has never been admitted ranks last too, and does not wait for renewals. It is admitted
 *     when it is prepared and hears all eligible members.
 * P7  A joiner whose application is starting is not eligible while another member is.
 * P8  A member that is to rest keeps its shards, for a limited time, until a new renewal has shown that
 *     another member can claim them. */
#ifndef CLUSTER_ELASTIC_RULES_PLACEMENT_H
#define CLUSTER_ELASTIC_RULES_PLACEMENT_H

#include "cluster/elastic/rules/view.h"

enum { ESI_UNHEARD_RENEWALS = 4 };

/* A load has found that the member in `seat` has renewed. */
void esi_placement_on_renewal(struct esi_member *m, int seat, int64_t now_ns);

/* Sets the eligibility and the share, and begins to stop the shards that this member gives up. */
void esi_placement_decide(struct esi_member *m, int64_t now_ns);

/* Returns whether this member is staying by P8, and still lacks that renewal. */
bool esi_placement_awaits_renewal(const struct esi_member *m);

/* Returns whether this member has less than its share. */
bool esi_placement_is_short(const struct esi_member *m);

/* Writes the map that this member wants, without its timeline and number, and the set of the shards that it
 * claims. Returns whether it claims or releases any. The member is seated. */
bool esi_placement_draft(const struct esi_member *m, int64_t now_ns, struct esi_shard_map *map,
                         uint8_t claimed[ESI_MAP_SHARDS_MAX / 8]);

bool esi_placement_is_able(const struct esi_member *m, int seat, int64_t now_ns);

/* Returns the oldest other member that is able, or ESI_NO_SEAT. */
int esi_placement_successor(const struct esi_member *m, int64_t now_ns);

/* Returns the seat to which this member yields by P3, or ESI_NO_SEAT. */
int esi_placement_superior(const struct esi_member *m, int64_t now_ns);

/* Returns whether this member must undo its drain: a shard has been free for a lease, and it is the oldest of
 * the drained. */
bool esi_placement_must_undo_drain(const struct esi_member *m, int64_t now_ns);

#endif
