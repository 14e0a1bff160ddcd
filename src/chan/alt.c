/* alt.c - es_alt: waits for several channels, and does exactly one exchange.
 *
 * First the guards are tried one by one. If none is ready, the process locks all channels, tries them once
 * more, and leaves a clause at each. So a partner finds either all clauses or none, and of two processes that
 * wait for each other by es_alt exactly one finds the other. */
#include <engset/memory.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include "base/alloc.h"
#include "base/assert.h"
#include "chan/chan.h"
#include "chan/misuse.h"
#include "chan/waiter.h"
#include "chan/exchange.h"
#include "chan/endpoint_hooks.h"
#include "chan/alt_fd.h"
#include "chan/fast_path.h"
#include "chan/boxed_value.h"
#include "platform/clock.h"
#include "platform/poller.h"
#include "platform/random.h"
#include "port/fd.h"
#include "proc/process/memory.h"
#include "proc/process/process.h"
#include "proc/process/signalled.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/schedule.h"

ES_ATOMS(alt_changed);

static struct esi_process *enter(void)
{
    struct esi_process *self = esi_enter_here();
    if (!self)
        esi_needs_process("es_alt");
    esi_note_signal(self);
    return self;
}

/* ---- the first pass: the guards are collected ---- */

void esi_alt_end(struct esi_alt *alt)
{
    struct esi_guard *guards = alt->guards;
    alt->guards = alt->few;
    if (guards != alt->few)
        es_free(guards);
}

/* The process owns the memory: a kill runs no cleanup of its blocks. */
static void alt_grow(struct esi_alt *alt)
{
    struct esi_guard *more = es_alloc(2 * (size_t)alt->capacity * sizeof *more);
    for (int i = 0; i < alt->count; i++)
        more[i] = alt->guards[i];
    esi_alt_end(alt);
    alt->guards = more;
    alt->capacity *= 2;
}

void esi_alt_add(struct esi_alt *alt, int kind, void *chan, void *value, int64_t timeout_ms)
{
    if (alt->count == alt->capacity)
        alt_grow(alt);
    uint64_t deadline_ns = ESI_NO_DEADLINE;
    if (kind == ESI_GUARD_CONVERSATION && chan) {
        chan = esi_endpoint_hooks->guard(chan, &deadline_ns);
        deadline_ns = timeout_ms == ESI_GUARD_ANY_MESSAGE ? ESI_NO_DEADLINE : deadline_ns;
    } else if (kind == ESI_GUARD_AFTER || kind == ESI_GUARD_TIME) {
        if (timeout_ms < 0 && timeout_ms != ES_INFINITY)
            esi_misuse_badarg(enter(), "alt",
                              "the time of es_alt_after() is negative. Pass 0 or more, or ES_INFINITY");
        deadline_ns = timeout_ms == 0 ? 0 : esi_deadline_in_ms(timeout_ms);
    }
    alt->guards[alt->count++] = (struct esi_guard){chan, {value}, kind, 0, {(int)timeout_ms}};
    if (kind <= ESI_GUARD_SEND)
        return;
    alt->guards[alt->count - 1].ready_ns = deadline_ns;
    if (deadline_ns < alt->deadline_ns) {
        alt->deadline_ns = deadline_ns;
        alt->chosen = alt->count - 1; /* until a guard is ready */
    }
}

/* ---- one guard ---- */

static bool is_channel(const struct esi_guard *guard)
{
    return guard->chan != NULL;
}

/* Reads only the high bits of the handle, which costs no more than is_channel(). x86-64 and aarch64 are
 * little-endian. */
static bool guard_has_generation(const struct esi_guard *guard)
{
    uint16_t generation;
    memcpy(&generation, (const char *)&guard->chan + ESI_CHAN_GENERATION_AT / 8, sizeof generation);
    return generation != 0;
}

static bool is_descriptor(const struct esi_guard *guard)
{
    return guard->kind == ESI_GUARD_READABLE || guard->kind == ESI_GUARD_WRITABLE;
}

static int end_of_guard(const struct esi_guard *guard)
{
    return guard->kind == ESI_GUARD_SEND ? ESI_CHAN_OUT : ESI_CHAN_IN;
}

static es_err try_time(const struct esi_guard *guard)
{
    return guard->ready_ns != ESI_NO_DEADLINE && esi_clock_now_ns() >= guard->ready_ns ? ES_OK : ES_EBUSY;
}

/* Under the lock of its channel. `*payload`: what the received value owns. */
ESI_FAST_PATH es_err try_exchange(struct esi_chan *chan, const struct esi_guard *guard,
                                  struct esi_process **woken, struct esi_payload *payload)
{
    *payload = chan->payload;
    if (__builtin_expect(guard->kind == ESI_GUARD_RECV, 1))
        return esi_fast_path_exchange(chan, ESI_CHAN_IN, guard->value, woken);
    if (guard->kind == ESI_GUARD_CONVERSATION)
        return chan->count > 0 || chan->is_closed[ESI_CHAN_OUT] || chan->is_closed[ESI_CHAN_IN]
                   ? ES_OK
                   : try_time(guard);
    return payload->kind && !payload->type ? ES_EINVAL : esi_exchange_send(chan, guard->value, woken);
}

/* Makes the caller the owner of the guard's channel end. The caller exits if another process waits there. */
static inline es_err take_end(struct esi_process *self, struct esi_chan *chan, const struct esi_guard *guard,
                              struct esi_chan_waiter *waiter)
{
    es_err error = esi_chan_waiter_take_end(chan, end_of_guard(guard), waiter);
    if (error == ES_EBUSY) {
        esi_chan_unlock(chan);
        esi_misuse_not_owner(self, end_of_guard(guard));
    }
    return error;
}

/* The most frequent guard. relaxed: without the lock it is a hint. */
static inline bool guard_receives_as_owner(const struct esi_guard *guard, const struct esi_chan *chan,
                                           struct esi_process *self)
{
    return __builtin_expect(guard->kind == ESI_GUARD_RECV &&
                                atomic_load_explicit(&chan->owner[ESI_CHAN_IN], memory_order_relaxed) ==
                                    esi_process_pid(self).id,
                            1);
}

/* The caller takes the channel end even if another guard is chosen. relaxed: a hint without the lock. */
static void use_end(struct esi_process *self, const struct esi_guard *guard, struct esi_chan_waiter *waiter)
{
    struct esi_chan *chan = esi_chan_of(guard->chan);
    uint64_t owner = atomic_load_explicit(&chan->owner[end_of_guard(guard)], memory_order_relaxed);
    if (__builtin_expect(owner == self->id, 1) || !esi_chan_lock(chan, guard->chan))
        return;
    (void)!take_end(self, chan, guard, waiter); /* without memory it stays where it is */
    esi_chan_unlock(chan);
}

/* ES_EBUSY: the guard is not ready. `*bytes` grows by the space for a value of the channel. */
static inline es_err try_channel(struct esi_process *self, struct esi_chan_waiter *waiter,
                                 const struct esi_guard *guard, struct esi_payload *payload, size_t *bytes)
{
    struct esi_process *woken = NULL;
    struct esi_chan *chan = esi_chan_of(guard->chan);
    if (!esi_chan_lock(chan, guard->chan))
        return ES_ECLOSED;
    *bytes += (chan->size + 15) / 16 * 16;
    es_err error = guard_receives_as_owner(guard, chan, self) ? ES_OK : take_end(self, chan, guard, waiter);
    if (error == ES_OK)
        error = try_exchange(chan, guard, &woken, payload);
    esi_chan_unlock_or_free(chan);
    if (woken)
        esi_wake_sleeper(woken);
    return error;
}

/* ES_EBUSY: not ready. An error counts as ready; es_read() or es_write() returns it. */
static es_err try_descriptor(struct esi_process *self, const struct esi_guard *guard)
{
    int events = guard->kind == ESI_GUARD_READABLE ? POLLIN : POLLOUT;
    return esi_fd_poll(self, guard->fd, events) != 0 ? ES_OK : ES_EBUSY;
}

/* ---- all guards ---- */

struct round {
    struct esi_process *self;
    struct esi_chan_waiter *waiter;
    struct esi_alt *alt;
    uint64_t random; /* odd. 0: the order of the guards is settled */
    int channels;
    uint8_t nothing; /* the value of an empty struct */
    bool has_descriptor, sees_messages;
    size_t bytes;               /* of all values */
    struct esi_payload payload; /* of the value that was received */
    uintptr_t call_site;        /* in the program */
};

static int guard_number(const struct round *r, int i)
{
    return i + r->alt->guards[i].moved;
}

/* One step of a Fisher-Yates shuffle. After a random start alone, the guard behind idle ones would win more
 * often. */
static inline int guard_draw(struct round *r, int i)
{
    const int left = r->alt->count - i;
    if (!r->random || left == 1)
        return guard_number(r, i);
    r->random *= UINT64_C(0xf1357aea2e62a9c5);                         /* a Lehmer generator */
    const int k = i + (int)((r->random >> 32) * (uint64_t)left >> 32); /* scales 32 bits to [0, left) */
    const int number = guard_number(r, k);
    r->alt->guards[k].moved = guard_number(r, i) - k;
    r->alt->guards[i].moved = number - i;
    return number;
}

static void choose(struct round *r, int number, es_err error)
{
    r->alt->chosen = number;
    r->alt->error = error;
}

static bool has_message(struct esi_process *self)
{
    if (self->mailbox.count == 0)
        esi_signals_take(self, self->budget > 0 ? self->budget : 1);
    return self->mailbox.count > 0;
}

/* Tries the guards one after the other. */
static bool try_all(struct round *r)
{
    for (int i = 0; i < r->alt->count; i++) {
        int number = guard_draw(r, i);
        const struct esi_guard *guard = &r->alt->guards[number];
        es_err error = ES_EBUSY;
        if (is_channel(guard))
            error = try_channel(r->self, r->waiter, guard, &r->payload, &r->bytes);
        else if (guard->kind == ESI_GUARD_MESSAGE)
            error = has_message(r->self) ? ES_OK : ES_EBUSY;
        else if (is_descriptor(guard))
            error = try_descriptor(r->self, guard);
        else if (guard->kind == ESI_GUARD_TIME)
            error = try_time(guard);
        if (error != ES_EBUSY) {
            choose(r, number, error);
            return true;
        }
    }
    r->random = 0;
    return false;
}

static int by_address(const void *a, const void *b)
{
    const struct esi_chan *x = *(struct esi_chan *const *)a, *y = *(struct esi_chan *const *)b;
    return x < y ? -1 : x > y;
}

/* Channels that were made one after the other are mostly in order. */
static bool is_sorted(struct esi_chan **chans, int count)
{
    for (int i = 1; i < count; i++)
        if (chans[i] < chans[i - 1])
            return false;
    return true;
}

/* Locks each channel once, in the order of addresses. Returns how many there are. */
static int lock_all(const struct esi_alt *alt, struct esi_chan **chans)
{
    int count = 0, distinct = 0;
    for (int i = 0; i < alt->count; i++)
        if (is_channel(&alt->guards[i]))
            chans[count++] = esi_chan_of(alt->guards[i].chan);
    if (!is_sorted(chans, count))
        qsort(chans, (size_t)count, sizeof *chans, by_address);
    for (int i = 0; i < count; i++)
        if (i == 0 || chans[i] != chans[i - 1]) {
            chans[distinct++] = chans[i];
            esi_spin_lock(&chans[i]->lock);
        }
    return distinct;
}

static void unlock_all(struct esi_chan **chans, int count)
{
    for (int i = 0; i < count; i++)
        esi_chan_unlock_or_free(chans[i]);
}

/* With all channels locked: tries them again, and leaves a clause at each if none is ready. */
static bool try_or_enter(struct round *r, struct esi_process **woken)
{
    for (int i = 0; i < r->alt->count; i++) {
        int number = guard_number(r, i);
        const struct esi_guard *guard = &r->alt->guards[number];
        if (!is_channel(guard))
            continue;
        struct esi_chan *chan = esi_chan_of(guard->chan);
        bool is_there = chan->generation == esi_chan_generation(guard->chan);
        es_err error = is_there ? try_exchange(chan, guard, woken, &r->payload) : ES_ECLOSED;
        if (error != ES_EBUSY) {
            choose(r, number, error);
            return true;
        }
    }
    if (r->alt->deadline_ns == 0) /* no guard is ready at this one moment, so the skip stays chosen */
        return true;
    esi_chan_waiter_set_state(r->waiter, ESI_CHOICE_OPEN);
    for (int i = 0; i < r->alt->count; i++) {
        const struct esi_guard *guard = &r->alt->guards[i];
        if (!is_channel(guard))
            continue;
        esi_chan_waiter_add(r->waiter, esi_chan_of(guard->chan), end_of_guard(guard), i,
                            guard->kind == ESI_GUARD_SEND ? guard->value : NULL);
        r->waiter->clauses[r->waiter->count - 1].only_peeks = guard->kind == ESI_GUARD_CONVERSATION;
    }
    r->waiter->payload.kind = NULL; /* boxes that are not sent belong to waiter->boxed */
    return false;
}

/* Copies the value that a partner has sent. */
static void take_value(struct round *r)
{
    const struct esi_guard *guard = &r->alt->guards[r->alt->chosen];
    const struct esi_clause *clause = r->waiter->clauses;
    if (guard->kind != ESI_GUARD_RECV || r->alt->error != ES_OK)
        return;
    while (clause->index != r->alt->chosen)
        clause++;
    memcpy(guard->value, clause->value, clause->size);
    r->payload = r->waiter->payload;
}

/* The process waits already. A descriptor that cannot be watched is ready: its statement finds the error. */
static void watch_descriptors(struct round *r)
{
    for (int i = 0; i < r->alt->count; i++) {
        const struct esi_guard *guard = &r->alt->guards[i];
        uint32_t wanted = guard->kind == ESI_GUARD_READABLE ? ESI_POLL_IN : ESI_POLL_OUT;
        if (is_descriptor(guard) && esi_alt_fd_add(r->waiter, guard->fd, wanted, i) != ES_OK &&
            esi_chan_waiter_claim(r->waiter))
            esi_chan_waiter_finish(r->waiter, i, ES_OK);
    }
}

enum { FEW_PROCESSES = 16 };

/* The processes that run next may be partners. So the process lets them run once before it leaves a clause at
 * each channel, which takes longer. Not if there are many: a partner would then wake it earlier. */
static bool let_others_run(struct round *r)
{
    if (r->alt->count < 2 || !esi_yield_is_short(FEW_PROCESSES))
        return false;
    esi_yield(r->self);
    return try_all(r);
}

/* Waits for the first partner, message or timeout. */
static void wait_for_one(struct round *r)
{
    struct esi_process *woken = NULL;
    struct esi_chan *few[ESI_ALT_FEW], **chans = few;
    if (r->alt->count > ESI_ALT_FEW)
        chans = esi_alloc((size_t)r->alt->count * sizeof *chans);
    if (!chans)
        esi_end_with(r->self, es_from_atom(es_am_system_limit));
    if (esi_chan_waiter_reserve(r->waiter, r->alt->count, r->bytes) != ES_OK) {
        if (chans != few)
            esi_free(chans);
        esi_end_with(r->self, es_from_atom(es_am_system_limit));
    }
    r->waiter->call_site = r->call_site;
    r->waiter->is_patient = !r->has_descriptor && !r->sees_messages && r->alt->deadline_ns == ESI_NO_DEADLINE;
    int count = lock_all(r->alt, chans);
    bool is_chosen = try_or_enter(r, &woken);
    unlock_all(chans, count);
    if (chans != few)
        esi_free(chans);
    if (woken)
        esi_wake_sleeper(woken);
    if (is_chosen)
        return;
    if (r->has_descriptor)
        watch_descriptors(r);
    es_err error = esi_chan_waiter_wait(r->self, r->waiter, r->alt->deadline_ns, r->sees_messages);
    esi_alt_fd_end(r->waiter);
    if (error == ES_OK) {
        choose(r, r->waiter->chosen, r->waiter->error);
        take_value(r);
    } else if (error == ES_EEXIST) {
        int first = 0;
        while (r->alt->guards[first].kind != ESI_GUARD_MESSAGE)
            first++;
        choose(r, first, ES_OK);
    } /* else the timeout, which is in alt->chosen already */
}

/* From here on the guard exchanges a box in place of the program's value, or `nothing` for an empty
 * struct. */
static __attribute__((noinline)) void alt_box_guard(struct esi_process *self, struct esi_alt *alt,
                                                    const struct esi_guard *guard, uint8_t *nothing)
{
    struct esi_chan_waiter *waiter = self->extra->chan_waiter;
    const ptrdiff_t number = guard - alt->guards;
    if (guard->size == 0 && esi_value_is_plain(guard->chan, 1)) {
        alt->guards[number].value = nothing;
        return;
    }
    const struct es_struct_descriptor *type = esi_value_type(self, guard->chan, guard->size, alt->scope);
    if (!type)
        return;
    if (!waiter->boxed)
        waiter->boxed = esi_alloc_zeroed((size_t)alt->count, sizeof *waiter->boxed);
    if (!waiter->boxed)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    waiter->boxed_count = alt->count;
    struct esi_boxed_guard *boxed = &waiter->boxed[number];
    *boxed = (struct esi_boxed_guard){NULL, guard->value, type};
    if (guard->kind == ESI_GUARD_SEND) {
        boxed->box = esi_value_box(self, type, guard->value);
        if (!boxed->box)
            esi_end_with(self, es_from_atom(es_am_system_limit));
    }
    alt->guards[number].value = &boxed->box;
}

/* Frees the boxes that were not sent. Returns whether the chosen guard is a boxed one, which is then done. */
static __attribute__((noinline)) bool alt_unbox(struct esi_process *self, const struct esi_alt *alt)
{
    struct esi_chan_waiter *waiter = self->extra->chan_waiter;
    const struct esi_boxed_guard chosen = waiter->boxed[alt->chosen];
    if (alt->error == ES_OK)
        waiter->boxed[alt->chosen].box = NULL;
    esi_chan_waiter_free_boxed(waiter);
    if (chosen.type && alt->error == ES_OK && alt->guards[alt->chosen].kind == ESI_GUARD_RECV)
        esi_value_unbox(self, chosen.type, chosen.box, chosen.value);
    return chosen.type != NULL;
}

/* True: the chosen conversation had only messages that have lost a race, and the choice begins again. */
static __attribute__((noinline)) bool alt_undo_choice(struct esi_process *self, struct esi_alt *alt)
{
    const struct esi_guard *guard = &alt->guards[alt->chosen];
    if (alt->error != ES_OK || guard->size == ESI_GUARD_ANY_MESSAGE ||
        esi_endpoint_hooks->drop_ignored(self, esi_chan_of(guard->chan)))
        return false;
    for (int i = alt->count; i-- > 0;)
        if (alt->guards[i].kind > ESI_GUARD_SEND && alt->guards[i].ready_ns == alt->deadline_ns)
            alt->chosen = i;
    return true;
}

/* Not inline: two of three calls of esi_alt_next() would pay for its frame. */
static __attribute__((noinline)) void alt_choose(struct esi_alt *alt, uintptr_t call_site)
{
    struct esi_process *self = enter();
    struct round r = {.self = self, .alt = alt, .waiter = esi_chan_waiter_of(self), .call_site = call_site};
    if (!r.waiter)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    r.channels = alt->count;
    for (struct esi_guard *guard = alt->guards, *end = guard + alt->count; guard < end; guard++) {
        if (guard_has_generation(guard)) {
            if (__builtin_expect(!esi_value_is_plain(guard->chan, guard->size), 0) &&
                guard->kind != ESI_GUARD_CONVERSATION)
                alt_box_guard(self, alt, guard, &r.nothing);
            if (!guard_receives_as_owner(guard, esi_chan_of(guard->chan), self))
                use_end(self, guard, r.waiter);
        } else {
            if ((uintptr_t)guard->chan > ESI_HANDLE_OUT)
                esi_misuse_badarg(self, "alt", "a guard has no channel. Pass the handle, not its address");
            guard->chan = NULL; /* es_in() and es_out() of NULL are never ready */
            r.channels--;
            r.has_descriptor |= is_descriptor(guard);
            r.sees_messages |= guard->kind == ESI_GUARD_MESSAGE;
        }
    }
    if (r.channels == 0 && !r.has_descriptor && !r.sees_messages && alt->deadline_ns == ESI_NO_DEADLINE)
        esi_misuse_badarg(
            self, "alt",
            "no guard can become ready: each is false or NULL. Add es_alt_after() or es_alt_skip");
    const struct esi_guard *chosen;
    if (!alt->is_ordered && alt->count > 1)
        r.random = esi_random_here() | 1;
    do {
        r.bytes = 0;
        if (!try_all(&r) && (alt->deadline_ns != 0 ? !let_others_run(&r) : r.channels > 1))
            wait_for_one(&r);
        esi_check(alt->chosen < alt->count);
        chosen = &alt->guards[alt->chosen];
    } while (chosen->kind == ESI_GUARD_CONVERSATION && alt_undo_choice(self, alt));
    if (alt->error == ES_EINVAL)
        esi_misuse_badarg(self, "alt", "es_alt_send() on a channel of given objects. Use es_chan_give()");
    if (alt->error == ES_ECLOSED && chosen->kind == ESI_GUARD_SEND)
        esi_misuse_check_late_sender(self, esi_chan_of(chosen->chan), esi_chan_generation(chosen->chan),
                                     (struct esi_payload){0}, NULL);
    if (alt->error == ES_ECLOSED && chosen->kind <= ESI_GUARD_SEND)
        esi_misuse_explain_closed(self, esi_chan_of(chosen->chan), esi_chan_generation(chosen->chan),
                                  end_of_guard(chosen));
    const bool is_done = __builtin_expect(r.waiter->boxed != NULL, 0) && alt_unbox(self, alt);
    if (!is_done && chosen->kind == ESI_GUARD_RECV && alt->error == ES_OK && r.payload.kind)
        esi_value_unload(self, r.payload, chosen->value, alt->scope);
    esi_charge(self, 1 + alt->count);
    esi_leave_here();
}

bool esi_alt_next(struct esi_alt *alt)
{
    if (alt->pass == ESI_ALT_SELECT &&
        alt->at <= alt->chosen) /* the block had other guards the second time */
        esi_end_with(esi_enter(), es_from_atom(alt_changed));
    alt->pass++;
    alt->at = 0;
    if (alt->pass == ESI_ALT_SELECT)
        alt_choose(alt, (uintptr_t)__builtin_return_address(0));
    return alt->pass <= ESI_ALT_SELECT;
}
