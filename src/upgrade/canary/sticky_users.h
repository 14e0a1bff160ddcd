/* upgrade/canary/sticky_users.h - decides whether repeated crashes reject a canary that has few sticky users.
 *
 * The sequential test counts each client once, since one client may misbehave, and so needs more users than a small
 * site has. Here a user *confirms* a fault after five crashes in the new version, if the old version has served a
 * sticky user before each of them, and has never crashed for that user. The functions have no clock and no lock. */
#ifndef UPGRADE_CANARY_STICKY_USERS_H
#define UPGRADE_CANARY_STICKY_USERS_H

#include "listener/split.h"
#include "upgrade/trial/verdict.h"

enum { ESI_STICKY_USERS_MAX = 32, ESI_STICKY_MARKS = 4096 };

/* Zero it at first. */
struct esi_sticky_users {
    struct esi_sticky_user {
        uint32_t id;
        int64_t calls, crashes;
        int64_t controlled_crashes; /* those that have followed a success of the old version */
    } of_new[ESI_STICKY_USERS_MAX];
    int count;
    bool are_many;       /* the new version has had more, which the sequential test judges */
    bool has_old_served; /* since the last controlled crash */
    uint8_t marks_of_old[ESI_STICKY_MARKS]; /* by a user's id; users may share one */
};

void esi_sticky_users_add(struct esi_sticky_users *users, const struct esi_split_client *client,
                          enum esi_split_event outcome);

/* True: at least half of the new version's users confirm a fault, and it crashes ten times as often as the old one.
 * The figures are those of all steps. */
bool esi_sticky_users_confirm(const struct esi_sticky_users *users, const struct esi_figures *new,
                              const struct esi_figures *old);

#endif
