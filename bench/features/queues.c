/* queues.c - does a waiter cost more in a long queue than in a short one?
 *
 *     engset-bench-queues [PATTERN [WAITERS]]      all queues, 10,000 waiters
 *
 * A line gives the processor time for each of WAITERS waiters, the same for ten times as many, and their
 * ratio. The waiters are served, time out or are killed; the last two in a scattered order. Each case has a
 * new node. The exit status is 1 if a ratio is above 3. */
#include <engset.h>
#include <fnmatch.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include "question.h"

ES_ATOMS(work, done, names);

enum fate { SERVED, TIME_OUT, KILLED, FATES };

enum {
    RATIO_MAX = 3,
    STRIDE = 7919,        /* a prime: its multiples visit all waiters in a scattered order */
    TIMEOUT_US_EACH = 40, /* the first timeout comes after all have begun to wait */
    POLL_MS = 20,
};

struct queue {
    const char *name;
    void (*open)(void);
    es_err (*wait)(int64_t timeout_ms); /* in each waiter; NULL: `open` is the whole case */
    void (*serve)(void);                /* may be NULL */
    void (*drain)(void);                /* returns when the server has caught up; may be NULL */
    bool has_no_timeout;
};

static const struct queue *queue;
static enum fate fate;
static int64_t count, first_deadline_ns;
static _Atomic(int64_t) arrived, left;
static _Atomic(bool) is_stalled;
static es_pid boss, server;
static double cost_us;

static void require(bool holds)
{
    if (holds)
        return;
    fprintf(stderr, "%s: %s\n", queue->name, es_last_detail());
    _exit(2);
}

static double processor_us(void)
{
    struct timespec now;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &now);
    return (double)now.tv_sec * 1e6 + (double)now.tv_nsec / 1e3;
}

static int64_t scattered(int64_t i)
{
    return i * STRIDE % count;
}

static void stall(void)
{
    while (is_stalled)
        es_sleep(POLL_MS);
}

static int64_t deadline_of(int64_t timeout_ms)
{
    return timeout_ms == ES_INFINITY ? ES_INFINITY : es_deadline_in_ms(timeout_ms);
}

/* ---- servers, pools, entities ---- */

static es_answer stalled_call(int *self, es_term request, es_from from)
{
    (void)self, (void)from;
    stall();
    return es_reply(request);
}
ES_SERVER(stalled_server, int, .call = stalled_call);
ES_POOL(stalled_pool, .worker = &stalled_server, .size = 2, .queue_limit = INT32_MAX);
ES_ENTITIES(stalled_entities, .server = &stalled_server);

static void server_open(void)
{
    server = es_start(&stalled_server, 0);
}

static es_err server_wait(int64_t timeout_ms)
{
    es_term answer;
    return es_try_call(server, work, timeout_ms, &answer);
}

static void server_drain(void)
{
    require(server_wait(ES_INFINITY) == ES_OK);
}

static void pool_open(void)
{
    server = es_start(&stalled_pool, 0);
}

static es_err pool_wait(int64_t timeout_ms)
{
    es_term answer;
    return es_pool_call(server, work, timeout_ms, &answer);
}

static void pool_drain(void)
{
    require(pool_wait(ES_INFINITY) == ES_OK);
}

static es_err entity_call(int64_t key, int64_t timeout_ms)
{
    es_term answer;
    return es_try_call(ES_ENTITY("stalled_entities", key), work, timeout_ms, &answer);
}

static void entity_drain(void)
{
    require(entity_call(0, ES_INFINITY) == ES_OK);
    require(entity_call(1, ES_INFINITY) == ES_OK);
}

static void entity_open(void)
{
    server = es_start(&stalled_entities, 0);
    is_stalled = false;
    entity_drain();
    is_stalled = true;
}

/* Two entities: the backlog of one has no space for 100,000 calls. */
static es_err entity_wait(int64_t timeout_ms)
{
    static _Atomic(int64_t) calls;
    const es_err error = entity_call(calls++ % 2, timeout_ms);
    return error == ES_EBUSY ? ES_ETIMEOUT : error;
}

static es_answer stalled_init(int *self, es_term args)
{
    (void)self, (void)args;
    stall();
    return es_ok();
}
ES_SERVER(late_server, int, .init = stalled_init);

static es_err start_wait(int64_t timeout_ms)
{
    es_pid pid;
    const es_spawn_options options = {.start_timeout_ms = timeout_ms};
    return es_find_or_start(ES_VIA(names, 1), &options, &late_server, 0, &pid, NULL);
}

static void starter_main(void)
{
    require(start_wait(ES_INFINITY) == ES_OK);
}

static void start_open(void)
{
    es_spawn(starter_main);
    es_sleep(POLL_MS);
}

static es_answer talker_call(int *self, es_term request, es_from from)
{
    (void)self;
    stall();
    if (!question_is_requested(request))
        return es_reply(request);
    question_server_Open *conversation = question_accept(from, request);
    if (conversation)
        question_server_Open_close(conversation);
    return es_noreply();
}
ES_SERVER(talker, int, .call = talker_call);

static void talk_open(void)
{
    server = es_start(&talker, 0);
}

static es_err talk_wait(int64_t timeout_ms)
{
    question_client_Open *conversation = question_connect(es_lend(ES_T(server)), timeout_ms);
    if (!conversation)
        return es_last_error();
    question_client_Open_close(conversation);
    return ES_OK;
}

/* ---- mailboxes and the ends of processes ---- */

static void reader_main(void)
{
    stall();
    for (;;)
        es_receive
            es_case(ES_ANY) {
            }
}

static void mailbox_open(void)
{
    server = es_spawn_opt(ES_WITH(.message_limit = 1), reader_main);
    es_send(server, work);
}

static es_err mailbox_wait(int64_t timeout_ms)
{
    return es_send_wait(server, work, timeout_ms);
}

static void mailbox_drain(void)
{
    require(mailbox_wait(ES_INFINITY) == ES_OK);
}

/* ---- channels, mutexes, barriers ---- */

static es_chan(int) channel;
static es_mutex mutex;
static es_barrier barrier;

static void channel_open(void)
{
    channel = es_chan_new(int, 0);
    es_chan_share(es_in(channel));
    es_chan_share(es_out(channel));
}

static es_err send_wait(int64_t timeout_ms)
{
    return es_chan_send_wait(channel, 1, timeout_ms);
}

static es_err recv_wait(int64_t timeout_ms)
{
    int value;
    return es_chan_recv_wait(channel, &value, timeout_ms);
}

static void senders_serve(void)
{
    for (int64_t i = 0; i < count; i++)
        require(recv_wait(ES_INFINITY) == ES_OK);
}

static void receivers_serve(void)
{
    for (int64_t i = 0; i < count; i++)
        require(send_wait(ES_INFINITY) == ES_OK);
}

static void mutex_open(void)
{
    mutex = (es_mutex)ES_MUTEX_INIT;
    require(es_mutex_lock(&mutex) == ES_OK);
}

static es_err mutex_wait(int64_t timeout_ms)
{
    (void)timeout_ms;
    const es_err error = es_mutex_lock(&mutex);
    return error == ES_OK ? es_mutex_unlock(&mutex) : error;
}

static void mutex_serve(void)
{
    require(es_mutex_unlock(&mutex) == ES_OK);
}

static void barrier_open(void)
{
    barrier = es_barrier_new();
}

static es_err barrier_wait(int64_t timeout_ms)
{
    (void)timeout_ms;
    const es_err error = es_barrier_enrol(barrier);
    if (error == ES_OK)
        es_barrier_sync(barrier);
    return error;
}

static void barrier_serve(void)
{
    require(es_barrier_resign(barrier) == ES_OK);
}

/* ---- threads and descriptors ---- */

static pthread_rwlock_t threads_gate = PTHREAD_RWLOCK_INITIALIZER;
static int pipe_ends[2];

static void job_run(void *unused)
{
    (void)unused;
    pthread_rwlock_rdlock(&threads_gate);
    pthread_rwlock_unlock(&threads_gate);
}

static void *gate_keeper_main(void *is_closed)
{
    pthread_rwlock_wrlock(&threads_gate);
    *(_Atomic(bool) *)is_closed = true;
    while (is_stalled)
        usleep(POLL_MS * 1000);
    pthread_rwlock_unlock(&threads_gate);
    return NULL;
}

static void job_open(void)
{
    static _Atomic(bool) is_closed;
    pthread_t thread;
    is_closed = false;
    require(pthread_create(&thread, NULL, gate_keeper_main, &is_closed) == 0);
    pthread_detach(thread);
    while (!is_closed)
        es_sleep(1);
}

static es_err job_wait(int64_t timeout_ms)
{
    return es_blocking(job_run, NULL, 0, deadline_of(timeout_ms));
}

static void job_drain(void)
{
    require(job_wait(ES_INFINITY) == ES_OK);
}

static void pipe_open(void)
{
    require(pipe(pipe_ends) == 0);
}

static es_err pipe_wait(int64_t timeout_ms)
{
    const int64_t result = es_wait_fd(pipe_ends[0], POLLIN, deadline_of(timeout_ms));
    return result < 0 ? (es_err)result : ES_OK;
}

static void pipe_serve(void)
{
    require(write(pipe_ends[1], "x", 1) == 1);
}

/* ---- one process waits for many ---- */

static es_term task_main(es_term number)
{
    if (fate != SERVED)
        es_sleep(ES_INFINITY);
    return number;
}

static void tasks_run(void)
{
    es_term result;
    es_task *tasks = es_alloc((size_t)count * sizeof *tasks);
    for (int64_t i = 0; i < count; i++)
        tasks[i] = es_task_async_nolink(task_main, i);
    for (int64_t i = 0; fate == KILLED && i < count; i++)
        es_send_exit(tasks[i].pid, es_am_kill);
    for (int64_t i = 0; i < count; i++) {
        const es_task task = tasks[scattered(i)];
        const es_err error = es_task_yield(task, fate == TIME_OUT ? 0 : ES_INFINITY, &result);
        require(error == (fate == SERVED ? ES_OK : fate == KILLED ? ES_ECLOSED : ES_ETIMEOUT));
        if (fate == TIME_OUT)
            require(es_task_shutdown(task, 0, &result) == ES_ECLOSED);
    }
}

static es_term each_main(es_term number)
{
    if (fate == KILLED)
        es_send_exit(es_self(), es_am_kill);
    return task_main(number);
}

static void each_run(void)
{
    es_builder *builder = es_builder_new();
    es_build_list(builder);
    for (int64_t i = 0; i < count; i++)
        es_build(builder, i);
    es_build_end(builder);
    const es_task_options options = {.max_concurrency = (int)count,
                                     .timeout_ms = fate == TIME_OUT ? POLL_MS : ES_INFINITY,
                                     .kills_late = true,
                                     .is_unlinked = true};
    require(es_list_length(es_task_each(es_builder_finish(builder), each_main, &options)) == count);
}

static void requests_run(void)
{
    es_term answer;
    es_request *requests = es_alloc((size_t)count * sizeof *requests);
    server_open();
    for (int64_t i = 0; i < count; i++)
        requests[i] = es_send_request(server, i);
    is_stalled = fate != SERVED;
    if (fate == KILLED)
        es_send_exit(server, es_am_kill);
    for (int64_t i = 0; i < count; i++) {
        const es_err error =
            es_receive_response(requests[scattered(i)], fate == TIME_OUT ? 0 : ES_INFINITY, &answer);
        require(error == (fate == SERVED ? ES_OK : fate == KILLED ? ES_ECLOSED : ES_ETIMEOUT));
    }
}

static const struct queue queues[] = {
    {"es_call", server_open, server_wait, NULL, server_drain, false},
    {"es_call_entity", entity_open, entity_wait, NULL, entity_drain, false},
    {"es_pool_call", pool_open, pool_wait, NULL, pool_drain, false},
    {"es_find_or_start", start_open, start_wait, NULL, NULL, false},
    {"contract_connect", talk_open, talk_wait, NULL, server_drain, false},
    {"es_send_wait", mailbox_open, mailbox_wait, NULL, mailbox_drain, false},
    {"es_chan_send", channel_open, send_wait, senders_serve, NULL, false},
    {"es_chan_recv", channel_open, recv_wait, receivers_serve, NULL, false},
    {"es_mutex_lock", mutex_open, mutex_wait, mutex_serve, NULL, true},
    {"es_barrier_sync", barrier_open, barrier_wait, barrier_serve, NULL, true},
    {"es_blocking", job_open, job_wait, NULL, job_drain, false},
    {"es_wait_fd", pipe_open, pipe_wait, pipe_serve, NULL, false},
    {"es_task_yield", tasks_run, NULL, NULL, NULL, false},
    {"es_task_each", each_run, NULL, NULL, NULL, false},
    {"es_receive_response", requests_run, NULL, NULL, NULL, false},
};

/* ---- a case ---- */

static void count_up(_Atomic(int64_t) *counter)
{
    if (++*counter == count)
        es_send(boss, done);
}

static void await_count(void)
{
    es_receive
        es_case(done) {
        }
}

static void waiter_leaves(void *unused)
{
    (void)unused;
    count_up(&left);
}

static void waiter_main(es_term number)
{
    int64_t i = 0, timeout_ms = ES_INFINITY;
    require(es_match(number, &i));
    require(es_own(&left, waiter_leaves) == ES_OK);
    if (fate == TIME_OUT) {
        const int64_t rest_ms = (first_deadline_ns - es_now_ns()) / 1000000;
        timeout_ms = (rest_ms > 0 ? rest_ms : 0) + 1 + scattered(i) / 100;
    }
    count_up(&arrived);
    require(queue->wait(timeout_ms) == (fate == TIME_OUT ? ES_ETIMEOUT : ES_OK));
}

static void waiters_run(void)
{
    es_pid *waiters = es_alloc((size_t)count * sizeof *waiters);
    first_deadline_ns = es_now_ns() + count * TIMEOUT_US_EACH * 1000;
    for (int64_t i = 0; i < count; i++) {
        waiters[i] = es_spawn(waiter_main, i);
        require(!es_pid_is_none(waiters[i]));
    }
    await_count();
    es_sleep(POLL_MS);
    for (int64_t i = 0; fate == KILLED && i < count; i++)
        es_send_exit(waiters[scattered(i)], es_am_kill);
    is_stalled = fate != SERVED;
    if (fate == SERVED && queue->serve)
        queue->serve();
    await_count();
    is_stalled = false;
    if (queue->drain)
        queue->drain();
}

static void case_main(void *unused)
{
    (void)unused;
    boss = es_self();
    arrived = left = 0;
    is_stalled = true;
    const double before_us = processor_us();
    queue->open();
    if (queue->wait)
        waiters_run();
    cost_us = (processor_us() - before_us) / (double)count;
    is_stalled = false;
}

static double case_cost_us(int64_t waiters)
{
    count = waiters;
    require(es_run(case_main, NULL, NULL) == 0);
    return cost_us;
}

int main(int argc, char **argv)
{
    static const char *const fates[FATES] = {"served", "time out", "killed"};
    const int64_t few = argc > 2 ? strtol(argv[2], NULL, 10) : 10000;
    if (few < 1 || few % STRIDE == 0) {
        fprintf(stderr, "Usage: engset-bench-queues [PATTERN [WAITERS]]\n");
        return 2;
    }
    int status = 0;
    for (queue = queues; queue < queues + sizeof queues / sizeof *queues; queue++) {
        if (argc > 1 && fnmatch(argv[1], queue->name, 0) != 0)
            continue;
        for (fate = SERVED; fate < FATES; fate++) {
            if (fate == TIME_OUT && queue->has_no_timeout)
                continue;
            const double few_us = case_cost_us(few), many_us = case_cost_us(10 * few);
            printf("%-20s %-9s %7.1f µs %7.1f µs %5.1f x\n", queue->name, fates[fate], few_us, many_us,
                   many_us / few_us);
            fflush(stdout);
            if (many_us > RATIO_MAX * few_us)
                status = 1;
        }
    }
    return status;
}
