/* dispatch.c - decodes the frames of another node, and calls the handler of each control message. */
#include "cluster/conn/dispatch.h"

#include <engset/call.h>
#include <engset/link.h>
#include <engset/logger.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/process.h>
#include <engset/send.h>
#include <string.h>
#include "base/assert.h"
#include "base/probe.h"
#include "cluster/conn/atom_cache.h"
#include "cluster/conn/control.h"
#include "cluster/conn/handshake.h"
#include "cluster/conn/writer.h"
#include "cluster/io/group_leader.h"
#include "cluster/rpc/spawn_request.h"
#include "cluster/security/messages_only.h"
#include "cluster/signal/deliver.h"
#include "cluster/signal/peer_capabilities.h"
#include "proc/mailbox/block.h"
#include "proc/mailbox/send.h"
#include "proc/node/hooks.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/schedule.h"
#include "term/atom.h"
#include "term/decode.h"
#include "term/external.h"
#include "term/tag.h"

ES_ATOMS(signal_, forgotten, fired, notsup, spawn_reply);

static const char malformed[] = "a term is malformed", invalid[] = "invalid distribution message",
                  no_memory[] = "no memory", too_many_atoms[] = "it has sent too many new atoms";

/* What follows the control message. */
struct payload {
    const uint8_t *bytes; /* NULL: nothing */
    size_t size;
    struct esi_shared *home; /* the buffer that holds the bytes, or NULL */
};

static struct esi_decoder decoder_of(const struct esi_peer *peer)
{
    if (!peer->list)
        return (struct esi_decoder){.new_atoms = peer->new_atoms, .alias = peer->child};
    return (struct esi_decoder){.atoms = peer->list->atoms,
                                .atom_count = peer->list->count,
                                .new_atoms = peer->new_atoms,
                                .alias = peer->child};
}

static const char *error_text(es_err error)
{
    return error == ES_OK       ? NULL
           : error == ES_ENOMEM ? no_memory
           : error == ES_EINVAL ? malformed
                                : too_many_atoms;
}

/* ---- messages ---- */

void esi_dispatch_flush(struct esi_peer *peer)
{
    if (!peer->batch.count)
        return;
    esi_batch_send(esi_enter_here(), &peer->batch);
    esi_leave_here();
}

/* Decodes the payload into a block for the local process `to`. It goes to `alias` at once, or into the batch
 * if that is 0. */
static const char *deliver(struct esi_peer *peer, uint64_t to, uint64_t alias, bool has_priority,
                           struct payload payload)
{
    struct esi_decoder decoder = decoder_of(peer);
    size_t length, words, before = alias ? 1 : 0;
    if (!payload.bytes)
        return invalid;
    decoder.home = payload.home;
    es_err error = esi_decode_measure(&decoder, payload.bytes, payload.size, &length, &words);
    if (error != ES_OK)
        return malformed;
    struct esi_process *self = esi_enter_here();
    struct esi_message *block = esi_message_new_here((before + words) * sizeof(uint64_t));
    error = block ? esi_decode(&decoder, payload.bytes, block->words + before, &block->offheap, &block->term)
                  : ES_ENOMEM;
    if (block && block->offheap)
        esi_message_count_binaries(block);
    peer->new_atoms = decoder.new_atoms;
    const bool is_sent = error == ES_OK && !esi_is_restricted(block->term);
    if (is_sent) {
        block->tag = esi_term_tag(block->term);
        esi_probe(REMOTE, peer->node.w, to, (uintptr_t)block);
    }
    if (is_sent && !alias) {
        esi_batch_add(self, &peer->batch, to, block);
    } else {
        if (is_sent)
            esi_send_to_alias(to, alias, block, has_priority);
        else if (block)
            esi_message_free(block);
        esi_charge(self, ESI_REDUCTIONS_A_SEND);
    }
    esi_leave_here();
    return error_text(error);
}

static const char *send_to_pid(struct esi_peer *peer, es_term to, struct payload payload)
{
    es_pid pid;
    if (!es_get_pid(to, &pid))
        return invalid;
    return pid.node ? NULL : deliver(peer, pid.id, 0, false, payload); /* of another node or incarnation */
}

static const char *send_to_name(struct esi_peer *peer, es_term to, struct payload payload)
{
    es_atom name;
    if (!es_get_atom(to, &name))
        return invalid;
    uint64_t id = esi_id_by_name(name);
    return id ? deliver(peer, id, 0, false, payload) : NULL;
}

static const char *send_to_alias(struct esi_peer *peer, es_term to, bool has_priority, struct payload payload)
{
    es_ref ref;
    if (!es_get_ref(to, &ref))
        return invalid;
    return ref.node || !ref.pid ? NULL : deliver(peer, ref.pid, ref.id, has_priority, payload);
}

static const char *notify_writer(const struct esi_peer *peer, es_literal message)
{
    return error_text(esi_writer_notify(peer->conn, message));
}

/* ---- control messages ---- */

/* Converts the payload to a term that the caller drops. */
static const char *read_payload(struct esi_peer *peer, struct payload payload, es_term *out)
{
    struct esi_decoder decoder = decoder_of(peer);
    size_t length, words;
    struct esi_offheap *chain = NULL;
    es_term term;
    if (!payload.bytes)
        return invalid;
    if (esi_decode_measure(&decoder, payload.bytes, payload.size, &length, &words) != ES_OK)
        return malformed;
    uint64_t *memory = es_alloc(words * sizeof *memory);
    es_err error = esi_decode(&decoder, payload.bytes, memory, &chain, &term);
    peer->new_atoms = decoder.new_atoms;
    if (error == ES_OK)
        *out = es_keep(term);
    esi_offheap_release(chain);
    es_free(memory);
    return error_text(error);
}

/* Signals between a process of the other node and a local one: {Number, From, To ...}. */
static const char *dispatch_between(struct esi_peer *peer, int64_t number, es_term control,
                                    struct payload payload)
{
    es_pid from, to = ES_NO_PID;
    es_ref ref;
    es_term object = es_tuple_get(control, 2), reason = es_none();
    const char *fault = NULL;
    if (!es_get_pid(es_tuple_get(control, 1), &from) || from.node != esi_atom_index(peer->node))
        return invalid;
    bool has_pid = es_get_pid(object, &to), has_ref = es_get_ref(es_tuple_get(control, 3), &ref);
    if (number == ESI_CONTROL_MONITOR)
        return has_ref && (has_pid || es_is_atom(object))
                   ? error_text(esi_deliver_monitor(peer->conn, from, object, ref))
                   : invalid;
    if (number == ESI_CONTROL_DEMONITOR)
        return has_ref ? notify_writer(peer, ES_TUPLE(forgotten, ref)) : invalid;
    if (!has_pid)
        return invalid;
    if (number == ESI_CONTROL_LINK && to.node) /* of an earlier incarnation of this node: dead */
        return notify_writer(peer,
                             ES_TUPLE(signal_, ES_TUPLE(ESI_CONTROL_PAYLOAD_EXIT, to, from), es_am_noproc));
    if (number == ESI_CONTROL_LINK)
        return error_text(esi_deliver_link(peer->conn, from, to.id));
    if (number == ESI_CONTROL_OLD_UNLINK) /* any id serves: signal/peer_capabilities.c drops the answer */
        return to.node ? NULL : error_text(esi_deliver_unlink(from, to.id, 1));
    if (number == ESI_CONTROL_EXIT || number == ESI_CONTROL_EXIT2)
        reason = es_keep(es_tuple_get(control, es_tuple_size(control) - 1)); /* after any token */
    else
        fault = read_payload(peer, payload, &reason);
    bool is_of_link = number == ESI_CONTROL_EXIT || number == ESI_CONTROL_PAYLOAD_EXIT;
    if (!fault && !to.node && (is_of_link || !(esi_remote_only_messages || peer->child)))
        fault = error_text(is_of_link ? esi_deliver_exit(peer->conn, from, to.id, reason)
                                      : esi_deliver_exit_sent(from, to.id, reason));
    es_drop(reason);
    return fault;
}

/* Reads the low bits of the flags of ESI_CONTROL_ALTERNATIVE. A later release may send an integer of any
 * size. */
static bool read_flags(es_term term, unsigned *flags)
{
    if (!es_is_integer(term))
        return false;
    *flags = (unsigned)(esi_tag(term.w) == ESI_TAG_INT ? (uint64_t)esi_small(term.w) : esi_box(term.w)[1]);
    return true;
}

static es_err exit_alternative(unsigned flags, es_pid from, es_term to, es_term reason)
{
    es_pid pid = ES_NO_PID;
    es_ref ref;
    es_atom name;
    if (esi_remote_only_messages)
        return ES_OK;
    if ((flags & ESI_ALTERNATIVE_TO_ALIAS) && es_get_ref(to, &ref))
        return ref.node ? ES_OK
                        : esi_deliver_exit_to_alias(from, ref, reason, flags & ESI_ALTERNATIVE_PRIORITY);
    if (es_get_atom(to, &name))
        pid.id = esi_id_by_name(name);
    else if (!es_get_pid(to, &pid))
        return ES_EINVAL;
    return pid.node || !pid.id ? ES_OK : esi_deliver_exit_sent(from, pid.id, reason);
}

/* {37, Flags, From, To}: a message or an exit signal, maybe with priority. */
static const char *dispatch_alternative(struct esi_peer *peer, int64_t number, es_term control,
                                        struct payload payload)
{
    (void)number;
    if (es_tuple_size(control) < 4 || !(peer->flags & ESI_NODE_ALTERNATIVE))
        return invalid;
    const unsigned both = ESI_ALTERNATIVE_TO_ALIAS | ESI_ALTERNATIVE_TO_NAME;
    es_term to = es_tuple_get(control, 3), reason = es_none();
    es_pid from;
    unsigned flags;
    if (!read_flags(es_tuple_get(control, 1), &flags) || (flags & both) == both)
        return invalid;
    if (!(flags & ESI_ALTERNATIVE_EXIT))
        return flags & ESI_ALTERNATIVE_TO_ALIAS
                   ? send_to_alias(peer, to, flags & ESI_ALTERNATIVE_PRIORITY, payload)
               : flags & ESI_ALTERNATIVE_TO_NAME ? send_to_name(peer, to, payload)
                                                 : send_to_pid(peer, to, payload);
    if (!es_get_pid(es_tuple_get(control, 2), &from) || from.node != esi_atom_index(peer->node))
        return invalid;
    const char *fault = read_payload(peer, payload, &reason);
    if (!fault)
        fault = error_text(exit_alternative(flags, from, to, reason));
    es_drop(reason);
    return fault;
}

/* {28, Object, To, Ref} with the reason: a monitored process of the other node has ended. */
static const char *dispatch_down(struct esi_peer *peer, int64_t number, es_term control,
                                 struct payload payload)
{
    es_ref ref;
    es_term reason = es_none();
    const char *fault = NULL;
    if (!es_get_ref(es_tuple_get(control, 3), &ref))
        return invalid;
    if (number == ESI_CONTROL_MONITOR_EXIT)
        reason = es_keep(es_tuple_get(control, 4));
    else
        fault = read_payload(peer, payload, &reason);
    if (!fault)
        fault = notify_writer(peer, ES_TUPLE(fired, ref, reason));
    es_drop(reason);
    return fault;
}

/* {35 or 36, Id, From, To} */
static const char *dispatch_unlink(struct esi_peer *peer, int64_t number, es_term control,
                                   struct payload payload)
{
    (void)payload;
    es_pid from, to;
    uint64_t id;
    if (!es_get_uint64(es_tuple_get(control, 1), &id) || id == 0 ||
        !es_get_pid(es_tuple_get(control, 2), &from) || from.node != esi_atom_index(peer->node) ||
        !es_get_pid(es_tuple_get(control, 3), &to))
        return invalid;
    if (number == ESI_CONTROL_UNLINK_ACK)
        return to.node ? NULL : error_text(esi_deliver_unlink_ack(peer->conn, from, to.id, id));
    if (!to.node)
        return error_text(esi_deliver_unlink(from, to.id, id));
    return notify_writer(peer, ES_TUPLE(signal_, ES_TUPLE(ESI_CONTROL_UNLINK_ACK, id, to, from)));
}

/* ---- an isolated child ---- */

/* Sends `message` to the alias `to`. A reply goes through es_reply_to(), since the caller may have made a
 * local call to the child's proxy. */
static void forward_to_alias(es_term to, es_term message)
{
    es_ref ref, tag;
    es_term answer;
    if (es_get_ref(to, &ref) && es_match(message, ES_TUPLE(ES_CONS(es_am_alias, &tag), &answer)) &&
        es_ref_equal(ref, tag) && !ref.node) {
        es_pid caller = {ref.pid, 0, 0};
        (void)es_reply_to(es_lend(ES_TUPLE(caller, ES_CONS(es_am_alias, ref))), answer);
    } else {
        (void)!es_send(to, message); /* a name may be gone */
    }
}

/* Logs only the first refusal, since a hostile child could fill the log. */
static void report_child(struct esi_peer *peer, const char *what)
{
    if (!peer->is_reported)
        es_log(ES_LOG_WARNING, "%s %s; further rejections are not logged", es_atom_text(peer->node), what);
    peer->is_reported = true;
}

bool (*esi_child_may_send_hook)(es_pid child, es_term to, es_term message, es_pid *receiver);

static const char *send_for_child(struct esi_peer *peer, es_term to, struct payload payload)
{
    es_term message = es_none();
    const es_pid child = {peer->child->here, 0, 0};
    es_pid receiver;
    es_ref alias;
    const char *fault = read_payload(peer, payload, &message);
    if (fault)
        return fault;
    esi_check(esi_child_may_send_hook);
    if (!esi_child_may_send_hook(child, to, message, &receiver))
        report_child(peer, "has sent a message that an isolated child may not send");
    else if (es_get_ref(to, &alias))
        forward_to_alias(to, message);
    else if (!es_pid_is_none(receiver))
        (void)!es_send(receiver, message);
    es_drop(message);
    return NULL;
}

/* A child may not end processes of the node. They can link to it, and it can monitor them. */
static const char *refuse_link(struct esi_peer *peer, es_term control)
{
    es_pid from, to;
    if (!es_match(control, ES_TUPLE(ES_ANY, &from, &to)))
        return invalid;
    report_child(peer, "may not link to a process of the node: use es_monitor()");
    return notify_writer(peer, ES_TUPLE(signal_, ES_TUPLE(ESI_CONTROL_PAYLOAD_EXIT, to, from), notsup));
}

/* ---- the other handlers, and their table ---- */

static const char *dispatch_spawn(struct esi_peer *peer, int64_t number, es_term control,
                                  struct payload payload)
{
    (void)number;
    es_term arguments = es_none();
    const char *fault = read_payload(peer, payload, &arguments);
    if (!fault)
        fault = esi_spawn_requested(peer, control, arguments);
    es_drop(arguments);
    return fault;
}

/* {31, Ref, To, Flags, Result}: the answer to es_spawn_link_at(). The link begins before a signal of the new
 * process comes. */
static const char *dispatch_spawned(struct esi_peer *peer, int64_t number, es_term control,
                                    struct payload payload)
{
    (void)number, (void)payload;
    enum { IS_LINKED = 1 };
    es_ref ref;
    es_pid to, pid;
    int64_t flags;
    es_term result = es_tuple_get(control, 4);
    if (peer->child || !es_get_ref(es_tuple_get(control, 1), &ref) ||
        !es_get_pid(es_tuple_get(control, 2), &to) || !es_get_int64(es_tuple_get(control, 3), &flags))
        return invalid;
    if (to.node)
        return NULL; /* of an earlier incarnation of this node */
    bool is_started = es_get_pid(result, &pid) && pid.node == esi_atom_index(peer->node);
    es_err error = is_started && (flags & IS_LINKED) ? esi_deliver_link(peer->conn, pid, to.id) : ES_OK;
    if (error == ES_OK)
        error = es_send(to, ES_TUPLE(spawn_reply, ref, result));
    return error_text(error);
}

/* {7, Leader, To}: group_leader/2. */
static const char *dispatch_leader(struct esi_peer *peer, int64_t number, es_term control,
                                   struct payload payload)
{
    (void)number, (void)payload;
    es_pid leader, to;
    if (!es_match(control, ES_TUPLE(ES_ANY, &leader, &to)))
        return invalid;
    return to.node || esi_remote_only_messages || peer->child ? NULL
                                                              : error_text(esi_group_leader_give(to, leader));
}

static const char *dispatch_send(struct esi_peer *peer, int64_t number, es_term control,
                                 struct payload payload)
{
    (void)number;
    return send_to_pid(peer, es_tuple_get(control, 2), payload);
}

static const char *dispatch_reg_send(struct esi_peer *peer, int64_t number, es_term control,
                                     struct payload payload)
{
    (void)number;
    return send_to_name(peer, es_tuple_get(control, 3), payload);
}

static const char *dispatch_alias_send(struct esi_peer *peer, int64_t number, es_term control,
                                       struct payload payload)
{
    (void)number;
    return send_to_alias(peer, es_tuple_get(control, 2), false, payload);
}

static const char *dispatch_old_unlink(struct esi_peer *peer, int64_t number, es_term control,
                                       struct payload payload)
{
    if (!(esi_peer_capabilities_lacks(peer->flags) & ESI_NODE_UNLINK_ID))
        return invalid;
    return dispatch_between(peer, number, control, payload);
}

/* Returns NULL, or an error text. `number` is that of the message without a token. */
typedef const char *control_handler(struct esi_peer *peer, int64_t number, es_term control,
                                    struct payload payload);

#define HANDLER(name, number, traced, size, sender, needs, handler) [name] = (handler),
static control_handler *const handlers[] = {ESI_CONTROLS(HANDLER)};
enum { HANDLER_COUNT = sizeof handlers / sizeof *handlers };

/* A traced signal (seq_trace) has another number, and a token after its other elements, but before an exit
 * reason. Returns the number of the same signal without a token; 0: `number` is unknown. */
static int64_t without_token(int64_t number, size_t *size)
{
    if (number <= 0)
        return 0;
    if (number < HANDLER_COUNT && handlers[number])
        return number;
    *size -= 1;
    for (int64_t plain = 1; plain < HANDLER_COUNT; plain++)
        if (esi_control_get(plain)->traced == number)
            return plain;
    return 0;
}

static const char *dispatch_control(struct esi_peer *peer, es_term control, struct payload payload)
{
    int64_t number;
    if (!es_get_int64(es_tuple_get(control, 0), &number))
        return invalid;
    size_t size = es_tuple_size(control);
    number = without_token(number, &size);
    const bool is_plain_message =
        number == ESI_CONTROL_SEND || number == ESI_CONTROL_SEND_SENDER || number == ESI_CONTROL_REG_SEND;
    if (!is_plain_message)
        esi_dispatch_flush(peer); /* no signal overtakes a message */
    esi_check(is_plain_message || peer->batch.count == 0);
    if (peer->child && (is_plain_message || number == ESI_CONTROL_ALIAS_SEND))
        return send_for_child(peer, es_tuple_get(control, number == ESI_CONTROL_REG_SEND ? 3 : 2), payload);
    if (peer->child && number == ESI_CONTROL_LINK)
        return refuse_link(peer, control);
    const size_t expected = esi_control_get(number)->size;
    if (!handlers[number] || (expected && size != expected))
        return invalid;
    return handlers[number](peer, number, control, payload);
}

/* Decodes the control message at `bytes` into memory of the peer. `*length`: its bytes. */
static const char *read_control(struct esi_peer *peer, const uint8_t *bytes, size_t size, size_t *length,
                                es_term *out)
{
    struct esi_decoder decoder = decoder_of(peer);
    const struct esi_alias names = {.node = peer->child ? peer->child->node : (es_atom){0},
                                    .maker = peer->child ? peer->child->maker : 0};
    struct esi_offheap *chain = NULL;
    size_t words;
    if (peer->child)
        decoder.alias = &names; /* pids name the child, not its proxy */
    if (esi_decode_measure(&decoder, bytes, size, length, &words) != ES_OK)
        return malformed;
    if (words > peer->word_capacity) {
        es_free(peer->words);
        peer->word_capacity = words + 64;
        peer->words = es_alloc(peer->word_capacity * sizeof *peer->words);
    }
    es_drop(peer->long_control);
    peer->long_control = es_none();
    es_err error = esi_decode(&decoder, bytes, peer->words, &chain, out);
    peer->new_atoms = decoder.new_atoms;
    if (error == ES_OK && chain) { /* a token or an exit reason has a long binary */
        *out = peer->long_control = es_keep(*out);
        esi_offheap_release(chain);
    }
    return error_text(error);
}

/* ---- frames ---- */

static const char other_version[] = "a frame from a different version of Erlang's protocol";

/* A frame without a list of atoms: each term has its version byte. */
static const char *dispatch_plain(struct esi_peer *peer, const uint8_t *frame, size_t size)
{
    struct payload payload = {0};
    es_term control = es_none();
    size_t length;
    if (size < 2 || frame[0] != ESI_PASS_THROUGH || frame[1] != ESI_EXTERNAL_VERSION)
        return other_version;
    const char *fault = read_control(peer, frame + 2, size - 2, &length, &control);
    if (fault)
        return fault;
    if (size > 2 + length) {
        if (frame[2 + length] != ESI_EXTERNAL_VERSION)
            return malformed;
        payload = (struct payload){frame + 3 + length, size - 3 - length, NULL};
    }
    return dispatch_control(peer, control, payload);
}

static uint64_t u64_at(const uint8_t *at)
{
    uint64_t value;
    memcpy(&value, at, sizeof value);
    return __builtin_bswap64(value);
}

/* Reads the list of atoms and the control message at `*at`, and advances `*at` past them. */
static const char *read_new_head(struct esi_peer *peer, const uint8_t **at, const uint8_t *end,
                                 es_term *control)
{
    size_t length = 0;
    int64_t got = 1;
    if (peer->list)
        got = esi_atom_list_read(peer->list, *at, (size_t)(end - *at), &peer->new_atoms);
    else if (*at == end || **at != 0)
        return malformed;
    if (got < 0)
        return error_text((es_err)got);
    *at += got;
    const char *fault = read_control(peer, *at, (size_t)(end - *at), &length, control);
    *at += length;
    return fault;
}

/* As read_new_head(), with a fast path: if the frame begins with the header of the last one, the decoded
 * atoms and control message are reused. The encoding is self-delimiting, so it is enough to compare that
 * prefix. */
static const char *read_head(struct esi_peer *peer, const uint8_t **at, const uint8_t *end, es_term *control)
{
    const uint8_t *from = *at;
    size_t size = peer->head_size;
    if (size > 0 && (size_t)(end - from) >= size && memcmp(from, peer->head, size) == 0) {
        *at += size;
        *control = peer->control;
        return NULL;
    }
    peer->head_size = 0;
    const char *fault = read_new_head(peer, at, end, control);
    size = (size_t)(*at - from);
    if (!fault && size <= sizeof peer->head && !(peer->list && peer->list->has_new)) {
        memcpy(peer->head, from, size);
        peer->head_size = size;
        peer->control = *control;
    }
    return fault;
}

/* Adds a fragment, and dispatches its message if that is complete. Only a first fragment has `control`. */
static const char *dispatch_fragment(struct esi_peer *peer, const uint8_t *numbers, es_term control,
                                     const uint8_t *bytes, size_t size)
{
    struct esi_reassembled whole;
    peer->head_size = 0; /* the list gets the atoms of the first fragment */
    const char *fault = esi_reassembly_add(peer->parts, u64_at(numbers), u64_at(numbers + 8), control, bytes,
                                           size, peer->list, &whole);
    if (fault || es_is_none(whole.control))
        return fault;
    fault = dispatch_control(
        peer, whole.control,
        (struct payload){esi_shared_bytes(whole.payload), esi_shared_size(whole.payload), whole.payload});
    es_drop(whole.control);
    esi_shared_unref(whole.payload);
    return fault;
}

uint8_t *esi_dispatch_reserve(const struct esi_peer *peer, const uint8_t *head, size_t size)
{
    if (!(peer->flags & ESI_NODE_FRAGMENTS) || head[0] != ESI_EXTERNAL_VERSION || head[1] != ESI_FRAME_NEXT)
        return NULL;
    return esi_reassembly_reserve(peer->parts, u64_at(head + 2), u64_at(head + 10), size);
}

const char *esi_dispatch_reserved(struct esi_peer *peer, const uint8_t *head, const uint8_t *destination,
                                  size_t size)
{
    const char *fault = dispatch_fragment(peer, head + 2, es_none(), destination, size);
    esi_dispatch_flush(peer);
    return fault;
}

const char *esi_dispatch_frame(struct esi_peer *peer, const uint8_t *frame, size_t size)
{
    enum { NUMBERS = 16 };
    const uint8_t *end = frame + size, *at = frame + 2;
    es_term control = es_none();
    if (!(peer->flags & (ESI_NODE_ATOM_CACHE | ESI_NODE_FRAGMENTS)))
        return dispatch_plain(peer, frame, size);
    if (size < 2 || frame[0] != ESI_EXTERNAL_VERSION || frame[1] < ESI_FRAME_WHOLE ||
        frame[1] > ESI_FRAME_NEXT)
        return other_version;
    if (frame[1] != ESI_FRAME_WHOLE) {
        if (size < 2 + NUMBERS)
            return malformed;
        at += NUMBERS;
    }
    if (frame[1] == ESI_FRAME_NEXT)
        return dispatch_fragment(peer, frame + 2, control, at, (size_t)(end - at));
    const char *fault = read_head(peer, &at, end, &control);
    if (fault)
        return fault;
    if (frame[1] == ESI_FRAME_FIRST)
        return dispatch_fragment(peer, frame + 2, control, at, (size_t)(end - at));
    return dispatch_control(peer, control, (struct payload){at == end ? NULL : at, (size_t)(end - at), NULL});
}

const char *esi_dispatch_urgent(struct esi_peer *peer, const uint8_t *frame, size_t size)
{
    enum { SMALL_TUPLE = 104 };
    static const uint8_t pair[] = {ESI_EXTERNAL_VERSION, SMALL_TUPLE, 2};
    es_term name = es_none();
    size_t length;
    if (size < sizeof pair || memcmp(frame, pair, sizeof pair) != 0)
        return invalid;
    const char *fault = read_control(peer, frame + sizeof pair, size - sizeof pair, &length, &name);
    if (fault)
        return fault;
    length += sizeof pair;
    return send_to_name(peer, name, (struct payload){frame + length, size - length, NULL});
}
