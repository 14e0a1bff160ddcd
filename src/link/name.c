/* name.c - the names of processes: an array indexed by the atom's number, in two levels.
 *
 *   at the same time        find   register, unregister, forget
 *   find (any thread)       yes    yes
 *   the others              yes    no: under `lock`
 *
 * I1  A chunk is never removed. An entry is the id of the process that has the name, or 0.
 * I2  Under the lock: `name` of a process is its atom exactly if the atom's entry is its id. The
 *     exception is a process that has exited: its entry counts as free, and may be overwritten. It keeps
 *     `name` for its crash report.
 * I3  An entry's process is alive, or has not yet called forget(), see link/known.h. Ids are never used
 *     twice, so an old id that a thread read just before never means another process.
 * I4  A process that ends without a name takes no lock. While an entry may hold its id, it finds itself in
 *     `candidate`, or after that its `name` set. */

#include <engset/link.h>
#include <pthread.h>
#include "base/alloc.h"
#include "link/known.h"
#include "link/name.h"
#include "proc/node/hooks.h"
#include "proc/node/outside.h"
#include "proc/schedule/schedule.h"
#include "term/atom.h"

enum { CHUNK_BITS = 10, CHUNK_NAMES = 1 << CHUNK_BITS, CHUNKS = 1 << 10 }; /* 2^20 atoms */

typedef _Atomic(uint64_t) entry;

static entry *_Atomic chunks[CHUNKS];
static pthread_mutex_t lock =
    PTHREAD_MUTEX_INITIALIZER; /* guards changes; no other lock of link/ is taken under it */

/* The running process that gets a name now, or got the last one. Written under the lock. seq_cst: as KNOWN in
 * link/known.h. */
static _Atomic(uint64_t) candidate;

_Static_assert(ESI_ATOM_LIMIT_MAX <= UINT32_MAX >> 3, "the word of an atom fits esi_process.name");

static uint64_t number_of(es_atom name)
{
    return name.w >> 3;
}

/* Returns the entry of an atom; NULL: no atom of its chunk was ever a name. acquire: pairs with the release
 * in entry_make(). */
static entry *name_entry_of(es_atom name)
{
    if (esi_tag(name.w) != ESI_TAG_ATOM || number_of(name) >> CHUNK_BITS >= CHUNKS)
        return NULL;
    entry *chunk = atomic_load_explicit(&chunks[number_of(name) >> CHUNK_BITS], memory_order_acquire);
    return chunk ? &chunk[number_of(name) & (CHUNK_NAMES - 1)] : NULL;
}

/* The same, but makes the entry if it is missing. NULL: no memory. Under the lock. */
static entry *entry_make(es_atom name)
{
    entry *there = name_entry_of(name);
    if (there)
        return there;
    entry *chunk = esi_alloc_zeroed(CHUNK_NAMES, sizeof *chunk);
    if (!chunk)
        return NULL;
    /* release: pairs with the acquire in name_entry_of(): a thread that finds the chunk finds it zeroed. */
    atomic_store_explicit(&chunks[number_of(name) >> CHUNK_BITS], chunk, memory_order_release);
    return &chunk[number_of(name) & (CHUNK_NAMES - 1)];
}

/* Returns the id of the living process that has the name of `e`, or 0. */
static inline uint64_t entry_holder(entry *e)
{
    /* acquire: pairs with the release in name_give(): a thread that finds a process by its name sees what was
     * done before the registration. */
    uint64_t id = atomic_load_explicit(e, memory_order_acquire);
    while (id && esi_process_has_exited(id)) {
        /* The name may have moved to another process before this one exited. */
        const bool has_forgotten = esi_process_has_ended(id);
        const uint64_t next = atomic_load_explicit(e, memory_order_acquire);
        if (next == id) {
            esi_assert(!has_forgotten); /* I3 */
            return 0;
        }
        id = next;
    }
    return id;
}

uint64_t esi_name_find(es_atom name)
{
    entry *e = name_entry_of(name);
    return e ? entry_holder(e) : 0;
}

/* Under the lock; `p` is alive or not yet started. */
static es_err name_give(es_atom name, struct esi_process *p)
{
    entry *e = entry_make(name);
    if (!e)
        return ES_ENOMEM;
    if (entry_holder(e) || atomic_load_explicit(&p->name, memory_order_relaxed))
        return ES_ETAKEN; /* relaxed: it is written under the lock */
    atomic_store_explicit(&p->name, (uint32_t)name.w, memory_order_relaxed);
    /* Takes effect here. release: pairs with esi_name_find(). */
    atomic_store_explicit(e, atomic_load_explicit(&p->id, memory_order_relaxed), memory_order_release);
    return ES_OK;
}

/* Frees the name of `p`. Under the lock. */
static void name_take(es_atom name, struct esi_process *p)
{
    entry *e = name_entry_of(name);
    /* release: a thread that finds the name free (and may then take it) sees what the earlier owner did. */
    if (atomic_load_explicit(e, memory_order_relaxed) == p->id) /* I2 */
        atomic_store_explicit(e, 0, memory_order_release);
    /* Last, for I4. release: pairs with the acquire in esi_name_forget(). */
    atomic_store_explicit(&p->name, 0, memory_order_release);
}

/* Returns the process if it is alive; its end then waits for the lock. Under the lock. */
static struct esi_process *name_admit(uint64_t id)
{
    atomic_store(&candidate, id);
    return esi_known_alive(id);
}

static bool is_name(es_atom name)
{
    return esi_tag(name.w) == ESI_TAG_ATOM && name.w != 0 && !es_atom_equal(name, es_am_undefined);
}

es_err esi_name_give(es_atom name, struct esi_process *p)
{
    if (!is_name(name))
        return ES_EINVAL;
    pthread_mutex_lock(&lock);
    atomic_fetch_or_explicit(&p->flags, ESI_FLAG_KNOWN, memory_order_seq_cst);
    es_err error = name_give(name, p);
    pthread_mutex_unlock(&lock);
    return error;
}

void esi_name_forget(struct esi_process *self)
{
    if (atomic_load(&candidate) != self->id && !atomic_load_explicit(&self->name, memory_order_acquire))
        return;
    pthread_mutex_lock(&lock);
    uint64_t name = atomic_load_explicit(&self->name, memory_order_relaxed);
    if (name)
        name_take((es_atom){name}, self);
    pthread_mutex_unlock(&lock);
}

static es_err register_alive(es_atom name, uint64_t id)
{
    pthread_mutex_lock(&lock);
    struct esi_process *p = name_admit(id);
    es_err error = p ? name_give(name, p) : ES_ENOPROC;
    pthread_mutex_unlock(&lock);
    return error;
}

es_err es_register(es_atom name, es_pid pid)
{
    struct esi_process *self = esi_enter();
    es_err error;
    if (!self && !esi_outside_enter())
        return esi_fail(NULL, ES_ECLOSED, "register: " ESI_NO_NODE);
    if (!is_name(name))
        error = esi_fail(self, ES_EINVAL, "register: this cannot be a name");
    else if (pid.node)
        error = esi_fail(self, ES_ENOPROC, "register: a process of another node cannot have a name here");
    else
        error = register_alive(name, pid.id);
    if (self)
        esi_leave();
    else
        esi_outside_leave();
    return error;
}

es_err es_unregister(es_atom name)
{
    struct esi_process *self = esi_enter();
    es_err error = ES_ENAME;
    pthread_mutex_lock(&lock);
    uint64_t id = esi_name_find(name);
    if (id) {
        /* I3: the process has not called forget(), so the slot is its own */
        name_take(name, esi_process_slot(id));
        error = ES_OK;
    }
    pthread_mutex_unlock(&lock);
    if (self)
        esi_leave();
    return error;
}

es_err esi_name_move(es_atom name, es_pid to)
{
    esi_enter();
    pthread_mutex_lock(&lock);
    uint64_t from = esi_name_find(name);
    struct esi_process *p = name_admit(to.id);
    es_err error = ES_OK;
    if (!p) {
        error = ES_ENOPROC;
    } else if (!from) {
        error = name_give(name, p);
    } else if (atomic_load_explicit(&p->name, memory_order_relaxed)) {
        error = from == to.id ? ES_OK : ES_ETAKEN;
    } else { /* the orders are those of name_give() and name_take() */
        atomic_store_explicit(&p->name, (uint32_t)name.w, memory_order_relaxed);
        atomic_store_explicit(name_entry_of(name), to.id, memory_order_release);
        atomic_store_explicit(&esi_process_slot(from)->name, 0, memory_order_release);
    }
    pthread_mutex_unlock(&lock);
    esi_leave();
    return error;
}

es_pid es_whereis(es_atom name)
{
    return (es_pid){.id = esi_name_resolve(es_from_atom(name), esi_name_find(name), 0)};
}

static int64_t list_chunk(int64_t number, entry *chunk, es_atom *names, int64_t max, int64_t count)
{
    for (int64_t i = 0; i < CHUNK_NAMES; i++) {
        if (!entry_holder(&chunk[i]))
            continue;
        if (count < max)
            names[count] = (es_atom){(uint64_t)(number << CHUNK_BITS | i) << 3 | ESI_TAG_ATOM};
        count++;
    }
    return count;
}

int64_t es_registered(es_atom *names, int64_t max)
{
    int64_t count = 0;
    struct esi_process *self = esi_enter();
    for (int64_t i = 0; i < CHUNKS; i++) {
        entry *chunk = atomic_load_explicit(&chunks[i], memory_order_acquire);
        if (chunk)
            count = list_chunk(i, chunk, names, max, count);
    }
    if (self)
        esi_leave();
    return count;
}
