/* port/blocking.h - runs blocking calls in separate threads while the calling process waits.
 *
 * A job has its own memory block. If the process ends or stops waiting, the job continues alone, and its
 * resources are released after it. A thread is started when a job finds no idle thread. At most 32 jobs of
 * each kind run at a time (calls: es_options.blocking_thread_limit), and the others wait. So slow jobs of one
 * kind do not delay another kind. A thread ends when it has been idle for ten seconds, or when 32 others are
 * idle. Do not use this for computations: a process can do those. */
#ifndef PORT_BLOCKING_H
#define PORT_BLOCKING_H

#include "proc/process/process.h"

/* What a job waits for. */
enum esi_job_kind {
    ESI_JOB_CALL,   /* a function of the program */
    ESI_JOB_NAME,   /* name servers */
    ESI_JOB_FILE,   /* disks */
    ESI_JOB_STREAM, /* the other end of a pipe, a terminal, a device */
    ESI_JOB_KINDS
};

/* Creates a job with a block of `bytes` zero bytes, and returns the block. `run(block)` is called each time
 * esi_job_do() runs the job, in a thread that is not a process, and may use only the block and the resources
 * in it. `release(block)` (may be NULL) is called once, in any thread, whether or not the job ran. It
 * releases the resources in the block. NULL: no memory. The job is released if `self` ends. Call on behalf of
 * `self`. */
void *esi_job_new(struct esi_process *self, size_t bytes, void (*run)(void *block),
                  void (*release)(void *block));

/* Lets equal jobs run once. Two jobs are equal if they have the same `run`, and the first `question_bytes` of
 * their blocks are the same; `run` does not change these. A job that is equal to one that is queued or runs takes
 * no thread. It gets the result by `share(from, to)`, which must not block, and runs in any thread. Call it before
 * esi_job_do(), when the question is written. */
void esi_job_merge(void *block, size_t question_bytes, void (*share)(const void *from, void *to));

/* Runs the job and waits for it. The job may be run again later. Call from: the process itself, in the
 * runtime. Does not return if the process is ended in the meantime.
 *   ES_OK        the job has run; the block belongs to the caller until esi_job_free()
 *   ES_ETIMEOUT  the deadline came first, or a kill in a wait of library_wait.h; the block no longer belongs to
 *                the caller */
ES_CHECKED es_err esi_job_do(struct esi_process *self, enum esi_job_kind kind, void *block,
                             int64_t deadline_ns);

/* Releases and frees a job that has run or will not be run. Call on behalf of `self`. */
void esi_job_free(struct esi_process *self, void *block);

/* All zero unless jobs of that kind both run and wait. */
struct esi_job_usage {
    int running, queued;
    uint64_t holder, waiter; /* the processes of the jobs that have run and waited longest */
    int64_t longest_run_ms, shortest_run_ms, longest_wait_ms;
};

/* Call from: a thread outside the runtime. */
struct esi_job_usage esi_job_usage_read(enum esi_job_kind kind);

/* May a thread run a function of es_blocking() that lies from `start` to below `end`? In the runtime. */
bool esi_blocking_runs_within(uintptr_t start, uintptr_t end);

#endif
