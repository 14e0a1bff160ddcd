/* proc/process/stack_quarantine.h - keeps the stack of a crashed process out of use while its children live.
 *
 * A process may have lent local variables to the processes that it has spawned, and would have waited for them.
 * After an abnormal end they must not find another process's data there. So the end runs on a new stack, and then
 * each access to the old one faults. Nothing is searched: each process counts its children.
 *
 *   at the same time            child_born   child_gone   enter
 *   child_born (the parent)     no           yes          no
 *   child_gone (any worker)     yes          yes          yes
 *
 * I1  The word of a slot has the generation of the last process in it that has spawned, and the number of its
 *     children that are not gone. A child changes it only by compare-and-swap, with its parent's generation.
 * I2  enter() moves that number into the quarantine's records under their lock, and leaves a count of 0. A child
 *     that finds no count takes the lock. All accesses are seq_cst. */
#ifndef PROC_PROCESS_STACK_QUARANTINE_H
#define PROC_PROCESS_STACK_QUARANTINE_H

#include "proc/process/process.h"

/* Beyond so many stacks, the oldest one is used again. */
enum { ESI_QUARANTINED_STACKS_MAX = 1024 };

/* The words of I1. A chunk is made when a process in it first spawns, and is never freed. */
enum { ESI_CHILD_COUNTS_A_CHUNK = 1 << 14 };
extern _Atomic(uint64_t) *_Atomic esi_child_counts[] __attribute__((visibility("hidden")));

static inline _Atomic(uint64_t) *esi_child_count_of(uint64_t id)
{
    const uint64_t slot = esi_process_place(id);
    return &esi_child_counts[slot / ESI_CHILD_COUNTS_A_CHUNK][slot % ESI_CHILD_COUNTS_A_CHUNK];
}

/* The slow paths of the next two. */
void esi_first_child_born(struct esi_process *self, struct esi_process *child);
void esi_orphan_gone(uint64_t parent);

/* Without memory the child is not counted. */
static inline void esi_child_born(struct esi_process *self, struct esi_process *child)
{
    if (!self->has_spawned) {
        esi_first_child_born(self, child);
        return;
    }
    child->is_counted_child = true;
    ++*esi_child_count_of(child->parent);
}

static inline void esi_child_gone(const struct esi_process *child)
{
    if (!child->is_counted_child)
        return;
    _Atomic(uint64_t) *count = esi_child_count_of(child->parent);
    const uint64_t one = esi_room_empty(child->parent) + 1;
    for (uint64_t word = *count; word - one < UINT32_MAX;) {
        if (atomic_compare_exchange_weak(count, &word, word - 1))
            return;
    }
    esi_orphan_gone(child->parent);
}

/* `p` loses its frames. Must its stack stay out of use? */
static inline bool esi_stack_may_be_lent(const struct esi_process *p)
{
    return p->has_spawned && !es_is(p->reason, es_am_normal) &&
           esi_room_count(*esi_child_count_of(p->id)) > 0;
}

/* May the end of `p` overwrite its frames? */
static inline bool esi_stack_is_private(const struct esi_process *p)
{
    return !p->fiber.stack->is_abandoned && !esi_stack_may_be_lent(p);
}

/* As esi_fiber_restart() for the fiber of `p`. A stack that is not private, or has kept es_defer() functions,
 * stays as it is, if there is memory for another one. On behalf of `p`. */
void esi_stack_restart(struct esi_process *p, esi_fiber_entry *entry);

/* Takes a stack of `p` on which nothing runs any more. `p` has its extra part. */
void esi_stack_set_aside(struct esi_process *p, struct esi_stack *stack);

/* `p`, with `has_lent_stack`, has ended. Takes the stacks that were set aside, or else that of its fiber. */
void esi_stack_quarantine_enter(struct esi_process *p);

/* Frees the oldest stack, when memory is short or the node stops. False: there is none. */
bool esi_stack_quarantine_release(void);

/* Leaves all stacks mapped for good, when the node stops and an orphan may still run. */
void esi_stack_quarantine_abandon(void);

/* Returns the id of the ended process in whose stack `address` lies, or 0. Takes a lock. */
uint64_t esi_stack_quarantine_owner_of(uintptr_t address);

#endif
