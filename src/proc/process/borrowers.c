/* proc/process/borrowers.c - keeps the counts of borrowers, and resumes a parent that has waited for them. */
#include "proc/process/borrowers.h"

#include <pthread.h>
#include "base/alloc.h"
#include "proc/process/end_change.h"
#include "proc/schedule/schedule.h"

/* Guards `counted_zombies`, and the clearing of ESI_ORIGIN_ZOMBIE. A parent's lock is taken under it. */
static pthread_mutex_t zombie_lock = PTHREAD_MUTEX_INITIALIZER;

/* Bare nodes, keyed by the zombie's id. They are not from the node's pool, since a zombie can outlive its node. */
static struct esi_map counted_zombies;

static _Atomic(int64_t) parked_zombie_count;

/* Without ThreadSanitizer: a spawn may be writing the field, and the caller then discards the value. */
static __attribute__((noinline, no_sanitize("thread"))) uint64_t
slot_parent(const volatile struct esi_process *p)
{
    const uint64_t parent = p->is_counted_child ? p->parent : 0;
    atomic_thread_fence(memory_order_acquire); /* before the caller reads the id */
    return parent;
}

bool esi_is_child(const struct esi_process *parent, uint64_t id)
{
    struct esi_process *p = esi_process_slot(id);
    if (id == 0 || !p)
        return false;
    const uint64_t its_parent = slot_parent(p);
    return esi_process_is(p, id) && its_parent == parent->id;
}

static struct esi_borrowers *borrowers_lock(struct esi_process *parent)
{
    esi_spin_lock(&parent->extra->borrowers.lock);
    return &parent->extra->borrowers;
}

static bool borrowers_wait_is_over(const struct esi_borrowers *b, bool is_zombie)
{
    if (is_zombie)
        return b->dying_count == 0 && b->zombie_count == 0;
    return b->dying_count == 0 || b->has_timed_out;
}

/* Also resumes `parent` if its wait is over. It may be gone afterwards. */
static void borrowers_unlock(struct esi_process *parent)
{
    struct esi_borrowers *b = &parent->extra->borrowers;
    esi_assert(b->dying_count >= 0);
    esi_assert(b->zombie_count >= 0);
    const bool resumes = b->is_parked && borrowers_wait_is_over(b, esi_is_zombie(parent));
    if (resumes)
        b->is_parked = false;
    esi_spin_unlock(&b->lock);
    if (!resumes)
        return;
    if (esi_is_zombie(parent))
        parked_zombie_count--;
    esi_make_runnable(parent, false);
}

void esi_borrower_add(struct esi_process *parent)
{
    borrowers_lock(parent)->dying_count++;
    borrowers_unlock(parent);
}

void esi_borrower_remove(struct esi_process *parent, uint64_t child)
{
    esi_borrower_add_zombie(parent, child);
    borrowers_lock(parent)->dying_count--;
    borrowers_unlock(parent);
}

void esi_borrower_follow(struct esi_process *p)
{
    struct esi_process *parent = esi_process_slot(p->parent);
    esi_list_init(&p->in_queue);
    p->extra->borrowers.must_follow = false;
    p->extra->borrowers.has_followed = true;
    struct esi_borrowers *b = borrowers_lock(parent);
    const bool waits = !b->are_resumed;
    if (waits && b->followers)
        esi_list_push_back(b->followers, &p->in_queue);
    else if (waits)
        b->followers = &p->in_queue;
    b->dying_count--;
    borrowers_unlock(parent);
    if (!waits)
        esi_make_runnable(p, false);
}

void esi_followers_resume(struct esi_process *parent)
{
    struct esi_list followers;
    esi_list_init(&followers);
    struct esi_borrowers *b = borrowers_lock(parent);
    if (b->followers)
        esi_list_push_back(b->followers, &followers); /* the ring gets a head */
    b->followers = NULL;
    b->are_resumed = true;
    borrowers_unlock(parent);
    for (struct esi_list *node; (node = esi_list_pop_front(&followers));)
        esi_make_runnable(ESI_CONTAINER_OF(node, struct esi_process, in_queue), false);
}

void esi_borrower_add_zombie(struct esi_process *parent, uint64_t child)
{
    struct esi_process *p = esi_process_slot(child);
    if (!esi_is_zombie(p))
        return;
    const struct esi_key key = {child, 0};
    struct esi_map_node *node = NULL;
    pthread_mutex_lock(&zombie_lock);
    if (esi_is_zombie(p) && esi_process_is(p, child) && !esi_map_find(&counted_zombies, key))
        node = esi_alloc_zeroed(1, sizeof *node);
    if (node) {
        esi_assert(p->parent == parent->id);
        esi_map_insert(&counted_zombies, node, key);
        borrowers_lock(parent)->zombie_count++;
        borrowers_unlock(parent);
    }
    pthread_mutex_unlock(&zombie_lock);
}

bool esi_has_borrowers(struct esi_process *p)
{
    if (!p->extra)
        return false;
    const struct esi_borrowers *b = borrowers_lock(p);
    const bool has_any = b->dying_count > 0 || b->zombie_count > 0;
    borrowers_unlock(p);
    return has_any;
}

int32_t esi_borrowers_dying_count(struct esi_process *p)
{
    const int32_t count = borrowers_lock(p)->dying_count;
    borrowers_unlock(p);
    return count;
}

void esi_borrowers_park(struct esi_process *p)
{
    struct esi_borrowers *b = borrowers_lock(p);
    esi_assert(!b->is_parked);
    b->is_parked = !borrowers_wait_is_over(b, esi_is_zombie(p));
    const bool is_parked = b->is_parked;
    if (is_parked && esi_is_zombie(p))
        parked_zombie_count++;
    borrowers_unlock(p);
    if (!is_parked)
        esi_make_runnable(p, false);
}

void esi_borrowers_clear_timeout(struct esi_process *p)
{
    borrowers_lock(p)->has_timed_out = false;
    borrowers_unlock(p);
}

void esi_borrowers_time_out(struct esi_timer *timer)
{
    struct esi_process *p = ESI_CONTAINER_OF(timer, struct esi_process, timeout);
    borrowers_lock(p)->has_timed_out = true;
    borrowers_unlock(p);
}

int64_t esi_zombies_parked(void)
{
    return parked_zombie_count;
}

/* Under the lock, so that esi_borrower_add_zombie() does not mistake `p` for its slot's previous process. */
void esi_zombie_begin(struct esi_process *p)
{
    pthread_mutex_lock(&zombie_lock);
    esi_end_mark_zombie(p);
    pthread_mutex_unlock(&zombie_lock);
}

void esi_zombie_end(struct esi_process *p)
{
    pthread_mutex_lock(&zombie_lock);
    esi_end_unmark_zombie(p);
    struct esi_map_node *node = esi_map_take(&counted_zombies, (struct esi_key){p->id, 0});
    pthread_mutex_unlock(&zombie_lock);
    if (!node)
        return;
    esi_free(node);
    struct esi_process *parent = esi_process_slot(p->parent);
    borrowers_lock(parent)->zombie_count--;
    borrowers_unlock(parent);
}
