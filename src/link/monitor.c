/* monitor.c - monitors: an attachment in the watching process and one in the watched process, both under the
 * reference's id.
 *
 *   MONITOR    start to watch. The block becomes the watched process's attachment, so that its arrival needs
 *              no memory.
 *   DEMONITOR  stop watching. The block is the watching process's own attachment, so that es_demonitor()
 *              needs no memory.
 *   DOWN       the watched process ended, or did not exist. This is the finished message, built in the block
 *              that was the watched process's attachment, or in the MONITOR that found no process. If the
 *              reason needs memory, the message is built in front of the reason: of a copy, or, for the last
 *              process that is told, of the original in the block in which the ended process kept it.
 *
 * The watching process's attachment decides. A DOWN that finds it becomes a message and removes it; a DOWN
 * that does not find it is dropped. So if es_demonitor() finds the attachment, no message comes; if not, the
 * message is already in the mailbox. Source: erlang:monitor/2, demonitor/2. */

#include <engset/link.h>
#include <sched.h>
#include "link/alias.h"
#include "link/attached.h"
#include "link/exit_signal.h"
#include "link/remote.h"
#include "link/link.h"
#include "link/monitor.h"
#include "platform/clock.h"
#include "proc/mailbox/block.h"
#include "proc/mailbox/deliver.h"
#include "proc/mailbox/skip.h"
#include "proc/node/hooks.h"
#include "proc/process/charge.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/worker.h"
#include "term/atom.h"
#include "term/build.h"
#include "term/compare.h"

/* How a DOWN names the watched process. */
struct object {
    es_pid pid; /* pid.node is not 0 for any process of another node: then the connection has the monitor */
    es_atom name, node; /* if name.w is not 0, the message has {Name, Node} */
};

/* The payload of MONITOR, and of the watched process's attachment (attached.h). */
struct monitor {
    es_ref ref; /* ref.pid is the watching process's id */
    struct object object;
    es_atom tag;
};

/* The payload of the watching process's attachment. That of DEMONITOR is the reference's id. */
struct watch {
    uint64_t target;   /* the watched process's id; 0: none */
    bool has_alias;    /* an alias that ends with the monitor */
    bool has_priority; /* the DOWN has it */
};

/* The words of a DOWN: a tuple of five, behind it the reference, behind that {Name, Node} or a pid of another
 * node. */
enum {
    DOWN_SIZE = 5,
    REF_AT = 1 + DOWN_SIZE,
    OBJECT_AT = REF_AT + ESI_REF_WORDS,
    DOWN_WORDS = OBJECT_AT + 3
};
_Static_assert(sizeof(struct monitor) <= OBJECT_AT * sizeof(uint64_t), "a monitor fits into its DOWN");
_Static_assert(2 * sizeof(struct esi_message) + DOWN_WORDS * sizeof(uint64_t) + sizeof(struct watch) ==
                   ESI_MONITOR_BYTES,
               "a monitor counts with its two blocks");
_Static_assert(ESI_REASON_ROOM >= (int)DOWN_WORDS, "a reason's block can become a DOWN");

static const struct esi_signal_kind demonitor_kind;

static struct monitor *monitor_in(struct esi_message *block)
{
    return (struct monitor *)(void *)block->words;
}

static struct watch *watch_in(struct esi_message *block)
{
    return (struct watch *)(void *)block->words;
}

/* ------------------------------------------------------------ DOWN */

static es_term put_object(uint64_t *at, const struct object *object)
{
    if (!object->name.w)
        return esi_put_pid(&at, object->pid);
    uint64_t *elements;
    es_term pair = esi_put_tuple(&at, 2, &elements);
    elements[0] = object->name.w;
    elements[1] = object->node.w;
    return pair;
}

/* Turns `block`, which has room for it, into the message {Tag, Ref, process, Object, Reason}. `reason` is one
 * word, or is stored in the block. */
static void put_down(struct esi_message *block, const struct monitor *monitor, es_term reason)
{
    uint64_t *tuple = block->words, *ref = tuple + REF_AT, *elements;
    block->term = esi_put_tuple(&tuple, DOWN_SIZE, &elements);
    elements[0] = monitor->tag.w;
    elements[1] = esi_put_ref(&ref, monitor->ref).w;
    elements[2] = es_am_process.w;
    elements[3] = put_object(block->words + OBJECT_AT, &monitor->object).w;
    elements[4] = reason.w;
    block->tag = esi_tuple_tag(DOWN_SIZE, monitor->tag);
}

static uint64_t down_reference(const struct esi_message *signal)
{
    return signal->words[REF_AT + 1];
}

static void down_arrives(struct esi_process *self, struct esi_message *signal)
{
    uint64_t reference = down_reference(signal);
    struct esi_attachment *attachment = esi_attachment_take(self, ESI_ATTACHMENT_MONITORS, reference);
    if (!attachment) {
        esi_message_free(signal);
        return;
    }
    const struct watch watch = *(struct watch *)esi_attached_payload(attachment);
    if (watch.has_alias)
        esi_alias_demonitored(self, reference);
    esi_message_free_here(esi_attached_end(attachment));
    signal->kind = NULL;
    if (watch.has_priority)
        esi_deliver_first(self, signal);
    else
        esi_deliver(self, signal);
}

static const struct esi_signal_kind down_kind = {.name = "down", .arrive = down_arrives};

/* Uses `block`, which holds a struct monitor, to tell the watching process of the end. `larger`: NULL, or a
 * block with that much room and the reason behind it; this function then owns it. */
static void down_send(struct esi_message *block, es_term reason, struct esi_message *larger)
{
    struct monitor monitor = *monitor_in(block);
    if (!esi_is_one_word(reason)) {
        if (larger || esi_message_copy_behind_here(DOWN_WORDS * sizeof(uint64_t), reason, &larger) == ES_OK) {
            esi_message_free_here(block);
            block = larger;
            reason = larger->term;
        } else { /* without memory for the reason, the end is still reported */
            reason = es_from_atom(es_am_system_limit);
        }
    }
    put_down(block, &monitor, reason);
    block->kind = &down_kind;
    esi_signal_send_direct(monitor.ref.pid, block);
}

/* ------------------------------------------------------------ the watched process's attachment */

/* Is it a process of another node? Then the watched process is its connection. The names of nodes do not tell
 * this: that of this node changes when it joins or leaves. */
static bool is_far(const struct monitor *monitor)
{
    return monitor->object.pid.node != 0;
}

/* Whatever ends a connection, the connection is lost. */
static void monitor_watched_ended(struct esi_process *self, struct esi_attachment *attachment, es_term reason)
{
    if (is_far(esi_attached_payload(attachment)))
        down_send(esi_attached_end(attachment), es_from_atom(es_am_noconnection), NULL);
    else
        down_send(esi_attached_end(attachment), reason, esi_reason_take(self));
}

static const struct esi_attachment_kind watched_attachment = {
    .name = "monitored_by", .order = ESI_ATTACHMENT_MONITORED_BY, .ended = monitor_watched_ended};

uint64_t esi_monitor_watcher(const struct esi_attachment *attachment)
{
    const struct monitor *monitor = esi_attached_payload(attachment);
    return monitor->ref.pid;
}

static void monitor_arrives(struct esi_process *self, struct esi_message *signal)
{
    struct esi_attachment *attachment = esi_attached_begin(signal);
    if (!esi_attachment_insert(self, attachment, &watched_attachment, monitor_in(signal)->ref.id))
        esi_message_free(esi_attached_end(attachment));
}

static bool monitor_target_runs(const struct esi_process *target)
{
    for (int i = 0; i < esi_node.scheduler_count; i++) {
        const struct esi_worker *holder = esi_node.schedulers[i].holder;
        if (holder && holder->current == target)
            return true;
    }
    return false;
}

/* A process closes its inbox before it gives up its descriptors. While it does that on another core, the
 * DOWN waits. The time has a limit, since the end may block in a crash report. Two ends never wait for each other. */
static void monitor_await_end(uint64_t id)
{
    const struct esi_worker *worker = esi_worker_here();
    const struct esi_process *self = worker ? worker->current : NULL;
    struct esi_process *target = esi_process_slot(id);
    if (!self || self->is_ending || esi_process_has_ended(id))
        return;
    const uint64_t deadline_ns = esi_clock_now_ns() + ESI_NS_PER_S;
    while (esi_process_is(target, id) && monitor_target_runs(target) && esi_clock_now_ns() < deadline_ns)
        sched_yield();
}

static void monitor_meets_nobody(struct esi_message *signal)
{
    monitor_await_end(signal->to);
    down_send(signal, es_from_atom(is_far(monitor_in(signal)) ? es_am_noconnection : es_am_noproc), NULL);
}

static const struct esi_signal_kind monitor_kind = {
    .name = "monitor", .arrive = monitor_arrives, .nobody = monitor_meets_nobody};

static void tell_far(struct esi_process *self, const struct monitor *monitor)
{
    uint64_t words[ESI_PID_WORDS];
    if (esi_remote_hooks.demonitored)
        esi_remote_hooks.demonitored(self, monitor->ref, put_object(words, &monitor->object));
}

static void demonitor_arrives(struct esi_process *self, struct esi_message *signal)
{
    struct esi_attachment *attachment =
        esi_attachment_take(self, ESI_ATTACHMENT_MONITORED_BY, signal->words[0]);
    if (attachment) {
        const struct monitor *monitor = esi_attached_payload(attachment);
        if (is_far(monitor))
            tell_far(self, monitor);
        esi_message_free(esi_attached_end(attachment));
    }
    esi_message_free(signal);
}

static const struct esi_signal_kind demonitor_kind = {.name = "demonitor", .arrive = demonitor_arrives};

/* ------------------------------------------------------------ the watching process's attachment */

/* `attachment` is the watching process's, and is already out of the map. */
static void demonitor_send(struct esi_attachment *attachment)
{
    const uint64_t reference = attachment->node.key.b;
    const uint64_t target = esi_monitor_watched(attachment);
    struct esi_message *signal = esi_attached_end(attachment);
    signal->kind = &demonitor_kind;
    signal->words[0] = reference;
    esi_signal_send(target, signal);
}

static void watcher_ended(struct esi_process *self, struct esi_attachment *attachment, es_term reason)
{
    (void)self;
    (void)reason;
    demonitor_send(attachment);
}

static const struct esi_attachment_kind watcher_attachment = {
    .name = "monitors", .order = ESI_ATTACHMENT_MONITORS, .ended = watcher_ended};

bool esi_monitor_remove(struct esi_process *self, uint64_t ref_id)
{
    struct esi_attachment *attachment = esi_attachment_take(self, ESI_ATTACHMENT_MONITORS, ref_id);
    if (!attachment)
        return false;
    demonitor_send(attachment);
    return true;
}

bool esi_monitor_exists(es_ref monitor)
{
    struct esi_process *self = esi_enter();
    bool exists = esi_attachment_find(self, ESI_ATTACHMENT_MONITORS, monitor.id);
    esi_leave();
    return exists;
}

uint64_t esi_monitor_target(es_ref monitor)
{
    struct esi_process *self = esi_enter();
    const struct esi_attachment *attachment = esi_attachment_find(self, ESI_ATTACHMENT_MONITORS, monitor.id);
    uint64_t target = attachment ? esi_monitor_watched(attachment) : 0;
    esi_leave();
    return target;
}

/* ------------------------------------------------------------ making one */

/* A monitor that is to be made. */
struct wanted {
    es_ref ref;
    uint64_t target;
    struct object object;
    es_atom tag;
    bool has_alias, has_priority;
};

/* Makes the two blocks of a monitor, except for their attachments: `*ours` for the watching process,
 * `*theirs` for the watched one. */
static inline es_err make_both(const struct wanted *wanted, struct esi_message **ours,
                               struct esi_message **theirs)
{
    const bool is_local_pid = !wanted->object.name.w && !wanted->object.pid.node;
    *ours = esi_message_new_private(sizeof(struct watch));
    *theirs = esi_message_new_private((is_local_pid ? OBJECT_AT : DOWN_WORDS) * sizeof(uint64_t));
    if (*ours && *theirs) {
        watch_in(*ours)->target = wanted->target;
        watch_in(*ours)->has_alias = wanted->has_alias;
        watch_in(*ours)->has_priority = wanted->has_priority;
        monitor_in(*theirs)->ref = wanted->ref;
        monitor_in(*theirs)->object = wanted->object;
        monitor_in(*theirs)->tag = wanted->tag;
        return ES_OK;
    }
    if (*ours)
        esi_message_free(*ours);
    if (*theirs)
        esi_message_free(*theirs);
    return ES_ENOMEM;
}

/* Makes the attachment first and then sends the signal. If the watched process does not exist, the answer is
 * the DOWN. */
static es_err monitor_make(struct esi_process *self, const struct wanted *wanted, es_alias_mode alias,
                           es_atom unreachable)
{
    struct esi_message *ours, *theirs;
    es_err error = make_both(wanted, &ours, &theirs);
    if (error != ES_OK)
        return error;
    if (alias != ES_ALIAS_NONE)
        error = esi_alias_make(self, wanted->ref.id, alias);
    if (error != ES_OK || wanted->target == self->id) { /* a process is not told of its own end */
        esi_message_free(ours);
        esi_message_free(theirs);
        return error;
    }
    esi_attachment_insert(self, esi_attached_begin(ours), &watcher_attachment, wanted->ref.id);
    theirs->kind = &monitor_kind;
    if (wanted->target)
        esi_signal_send_direct(wanted->target, theirs);
    else
        down_send(theirs, es_from_atom(unreachable), NULL);
    return ES_OK;
}

static inline __attribute__((always_inline)) es_ref
monitor_object(uint64_t target, struct object object, es_atom unreachable, const es_monitor_options *options)
{
    static const es_monitor_options defaults;
    const es_monitor_options *o = options ? options : &defaults;
    struct esi_process *self = esi_enter();
    if (!self)
        return (es_ref){0};
    es_alias_mode plain = o->alias & ~(unsigned)ES_ALIAS_PRIORITY;
    if (plain > ES_ALIAS_REPLY_DEMONITOR || o->alias == ES_ALIAS_PRIORITY ||
        (!object.name.w && es_pid_is_none(object.pid)))
        esi_badarg(self, "monitor");
    struct wanted wanted = {.ref = esi_ref_new(self),
                            .target = target,
                            .object = object,
                            .tag = o->tag.w ? o->tag : es_am_DOWN,
                            .has_alias = o->alias != ES_ALIAS_NONE,
                            .has_priority = o->has_priority};
    if (monitor_make(self, &wanted, o->alias, unreachable) != ES_OK)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    esi_memory_enforce(self);
    esi_charge(self, 1);
    esi_leave();
    return wanted.ref;
}

/* Monitors the connection to `node` in the place of `object`, and tells the other node. */
static __attribute__((noinline)) es_ref monitor_far(es_atom node, struct object object,
                                                    const es_monitor_options *options)
{
    uint64_t words[ESI_PID_WORDS],
        connection = esi_remote_hooks.connection ? esi_remote_hooks.connection(node) : 0;
    es_ref ref = monitor_object(connection, object, es_am_noconnection, options);
    if (connection && ref.id)
        esi_remote_hooks.monitored(connection, ref, put_object(words, &object));
    return ref;
}

es_ref esi_monitor_pid(es_pid pid, const es_monitor_options *options)
{
    struct object object = {.pid = pid};
    if (pid.node)
        return monitor_far(esi_atom_of_index(pid.node), object, options);
    return monitor_object(pid.id, object, es_am_noproc, options);
}

es_err esi_monitor_try(es_pid pid, es_ref *out)
{
    struct esi_process *self = esi_enter();
    struct wanted wanted = {
        .ref = esi_ref_new(self), .target = pid.node ? 0 : pid.id, .object.pid = pid, .tag = es_am_DOWN};
    es_err error = monitor_make(self, &wanted, ES_ALIAS_NONE, es_am_noconnection);
    if (error == ES_OK)
        *out = wanted.ref;
    esi_charge(self, 1);
    esi_leave();
    return error;
}

es_ref esi_monitor_name(es_atom name, const es_monitor_options *options)
{
    bool is_at_home = esi_home.w && es_pid_is_none(es_whereis(name));
    return esi_monitor_at(ES_AT(name, is_at_home ? esi_home : esi_node_name()), options);
}

es_ref esi_monitor_at(es_name name, const es_monitor_options *options)
{
    struct object object = {.name = name.name, .node = name.node};
    if (!esi_node_is_here(name.node)) {
        object.pid.node = esi_atom_index(name.node);
        return monitor_far(name.node, object, options);
    }
    return monitor_object(es_whereis(name.name).id, object, es_am_noproc, options);
}

es_err esi_monitor_spawn(struct esi_process *self, struct esi_process *child, es_ref *out)
{
    struct wanted wanted = {.ref = esi_ref_new(self),
                            .target = child->id,
                            .object.pid = esi_process_pid(child),
                            .tag = es_am_DOWN};
    struct esi_message *ours, *theirs;
    if (make_both(&wanted, &ours, &theirs) != ES_OK) {
        esi_link_spawn_undo(self, child);
        return ES_ENOMEM;
    }
    esi_attachment_insert(self, esi_attached_begin(ours), &watcher_attachment, wanted.ref.id);
    esi_attachment_insert(child, esi_attached_begin(theirs), &watched_attachment, wanted.ref.id);
    *out = wanted.ref;
    return ES_OK;
}

/* ------------------------------------------------------------ for the connections to other nodes */

/* The block becomes the watching process's attachment. Until then `term` holds the reference's id. */
static void watch_arrives(struct esi_process *self, struct esi_message *signal)
{
    const uint64_t reference = (uint64_t)esi_small(signal->term.w);
    esi_attachment_insert(self, esi_attached_begin(signal), &watcher_attachment, reference);
}

/* The watching process has exited, so the block removes the other half. The MONITOR is already sent: a
 * connection process stops its reader before it closes its inbox. */
static void watch_undeliverable(struct esi_message *signal)
{
    const uint64_t target = watch_in(signal)->target;
    signal->kind = &demonitor_kind;
    signal->words[0] = (uint64_t)esi_small(signal->term.w);
    esi_signal_send(target, signal);
}

static const struct esi_signal_kind watch_kind = {
    .name = "watch", .arrive = watch_arrives, .nobody = watch_undeliverable};

es_err esi_monitor_for(uint64_t watcher, uint64_t target, es_ref ref)
{
    struct wanted wanted = {.ref = ref, .target = target, .object.pid = {.id = target}, .tag = es_am_DOWN};
    struct esi_message *ours, *theirs;
    es_err error = make_both(&wanted, &ours, &theirs);
    if (error != ES_OK)
        return error;
    ours->term.w = esi_word_of_small((int64_t)ref.id);
    ours->kind = &watch_kind;
    theirs->kind = &monitor_kind;
    esi_signal_send(watcher, ours);
    if (target)
        esi_signal_send(target, theirs);
    else
        down_send(theirs, es_from_atom(es_am_noproc), NULL);
    return ES_OK;
}

void esi_monitor_fire(struct esi_process *self, uint64_t ref_id, es_term reason)
{
    struct esi_attachment *attachment = esi_attachment_take(self, ESI_ATTACHMENT_MONITORED_BY, ref_id);
    if (attachment)
        down_send(esi_attached_end(attachment), reason, NULL);
}

/* ------------------------------------------------------------ es_demonitor() */

enum { MOST_AT_ONCE = 1 << 30 }; /* reductions */

static void search_charge(struct esi_process *self, int64_t looked_at)
{
    esi_charge(self, looked_at < MOST_AT_ONCE ? (int)looked_at : MOST_AT_ONCE);
}

/* Removes the first DOWN of `monitor` from the mailbox, whatever its tag. */
static void flush_down(struct esi_process *self, es_ref monitor)
{
    uint64_t slot;
    int64_t looked_at;
    struct esi_message *message = esi_mailbox_find_down(&self->mailbox, monitor, &slot, &looked_at);
    if (message) {
        esi_mailbox_remove(&self->mailbox, message, slot);
        self->mailbox.epoch++;
        esi_message_uncount(self, message);
        self->memory_bytes -= (int64_t)message->size_bytes;
        esi_message_free(message);
    }
    search_charge(self, looked_at);
}

bool esi_monitor_has_fired(es_ref monitor)
{
    uint64_t slot;
    int64_t looked_at;
    struct esi_process *self = esi_enter();
    const bool has_fired = esi_mailbox_find_down(&self->mailbox, monitor, &slot, &looked_at) != NULL;
    search_charge(self, looked_at);
    esi_leave();
    return has_fired;
}

void esi_monitor_expect(es_ref reply, es_ref monitor)
{
    struct esi_process *self = esi_enter();
    search_charge(self, esi_mailbox_skip_prepare(&self->mailbox, reply.id, monitor.id));
    esi_leave();
}

bool es_demonitor(es_ref monitor, int flags)
{
    struct esi_process *self = esi_enter();
    if (!self)
        return false;
    if (monitor.id == 0 || (flags & ~(ES_DEMONITOR_FLUSH | ES_DEMONITOR_INFO)))
        esi_badarg(self, "demonitor");
    bool is_own = monitor.node == 0 && monitor.pid == self->id;
    bool was_there = is_own && esi_monitor_remove(self, monitor.id);
    if (is_own) /* a monitor of the caller itself has only its alias */
        esi_alias_demonitored(self, monitor.id);
    if (is_own && !was_there && (flags & ES_DEMONITOR_FLUSH))
        flush_down(self, monitor);
    esi_charge(self, 1);
    esi_leave();
    return (flags & ES_DEMONITOR_INFO) ? was_there : true;
}

uint64_t esi_monitor_watched(const struct esi_attachment *attachment)
{
    const struct watch *watch = esi_attached_payload(attachment);
    return watch->target;
}
