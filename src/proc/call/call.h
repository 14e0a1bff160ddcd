/* proc/call/call.h - calls: requests that wait for their one answer without a look at the mailbox.
 *
 * The caller's struct esi_call lies on its stack. It is found through self->call, by its reference. An
 * answer with another reference is late and is dropped. es_call() uses this, and so do the modules for
 * requests to another process (is it alive, is it suspended). */
#ifndef PROC_CALL_CALL_H
#define PROC_CALL_CALL_H

#include "proc/process/process.h"

struct esi_call {
    uint64_t reference;
    uint64_t server;           /* the called process's pid id */
    bool is_answered, is_down; /* down: `answer` holds the reason */
    bool is_vain;              /* `is_vain` found that no answer can come */
    /* The answer came from the server itself, which no longer keeps the call. */
    bool is_from_server;
    uint32_t cycle_mark; /* proc/process/cycle.h */
    es_term answer;
    struct esi_message *block; /* the block that holds the answer, or NULL */
    int64_t timeout_ms;        /* starts again after a stop in a debugger; 0: it does not */
    /* For a call that waits outside a mailbox, and whose server may start or restart meanwhile. Returns the present
     * server. It takes any thread, under any lock, while the caller is suspended. NULL: that is `server`. */
    uint64_t (*find_server)(const struct esi_call *call);
};

/* Returns a new request signal of the kind `kind`. esi_ask() fills in words[0], the caller's pid id, and
 * words[1], the reference's id. NULL: no memory. */
struct esi_message *esi_request_new(const struct esi_signal_kind *kind);

/* Sends `request` to the process `to` and waits for its esi_answer(), which must be an immediate. Owns
 * `request` from here on. Does not return if the caller is ended meanwhile. The process itself, in the
 * runtime. */
es_err esi_ask(struct esi_process *self, uint64_t to, struct esi_message *request, es_term *answer);

/* As esi_ask(), with a reference that the caller chooses (esi_reference_any()), and at most until
 * `deadline_ns`: ES_ETIMEOUT. `is_vain(self, to)` is called before each wait, so also after a wake-up
 * without the answer. If it returns true, the result is ES_EDEADLK. */
typedef bool esi_is_vain(struct esi_process *self, uint64_t to);
es_err esi_ask_until(struct esi_process *self, uint64_t to, struct esi_message *request, uint64_t reference,
                     uint64_t deadline_ns, esi_is_vain *is_vain, es_term *answer);

/* The signal kind of a call. words: the caller's pid id, the reference's id; behind them the message that
 * the server receives. */
extern const struct esi_signal_kind esi_call_kind;

/* Waits for the answer to `call`, which is self->call and has been sent. ES_OK with the answer, or
 * ES_ECLOSED with the exit reason: both are terms that the process owns (es_drop()). ES_ETIMEOUT: no
 * answer in time. The process itself, in the runtime. */
es_err esi_call_await(struct esi_process *self, struct esi_call *call, uint64_t deadline_ns);

/* As esi_call_await(), but the wait also ends when `is_vain` returns true, as for esi_ask_until():
 * ES_EDEADLK. */
es_err esi_call_await_unless(struct esi_process *self, struct esi_call *call, uint64_t deadline_ns,
                             esi_is_vain *is_vain);

/* As es_try_call(), but the first element of the message is `label`, an immediate, in place of
 * '$gen_call'. Process only. */
es_err esi_try_call_as(es_term label, es_term to, es_term request, int64_t timeout_ms, es_term *out);

/* The same for `self`, which has entered the runtime; leaves it. `tag`: that of a message with this label. */
es_err esi_try_call_entered(struct esi_process *self, es_term label, uint32_t tag, es_term to,
                            es_term request, int64_t timeout_ms, es_term *out);

/* As es_call(). `*block` is the block that holds the answer, on the process's memory list; NULL: the
 * answer is an immediate. */
es_term esi_call_in_block(es_term to, es_term request, int64_t timeout_ms, struct esi_message **block);

/* Writes the process that `to` names, cut at `size` bytes: "kv", "<0.5.1>", or "kv <0.5.1>" for the pid of
 * a process that has a name. Any thread. */
void esi_print_whom(char *text, size_t size, es_term to);

/* Sends the answer to the call `reference` of the process `caller`. `self`, the server, may be NULL: a thread
 * that is no process answers for it. `is_down`: as if `self` had ended with the reason `answer`. ES_ENOMEM:
 * no answer was sent. The server still has the call, and the caller is told when the server ends. In the
 * runtime. */
es_err esi_call_answer(struct esi_process *self, uint64_t caller, uint64_t reference, es_term answer,
                       bool is_down);

/* Makes a call fail with system_limit. Takes its `request`, whose three words of payload begin with the caller and the
 * reference, and uses it as the answer. In the runtime. */
void esi_call_refuse_without_memory(const struct esi_process *self, struct esi_message *request);

/* Tells the caller `from` what it would be told if the calling process had ended with `reason`. The
 * calling process goes on. ES_ENOMEM. Process only. */
es_err esi_refuse_call(es_term from, es_term reason);

/* Answers, once, the call that the process serves from its beginning (esi_spawn_serving()); does nothing
 * if there is none. ES_ENOMEM. The process itself, in the runtime. */
es_err esi_answer_birth(struct esi_process *self, es_term answer);

/* Gives up the current call of `self`: the server is told to forget it. On behalf of `self`, whose stack
 * is unchanged. */
void esi_call_abandon(struct esi_process *self);

/* Does the server still keep the call? */
static inline bool esi_call_is_remembered(const struct esi_call *call)
{
    return !call->is_answered || (!call->is_down && !call->is_from_server);
}

/* Tells the process `server` to forget the call `reference`. Any thread. */
void esi_call_forget(uint64_t server, uint64_t reference);

/* `self` ends: tells the reason to the process whose call it did not answer. On behalf of `self`. */
void esi_call_ended(struct esi_process *self);

/* Has the process that `self` calls at present ended, or begun to end? On behalf of `self`. */
bool esi_call_is_orphaned(const struct esi_process *self);

/* The process that `self` called has ended, all its signals have been taken, and no more will come. If the
 * answer was not among them, the call ends with `system_limit`. On behalf of `self`. */
void esi_call_untold(struct esi_process *self);

/* Answers `request` with the immediate `answer`, and owns `request`. Call it from kind->arrive, from
 * kind->nobody, or later. The request's own block carries the answer, so this does not fail for lack of
 * memory. Any thread. */
void esi_answer(struct esi_message *request, es_term answer);

#endif
