/* timer.c - timers that send a message. The message is built when the timer starts.
 *
 * Each wheel has a book of the timers on it (link/timer_book.h), guarded by the wheel's lock. A timer's
 * reference tells its place: instead of its maker's id it holds the wheel's number and the slot in the book.
 * It does not tell the receiver. A process notes in its flags on which wheels there are timers for it. Mostly
 * a process starts a timer for itself and cancels it on the same scheduler: each takes one lock, for which no
 * other thread competes.
 *
 *   T1  A thread that holds a wheel's lock finds each timer of this module both on the wheel and in the book,
 *       or in neither.
 *   T2  The thread that removes a timer from both owns it. It does so when the timer fires, in
 *       es_cancel_timer(), at the receiver's end, or at the node's end. So a timer is fired or cancelled,
 *       never both. When a timer fires, the message is pushed before the lock is released: a thread that no
 *       longer finds the timer finds the message sent.
 *   T3  A timer is entered only for a receiver that is alive and has noted the wheel. This is checked with
 *       the lock held. A receiver that ends closes its inbox, then reads its notes, then takes each lock
 *       (link/known.h). So no timer outlives its receiver.
 *   T4  While a timer is in a book, its block is charged to the process that started it. If that is not the
 *       receiver, `is_counted` is set for that time, and a word behind the struct esi_timer holds its id.
 *
 * A timer cannot send to another node while it holds a wheel's lock. It sends {To, Message} to a relay instead:
 * to net_kernel, which exists while the node is in a cluster, or in an isolated child to esi_home_relay.
 *
 * Locks: a wheel's, then those of a push. */

#include <engset/link.h>
#include "link/known.h"
#include "base/probe.h"
#include "link/name.h"
#include "link/step.h"
#include "link/timer.h"
#include "link/timer_book.h"
#include "link/timer_sample.h"
#include "platform/clock.h"
#include "proc/mailbox/block.h"
#include "proc/mailbox/send.h"
#include "proc/node/hooks.h"
#include "proc/node/outside.h"
#include "proc/process/charge.h"
#include "proc/process/misuse.h"
#include "proc/process/signalled.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/wheel.h"

static struct {
    _Alignas(64) struct esi_timer_book book;
} wheels[ESI_SCHEDULERS_MAX];

/* Marks a reference that holds a timer's place. No pid's id has the highest bit, so other code takes it for a
 * reference of no process. */
#define PLACE_MARK (UINT64_C(1) << 63)

static uint64_t timer_place_of(unsigned wheel, uint32_t slot)
{
    return PLACE_MARK | (uint64_t)wheel << 32 | slot;
}

/* Finds the wheel of a reference. False: it is not a reference of a timer of this node. Call in the runtime,
 * or after esi_outside_enter(). */
static bool get_wheel(es_ref ref, unsigned *wheel)
{
    uint64_t number = (ref.pid ^ PLACE_MARK) >> 32;
    *wheel = (unsigned)number;
    return !ref.node && number < (uint64_t)esi_node.scheduler_count;
}

enum { STARTER_AT = sizeof(struct esi_timer) / sizeof(uint64_t) }; /* T4 */

static void timer_charge(const struct esi_process *starter, struct esi_message *message)
{
    if (message->to != starter->id) {
        message->is_counted = true;
        message->words[STARTER_AT] = starter->id;
    }
    esi_memory_charge_self(starter, ESI_CHARGE_TIMERS, (int64_t)message->size_bytes);
}

/* `self` is the calling process, or NULL. */
static inline void timer_credit(const struct esi_process *self, struct esi_message *message)
{
    const uint64_t starter = message->is_counted ? message->words[STARTER_AT] : message->to;
    message->is_counted = false;
    if (self && self->id == starter)
        esi_memory_charge_self(self, ESI_CHARGE_TIMERS, -(int64_t)message->size_bytes);
    else
        esi_memory_credit_timer(starter, message->size_bytes);
}

/* Removes the timer from wheel and book. With the wheel's lock held. */
static inline void timer_take_out(const struct esi_process *self, unsigned wheel, struct esi_message *message)
{
    esi_timer_disarm(esi_timer_of(message));
    esi_book_remove(&wheels[wheel].book, message);
    timer_credit(self, message);
}

/* ------------------------------------------------------------ firing */

void esi_timer_send(struct esi_timer *timer)
{
    struct esi_message *message = esi_message_of(timer);
    uint64_t to = message->to ? message->to : esi_name_find(message->in_book.name);
    esi_book_remove(&wheels[atomic_load_explicit(&timer->wheel, memory_order_relaxed) - 1].book, message);
    timer_credit(NULL, message);
    message->kind = NULL; /* no timer any more */
    esi_probe(TIMER, 0, to, (uintptr_t)message);
    if (!to || !esi_signal_push(to, message))
        esi_message_free(message);
}

/* ------------------------------------------------------------ starting */

/* Is the receiver alive? It then has a note that there are timers for it on that wheel (T3). With the wheel's
 * lock held. */
ESI_INLINE bool has_noted(struct esi_process *self, uint64_t id, unsigned wheel)
{
    uint32_t notes = ESI_FLAG_KNOWN | (uint32_t)ESI_FLAG_TIMERS << wheel % ESI_FLAG_TIMERS_BITS;
    struct esi_process *p = id == self->id ? self : esi_process_slot(id);
    if (!p || !esi_process_is(p, id))
        return false;
    /* relaxed: a process that ends reads its own flags later, in program order; for another process
     * esi_known_alive() follows. These flags are never cleared. */
    if ((atomic_load_explicit(&p->flags, memory_order_relaxed) & notes) != notes)
        atomic_fetch_or_explicit(&p->flags, notes, memory_order_relaxed);
    return p == self || esi_known_alive(id);
}

/* {timeout, Ref, Message} was built before the timer's place was known. No other thread has the block yet. */
static void write_place(struct esi_message *message, uint64_t place)
{
    const bool is_relayed = es_tuple_size(message->term) == 2;
    es_term timeout = is_relayed ? es_tuple_get(message->term, 1) : message->term;
    uint64_t *ref = (uint64_t *)(uintptr_t)esi_box(timeout.w)[2];
    ref[2] = place;
}

/* Enters and arms the timer, or frees it if the receiver does not exist. ES_ENOMEM: the caller still owns
 * it. */
ESI_INLINE es_err timer_start(struct esi_process *self, struct esi_message *message, uint64_t deadline_ns,
                              bool wrapped, uint64_t *place)
{
    struct esi_timer *timer = esi_timer_of(message);
    unsigned wheel = esi_wheel_here();
    bool must_rouse = false;
    esi_wheel_lock(wheel);
    bool is_wanted = !message->to || has_noted(self, message->to, wheel);
    bool is_in = is_wanted && esi_book_add(&wheels[wheel].book, message);
    if (is_in) {
        timer_charge(self, message);
        *place = timer_place_of(wheel, timer->slot);
        if (wrapped)
            write_place(message, *place);
        must_rouse = esi_timer_arm(timer, wheel, deadline_ns);
    }
    esi_wheel_unlock(wheel);
    if (must_rouse)
        esi_wheel_rouse(wheel);
    if (!is_wanted)
        esi_message_free_here(message);
    return is_in || !is_wanted ? ES_OK : ES_ENOMEM;
}

/* Returns the absolute time; a time that does not fit counts as never. */
static uint64_t deadline(int64_t time_ms, bool absolute)
{
    if (time_ms > INT64_MAX / ESI_NS_PER_MS)
        return ESI_NO_DEADLINE - 1;
    /* No overflow: the clock, too, stays below 2^63 for 292 years. */
    return (absolute ? 0 : esi_clock_now_ns()) + (uint64_t)time_ms * ESI_NS_PER_MS;
}

/* Finds the receiver: a local process, a name, or a process of another node (`*id` and `*name` stay 0). */
static inline bool get_receiver(es_term to, uint64_t *id, es_atom *name)
{
    es_pid pid;
    if (es_get_atom(to, name))
        return true;
    if (!es_get_pid(to, &pid))
        return false;
    if (!pid.node)
        *id = pid.id;
    return true;
}

/* Makes a block with the message, and with room for the timer before it. */
ESI_INLINE es_err timer_build(bool is_for_starter, uint64_t number, es_term message, bool wrapped,
                              struct esi_message **out)
{
    const size_t payload_bytes = sizeof(struct esi_timer) + (is_for_starter ? 0 : sizeof(uint64_t));
    if (!wrapped)
        return esi_message_copy_behind_here(payload_bytes, message, out);
    es_ref ref = {.id = number, .pid = PLACE_MARK};
    return esi_message_copy_behind(payload_bytes, es_lend(ES_TUPLE(es_am_timeout, ref, message)), out);
}

/* As timer_build(), for a relay that sends the message to `to`. */
static es_err timer_build_relayed(es_term to, uint64_t number, es_term message, bool wrapped,
                                  struct esi_message **out)
{
    es_ref ref = {.id = number, .pid = PLACE_MARK};
    es_literal timeout = ES_TUPLE(es_am_timeout, ref, message);
    return esi_message_copy_behind(sizeof(struct esi_timer) + sizeof(uint64_t),
                                   es_lend(ES_TUPLE(to, wrapped ? es_lend(timeout) : message)), out);
}

/* `may_fail`: without memory the result is a reference with the id 0, and the caller does not end. */
static inline __attribute__((always_inline)) es_ref
timer_send_later(es_term to, es_term message, int64_t time_ms, bool wrapped, bool absolute, bool may_fail)
{
    struct esi_process *self = esi_enter_here();
    if (!self)
        return (es_ref){0};
    uint64_t id = 0;
    es_atom name = {0};
    if (time_ms < 0 || !get_receiver(to, &id, &name))
        esi_badarg(self, "start_timer");
    if (id != self->id)
        esi_note_signal(self);
    uint64_t number = esi_reference_any();
    /* until it is entered: there is no timer with that reference in this place */
    uint64_t place = PLACE_MARK;
    /* a receive by this reference skips the messages that are already there */
    if (wrapped)
        esi_mailbox_mark(&self->mailbox, number);
    struct esi_message *block = NULL;
    es_err error;
    if (__builtin_expect(esi_home_relay != 0, 0) && !id && !(name.w && esi_name_find(name))) {
        id = esi_home_relay;
        error = timer_build_relayed(to, number, message, wrapped, &block);
    } else if (__builtin_expect(!id && !name.w, 0) && esi_is_remote(to)) {
        name = es_am_net_kernel;
        error = timer_build_relayed(to, number, message, wrapped, &block);
    } else {
        error = timer_build(id == self->id, number, message, wrapped, &block);
    }
    if (error == ES_OK) {
        esi_timer_init(esi_timer_of(block), ESI_RINGS_MESSAGE);
        block->timer = number;
        block->in_book.name = name;
        block->to = id;
        error = timer_start(self, block, deadline(time_ms, absolute), wrapped, &place);
        if (error != ES_OK)
            esi_message_free_here(block);
    }
    if (error == ES_EINVAL)
        esi_misuse_term(self, "start_timer");
    if (error == ES_ENOMEM && may_fail) {
        esi_leave_here();
        return (es_ref){0};
    }
    if (error != ES_OK)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    esi_memory_enforce(self);
    esi_charge(self, 4);
    esi_leave_here();
    return (es_ref){.id = number, .pid = place};
}

es_ref esi_send_later(es_term to, es_term message, int64_t time_ms, bool wrapped, bool absolute)
{
    return timer_send_later(to, message, time_ms, wrapped, absolute, false);
}

es_err esi_remind_try(int64_t time_ms, es_literal message, es_ref *out)
{
    *out = timer_send_later(es_lend(es_self()), es_lend(message), time_ms, false, false, true);
    return out->id ? ES_OK : ES_ENOMEM;
}

/* ------------------------------------------------------------ cancelling and reading */

/* Rounded up to whole milliseconds. */
static int64_t left_ms(uint64_t deadline_ns)
{
    uint64_t now = esi_clock_now_ns();
    return deadline_ns <= now ? 0 : (int64_t)((deadline_ns - now + ESI_NS_PER_MS - 1) / ESI_NS_PER_MS);
}

/* Has its receiver begun to end? By T3 the slot is still the receiver's, while the wheel's lock is held. relaxed:
 * a caller that knows of the end has seen the closed inbox. */
static inline bool timer_is_orphaned(const struct esi_process *self, const struct esi_message *message)
{
    if (self && self->id == message->to && !self->is_ending)
        return false;
    const struct esi_process *receiver = message->to ? esi_process_slot(message->to) : NULL;
    return receiver && atomic_load_explicit(&receiver->inbox, memory_order_relaxed) == ESI_INBOX_CLOSED;
}

/* Returns the timer with that reference, or NULL. `do_take`: also removes it from wheel and book, so that the
 * caller owns it. `*deadline_ns` is written if it is found. */
ESI_INLINE struct esi_message *look_up(const struct esi_process *self, es_ref ref, bool do_take,
                                       uint64_t *deadline_ns)
{
    unsigned wheel;
    if (!get_wheel(ref, &wheel))
        return NULL;
    esi_wheel_lock(wheel);
    struct esi_message *message = esi_book_find(&wheels[wheel].book, (uint32_t)ref.pid, ref.id);
    if (message && timer_is_orphaned(self, message))
        message = NULL;
    if (message)
        *deadline_ns = esi_timer_of(message)->node.deadline_ns;
    if (message && do_take)
        timer_take_out(self, wheel, message);
    esi_wheel_unlock(wheel);
    return message;
}

ESI_INLINE int64_t timer_cancel(const struct esi_process *self, es_ref ref)
{
    uint64_t deadline_ns;
    struct esi_message *message = look_up(self, ref, true, &deadline_ns);
    if (!message)
        return ES_ENOTFOUND;
    esi_message_free_here(message);
    return left_ms(deadline_ns);
}

int64_t es_cancel_timer(es_ref timer)
{
    struct esi_process *self = esi_enter_here();
    if (!self && !esi_outside_enter())
        return ES_ENOTFOUND;
    int64_t left = timer_cancel(self, timer);
    if (!self) {
        esi_outside_leave();
        return left;
    }
    esi_charge(self, 4);
    esi_leave_here();
    return left;
}

/* Makes {cancel_timer, Ref, false}. answer_send() replaces `false` by the time that was left. */
static es_err answer_new(es_ref timer, struct esi_message **out)
{
    return esi_message_copy(es_lend(ES_TUPLE(es_am_cancel_timer, timer, es_am_false)), out);
}

static void answer_send(struct esi_process *self, struct esi_message *answer, int64_t left)
{
    /* No other thread has the block until it is pushed, and both answers are one word. */
    uint64_t *tuple = (uint64_t *)(uintptr_t)answer->term.w;
    if (left >= 0)
        tuple[3] = esi_word_of_small(left);
    esi_probe(TIMER, 0, self->id, (uintptr_t)answer);
    if (!esi_signal_push(self->id, answer))
        esi_message_free(answer);
}

es_err es_cancel_timer_async(es_ref timer, bool info)
{
    struct esi_process *self = esi_enter();
    if (!self)
        return ES_ENOPROC;
    struct esi_message *answer = NULL;
    es_err error = info ? answer_new(timer, &answer) : ES_OK;
    if (error == ES_OK) {
        int64_t left = timer_cancel(self, timer);
        if (answer)
            answer_send(self, answer, left);
    }
    esi_charge(self, 4);
    esi_leave();
    return error;
}

int64_t es_read_timer(es_ref timer)
{
    struct esi_process *self = esi_enter();
    if (!self && !esi_outside_enter())
        return ES_ENOTFOUND;
    uint64_t deadline_ns;
    int64_t left = look_up(self, timer, false, &deadline_ns) ? left_ms(deadline_ns) : ES_ENOTFOUND;
    if (self)
        esi_leave();
    else
        esi_outside_leave();
    return left;
}

int64_t es_timer_count(void)
{
    struct esi_process *self = esi_enter();
    int64_t count = 0;
    if (!self && !esi_outside_enter())
        return 0;
    for (unsigned wheel = 0; wheel < (unsigned)esi_node.scheduler_count; wheel++) {
        esi_wheel_lock(wheel);
        count += wheels[wheel].book.timer_count;
        esi_wheel_unlock(wheel);
    }
    if (self)
        esi_leave();
    else
        esi_outside_leave();
    return count;
}

/* ------------------------------------------------------------ watching */

enum { SAMPLED_SLOTS_MAX = 30000 };

int64_t esi_timers_count(void)
{
    int64_t count = 0;
    for (unsigned wheel = 0; wheel < (unsigned)esi_node.scheduler_count; wheel++) {
        esi_wheel_lock(wheel);
        count += wheels[wheel].book.timer_count;
        esi_wheel_unlock(wheel);
    }
    return count;
}

bool esi_timers_exist_for(const struct esi_process *self)
{
    /* relaxed: a timer that another process starts at this moment may be missed. */
    const uint32_t flags = atomic_load_explicit(&self->flags, memory_order_relaxed);
    bool is_found = false;
    for (unsigned wheel = 0; !is_found && wheel < (unsigned)esi_node.scheduler_count; wheel++) {
        if (!(flags & (uint32_t)ESI_FLAG_TIMERS << wheel % ESI_FLAG_TIMERS_BITS))
            continue;
        esi_wheel_lock(wheel);
        is_found = esi_book_find_for(&wheels[wheel].book, self->id) != NULL;
        esi_wheel_unlock(wheel);
    }
    return is_found;
}

/* False: the slot is free. */
static bool timer_sample(unsigned wheel, uint32_t slot, uint64_t now_ns, struct esi_timer_sample *out)
{
    esi_wheel_lock(wheel);
    struct esi_message *message = esi_book_at(&wheels[wheel].book, slot);
    if (message) {
        const uint64_t deadline_ns = esi_timer_of(message)->node.deadline_ns;
        out->starter = message->is_counted ? message->words[STARTER_AT] : message->to;
        out->receiver = message->to ? message->to : esi_name_find(message->in_book.name);
        out->left_ms = deadline_ns > now_ns ? (int64_t)((deadline_ns - now_ns) / ESI_NS_PER_MS) : 0;
    }
    esi_wheel_unlock(wheel);
    return message;
}

void esi_timers_sample(void (*visit)(void *context, const struct esi_timer_sample *timer), void *context)
{
    for (unsigned wheel = 0; wheel < (unsigned)esi_node.scheduler_count; wheel++) {
        const uint64_t now_ns = esi_clock_now_ns();
        esi_wheel_lock(wheel);
        const int64_t slots = wheels[wheel].book.slots_used;
        esi_wheel_unlock(wheel);
        struct esi_timer_sample sample = {.weight = 1};
        while (slots / sample.weight > SAMPLED_SLOTS_MAX / esi_node.scheduler_count)
            sample.weight *= 3;
        for (int64_t slot = 0; slot < slots; slot += sample.weight)
            if (timer_sample(wheel, (uint32_t)slot, now_ns, &sample))
                visit(context, &sample);
    }
}

/* ------------------------------------------------------------ ends */

/* Removes one timer for `receiver` from that wheel. One at a time, so that no thread waits long for the lock.
 * False: there is none. Not inlined: its caller may move to another thread between two calls. */
static __attribute__((noinline)) bool timer_forget_one(unsigned wheel, uint64_t receiver)
{
    esi_wheel_lock(wheel);
    struct esi_message *message = esi_book_find_for(&wheels[wheel].book, receiver);
    if (message)
        timer_take_out(NULL, wheel, message);
    esi_wheel_unlock(wheel);
    if (message)
        esi_message_free_here(message);
    return message;
}

/* A timer that fires between two steps finds the inbox closed. By T3 no new one comes. */
static __attribute__((noinline)) void timers_forget_on(struct esi_process *self, unsigned wheel)
{
    for (unsigned count = 1; timer_forget_one(wheel, self->id); count++)
        if (count % ESI_STEP_ENTRIES == 0)
            esi_step_done(self);
}

void esi_timers_forget(struct esi_process *self)
{
    /* relaxed: the process has read its flags since the inbox was closed, so it sees at least the same flags
     * again. */
    uint32_t flags = atomic_load_explicit(&self->flags, memory_order_relaxed);
    for (unsigned wheel = 0; wheel < (unsigned)esi_node.scheduler_count; wheel++)
        if (flags & (uint32_t)ESI_FLAG_TIMERS << wheel % ESI_FLAG_TIMERS_BITS)
            timers_forget_on(self, wheel);
}

bool esi_timers_trim(void)
{
    bool has_more = false;
    for (unsigned wheel = 0; !has_more && wheel < (unsigned)esi_node.scheduler_count; wheel++) {
        esi_wheel_lock(wheel);
        has_more = esi_book_trim(&wheels[wheel].book);
        esi_wheel_unlock(wheel);
    }
    return has_more;
}

/* No locks: no process runs, and no other thread can enter the runtime. */
void esi_timers_forget_all(void)
{
    for (unsigned wheel = 0; wheel < (unsigned)esi_node.scheduler_count; wheel++) {
        struct esi_timer_book *book = &wheels[wheel].book;
        uint32_t slot = 0;
        for (struct esi_message *message; (message = esi_book_next(book, &slot));) {
            timer_take_out(NULL, wheel, message);
            esi_message_free_here(message);
        }
        esi_book_clear(book);
    }
}
