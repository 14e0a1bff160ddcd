/* proc/process/memory.h - memory blocks that belong to a process: counted, on its memory list, and freed when
 * it ends.
 *
 * User code gets payloads and terms inside such blocks. A pointer that user code gives back is checked
 * before it is used. */
#ifndef PROC_PROCESS_MEMORY_H
#define PROC_PROCESS_MEMORY_H

#include "proc/process/end_state.h"
#include "proc/process/process.h"

/* Puts `block` on the memory list of `self`, which owns it from here on. If `self` then exceeds its memory
 * limit, it is doomed, with `killed`: the process itself calls esi_end_now() after this. On behalf of
 * `self`. */
void esi_memory_hang(struct esi_process *self, struct esi_message *block);

/* Ends the calling process if an allocation has doomed it. Its es_defer() functions and destructors run when it
 * is doomed already, and must go on. */
static inline void esi_memory_end_if_doomed(struct esi_process *self)
{
    if (__builtin_expect(esi_process_runs_no_more_code(self), 0))
        esi_end_now(self);
}

/* Removes `block` from the memory list; the caller owns it. On behalf of `self`. */
static inline void esi_memory_unhang(struct esi_process *self, struct esi_message *block)
{
    esi_check(block->state == ESI_BLOCK_OWNED);
    esi_list_remove(&block->in_list);
    self->memory_bytes -= (int64_t)block->size_bytes;
    esi_check(self->memory_bytes >= 0);
}

/* Takes memory of es_new() from `self`, which ends as by es_give() if it does not own it, and with
 * {badarg, Function} if it is not from es_new(). `place`: of the call in the program. The caller owns the
 * block, whose payload may be at another address than `memory`. It has read the header in front of `memory`
 * before it entered the runtime. */
struct esi_message *esi_memory_take(struct esi_process *self, void *memory, const char *function,
                                    uintptr_t place);

/* As es_drop(), for a caller that is in the runtime. The process itself. */
void esi_memory_drop(struct esi_process *self, es_term term);

/* Dooms `self`, with `killed`, if it exceeds its memory limit. For code that adds to memory_bytes. On
 * behalf of `self`. */
void esi_memory_check(struct esi_process *self);

/* The two steps of that check, for a process that has `extra`. The first returns its memory if that exceeds its
 * limit; 0: it does not, has no limit, or ends already. The second dooms it for having `bytes`, unless it is the
 * holder of a lock: then it returns false. */
int64_t esi_memory_over_limit_bytes(const struct esi_process *self);
bool esi_memory_doom(struct esi_process *self, int64_t bytes);

/* A holder may have so many times its limit. */
enum { ESI_MEMORY_LIMIT_FACTOR = 4 };

/* limit_kill.c sets it. `p` has exceeded its limit, now or earlier. True: its kill waits for an unlock. */
extern bool (*esi_memory_kill_waits_hook)(struct esi_process *p, bool is_first);

/* Says that `function` was called in a thread that is no process, and ends the program. For functions that
 * cannot return an error. */
ES_NORETURN void esi_needs_process(const char *function);

/* As es_alloc(), but returns NULL when there is no memory. Process only. */
void *esi_alloc_try(size_t size_bytes);

/* As esi_keep_try(), for a caller that is in the runtime. `self` is NULL in a thread that is not a process.
 * */
ES_CHECKED es_err esi_keep_as(struct esi_process *self, es_term term, es_term *out);

/* The same in two steps, for a caller that frees the original in between. Only the second step ends a process
 * that the copy `kept` has taken over its memory limit. */
ES_CHECKED es_err esi_keep_begin(struct esi_process *self, es_term term, es_term *out);
void esi_keep_finish(struct esi_process *self, es_term kept);

/* Called when a function that always returns a term has none. Ends the calling process with {badarg,
 * Function} after ES_EINVAL, and with system_limit after another error. In a thread that is not a process it
 * prints the error and ends the program. In the runtime. */
ES_NORETURN void esi_no_term(struct esi_process *self, const char *function, es_err error);

/* As es_keep(), but returns ES_ENOMEM when there is no memory, and ES_EINVAL for a pattern. Any thread. */
ES_CHECKED es_err esi_keep_try(es_term term, es_term *out);

/* As es_keep(), but returns the atom system_limit on failure: for exit reasons, which must always be told.
 * Any thread. */
es_term esi_keep_reason(es_term reason);

/* As es_keep(), for the answer of a process: the copy counts among the answers that the calling process
 * holds (held.h). Process only. */
es_term esi_keep_answer(es_term answer);

/* Makes a copy of `term` that belongs to no process, for a thread that is not a process. It is valid until
 * es_drop(). ES_ENOMEM; ES_EINVAL: a pattern. Any thread. */
ES_CHECKED es_err esi_keep_outside(es_term term, es_term *out);

/* Frees a term from esi_keep_outside(); does nothing for es_none() and immediates. Any thread, also in the
 * runtime. */
void esi_drop_outside(es_term term);

#endif
