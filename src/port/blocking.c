/* blocking.c - see blocking.h.
 *
 *   NEW ----do----> QUEUED --taken--> RUNNING --run--> DONE ---free---> (freed by the process)
 *                     |                  |
 *                     | abandoned        | abandoned
 *                     v                  v
 *                  (freed)            ALONE --run--> (freed by the thread)
 *
 * A job that is equal to one that is QUEUED, RUNNING or ALONE is MERGED, and is DONE when that one has run. If
 * a queued job is abandoned, the first of its merged jobs takes its place.
 *
 * The pool's lock guards a job's state. The process is woken under this lock, so an abandoned job no longer
 * wakes its process. The memory comes from malloc(), since a job in state ALONE may outlive the node. */
#include "port/blocking.h"

#include <engset/blocking.h>
#include <errno.h>
#include <pthread.h>
#include <string.h>
#include <time.h>
#include "base/alloc.h"
#include "base/fnv.h"
#include "base/map.h"
#include "platform/clock.h"
#include "platform/context.h"
#include "platform/thread.h"
#include "proc/libc/process_mask.h"
#include "proc/node/hooks.h"
#include "proc/process/signalled.h"
#include "proc/schedule/deadline.h"
#include "proc/schedule/library_wait.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/wait.h"
#include "proc/schedule/worker.h"

enum { RUNNING_MAX = 32, IDLE_MAX = 32, IDLE_S = 10 }; /* RUNNING_MAX: for each kind of job but calls */

enum { RETRY_MS = 100 }; /* between tries to create a thread */

enum job_state { JOB_NEW, JOB_QUEUED, JOB_MERGED, JOB_RUNNING, JOB_ALONE, JOB_DONE };

struct job {
    struct esi_attachment attachment; /* belongs to the process; its id is a unique reference */
    struct esi_list in_queue;         /* or in `runs`, or in `merged` of another job */
    struct esi_process *process;
    uint64_t process_id, since_ns; /* for esi_job_usage_read() */
    enum esi_job_kind kind;
    uint64_t number; /* grows with each queued job, so the oldest job has the lowest */
    enum job_state state;
    void (*run)(void *block);
    void (*release)(void *block);
    void (*share)(const void *from, void *to); /* NULL: it is never merged */
    size_t question_bytes;
    struct esi_map_node by_question; /* the key is a hash */
    bool is_listed;                  /* in `questions` */
    struct esi_list merged;
    _Alignas(16) char block[];
};

#define EMPTY(kind)                                                        \
    [kind] = {.queue = {&pool.kinds[kind].queue, &pool.kinds[kind].queue}, \
              .runs = {&pool.kinds[kind].runs, &pool.kinds[kind].runs}}

/* I1  A job stays queued while the limit of its kind is reached, or until a thread takes it. That is an idle
 *     thread, a starting thread, or one that has finished another job.
 * I2  While `lacks_threads`, the process of the first job in each queue tries to create a thread every RETRY_MS.
 *     If that fails and no job of its kind runs, the process runs its job itself. */
static struct {
    pthread_mutex_t lock; /* guards the rest */
    pthread_cond_t work;  /* a job was queued, or the node has ended */
    pthread_cond_t ended; /* a thread has ended */
    struct {
        struct esi_list queue, runs;
        int queued, running;
    } kinds[ESI_JOB_KINDS];
    int call_limit; /* the node's option; a copy, because a thread may outlive its node */
    uint64_t last_number;
    int idle, starting; /* numbers of threads; all other threads run a job */
    bool is_closing;
    bool lacks_threads; /* from a refusal of the OS until there are enough */
    struct esi_map questions;
} pool = {.lock = PTHREAD_MUTEX_INITIALIZER,
          .work = PTHREAD_COND_INITIALIZER,
          .ended = PTHREAD_COND_INITIALIZER,
          .kinds = {EMPTY(ESI_JOB_CALL), EMPTY(ESI_JOB_NAME), EMPTY(ESI_JOB_FILE), EMPTY(ESI_JOB_STREAM)}};

static struct job *job_of(void *block)
{
    return ESI_CONTAINER_OF(block, struct job, block);
}

static void free_job(struct job *job)
{
    if (job->release)
        job->release(job->block);
    esi_free(job);
}

/* ---------------------------------------------------------------- the threads */

/* The caller of this function and of those below holds the lock. */
static void enqueue(struct job *job)
{
    job->state = JOB_QUEUED;
    job->since_ns = esi_clock_now_ns();
    job->number = ++pool.last_number;
    pool.kinds[job->kind].queued++;
    esi_list_push_back(&pool.kinds[job->kind].queue, &job->in_queue);
}

static struct job *job_at(struct esi_list *node)
{
    return node ? ESI_CONTAINER_OF(node, struct job, in_queue) : NULL;
}

/* I2 */
static void queue_wake_first(enum esi_job_kind kind)
{
    const struct job *first = job_at(esi_list_first(&pool.kinds[kind].queue));
    if (first && pool.lacks_threads)
        esi_wake(first->process);
}

static void pool_note_lack(void)
{
    if (pool.lacks_threads)
        return;
    pool.lacks_threads = true;
    for (int kind = 0; kind < ESI_JOB_KINDS; kind++)
        queue_wake_first((enum esi_job_kind)kind);
}

static void dequeue(struct job *job)
{
    pool.kinds[job->kind].queued--;
    esi_list_remove(&job->in_queue);
    queue_wake_first(job->kind);
}

/* Merges `job` with an equal one. False: there is none, and later jobs find this one. If two questions have the
 * same hash, the second is not merged. */
static bool job_join(struct job *job)
{
    struct esi_map_node *node = esi_map_find(&pool.questions, job->by_question.key);
    if (!node) {
        job->is_listed = esi_map_insert(&pool.questions, &job->by_question, job->by_question.key);
        return false;
    }
    struct job *other = ESI_CONTAINER_OF(node, struct job, by_question);
    if (other->run != job->run || memcmp(other->block, job->block, job->question_bytes) != 0)
        return false;
    job->state = JOB_MERGED;
    esi_list_push_back(&other->merged, &job->in_queue);
    return true;
}

static void job_unlist(struct job *job)
{
    if (job->is_listed)
        esi_map_remove(&pool.questions, &job->by_question);
    job->is_listed = false;
}

/* Removes a job from its queue for good. */
static void job_withdraw(struct job *job)
{
    struct job *heir = job_at(esi_list_pop_front(&job->merged));
    job_unlist(job);
    if (heir) {
        heir->state = JOB_QUEUED;
        heir->number = job->number;
        heir->since_ns = job->since_ns;
        heir->is_listed = esi_map_insert(&pool.questions, &heir->by_question, heir->by_question.key);
        esi_list_splice_back(&heir->merged, &job->merged);
        esi_list_push_front(&job->in_queue, &heir->in_queue); /* directly behind `job` */
        pool.kinds[heir->kind].queued++;
    }
    dequeue(job);
}

static void job_finish(struct job *job)
{
    job->state = JOB_DONE;
    esi_wake(job->process);
}

/* How many jobs of that kind a thread may take now. */
static int takeable(enum esi_job_kind kind)
{
    const int limit = kind == ESI_JOB_CALL ? pool.call_limit : RUNNING_MAX;
    /* Jobs of an earlier node, which had a higher limit, may still run. */
    const int room = limit > pool.kinds[kind].running ? limit - pool.kinds[kind].running : 0;
    return room < pool.kinds[kind].queued ? room : pool.kinds[kind].queued;
}

/* Releases the lock while the job runs. */
static void run_job(struct job *job)
{
    enum esi_job_kind kind = job->kind;
    job->state = JOB_RUNNING;
    pool.kinds[kind].running++;
    job->since_ns = esi_clock_now_ns();
    esi_list_push_back(&pool.kinds[kind].runs, &job->in_queue);
    pthread_mutex_unlock(&pool.lock);
    job->run(job->block);
    pthread_mutex_lock(&pool.lock);
    esi_list_remove(&job->in_queue);
    job_unlist(job);
    for (struct job *other; (other = job_at(esi_list_pop_front(&job->merged)));) {
        job->share(job->block, other->block);
        job_finish(other);
    }
    if (job->state == JOB_ALONE) {
        pthread_mutex_unlock(&pool.lock);
        free_job(job);
        pthread_mutex_lock(&pool.lock);
    } else {
        job_finish(job);
    }
    pool.kinds[kind].running--;
    queue_wake_first(kind);
}

/* Takes a job of the kind `wanted` if there is one, otherwise the oldest job. NULL: there is none. */
static struct job *take_job(enum esi_job_kind wanted)
{
    struct job *found = NULL;
    for (int kind = 0; kind < ESI_JOB_KINDS && !(found && found->kind == wanted); kind++) {
        if (takeable((enum esi_job_kind)kind) == 0)
            continue;
        struct job *first = ESI_CONTAINER_OF(pool.kinds[kind].queue.next, struct job, in_queue);
        if (!found || first->kind == wanted || first->number < found->number)
            found = first;
    }
    if (found)
        dequeue(found);
    return found;
}

/* Returns the next job; NULL: the thread ends. A thread prefers the kind that it ran `last`, since other jobs
 * of that kind may wait for it. A thread that was idle takes the job for which it was woken (I1). */
static struct job *next_job(enum esi_job_kind last)
{
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += IDLE_S;
    for (bool is_late = false;;) {
        struct job *job = take_job(last);
        if (job || is_late || pool.is_closing || pool.idle == IDLE_MAX)
            return job;
        pool.idle++;
        is_late = pthread_cond_clockwait(&pool.work, &pool.lock, CLOCK_MONOTONIC, &until) == ETIMEDOUT;
        pool.idle--;
        last = ESI_JOB_KINDS;
    }
}

/* Each job begins with the floating-point `control` of a new process. */
static void blocking_thread_main(void *control)
{
    enum esi_job_kind last = ESI_JOB_KINDS; /* none */
    pthread_detach(pthread_self());
    esi_process_mask_adopt_thread();
    pthread_mutex_lock(&pool.lock);
    pool.starting--;
    for (struct job *job; (job = next_job(last));) {
        last = job->kind;
        esi_context_load_control((uintptr_t)control);
        run_job(job);
    }
    pthread_cond_broadcast(&pool.ended);
    pthread_mutex_unlock(&pool.lock);
}

/* Returns how many more threads the queued jobs need. */
static int threads_missing(void)
{
    int wanted = 0;
    for (int kind = 0; kind < ESI_JOB_KINDS; kind++)
        wanted += takeable((enum esi_job_kind)kind);
    if (pool.idle >= wanted)
        pool.lacks_threads = false;
    return wanted - pool.idle - pool.starting;
}

/* False: no thread can be created. Releases the lock in the meantime. */
static bool thread_add(void)
{
    struct esi_thread thread;
    pool.starting++;
    pthread_mutex_unlock(&pool.lock);
    void *control = (void *)(uintptr_t)esi_context_thread_control();
    es_err error = esi_thread_open(blocking_thread_main, control, "engset-blocking", NULL, &thread);
    pthread_mutex_lock(&pool.lock);
    if (error == ES_OK)
        return true;
    pool.starting--;
    pool_note_lack(); /* other processes may have counted on this thread */
    return false;
}

/* Starts the threads that are missing: at most one, unless the OS has refused some. Otherwise as thread_add(). */
static bool ensure_threads(void)
{
    for (int missing = threads_missing(); missing > 0; missing--)
        if (!thread_add())
            return false;
    return true;
}

static int64_t job_age_ms(const struct job *job)
{
    return (int64_t)((esi_clock_now_ns() - job->since_ns) / ESI_NS_PER_MS);
}

struct esi_job_usage esi_job_usage_read(enum esi_job_kind kind)
{
    struct esi_job_usage usage = {0};
    pthread_mutex_lock(&pool.lock);
    struct esi_list *runs = &pool.kinds[kind].runs;
    if (pool.kinds[kind].queued > takeable(kind) && !esi_list_is_empty(runs)) {
        const struct job *holder = ESI_CONTAINER_OF(runs->next, struct job, in_queue);
        const struct job *waiter = ESI_CONTAINER_OF(pool.kinds[kind].queue.next, struct job, in_queue);
        usage = (struct esi_job_usage){.running = pool.kinds[kind].running,
                                       .queued = pool.kinds[kind].queued,
                                       .holder = holder->process_id,
                                       .waiter = waiter->process_id,
                                       .longest_run_ms = job_age_ms(holder),
                                       .shortest_run_ms =
                                           job_age_ms(ESI_CONTAINER_OF(runs->prev, struct job, in_queue)),
                                       .longest_wait_ms = job_age_ms(waiter)};
    }
    pthread_mutex_unlock(&pool.lock);
    return usage;
}

/* Ends the idle threads. A thread that runs a job ends after that job. */
static void blocking_after_threads(void)
{
    pthread_mutex_lock(&pool.lock);
    pool.is_closing = true;
    pthread_cond_broadcast(&pool.work);
    while (pool.idle > 0)
        pthread_cond_wait(&pool.ended, &pool.lock);
    pool.is_closing = false;
    pthread_mutex_unlock(&pool.lock);
}

/* ---------------------------------------------------------------- the process */

/* Gives up a job that the caller has removed from the process's attachments. */
static void abandon(struct job *job)
{
    pthread_mutex_lock(&pool.lock);
    bool is_running = job->state == JOB_RUNNING;
    if (is_running)
        job->state = JOB_ALONE;
    if (job->state == JOB_QUEUED)
        job_withdraw(job);
    if (job->state == JOB_MERGED)
        esi_list_remove(&job->in_queue);
    pthread_mutex_unlock(&pool.lock);
    if (!is_running)
        free_job(job);
}

static void process_ended(struct esi_process *self, struct esi_attachment *attachment, es_term reason)
{
    (void)self;
    (void)reason;
    abandon(ESI_CONTAINER_OF(attachment, struct job, attachment));
}

static const struct esi_attachment_kind job_kind = {"job", ESI_ATTACHMENT_JOB, process_ended};

void *esi_job_new(struct esi_process *self, size_t bytes, void (*run)(void *), void (*release)(void *))
{
    struct job *job = bytes < SIZE_MAX / 2 ? esi_alloc_zeroed(1, sizeof *job + bytes) : NULL;
    if (!job)
        return NULL;
    job->process = self;
    job->process_id = self->id;
    job->run = run;
    job->release = release;
    esi_list_init(&job->in_queue);
    esi_list_init(&job->merged);
    esi_attachment_insert(self, &job->attachment, &job_kind, esi_reference_any());
    return job->block;
}

void esi_job_merge(void *block, size_t question_bytes, void (*share)(const void *from, void *to))
{
    struct job *job = job_of(block);
    job->by_question.key = (struct esi_key){esi_fnv(job->block, question_bytes), question_bytes};
    job->question_bytes = question_bytes;
    job->share = share;
}

/* Finds a thread for a queued job. The caller holds the lock. */
static void job_find_thread(struct job *job)
{
    bool is_refused = !ensure_threads();
    pthread_cond_signal(&pool.work);
    if (!is_refused || job->state != JOB_QUEUED || pool.kinds[job->kind].running > 0)
        return;
    /* No thread can be created, and none will come to take a job of this kind. So the calling thread runs the
     * job. Its scheduler stops meanwhile. */
    dequeue(job);
    run_job(job);
    pool_note_lack(); /* this thread takes no next job */
}

/* The caller holds the lock. */
static void blocking_give(struct job *job)
{
    pool.call_limit = esi_node_options.blocking_thread_limit;
    if (job->share && job_join(job))
        return;
    enqueue(job);
    job_find_thread(job);
}

/* Returns whether the job has run. Otherwise its process waits at most until `*until_ns`, which I2 may lower. */
static bool job_poll(struct job *job, uint64_t *until_ns)
{
    pthread_mutex_lock(&pool.lock);
    if (pool.lacks_threads && pool.kinds[job->kind].queue.next == &job->in_queue) {
        job_find_thread(job);
        const uint64_t retry_ns = esi_deadline_in_ms(RETRY_MS);
        *until_ns = retry_ns < *until_ns ? retry_ns : *until_ns;
    }
    const bool is_done = job->state == JOB_DONE;
    pthread_mutex_unlock(&pool.lock);
    return is_done;
}

es_err esi_job_do(struct esi_process *self, enum esi_job_kind kind, void *block, int64_t deadline_ns)
{
    struct job *job = job_of(block);
    job->kind = kind;
    uint64_t until = esi_deadline_convert(deadline_ns);
    if (esi_node.is_sim) {
        job->run(block);
        job->state = JOB_DONE;
        return ES_OK;
    }
    pthread_mutex_lock(&pool.lock);
    blocking_give(job);
    pthread_mutex_unlock(&pool.lock);
    const uint64_t since = esi_since_now();
    for (uint64_t wake_ns = until; !job_poll(job, &wake_ns); wake_ns = until) {
        const bool is_killed = self->is_doomed && esi_waits_in_library(self);
        if (is_killed || (until != ESI_NO_DEADLINE && esi_clock_now_ns() >= until)) {
            esi_attachment_remove(self, &job->attachment);
            abandon(job);
            return ES_ETIMEOUT;
        }
        esi_wait_since(self, wake_ns, since);
    }
    return ES_OK;
}

void esi_job_free(struct esi_process *self, void *block)
{
    struct job *job = job_of(block);
    esi_attachment_remove(self, &job->attachment);
    free_job(job);
}

/* ---------------------------------------------------------------- es_blocking() */

struct call {
    struct esi_list in_calls;
    void (*function)(void *block);
    _Alignas(16) char copy[];
};

static void run_call(void *block)
{
    struct call *call = block;
    call->function(call->copy);
}

/* The calls whose function runs or may still run. The lock guards the list. */
static pthread_mutex_t calls_lock = PTHREAD_MUTEX_INITIALIZER;
static struct esi_list calls = {&calls, &calls};

static void call_release(void *block)
{
    pthread_mutex_lock(&calls_lock);
    esi_list_remove(&((struct call *)block)->in_calls);
    pthread_mutex_unlock(&calls_lock);
}

bool esi_blocking_runs_within(uintptr_t start, uintptr_t end)
{
    bool runs = false;
    pthread_mutex_lock(&calls_lock);
    ESI_LIST_EACH(it, &calls)
    {
        uintptr_t function = (uintptr_t)ESI_CONTAINER_OF(it, struct call, in_calls)->function;
        runs |= function >= start && function < end;
    }
    pthread_mutex_unlock(&calls_lock);
    return runs;
}

es_err es_blocking(void (*function)(void *block), void *block, size_t size_bytes, int64_t deadline_ns)
{
    struct esi_process *self = esi_enter();
    if (!self)
        return esi_fail(NULL, ES_ENOPROC, "blocking: called in a thread that is no process");
    size_t bytes = size_bytes < SIZE_MAX / 2 ? sizeof(struct call) + size_bytes : SIZE_MAX;
    struct call *call = function ? esi_job_new(self, bytes, run_call, call_release) : NULL;
    if (!call) {
        es_err error = esi_fail(self, function ? ES_ENOMEM : ES_EINVAL, "blocking: %s",
                                function ? "no memory" : "no function");
        esi_leave();
        return error;
    }
    call->function = function;
    pthread_mutex_lock(&calls_lock);
    esi_list_push_back(&calls, &call->in_calls);
    pthread_mutex_unlock(&calls_lock);
    /* Copies outside the runtime, so that a bad pointer ends only the calling process. That process owns the
     * job in the meantime. */
    esi_leave();
    if (size_bytes)
        memcpy(call->copy, block, size_bytes);
    self = esi_enter();
    esi_note_signal(self); /* the function may send from its thread */
    es_err error = esi_job_do(self, ESI_JOB_CALL, call, deadline_ns);
    if (error != ES_OK)
        esi_fail(self, error, "blocking: the function has not returned before the deadline");
    esi_leave();
    if (error != ES_OK)
        return error;
    if (size_bytes)
        memcpy(block, call->copy, size_bytes);
    self = esi_enter();
    esi_job_free(self, call);
    esi_charge(self, 10);
    esi_leave();
    return ES_OK;
}

static struct esi_node_hooks hooks = {.after_threads = blocking_after_threads};

__attribute__((constructor(150))) static void blocking_register(void)
{
    esi_node_hooks_add(&hooks);
}
