/* sticky_users.c - counts the crashes of each sticky user of a canary. */
#include "upgrade/canary/sticky_users.h"

#include "base/assert.h"

enum { CRASHES_OF_USER_MIN = 5, CRASH_FACTOR = 10 };
enum { MARK_SERVED = 1, MARK_CRASHED = 2 };

/* Finds or adds a user of the new version. NULL: there are too many. */
static struct esi_sticky_user *users_find(struct esi_sticky_users *users, uint32_t id)
{
    esi_assert(users->count <= ESI_STICKY_USERS_MAX);
    for (int i = 0; i < users->count; i++) {
        if (users->of_new[i].id == id)
            return &users->of_new[i];
    }
    if (users->count == ESI_STICKY_USERS_MAX) {
        users->are_many = true;
        return NULL;
    }
    struct esi_sticky_user *user = &users->of_new[users->count++];
    user->id = id;
    return user;
}

static void users_add_old(struct esi_sticky_users *users, const struct esi_split_client *client,
                          enum esi_split_event outcome)
{
    uint8_t *mark = &users->marks_of_old[client->id % ESI_STICKY_MARKS];
    if (!client->is_sticky) /* such as a health probe, which an outage may spare */
        return;
    if (outcome == ESI_SPLIT_OK) {
        users->has_old_served = true;
        *mark |= MARK_SERVED;
    }
    if (outcome == ESI_SPLIT_CRASH)
        *mark |= MARK_CRASHED;
}

void esi_sticky_users_add(struct esi_sticky_users *users, const struct esi_split_client *client,
                          enum esi_split_event outcome)
{
    if (!client->is_new) {
        users_add_old(users, client, outcome);
        return;
    }
    struct esi_sticky_user *user = client->is_sticky ? users_find(users, client->id) : NULL;
    if (!user)
        return;
    user->calls++;
    if (outcome != ESI_SPLIT_CRASH)
        return;
    user->crashes++;
    user->controlled_crashes += users->has_old_served;
    users->has_old_served = false;
}

static bool user_confirms(const struct esi_sticky_users *users, const struct esi_sticky_user *user)
{
    if (users->marks_of_old[user->id % ESI_STICKY_MARKS] & MARK_CRASHED)
        return false;
    return user->controlled_crashes >= CRASHES_OF_USER_MIN;
}

/* A single user may have begun to misbehave. That is unlikely if the old version has served this user, and the new one
 * crashes on most of the user's requests. */
static bool user_confirms_alone(const struct esi_sticky_users *users, const struct esi_sticky_user *user)
{
    const bool old_has_served = users->marks_of_old[user->id % ESI_STICKY_MARKS] & MARK_SERVED;
    return old_has_served && 2 * user->crashes > user->calls;
}

/* At the new version's rate, the old one would have crashed ten times as often as it has, and at least ten times. */
static bool crashes_differ(const struct esi_figures *new, const struct esi_figures *old)
{
    esi_assert(new->calls > 0);
    const double expected = (double)new->crashes.count / (double)new->calls *(double)old->calls;
    return expected >= CRASH_FACTOR * (double)(old->crashes.count ?: 1);
}

bool esi_sticky_users_confirm(const struct esi_sticky_users *users, const struct esi_figures *new,
                              const struct esi_figures *old)
{
    int confirming = 0;
    for (int i = 0; i < users->count; i++)
        confirming += user_confirms(users, &users->of_new[i]);
    if (users->are_many || confirming == 0 || 2 * confirming < users->count)
        return false;
    if (confirming == 1 && (users->count > 1 || !user_confirms_alone(users, &users->of_new[0])))
        return false;
    return crashes_differ(new, old);
}
