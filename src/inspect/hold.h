/* inspect/hold.h - keeps a process from changing its private data while another thread reads them.
 *
 * The process takes no part in it, and no scheduler is needed:
 *
 *   it sleeps            the reader clears the mark WAITING of its inbox: deadlock/read_process_wait.h
 *   it is in a queue     the reader takes it out, and queues it again afterwards
 *   it runs user code    it goes on, but cannot enter the runtime: esi_worker_look_at()
 *   otherwise            the reader tries again
 *
 * Any thread may call the functions of this module, also a process that is outside the runtime. */
#ifndef INSPECT_HOLD_H
#define INSPECT_HOLD_H

#include "proc/schedule/worker.h"

struct esi_held {
    struct esi_process *process;
    /* The thread that runs it: its stack and the contents of its own memory may change. NULL: none. */
    struct esi_worker *worker;
    bool is_asleep;
    pid_t tid; /* of `worker`; 0: none */
};

/* Must not wait for a process. */
typedef void esi_held_visit(const struct esi_held *held, void *context);

/* Calls `visit` once. False: the process does not exist, is ending, or has stayed in the runtime for about
 * 200 ms. */
bool esi_process_hold(es_pid pid, esi_held_visit *visit, void *context);

/* For this module. False: there is no node, and no esi_inspect_leave() is due. */
bool esi_inspect_enter(void);
void esi_inspect_leave(void);

enum esi_hold_result { ESI_HOLD_DONE, ESI_HOLD_GONE, ESI_HOLD_AGAIN };

/* One attempt, after esi_inspect_enter(). Each entry of a queue that it passes costs one of `*steps`. */
enum { ESI_HOLD_STEPS = 1 << 17 };
enum esi_hold_result esi_hold_try(es_pid pid, int64_t *steps, esi_held_visit *visit, void *context);

/* Sleeps between two attempts. */
void esi_hold_pause(void);

#endif
