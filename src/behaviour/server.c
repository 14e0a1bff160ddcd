/* server.c - OTP's gen_server: see engset/server.h.
 *
 * The file follows one message: server_handle() decodes it, runs the callback, and carries out the callback's
 * answer. Then the process waits without a stack, until es_react() calls server_handle() again. */
#include <engset/server.h>

#include "base/assert.h"
#include "behaviour/answer.h"
#include "behaviour/blocks.h"
#include "behaviour/gen.h"
#include "behaviour/move.h"
#include "behaviour/part.h"
#include "behaviour/server.h"
#include "behaviour/unknown.h"
#include "proc/process/table.h"
#include "proc/schedule/schedule.h"

ES_ATOMS(bad_return_value, ignore);

static void server_carry_out(struct esi_gen *gen, const es_answer *answer);
static void carry_out_rest(struct esi_gen *gen, es_answer answer);
static ES_NORETURN void server_not_up(es_answer answer);
static void see_to_what_is_due(struct esi_gen *gen);
static void timeout(struct esi_gen *gen);

static const struct esi_server_calls *server_calls_of(struct esi_gen *gen)
{
    return gen->behaviour->calls;
}

/* ------------------------------------------------------------ one message */

/* `blocks` is a constant, so that other servers pay nothing for that option. */
static inline __attribute__((always_inline)) void server_dispatch(struct esi_gen *gen, es_term message,
                                                                  bool blocks)
{
    es_term content;
    es_from from;
    switch (esi_gen_decode(gen, message, &content, &from)) {
    case ESI_AT_CALL: {
        gen->at = ESI_AT_CALL;
        gen->from = from;
        es_answer answer =
            ESI_CALLBACK(blocks, server_calls_of(gen)->call(esi_gen_state(gen), content, from));
        server_carry_out(gen, &answer);
        break;
    }
    case ESI_AT_CAST: {
        gen->at = ESI_AT_CAST;
        es_answer answer = ESI_CALLBACK(blocks, server_calls_of(gen)->cast(esi_gen_state(gen), content));
        server_carry_out(gen, &answer);
        break;
    }
    case ESI_AT_INFO: {
        gen->at = ESI_AT_INFO;
        es_answer answer = ESI_CALLBACK(blocks, server_calls_of(gen)->info(esi_gen_state(gen), content));
        server_carry_out(gen, &answer);
        break;
    }
    case ESI_AT_TIMEOUT:
        timeout(gen);
        break;
    default: /* it was for the process itself */
        break;
    }
}

static __attribute__((noinline)) void server_dispatch_blocking(struct esi_gen *gen, es_term message)
{
    server_dispatch(gen, message, true);
}

static es_next server_handle(void *block, es_term message)
{
    struct esi_gen *gen = block;
    if (esi_server_blocks(gen))
        server_dispatch_blocking(gen, message);
    else
        server_dispatch(gen, message, false);
    return ES_CONTINUE;
}

/* ------------------------------------------------------------ the callback's answer */

/* True: the answer needs no more work. The call was answered, or it was a cast or another message, for which
 * `from` is none. */
static inline bool is_all(const struct esi_gen *gen, const es_answer *answer)
{
    if (answer->then != ESI_THEN_NOTHING)
        return false;
    return gen->at == ESI_AT_CALL
               ? answer->what == ESI_ANSWER_REPLIED
               : answer->what == ESI_ANSWER_OK && (gen->at == ESI_AT_CAST || gen->at == ESI_AT_INFO);
}

/* By a pointer: the callback has just written the answer in parts, and a copy of it would wait for them, 5
 * ns. */
static inline void server_carry_out(struct esi_gen *gen, const es_answer *answer)
{
    if (is_all(gen, answer))
        gen->at = ESI_AT_NOTHING;
    else
        carry_out_rest(gen, *answer);
}

/* For each callback: the answers that it may give. */
static const uint8_t may_answer[][ESI_ANSWERS] = {
    [ESI_AT_INIT] = {[ESI_ANSWER_OK] = 1, [ESI_ANSWER_IGNORE] = 1, [ESI_ANSWER_STOP] = 1},
    [ESI_AT_CALL] = {[ESI_ANSWER_OK] = 1,
                     [ESI_ANSWER_REPLIED] = 1,
                     [ESI_ANSWER_STOP] = 1,
                     [ESI_ANSWER_STOP_REPLY] = 1,
                     [ESI_ANSWER_UNKNOWN] = 1},
    [ESI_AT_CAST] = {[ESI_ANSWER_OK] = 1, [ESI_ANSWER_STOP] = 1, [ESI_ANSWER_UNKNOWN] = 1},
    [ESI_AT_INFO] = {[ESI_ANSWER_OK] = 1, [ESI_ANSWER_STOP] = 1, [ESI_ANSWER_UNKNOWN] = 1},
    [ESI_AT_CONTINUE] = {[ESI_ANSWER_OK] = 1, [ESI_ANSWER_STOP] = 1, [ESI_ANSWER_UNKNOWN] = 1},
    [ESI_AT_TIMEOUT] = {[ESI_ANSWER_OK] = 1, [ESI_ANSWER_STOP] = 1, [ESI_ANSWER_UNKNOWN] = 1},
};

static void then(struct esi_gen *gen, es_answer answer)
{
    switch (answer.then) {
    case ESI_THEN_CONTINUE:
        gen->due |= ESI_AT_CONTINUE;
        break;
    case ESI_THEN_TIMEOUT:
        gen->due |= esi_gen_idle_after(gen, answer.timeout_ms) ? ESI_AT_TIMEOUT : 0;
        break;
    /* Hibernate: a process without a stack cannot become smaller. */
    default:
        break;
    }
    see_to_what_is_due(gen);
}

static void server_configure(struct esi_gen *gen)
{
    const struct esi_server_calls *calls = server_calls_of(gen);
    if (!esi_has_callback(calls->configure_field))
        return;
    const uint8_t at = gen->at;
    gen->at = ESI_AT_NOTHING;
    if (esi_server_blocks(gen)) {
        ES_BLOCKING {
            calls->configure(esi_gen_state(gen));
        }
    } else {
        calls->configure(esi_gen_state(gen));
    }
    gen->at = at;
}

static __attribute__((noinline)) void carry_out_rest(struct esi_gen *gen, es_answer answer)
{
    if (answer.what >= ESI_ANSWERS || !may_answer[gen->at][answer.what]) {
        if (gen->at == ESI_AT_INIT)
            server_not_up((es_answer){0});
        esi_gen_bad_return(gen, answer);
    }
    if (gen->at == ESI_AT_INIT && answer.what != ESI_ANSWER_OK)
        server_not_up(answer);
    if (gen->at == ESI_AT_INIT)
        server_configure(gen);
    switch (answer.what) {
    case ESI_ANSWER_STOP:
        esi_gen_stop(gen, answer.term);
    case ESI_ANSWER_STOP_REPLY:
        esi_gen_stop_reply(gen, answer.term, answer.reply);
    case ESI_ANSWER_UNKNOWN:
        esi_gen_unknown(gen, answer.term);
        break;
    default:
        break;
    }
    if (gen->at == ESI_AT_INIT && answer.then == ESI_THEN_NOTHING)
        return;
    if (gen->at == ESI_AT_INIT)
        esi_gen_ready(gen); /* the starter need not wait for the rest */
    gen->from = es_none();
    gen->at = ESI_AT_NOTHING;
    then(gen, answer);
}

/* ------------------------------------------------------------ what an answer asks for at once */

static void continues(struct esi_gen *gen)
{
    struct esi_gen_more *more = gen->more;
    more->running = more->continues;
    more->continues = es_none();
    gen->at = ESI_AT_CONTINUE;
    const es_answer answer =
        ESI_CALLBACK(more->blocks, server_calls_of(gen)->continued(esi_gen_state(gen), more->running));
    gen->kind->after(gen, answer);
    es_drop(more->running);
    more->running = es_none();
}

static void timeout(struct esi_gen *gen)
{
    gen->at = ESI_AT_TIMEOUT;
    es_answer answer =
        ESI_CALLBACK(esi_server_blocks(gen), server_calls_of(gen)->timeout(esi_gen_state(gen)));
    server_carry_out(gen, &answer);
}

/* Runs one callback that is due. `is_again`: it follows another one directly, so other processes and waiting
 * messages get their turn first. */
static void see_to_one(struct esi_gen *gen, bool is_again)
{
    uint8_t due = gen->due;
    gen->due = ESI_DUE_LATER;
    if (is_again)
        es_yield();
    if (due == ESI_AT_CONTINUE)
        continues(gen);
    else if (!is_again || esi_gen_idle_after(gen, 0))
        timeout(gen);
    gen->due &= (uint8_t)~ESI_DUE_LATER;
}

/* Runs the callbacks that are due at once in a loop, not by recursion: such a callback may ask for itself
 * again without end. */
static void see_to_what_is_due(struct esi_gen *gen)
{
    if (!gen->due || (gen->due & ESI_DUE_LATER))
        return;
    for (bool is_again = false; gen->due; is_again = true)
        see_to_one(gen, is_again);
    esi_gen_less(gen);
}

void esi_server_run_due(struct esi_gen *gen)
{
    see_to_one(gen, true);
}

/* es_answer_now() left a callback and asked for something that is due at once. */
static void see_to_due(struct esi_gen *gen)
{
    while (gen->due)
        see_to_one(gen, true);
}

/* ------------------------------------------------------------ the start and the end */

/* Tells the starter before the process ends. The exit reason is the one that init returned. */
static ES_NORETURN void server_not_up(es_answer answer)
{
    switch (answer.what) {
    case ESI_ANSWER_IGNORE:
        es_init_ack(ignore);
        es_exit(es_am_normal);
    case ESI_ANSWER_STOP:
        es_init_ack(ES_TUPLE(es_am_error, answer.term));
        esi_exit(answer.term);
    default:
        es_init_ack(ES_TUPLE(es_am_error, ES_TUPLE(bad_return_value, es_am_undefined)));
        es_exit(ES_TUPLE(bad_return_value, es_am_undefined));
    }
}

static __attribute__((noinline)) ES_NORETURN void server_begin_blocking(struct esi_gen *gen, es_term args)
{
    esi_gen_more(gen)->blocks = true;
    es_answer answer = ESI_BLOCKING_CALLBACK(server_calls_of(gen)->init(esi_gen_state(gen), args));
    server_carry_out(gen, &answer);
    esi_gen_up(gen);
}

ES_NORETURN void esi_server_main(const es_behaviour *server, es_term args)
{
    struct esi_gen *gen = esi_gen_open(server, &esi_server_kind);
    if (esi_behaviour_blocks(gen->behaviour))
        server_begin_blocking(gen, args);
    es_answer answer = server_calls_of(gen)->init(esi_gen_state(gen), args);
    server_carry_out(gen, &answer);
    esi_gen_up(gen);
}

/* `start` is {the address of the behaviour, the argument of init}. */
static void server_main_in_blocking_pool(es_term start)
{
    int64_t address;
    es_term args;
    const bool is_valid = es_match(start, ES_TUPLE(&address, &args));
    esi_assert(is_valid);
    args = es_keep(args);
    es_drop(start);
    struct esi_gen *gen = esi_gen_open((const es_behaviour *)(uintptr_t)address, &esi_server_kind);
    esi_process_set_function(esi_enter(), (void (*)(void))gen->behaviour->main);
    esi_leave();
    esi_gen_more(gen)->pool_blocks = true;
    server_begin_blocking(gen, args);
}

/* The caller waits for the start, so no upgrade unloads `server` meanwhile. */
es_err esi_server_start_blocking(const es_spawn_options *options, const es_behaviour *server, es_term args,
                                 es_pid *out, es_term *why)
{
    const es_behaviour starter = {.name = server->name, .main = server_main_in_blocking_pool};
    return es_try_start(options, &starter, ES_TUPLE((int64_t)(uintptr_t)server, args), out, why);
}

static __attribute__((noinline)) void server_terminate_blocking(struct esi_gen *gen, es_term reason)
{
    ES_BLOCKING {
        server_calls_of(gen)->terminate(esi_gen_state(gen), reason);
    }
}

static void server_terminate(struct esi_gen *gen, es_term reason)
{
    if (esi_server_blocks(gen))
        server_terminate_blocking(gen, reason);
    else
        server_calls_of(gen)->terminate(esi_gen_state(gen), reason);
}

/* ------------------------------------------------------------ for sys */

static es_term server_state(struct esi_gen *gen, es_atom why)
{
    return server_calls_of(gen)->format_status(esi_gen_state(gen), why);
}

static es_err server_replace_state(struct esi_gen *gen, es_term new)
{
    return server_calls_of(gen)->replace_state(esi_gen_state(gen), new);
}

static es_err server_code_change(struct esi_gen *gen, es_term old, es_term extra)
{
    return server_calls_of(gen)->code_change(esi_gen_state(gen), old, extra);
}

/* ------------------------------------------------------------ another version */

static es_err server_prepare(struct esi_gen *gen, struct esi_move *move)
{
    if (server_calls_of(gen)->renew)
        return ES_OK;
    if (esi_behaviour_blocks(move->route->to->what) && !esi_gen_try_more(gen))
        return es_fail(ES_ENOMEM, "there is no memory for the option .blocks");
    const es_behaviour *changer = esi_route_changer(move->route);
    return esi_move_state(gen, move, 0, ((const struct esi_server_calls *)changer->calls)->code_change);
}

static void server_commit(struct esi_gen *gen, struct esi_move *move)
{
    if (server_calls_of(gen)->renew)
        server_calls_of(gen)->renew(esi_gen_state(gen), move->route->to->what);
    else
        gen->behaviour = move->route->to->what;
    esi_server_blocks_update(gen);
}

/* es_answer_now() left a callback with `answer`. */
static void server_after(struct esi_gen *gen, es_answer answer)
{
    server_carry_out(gen, &answer);
}

const struct esi_gen_kind esi_server_kind = {
    .name = "gen_server",
    .handle = server_handle,
    .see_to_due = see_to_due,
    .after = server_after,
    .terminate = server_terminate,
    .state = server_state,
    .replace_state = server_replace_state,
    .code_change = server_code_change,
    .prepare = server_prepare,
    .commit = server_commit,
    .configure = server_configure,
    .terminate_field_offset = offsetof(struct esi_server_calls, terminate_field),
};
