/* proc/fault/decide.c - holds the report of a crash until the supervisor has decided what to do. */
#include "proc/fault/decide.h"

#include <pthread.h>
#include <stdatomic.h>
#include "base/assert.h"
#include "platform/clock.h"
#include "proc/process/attachment.h"
#include "proc/fault/report_text.h"
#include "proc/process/process.h"

enum { HELD_MAX = ESI_REPORTS_HELD_MAX };
#define HELD_NS ESI_NS_PER_S

/* Reports of processes whose supervisor is told of their end. Each waits a limited time for the supervisor's
 * decision. */
static struct {
    pthread_mutex_t lock; /* guards the fields below; held for a few reads, never taken under another lock */
    struct held {
        struct esi_report_text *report; /* NULL: free */
        uint64_t id, decider, until_ns, number;
    } slots[HELD_MAX];
    _Atomic(int) count;
    _Atomic(uint64_t) next_number;
} held = {.lock = PTHREAD_MUTEX_INITIALIZER};

static _Atomic(esi_report_waker *) the_waker;

void esi_report_set_waker(esi_report_waker *waker)
{
    atomic_store_explicit(&the_waker, waker, memory_order_release);
}

uint64_t esi_report_decider(struct esi_process *p)
{
    struct esi_process *parent = p->parent ? esi_process_slot(p->parent) : NULL;
    if (!parent || !esi_process_is(parent, p->parent) ||
        !(atomic_load_explicit(&parent->flags, memory_order_relaxed) & ESI_FLAG_DECIDES))
        return 0;
    struct esi_map_node *node =
        esi_map_find(&p->attachments, (struct esi_key){ESI_ATTACHMENT_LINK, p->parent});
    return node ? p->parent : 0;
}

static int held_count(void)
{
    return atomic_load_explicit(&held.count, memory_order_relaxed);
}

/* The lock is held. */
static int count_slots(void)
{
    int count = 0;
    for (int i = 0; i < HELD_MAX; i++)
        count += held.slots[i].report != NULL;
    return count;
}

static bool put_aside(struct esi_report_text *r, uint64_t decider)
{
    bool is_held = false;
    pthread_mutex_lock(&held.lock);
    for (int i = 0; i < HELD_MAX && !is_held; i++) {
        if (held.slots[i].report)
            continue;
        held.slots[i] = (struct held){r, r->id, decider, esi_clock_now_ns() + HELD_NS, held.next_number++};
        /* relaxed: the signal that tells the supervisor of the end makes the count visible to it. Other
         * threads may see it late. */
        atomic_fetch_add_explicit(&held.count, 1, memory_order_relaxed);
        is_held = true;
    }
    esi_assert(held_count() == count_slots());
    pthread_mutex_unlock(&held.lock);
    return is_held;
}

void esi_report_publish_decided(struct esi_report_text *r, struct esi_process *p)
{
    uint64_t decider = esi_report_text_may_wait(r) ? esi_report_decider(p) : 0;
    if (!decider || !put_aside(r, decider)) {
        esi_report_text_publish(r);
        return;
    }
    esi_report_waker *waker = atomic_load_explicit(&the_waker, memory_order_acquire);
    if (waker)
        waker();
}

/* The lock is held. */
static struct esi_report_text *decide_take(struct held *slot)
{
    struct esi_report_text *r = slot->report;
    slot->report = NULL;
    atomic_fetch_sub_explicit(&held.count, 1, memory_order_relaxed);
    esi_assert(held_count() == count_slots());
    return r;
}

/* Takes one report that is overdue at `now_ns` or, if `decider` is not 0, that waits for `decider`.
 * UINT64_MAX as time: any report. NULL: there is none. */
static struct esi_report_text *decide_take_one(uint64_t now_ns, uint64_t decider)
{
    struct esi_report_text *r = NULL;
    pthread_mutex_lock(&held.lock);
    for (int i = 0; i < HELD_MAX && !r; i++) {
        struct held *slot = &held.slots[i];
        if (slot->report && (slot->until_ns <= now_ns || (decider && slot->decider == decider)))
            r = decide_take(slot);
    }
    pthread_mutex_unlock(&held.lock);
    return r;
}

bool esi_report_is_held(void)
{
    return held_count() != 0;
}

uint64_t esi_report_overdue(uint64_t now_ns)
{
    uint64_t next_ns = UINT64_MAX;
    if (held_count() == 0)
        return next_ns;
    for (struct esi_report_text *r; (r = decide_take_one(now_ns, 0));)
        esi_report_text_publish(r);
    pthread_mutex_lock(&held.lock);
    for (int i = 0; i < HELD_MAX; i++) {
        if (held.slots[i].report && held.slots[i].until_ns < next_ns)
            next_ns = held.slots[i].until_ns;
    }
    pthread_mutex_unlock(&held.lock);
    return next_ns;
}

void esi_report_undecided(uint64_t decider)
{
    if (held_count() == 0)
        return;
    for (struct esi_report_text *r; (r = decide_take_one(0, decider));)
        esi_report_text_publish(r);
}

uint64_t esi_report_next_number(void)
{
    return held.next_number;
}

int esi_report_list_held(uint64_t decider, struct esi_held_report out[ESI_REPORTS_HELD_MAX])
{
    int count = 0;
    pthread_mutex_lock(&held.lock);
    for (int i = 0; i < HELD_MAX; i++) {
        const struct held *slot = &held.slots[i];
        if (slot->report && slot->decider == decider)
            out[count++] =
                (struct esi_held_report){slot->id, slot->number, esi_report_text_cause(slot->report)};
    }
    pthread_mutex_unlock(&held.lock);
    return count;
}

/* The lock is held. NULL: no report of that process is held. */
static struct held *decide_find(uint64_t id)
{
    for (int i = 0; i < HELD_MAX; i++) {
        if (held.slots[i].report && held.slots[i].id == id)
            return &held.slots[i];
    }
    return NULL;
}

void esi_report_fold(uint64_t id)
{
    pthread_mutex_lock(&held.lock);
    const struct held *slot = decide_find(id);
    if (slot)
        slot->report->audience = ESI_LOG_TO_UNFOLDED;
    pthread_mutex_unlock(&held.lock);
}

void esi_report_release(uint64_t id)
{
    pthread_mutex_lock(&held.lock);
    struct held *slot = decide_find(id);
    struct esi_report_text *r = slot ? decide_take(slot) : NULL;
    pthread_mutex_unlock(&held.lock);
    if (r)
        esi_report_text_publish(r);
}

bool esi_report_decide(uint64_t id, const char *decision, bool is_done)
{
    struct esi_report_text *r = NULL;
    if (held_count() == 0)
        return false;
    pthread_mutex_lock(&held.lock);
    struct held *slot = decide_find(id);
    if (slot) {
        esi_report_text_set_decision(slot->report, decision);
        if (is_done)
            r = decide_take(slot);
    }
    pthread_mutex_unlock(&held.lock);
    if (r)
        esi_report_text_publish(r);
    return slot != NULL;
}
