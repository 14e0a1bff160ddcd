/* conversation.c - conversations: two channels whose messages follow a contract. */
#include "contract/runtime/conversation.h"

#include <engset/build.h>
#include <engset/memory.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "base/assert.h"
#include "chan/misuse.h"
#include "contract/runtime/compatible.h"
#include "chan/exchange.h"
#include "chan/send_recv.h"
#include "chan/fast_path.h"
#include "chan/boxed_value.h"
#include "platform/clock.h"
#include "proc/fault/error_trace.h"
#include "proc/node/hooks.h"
#include "proc/process/charge.h"
#include "proc/process/end_change.h"
#include "proc/process/memory.h"
#include "proc/process/process.h"
#include "proc/process/signalled.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/schedule.h"

static struct esi_process *enter(void)
{
    struct esi_process *self = esi_enter_here();
    if (__builtin_expect(!self, 0))
        esi_needs_process("a function of a contract");
    esi_note_signal(self);
    return self;
}

/* ---- breaches of the contract ---- */

static const struct es_contract_state *state_of(const struct es_contract_place *place)
{
    return &place->contract->states[place->side][place->state];
}

/* If the table of atoms is full, the caller ends with a shorter reason. */
static es_term breach_atom(const char *name)
{
    es_atom atom;
    if (es_atom_make(name, strlen(name), &atom) != ES_OK)
        es_exit(es_am_protocol);
    return es_from_atom(atom);
}

void esi_conversation_breach(const struct es_contract_place *place, es_term got)
{
    const struct es_contract *contract = place->contract;
    const struct es_contract_state *state = state_of(place);
    es_builder *expected = es_builder_new();
    es_build_list(expected);
    for (int i = 0; i < state->step_count; i++)
        es_build(expected, breach_atom(contract->messages[state->steps[i].message].name));
    es_build_end(expected);
    es_exit(ES_TUPLE(es_am_protocol, breach_atom(contract->name), breach_atom(state->name),
                     es_builder_finish(expected), got));
}

/* The end of the caller, which follows, is a crash: a report names the call site. Leaves the runtime. */
static void leave_to_crash(void)
{
    struct esi_process *self = enter();
    esi_end_mark_error(self);
    esi_error_trace_note(self);
    esi_leave();
}

/* A breach by the caller itself. Call it after esi_enter(); it calls esi_leave(). */
static __attribute__((noinline)) ES_NORETURN void breach(const struct es_contract_place *place,
                                                         const char *got)
{
    leave_to_crash();
    esi_conversation_breach(place, breach_atom(got));
}

static ES_NORETURN void conversation_stale(void)
{
    leave_to_crash();
    es_exit(ES_TUPLE(es_am_protocol, es_am_stale_state));
}

void esi_conversation_badarg(void)
{
    if (!es_pid_is_none(es_self()))
        leave_to_crash();
    es_exit(es_am_badarg);
}

static __attribute__((noinline)) void endpoint_check_form(const void *endpoint)
{
    if (!esi_handle_is_well_formed(endpoint) || esi_handle_kind(endpoint) != ESI_HANDLE_OTHER)
        esi_misuse_badarg(enter(), "contract",
                          "the argument is not an endpoint. Pass the state, not its address or a channel");
}

/* Does the caller use the endpoint as one of a contract that its own extends? */
static __attribute__((noinline)) bool conversation_is_derived(const struct esi_chan *in,
                                                              const struct es_contract *base)
{
    return in->payload.contract->level_count > base->level_count &&
           esi_contract_extends(in->payload.contract, base);
}

/* The endpoint is not at `place` by the address of its table. Returns if the caller has the same contract
 * from another version of a module. The endpoint then has the caller's table, and holds the other version no
 * more. */
static __attribute__((noinline)) void conversation_rebind(struct esi_process *self, const void *endpoint,
                                                          const struct es_contract_place *place,
                                                          const char *got)
{
    struct esi_chan *in = esi_chan_of(endpoint);
    const struct es_contract_place actual = {in->payload.contract, place->side,
                                             (uint16_t)esi_endpoint_stage(in)};
    const bool is_related = strcmp(actual.contract->levels[0].name, place->contract->levels[0].name) == 0;
    const bool is_same = is_related && esi_contract_is_same(actual.contract, place->contract);
    if (!is_same || actual.state != place->state)
        breach(&actual, is_related && !is_same && esi_code_hooks.has_versions ? "contract_changed" : got);
    esi_endpoint_use(self, endpoint);
    esi_spin_lock(&in->lock);
    in->payload.contract = place->contract;
    esi_chan_unlock(in);
}

/* `got`: what the caller is about to do. An endpoint of another state comes from a pointer cast, and an old one
 * from a variable that was kept. NULL: the endpoint is of a derived contract. */
static inline struct esi_chan *check(struct esi_process *self, const void *endpoint,
                                     const struct es_contract_place *place, const char *got)
{
    struct esi_chan *in = esi_chan_of(endpoint);
    if (__builtin_expect(!esi_endpoint_is_current(in, endpoint), 0))
        breach(place, "stale_state");
    if (__builtin_expect(in->side != place->side, 0))
        breach(place, "wrong_side");
    if (__builtin_expect(
            (uint16_t)esi_endpoint_stage(in) != place->state || in->payload.contract != place->contract, 0)) {
        endpoint_check_form(endpoint);
        if (conversation_is_derived(in, place->contract))
            return NULL;
        conversation_rebind(self, endpoint, place, got);
    }
    return in;
}

/* ---- the time of a state ---- */

static inline const struct es_contract_state *conversation_state(const struct esi_chan *in)
{
    return &in->payload.contract->states[in->side][(uint16_t)esi_endpoint_stage(in)];
}

/* struct esi_chan has no space for the deadline, so it stands behind the values. Only the owner of the
 * endpoint uses it. */
static inline uint64_t *conversation_deadline_slot(const struct esi_chan *in)
{
    return (uint64_t *)(void *)(in->values + (size_t)in->capacity * in->plain_size);
}

static inline void conversation_start_timer(struct esi_chan *in)
{
    const int64_t timeout_ms = conversation_state(in)->timeout_ms;
    if (__builtin_expect(timeout_ms != 0, 0))
        *conversation_deadline_slot(in) = esi_deadline_in_ms(timeout_ms);
}

static inline uint64_t conversation_deadline(const struct esi_chan *in, const struct es_contract_state *state)
{
    return __builtin_expect(state->timeout_ms != 0, 0) ? *conversation_deadline_slot(in) : ESI_NO_DEADLINE;
}

/* ---- the functions that the generated code calls ---- */

/* The next endpoint; NULL: the conversation is over, and the side closed. */
static inline void *conversation_advance(struct esi_chan *in, uint16_t next)
{
    if (__builtin_expect(next != ESI_CONTRACT_END, 1)) {
        void *endpoint = esi_endpoint_enter(in, next);
        conversation_start_timer(in);
        return endpoint;
    }
    esi_endpoint_close(in, es_from_atom(es_am_normal));
    return NULL;
}

/* The channel to `side`. */
static struct esi_chan *conversation_make_channel(const struct es_contract *contract, int side)
{
    struct esi_chan *chan = esi_chan_make(contract->size[side], contract->room[side] + 1);
    if (!chan)
        return NULL;
    esi_spin_lock(&chan->lock);
    chan->capacity--; /* conversation_deadline_slot() */
    chan->side = (uint8_t)side;
    chan->payload = (struct esi_payload){&esi_payload_message, {contract}};
    esi_chan_unlock(chan);
    return chan;
}

void esi_talk_new_in(const struct es_contract *contract, uint16_t state, void **client, void **server)
{
    struct esi_process *self = enter();
    struct esi_chan_waiter *waiter = esi_chan_waiter_of(self);
    struct esi_chan *to[2] = {0};
    es_err error = ES_ENOMEM;
    for (int side = 0; waiter && side < 2; side++) {
        to[side] = conversation_make_channel(contract, side);
        error = to[side] ? esi_chan_waiter_take_both(to[side], waiter) : ES_ENOMEM;
        if (error != ES_OK)
            break; /* the other one, if there is one, closes with the process */
    }
    if (error != ES_OK)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    esi_endpoint_lock(to[0], to[1]);
    for (int side = 0; side < 2; side++) {
        to[side]->back = to[!side];
        to[side]->level = contract->level_count;
    }
    esi_chan_unlock(to[0]);
    esi_chan_unlock(to[1]);
    *client = conversation_advance(to[ESI_CLIENT], state);
    *server = conversation_advance(to[ESI_SERVER], state);
    esi_memory_enforce(self);
    esi_charge(self, 1);
    esi_leave_here();
}

void esi_talk_new(const struct es_contract *contract, void **client, void **server)
{
    esi_talk_new_in(contract, 0, client, server);
}

void *esi_given(void *moved)
{
    return moved;
}

/* Returns the cause for which the message cannot go to another node; NULL: it can. */
static const char *message_local_only_cause(const struct es_contract_message *type, void *message)
{
    for (int i = 0; i < type->field_count; i++) {
        if (type->fields[i].kind == ESI_FIELD_ENDPOINT)
            return "endpoint_to_another_node";
        if (type->fields[i].kind == ESI_FIELD_OBJECT && !esi_payload_pointer(&type->fields[i], message))
            return "null_to_another_node";
    }
    return NULL;
}

/* A message begins with its number. The copy reads whole words, and would wait for a store of half a word. */
static inline void write_number(void *message, uint32_t size, uint32_t number)
{
    uint64_t word;
    if (size < sizeof word) {
        memcpy(message, &number, sizeof number);
        return;
    }
    memcpy(&word, message, sizeof word);
    word = (word & ~(uint64_t)UINT32_MAX) | number; /* x86-64 and aarch64 are little-endian */
    __asm__("" : "+r"(word));                       /* the compiler would store the half again */
    memcpy(message, &word, sizeof word);
}

/* A stream has filled the channel. Waits until the other side receives a message, or is gone. */
static __attribute__((noinline, cold)) es_err post_at_bound(struct esi_process *self, struct esi_chan *in,
                                                            void *message, uintptr_t caller)
{
    /* is_boxed: the channel has the type of its values. */
    struct esi_transfer t = {.chan = in->back,
                             .generation = in->back->generation,
                             .end = ESI_CHAN_OUT,
                             .call_site = caller,
                             .has_payload = true,
                             .is_boxed = true};
    esi_endpoint_enter(in, (uint16_t)esi_endpoint_stage(in)); /* no copy of the handle can take `in` away */
    es_err error = esi_transfer(self, &t, message, ESI_NO_DEADLINE);
    if (error == ES_ENOMEM) {
        esi_payload_free(in->payload, message);
        esi_end_with(self, es_from_atom(es_am_system_limit));
    }
    esi_assert(error == ES_OK || error == ES_ECLOSED);
    return error;
}

/* Sends by the table of the derived contract, whose channel may have larger values. Leaves the runtime. */
static __attribute__((noinline, cold)) void *post_as_base(void *endpoint,
                                                          const struct es_contract_place *base,
                                                          const struct es_contract_step *taken,
                                                          const void *message)
{
    const struct es_contract_place place = {esi_chan_of(endpoint)->payload.contract, base->side, base->state};
    esi_leave();
    void *larger = es_alloc(place.contract->size[!place.side]);
    memcpy(larger, message, base->contract->size[!place.side]);
    void *next = esi_talk_post(endpoint, &place, taken, &place.contract->messages[taken->message], larger);
    es_free(larger);
    return next;
}

void *esi_talk_post(void *endpoint, const struct es_contract_place *place,
                    const struct es_contract_step *taken, const struct es_contract_message *sent,
                    void *message)
{
    esi_chan_probe(endpoint, message);
    if (__builtin_expect(sent->has_moved, 0))
        esi_payload_probe_message(sent, message);
    struct esi_process *self = enter();
    struct esi_chan *in = check(self, endpoint, place, sent->name);
    if (__builtin_expect(!in, 0))
        return post_as_base(endpoint, place, taken, message);
    struct esi_chan *out = in->back;
    bool is_known = sent->level < in->level;
    esi_endpoint_use(self, endpoint);
    write_number(message, out->size, taken->message);
    const char *cause = __builtin_expect(in->is_remote && sent->has_moved, 0)
                            ? message_local_only_cause(sent, message)
                            : NULL;
    if (cause)
        breach(place, cause);
    if (__builtin_expect(sent->has_moved, 0))
        esi_payload_load_message(self, sent, message, (uintptr_t)__builtin_return_address(0));
    struct esi_process *woken = NULL;
    es_err error = ES_ECLOSED;
    if (__builtin_expect(is_known, 1)) {
        esi_spin_lock(&out->lock);
        error = esi_fast_path_exchange(out, ESI_CHAN_OUT, message, &woken);
        esi_chan_unlock(out);
    } else if (!sent->is_optional) {
        breach(place, "not_supported");
    }
    if (__builtin_expect(error == ES_EBUSY, 0))
        error = post_at_bound(self, in, message, (uintptr_t)__builtin_return_address(0));
    if (woken)
        esi_wake_sleeper(woken);
    if (error != ES_OK && sent->has_moved)
        esi_payload_free((struct esi_payload){&esi_payload_message, {place->contract}}, message);
    void *next = conversation_advance(in, taken->next);
    esi_charge(self, 1);
    esi_leave_here();
    return next;
}

/* The step of a message that has arrived; NULL: it is not allowed in this state. */
static const struct es_contract_step *find_step(const struct es_contract_state *state, uint32_t message)
{
    for (int i = 0; i < state->step_count; i++)
        if (state->steps[i].message == message)
            return &state->steps[i];
    return NULL;
}

static uint64_t deadline_of(struct esi_process *self, int64_t timeout_ms)
{
    if (__builtin_expect(timeout_ms == ES_INFINITY, 1))
        return ESI_NO_DEADLINE;
    if (timeout_ms < 0)
        esi_badarg(self, "contract");
    return timeout_ms == 0 ? 0 : esi_deadline_in_ms(timeout_ms);
}

/* Waits for the next message. */
ESI_FAST_PATH es_err take_message(struct esi_process *self, struct esi_chan *in, void *message,
                                  uint64_t deadline_ns, uintptr_t caller, struct esi_payload *payload)
{
    /* relaxed: the channel stays as long as this side is open. */
    uint16_t generation = atomic_load_explicit(&in->generation, memory_order_relaxed);
    es_err error = ES_EBUSY;
    if (deadline_ns == ESI_NO_DEADLINE)
        error = esi_fast_path_transfer(self, in, generation, ESI_CHAN_IN, message, caller, payload);
    if (__builtin_expect(error != ES_EBUSY, 1))
        return error;
    struct esi_transfer t = {.chan = in, .generation = generation, .end = ESI_CHAN_IN, .call_site = caller};
    error = esi_transfer(self, &t, message, deadline_ns);
    *payload = t.payload;
    return error;
}

/* Waits for the next message that is not ignored. */
ESI_FAST_PATH es_err receive(struct esi_process *self, struct esi_chan *in,
                             const struct es_contract_place *place, void *message, uint64_t deadline_ns,
                             const struct es_contract_step **step, uintptr_t caller)
{
    struct esi_payload payload = {0};
    for (;;) {
        es_err error = take_message(self, in, message, deadline_ns, caller, &payload);
        if (error != ES_OK)
            return error;
        *step = find_step(state_of(place), *(const uint32_t *)message);
        if (!*step)
            esi_payload_free(payload, message);
        if (!*step)
            breach(place, place->contract->messages[*(const uint32_t *)message].name);
        if (!(*step)->is_ignored)
            break;
        esi_payload_free(payload, message);
    }
    if (__builtin_expect(place->contract->messages[(*step)->message].has_moved, 0)) {
        esi_payload_unload(self, payload, message);
        esi_value_convert_message(self, &place->contract->messages[(*step)->message], message);
    }
    return ES_OK;
}

/* For es_peer_reason(). */
static void conversation_keep_reason(struct esi_process *self, struct esi_chan *in)
{
    struct esi_chan_waiter *waiter = self->extra->chan_waiter;
    esi_spin_lock(&in->lock);
    es_term reason = in->reason; /* it stays until this side is closed, too */
    esi_chan_unlock(in);
    esi_drop_outside(waiter->gone);
    if (esi_keep_outside(reason, &waiter->gone) != ES_OK)
        waiter->gone = es_from_atom(es_am_system_limit);
}

es_term es_peer_reason(void)
{
    struct esi_process *self = esi_enter();
    if (!self)
        return es_none();
    es_term reason = es_from_atom(es_am_normal);
    if (self->extra && self->extra->chan_waiter && !es_is_none(self->extra->chan_waiter->gone) &&
        esi_keep_as(self, self->extra->chan_waiter->gone, &reason) != ES_OK)
        reason = es_from_atom(es_am_system_limit);
    esi_leave();
    return reason;
}

/* As post_as_base(). */
static __attribute__((noinline, cold)) unsigned recv_as_base(void *endpoint,
                                                             const struct es_contract_place *base,
                                                             void *message, void **next, int64_t timeout_ms)
{
    const struct es_contract_place place = {esi_chan_of(endpoint)->payload.contract, base->side, base->state};
    esi_leave();
    uint32_t *larger = es_alloc(place.contract->size[place.side]);
    unsigned result = esi_talk_recv(endpoint, &place, larger, next, timeout_ms);
    if (result < ESI_TALK_GONE) {
        const struct es_contract_step *step = find_step(state_of(base), *larger);
        if (!step) /* the endpoint comes from a pointer cast */
            breach(base, place.contract->messages[*larger].name);
        result = (unsigned)(step - state_of(base)->steps);
        memcpy(message, larger, base->contract->size[place.side]);
    }
    es_free(larger);
    return result;
}

unsigned esi_talk_recv(void *endpoint, const struct es_contract_place *place, void *message, void **next,
                       int64_t timeout_ms)
{
    esi_chan_probe(endpoint, message);
    struct esi_process *self = enter();
    struct esi_chan *in = check(self, endpoint, place, "receive");
    if (__builtin_expect(!in, 0))
        return recv_as_base(endpoint, place, message, next, timeout_ms);
    const struct es_contract_state *state = state_of(place);
    const struct es_contract_step *step = NULL;
    esi_endpoint_use(self, endpoint);
    const uint64_t caller_ns = deadline_of(self, timeout_ms), state_ns = conversation_deadline(in, state);
    es_err error = receive(self, in, place, message, caller_ns < state_ns ? caller_ns : state_ns, &step,
                           (uintptr_t)__builtin_return_address(0));
    unsigned result;
    if (error == ES_OK) {
        result = (unsigned)(step - state->steps);
        *next = conversation_advance(in, step->next);
    } else if (error != ES_ETIMEOUT) {
        result = ESI_TALK_GONE;
        conversation_keep_reason(self, in);
        *next = conversation_advance(in, ESI_CONTRACT_END);
    } else if (state->timeout_ms && esi_clock_now_ns() >= state_ns) {
        result = ESI_TALK_TIMEOUT;
        *next = conversation_advance(in, state->timeout_next);
    } else {
        result = ESI_TALK_NOTHING;
        *next = esi_endpoint_enter(in, place->state); /* its time runs on */
    }
    esi_charge(self, 1);
    esi_leave_here();
    return result;
}

/* Enters the runtime. */
static struct esi_chan *enter_with(const void *endpoint)
{
    endpoint_check_form(endpoint);
    esi_chan_probe(endpoint, &(const char){0});
    struct esi_process *self = enter();
    struct esi_chan *in = esi_chan_of(endpoint);
    if (!esi_endpoint_is_current(in, endpoint))
        conversation_stale();
    esi_endpoint_use(self, endpoint);
    return in;
}

void esi_talk_close(void *endpoint)
{
    if (!endpoint)
        return;
    esi_endpoint_close(enter_with(endpoint), es_from_atom(es_am_normal));
    esi_leave_here();
}

void *esi_talk_narrow(void *endpoint, const struct es_contract *contract)
{
    const bool is_one = esi_contract_extends(enter_with(endpoint)->payload.contract, contract);
    esi_leave_here();
    return is_one ? endpoint : NULL;
}

bool esi_talk_is_peer_gone(const void *endpoint)
{
    struct esi_chan *in = enter_with(endpoint);
    esi_spin_lock(&in->lock);
    const bool is_gone = in->is_closed[ESI_CHAN_OUT];
    esi_chan_unlock(in);
    if (is_gone)
        conversation_keep_reason(enter(), in);
    esi_leave_here();
    return is_gone;
}

/* ---- for es_alt ---- */

static void *conversation_guard(const void *endpoint, uint64_t *deadline_ns)
{
    const struct esi_chan *in = enter_with(endpoint);
    *deadline_ns = conversation_deadline(in, conversation_state(in));
    esi_leave_here();
    return esi_chan_handle(in, ESI_CHAN_IN);
}

static bool conversation_drop_ignored(struct esi_process *self, struct esi_chan *in)
{
    struct esi_chan_waiter *waiter = self->extra->chan_waiter;
    const struct es_contract_state *state = conversation_state(in);
    if (esi_chan_waiter_reserve(waiter, 1, in->plain_size) != ES_OK)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    for (;;) {
        struct esi_process *woken = NULL;
        esi_spin_lock(&in->lock);
        const void *first = in->values + (size_t)in->first * in->size;
        const struct es_contract_step *step =
            in->count > 0 ? find_step(state, *(const uint32_t *)first) : NULL;
        const bool is_ready = in->count > 0 || in->is_closed[ESI_CHAN_OUT];
        const bool is_dropped =
            step && step->is_ignored && esi_exchange_recv(in, waiter->values, &woken) == ES_OK;
        esi_chan_unlock(in);
        if (!is_dropped)
            return is_ready || esi_clock_now_ns() >= conversation_deadline(in, state);
        if (woken)
            esi_wake_sleeper(woken);
        esi_payload_free(in->payload, waiter->values);
    }
}

__attribute__((constructor(150))) static void conversation_register(void)
{
    static const struct esi_endpoint_hooks hooks = {esi_endpoint_load, esi_endpoint_take, esi_endpoint_free,
                                                    conversation_guard, conversation_drop_ignored};
    esi_endpoint_hooks = &hooks;
}

/* ---- for conversations that begin by a call (relay.c) ---- */

struct es_contract_place esi_conversation_place(const void *endpoint, const struct es_contract *contract,
                                                uint16_t side)
{
    return (struct es_contract_place){contract, side, (uint16_t)esi_endpoint_stage(esi_chan_of(endpoint))};
}

const struct es_contract_step *esi_conversation_step(const struct es_contract_place *place, unsigned number)
{
    return find_step(state_of(place), number);
}

es_err esi_conversation_take(void *endpoint, void *message)
{
    struct esi_chan *in = enter_with(endpoint);
    struct esi_process *self = enter();
    struct esi_payload payload = {0};
    es_err error = take_message(self, in, message, 0, 0, &payload);
    if (error == ES_OK) {
        esi_payload_unload(self, payload, message);
        esi_value_convert_message(self, &payload.contract->messages[*(uint32_t *)message], message);
    } else if (error != ES_ETIMEOUT) {
        conversation_keep_reason(self, in);
    }
    esi_leave_here();
    return error;
}

void *esi_conversation_advance(void *endpoint, uint16_t next)
{
    endpoint = conversation_advance(enter_with(endpoint), next);
    esi_leave_here();
    return endpoint;
}

void esi_conversation_drop(const struct es_contract *contract, void *message)
{
    struct esi_process *self = enter();
    const struct es_contract_message *type = &contract->messages[*(uint32_t *)message];
    if (type->has_moved)
        esi_payload_drop_message(self, type, message);
    esi_leave_here();
}

void esi_conversation_close_with(void *endpoint, es_term reason)
{
    es_term kept;
    struct esi_chan *in = enter_with(endpoint);
    if (esi_keep_outside(reason, &kept) != ES_OK)
        kept = es_from_atom(es_am_system_limit);
    esi_endpoint_close(in, kept);
    esi_leave_here();
}

void esi_conversation_agree(void *endpoint, uint16_t level, bool is_remote)
{
    struct esi_chan *in = esi_chan_of(endpoint);
    in->level = level;
    in->is_remote = is_remote;
    conversation_start_timer(in);
}

/* With the lock: the client's table may be for larger messages, or for smaller ones. */
static void shrink(struct esi_chan *chan, const struct es_contract *contract, int side)
{
    if (contract->size[side] < chan->size)
        chan->size = contract->size[side];
}

void *esi_conversation_adopt(void *endpoint, const struct es_contract *contract, uint16_t level)
{
    esi_chan_probe(endpoint, &(const char){0});
    struct esi_process *self = enter();
    struct esi_chan *in = esi_chan_of(endpoint);
    void *adopted = NULL;
    struct esi_chan_waiter *waiter = esi_chan_waiter_of(self);
    es_err error = waiter ? esi_endpoint_try(endpoint, waiter) : ES_ENOMEM;
    if (error != ES_OK && error != ES_ECLOSED)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    if (error == ES_OK) { /* else the client has ended */
        if (esi_code_hooks.has_versions && esi_contract_moves_a_name(in->payload.contract, contract, level))
            breach(&(struct es_contract_place){contract, ESI_SERVER, 0}, "contract_changed");
        esi_spin_lock(&in->lock);
        shrink(in, contract, ESI_SERVER);
        in->payload.contract = contract;
        in->level = level;
        esi_chan_unlock(in);
        esi_spin_lock(&in->back->lock);
        shrink(in->back, contract, ESI_CLIENT);
        esi_chan_unlock(in->back);
        conversation_start_timer(in);
        adopted = endpoint;
    }
    esi_leave_here();
    return adopted;
}

bool esi_talk_knows(const void *endpoint, const struct es_contract_place *place, unsigned step)
{
    return place->contract->messages[state_of(place)->steps[step].message].level <
           esi_chan_of(endpoint)->level;
}
