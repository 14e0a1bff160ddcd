/* pool.c - see engset/pool.h. A server that hands out workers. It monitors each user, so that the worker
 * comes back however the user ends.
 *
 *   worker:  IDLE --taken--> BUSY --given back, its user ended--> IDLE, or gone if there are more than `size`
 *              |               |
 *              +--- it ended --+--> replaced, as long as there are fewer than `size` or a user waits */
#include <engset/link.h>
#include <engset/match.h>
#include <engset/pool.h>
#include <engset/receive.h>
#include <engset/server.h>
#include "base/list.h"
#include "behaviour/blocks.h"
#include "behaviour/gen.h"
#include "behaviour/part.h"
#include "behaviour/pool_usage.h"
#include "behaviour/retry.h"
#include "link/monitor.h"
#include "platform/clock.h"
#include "platform/stack.h"
#include "proc/fault/stack_hint.h"
#include "proc/process/table.h"
#include "proc/schedule/schedule.h"

ES_ATOMS(take, give, forget, all_busy, process_limit, try_again);

enum { SHUTDOWN_MS = 5000 }; /* for all workers together */
/* The interval between tries to start one more worker, while a user waits and there is no room for the
 * worker. */
enum { ROOM_MS = 10 };

/* A process that asked for a worker. */
struct pool_user {
    es_pid pid;
    es_ref monitor; /* from the request on; id 0: no user */
    es_ref tag;     /* of the request; identifies a user that gave up waiting */
};

struct pool_worker {
    struct esi_list in_pool; /* idle: the last one given back comes first; busy */
    es_pid pid;
    struct pool_user user; /* the user that has it */
};

struct pool_wait {
    struct esi_list in_queue;
    es_term from; /* from es_keep() */
    struct pool_user user;
};

typedef struct {
    const es_pool_spec *spec;
    struct esi_list idle, busy, queue;
    int64_t count, waiting;
    int64_t failures; /* pool_usage.h */
    /* A message to itself is on its way, to try again whether there is room for a worker. */
    bool tries_again;
    es_term args;
} pool_state;
/* A pool is a server with these callbacks and the pool's spec. */
struct pool_server {
    es_behaviour behaviour;
    const es_pool_spec *spec;
};

#define WORKER_OF(node) ESI_CONTAINER_OF((node), struct pool_worker, in_pool)
#define WAIT_OF(node)   ESI_CONTAINER_OF((node), struct pool_wait, in_queue)

static int64_t pool_size_of(const pool_state *p)
{
    return p->spec->size > 0 ? p->spec->size : 1;
}

static int64_t most_of(const pool_state *p)
{
    return p->spec->most > pool_size_of(p) ? p->spec->most : pool_size_of(p);
}

/* Waits by a monitor: a callback that an error left may have taken the worker's EXIT. */
static void pool_await_end(es_pid worker, uint64_t deadline_ns)
{
    es_ref monitor;
    ESI_RETRY(esi_monitor_try(worker, &monitor));
    for (bool is_down = false; !is_down;)
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY))
                is_down = true;
            es_after(esi_ms_until(deadline_ns)) {
                ESI_RETRY(es_send_exit(worker, es_am_kill));
                deadline_ns = ESI_NO_DEADLINE;
            }
        }
}

/* Asks all workers to end, and waits for them. The links alone would not end them when the pool ends with
 * `normal`. */
static void pool_terminate(void *self, es_term reason)
{
    pool_state *p = self;
    struct esi_list *lists[] = {&p->idle, &p->busy};
    uint64_t deadline_ns = esi_deadline_in_ms(SHUTDOWN_MS);
    (void)reason;
    for (int i = 0; i < 2; i++)
        ESI_LIST_EACH(node, lists[i])
        {
            ESI_RETRY(es_send_exit(WORKER_OF(node)->pid, es_am_shutdown));
        }
    for (int i = 0; i < 2; i++)
        ESI_LIST_EACH(node, lists[i])
        {
            pool_await_end(WORKER_OF(node)->pid, deadline_ns);
        }
}

/* Ends the pool. An error in init does not call terminate, so this function does. */
static ES_NORETURN void pool_give_up(pool_state *p, es_term why)
{
    if (esi_gen_self()->phase == ESI_GEN_NEW)
        pool_terminate(p, why);
    esi_exit(why);
}

/* Returns the reason why a worker could not be started, as the pool's exit reason. */
static es_term pool_reason_of(es_err error)
{
    return error == ES_ENOMEM   ? es_from_atom(es_am_system_limit)
           : error == ES_ELIMIT ? es_from_atom(process_limit)
                                : es_keep(ES_TUPLE(es_am_error, es_strerror(error)));
}

static es_err pool_start_worker(const pool_state *p, const es_spawn_options *options, es_pid *out,
                                es_term *why)
{
    if (!p->spec->blocks)
        return es_try_start(options, p->spec->worker, p->args, out, why);
    const struct esi_part *part = esi_part_of(p->spec->worker);
    if (part && part->kind == ESI_PART_SERVER)
        return esi_server_start_blocking(options, p->spec->worker, p->args, out, why);
    *why = es_keep(ES_TUPLE(es_am_badarg, "with .blocks, .worker must be an ES_SERVER()"));
    return ES_EINVAL;
}

/* Starts one more idle worker. The pool ends if it cannot start one of its first `size` workers. False: it is
 * an additional worker, and there is no room for it. */
static bool add_worker(pool_state *p)
{
    es_term why = es_none();
    struct pool_worker *worker = es_alloc(sizeof *worker);
    bool is_needed = p->count < pool_size_of(p);
    esi_reserve_use(is_needed); /* as a supervisor does for a child that it restarts */
    const es_spawn_options options = {.link = true, .stack_size_bytes = p->spec->stack_size_bytes};
    es_err error = pool_start_worker(p, &options, &worker->pid, &why);
    if (!is_needed && (error == ES_ELIMIT || error == ES_ENOMEM)) {
        es_drop(why);
        es_free(worker);
        if (!p->tries_again)
            es_send_after(ROOM_MS, es_self(), try_again);
        p->tries_again = true;
        return false;
    }
    if (error != ES_OK)
        pool_give_up(p, es_is_none(why) ? pool_reason_of(error) : why);
    esi_list_push_front(&p->idle, &worker->in_pool);
    p->count++;
    return true;
}

static void hand_out(pool_state *p, es_term from, struct pool_user user)
{
    struct pool_worker *worker = WORKER_OF(esi_list_pop_front(&p->idle));
    worker->user = user;
    esi_list_push_back(&p->busy, &worker->in_pool);
    ESI_RETRY(es_reply_to(from, ES_TUPLE(es_am_ok, worker->pid)));
}

static void serve_queue(pool_state *p)
{
    while (p->waiting > 0 && (!esi_list_is_empty(&p->idle) || p->count < most_of(p))) {
        if (esi_list_is_empty(&p->idle) && !add_worker(p))
            return;
        struct pool_wait *wait = WAIT_OF(esi_list_pop_front(&p->queue));
        p->waiting--;
        hand_out(p, wait->from, wait->user);
        es_drop(wait->from);
        es_free(wait);
    }
}

static void dismiss(pool_state *p, struct pool_worker *worker)
{
    es_unlink(worker->pid);
    ESI_RETRY(es_send_exit(worker->pid, es_am_shutdown));
    p->count--;
    es_free(worker);
}

static void worker_ended(pool_state *p, struct pool_worker *worker)
{
    if (worker->user.monitor.id)
        es_demonitor(worker->user.monitor, ES_DEMONITOR_FLUSH);
    esi_list_remove(&worker->in_pool);
    es_free(worker);
    p->count--;
    if (p->count < pool_size_of(p))
        add_worker(p);
    serve_queue(p);
}

/* A user learns of a crash before the pool gets the EXIT. relaxed: the inbox is closed before the user is
 * notified, and the user's message orders that before this read. */
static bool worker_is_alive(const struct pool_worker *worker)
{
    struct esi_process *process = esi_process_slot(worker->pid.id);
    return process && atomic_load_explicit(&process->inbox, memory_order_relaxed) != ESI_INBOX_CLOSED &&
           esi_process_is(process, worker->pid.id);
}

static void come_back(pool_state *p, struct pool_worker *worker)
{
    if (!worker_is_alive(worker)) {
        worker_ended(p, worker);
        return;
    }
    es_demonitor(worker->user.monitor, ES_DEMONITOR_FLUSH);
    worker->user = (struct pool_user){0};
    esi_list_remove(&worker->in_pool);
    if (p->count > pool_size_of(p) && p->waiting == 0)
        dismiss(p, worker);
    else
        esi_list_push_front(&p->idle, &worker->in_pool);
    serve_queue(p);
}

static es_answer pool_take_one(pool_state *p, es_from from, struct pool_user user)
{
    if (esi_list_is_empty(&p->idle) && p->count < most_of(p))
        (void)add_worker(p);
    if (esi_list_is_empty(&p->idle) && p->waiting >= p->spec->queue_limit) {
        p->failures++;
        return es_reply(all_busy);
    }
    user.monitor = es_monitor(user.pid);
    if (!esi_list_is_empty(&p->idle)) {
        hand_out(p, from, user);
        return es_noreply();
    }
    struct pool_wait *wait = es_alloc(sizeof *wait);
    *wait = (struct pool_wait){.from = es_keep(from), .user = user};
    esi_list_push_back(&p->queue, &wait->in_queue);
    p->waiting++;
    return es_noreply();
}

static void leave_queue(pool_state *p, struct pool_wait *wait)
{
    es_demonitor(wait->user.monitor, ES_DEMONITOR_FLUSH);
    esi_list_remove(&wait->in_queue);
    p->waiting--;
    es_drop(wait->from);
    es_free(wait);
}

static bool by_tag(const struct pool_user *user, es_ref tag)
{
    return es_ref_equal(user->tag, tag);
}

static bool by_monitor(const struct pool_user *user, es_ref monitor)
{
    return es_ref_equal(user->monitor, monitor);
}

/* Ends the request of the user that `ref` identifies. The user is in the queue or has a worker. If it gave up
 * just when it got the worker, it does not know of the worker. */
static void forget_user(pool_state *p, bool (*is_known)(const struct pool_user *, es_ref), es_ref ref)
{
    ESI_LIST_EACH_SAFE(node, &p->queue)
    {
        if (is_known(&WAIT_OF(node)->user, ref)) {
            p->failures++;
            leave_queue(p, WAIT_OF(node));
            return;
        }
    }
    ESI_LIST_EACH_SAFE(node, &p->busy)
    {
        if (is_known(&WORKER_OF(node)->user, ref)) {
            come_back(p, WORKER_OF(node));
            return;
        }
    }
}

/* Takes a worker back only from its user. From any other process the request is ignored: the user still has
 * the worker, or another user has it by now. */
static void pool_give_back(pool_state *p, es_pid worker, es_pid user)
{
    ESI_LIST_EACH_SAFE(node, &p->busy)
    {
        if (es_pid_equal(WORKER_OF(node)->pid, worker) && es_pid_equal(WORKER_OF(node)->user.pid, user)) {
            come_back(p, WORKER_OF(node));
            return;
        }
    }
}

static es_answer pool_call(void *self, es_term request, es_from from)
{
    struct pool_user user = {0};
    if (es_match(request, ES_TUPLE(take, &user.pid, &user.tag)))
        return pool_take_one(self, from, user);
    return esi_unknown(request);
}

static es_answer pool_cast(void *self, es_term message)
{
    es_pid worker, user;
    es_ref tag;
    if (es_match(message, ES_TUPLE(give, &worker, &user)))
        pool_give_back(self, worker, user);
    else if (es_match(message, ES_TUPLE(forget, &tag)))
        forget_user(self, by_tag, tag);
    return es_noreply();
}

/* Finds a worker in the two lists. NULL: there is none. */
static struct pool_worker *worker_with(pool_state *p, es_pid pid)
{
    struct esi_list *lists[] = {&p->idle, &p->busy};
    for (int i = 0; i < 2; i++)
        ESI_LIST_EACH(node, lists[i])
        {
            if (es_pid_equal(WORKER_OF(node)->pid, pid))
                return WORKER_OF(node);
        }
    return NULL;
}

static es_answer pool_info(void *self, es_term message)
{
    pool_state *p = self;
    es_pid pid;
    es_ref monitor;
    if (es_match(message, ES_TUPLE(es_am_EXIT, &pid, ES_ANY))) {
        struct pool_worker *worker = worker_with(p, pid);
        if (worker)
            worker_ended(p, worker);
        return es_noreply();
    }
    if (es_is(message, try_again)) {
        p->tries_again = false;
        serve_queue(p);
        return es_noreply();
    }
    if (!es_match(message, ES_TUPLE(es_am_DOWN, &monitor, ES_ANY, ES_ANY, ES_ANY)))
        return esi_unknown(message);
    forget_user(p, by_monitor, monitor);
    return es_noreply();
}

static es_answer pool_init(void *self, es_term args)
{
    pool_state *p = self;
    (void)args;
    esi_gen_heeds(esi_gen_self());
    esi_stack_hint_declare(ESI_STACK_BY_POOL_SPEC);
    es_trap_exit(true);
    p->spec = ((const struct pool_server *)esi_gen_self()->behaviour)->spec;
    p->args = es_nil();
    esi_list_init(&p->idle);
    esi_list_init(&p->busy);
    esi_list_init(&p->queue);
    if (p->spec->stack_size_bytes > ESI_STACK_MAX)
        return esi_stop(es_lend(ES_TUPLE(es_am_badarg, ESI_STACK_TOO_LARGE)));
    if (p->spec->args && es_parse_term(p->spec->args, &p->args) != ES_OK)
        return esi_stop(es_lend(ES_TUPLE(es_am_badarg, es_last_detail())));
    while (p->count < pool_size_of(p))
        add_worker(p);
    return es_ok();
}

static es_answer nothing(void *self)
{
    (void)self;
    return es_ok();
}

static es_err pool_code_change(void *self, es_term old, es_term extra)
{
    (void)self, (void)old, (void)extra;
    return ES_OK;
}

static es_term format_status(void *self, es_atom why)
{
    const pool_state *p = self;
    (void)why;
    return es_keep(ES_TUPLE(p->count, p->waiting));
}

static es_err pool_replace_state(void *self, es_term state)
{
    (void)self, (void)state;
    return ES_EINVAL;
}

static void pool_describe(struct pool_server *server, const es_behaviour *pool)
{
    server->behaviour.name = pool->name;
    server->behaviour.main = pool->main;
    server->spec = pool->calls;
}

/* The workers that run stay. Later ones get the new arguments and options. */
static void pool_renew(void *self, const es_behaviour *pool)
{
    pool_state *p = self;
    es_term args = es_nil();
    pool_describe((struct pool_server *)(uintptr_t)esi_gen_self()->behaviour, pool);
    p->spec = pool->calls;
    if (p->spec->args && es_parse_term(p->spec->args, &args) != ES_OK)
        return;
    es_drop(p->args);
    p->args = args;
}

static const struct esi_server_calls pool_calls = {
    pool_init,        pool_call,     pool_cast,          pool_info,  pool_cast, nothing, pool_terminate,
    pool_code_change, format_status, pool_replace_state, pool_renew, NULL,      NULL,    {0}};

bool esi_pool_is_used_up(const struct esi_process *p, struct esi_pool_usage *out)
{
    const struct esi_gen *gen = p->has_behaviour && !p->fiber.stack ? p->react_state : NULL;
    if (!gen || gen->behaviour->calls != &pool_calls)
        return false;
    const pool_state *pool = (const void *)gen->state;
    if (!esi_list_is_empty(&pool->idle) || esi_list_is_empty(&pool->busy))
        return false;
    const struct pool_user *user = &WORKER_OF(pool->busy.next)->user;
    *out = (struct esi_pool_usage){user->pid.id, user->tag.id, pool->failures};
    return true;
}

ES_NORETURN void esi_pool_main(const es_behaviour *pool, es_term args)
{
    struct pool_server *server = es_alloc(sizeof *server); /* for the lifetime of the process */
    server->behaviour = (es_behaviour){.state_bytes = sizeof(pool_state), .calls = &pool_calls};
    pool_describe(server, esi_behaviour_begins(pool));
    esi_server_main(&server->behaviour, args);
}

/* ------------------------------------------------------------ functions for users */

/* The pool monitors each user. */
static es_err refuse_thread(void)
{
    return es_fail(ES_ENOPROC, "pool: only a process may have a worker");
}

/* Takes a worker. On failure `*out` may hold the pool's answer, which the caller owns. */
static es_err pool_take_from(es_term pool, int64_t timeout_ms, es_pid *worker, es_term *out)
{
    if (es_pid_is_none(es_self()))
        return refuse_thread();
    es_ref tag = es_make_ref();
    es_err error = es_try_call(pool, ES_TUPLE(take, es_self(), tag), timeout_ms, out);
    if (error == ES_ETIMEOUT)
        ESI_RETRY(es_cast(pool, ES_TUPLE(forget, tag)));
    if (error != ES_OK)
        return error;
    if (!es_match(*out, ES_TUPLE(es_am_ok, worker)))
        error = es_fail(ES_EFULL, "pool: all workers are busy, and no more may wait");
    es_drop(*out);
    *out = es_none();
    return error;
}

es_err esi_pool_take(es_term pool, int64_t timeout_ms, es_pid *worker)
{
    es_term why = es_none();
    es_err error = pool_take_from(pool, timeout_ms, worker, &why);
    es_drop(why);
    return error;
}

es_err esi_pool_give(es_term pool, es_pid worker)
{
    return es_pid_is_none(es_self()) ? refuse_thread() : es_cast(pool, ES_TUPLE(give, worker, es_self()));
}

es_err esi_pool_call(es_term pool, es_term request, int64_t timeout_ms, es_term *out)
{
    es_pid worker;
    uint64_t deadline_ns = esi_deadline_in_ms(timeout_ms);
    es_err error = pool_take_from(pool, timeout_ms, &worker, out);
    if (error != ES_OK)
        return error;
    error = es_try_call(worker, request, esi_ms_until(deadline_ns), out);
    ESI_RETRY(esi_pool_give(pool, worker));
    return error;
}
