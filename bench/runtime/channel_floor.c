/* channel_floor.c - how fast can a channel be without locks, kills and a second thread?
 *
 * This is the method of libdill: one thread; a coroutine that waits leaves a clause on its own stack; its
 * partner copies the value straight across; a switch saves only the registers that are in use. */
#include "channel_floor.h"

#include <stdbool.h>
#include <stdlib.h>
#include <time.h>
#include <ucontext.h>

enum { SENDERS = 8, STACK_BYTES = 64 << 10 };

struct coroutine {
    void *registers[5];
    struct coroutine *next; /* in the run queue */
    struct clause *chosen;
};

struct clause {
    struct coroutine *waiter;
    int64_t *value;
};

/* Each end has one user. */
struct channel {
    struct clause *sender, *receiver;
};

static struct coroutine first, *running, *queue_head, **queue_tail;

/* ---- coroutines ---- */

static void make_runnable(struct coroutine *c)
{
    c->next = NULL;
    *queue_tail = c;
    queue_tail = &c->next;
}

static __attribute__((noinline)) _Noreturn void run_next(void)
{
    running = queue_head;
    queue_head = running->next;
    if (!queue_head)
        queue_tail = &queue_head;
    __builtin_longjmp(running->registers, 1);
}

/* The compiler must not know which registers and variables the call changes. */
static void (*volatile const leave)(void) = run_next;

static __attribute__((noinline)) void suspend(void)
{
    if (!__builtin_setjmp(running->registers))
        leave();
}

/* Runs `function`, which never returns, until it waits for the first time. */
static __attribute__((noinline)) void go(void (*function)(void))
{
    ucontext_t context;
    struct coroutine *c = malloc(sizeof *c + STACK_BYTES);
    if (!c || getcontext(&context) != 0)
        abort();
    context.uc_stack = (stack_t){.ss_sp = c + 1, .ss_size = STACK_BYTES};
    makecontext(&context, function, 0);
    make_runnable(running);
    if (__builtin_setjmp(running->registers))
        return;
    running = c;
    setcontext(&context);
}

/* ---- channels ---- */

static void finish(struct clause **place)
{
    struct clause *clause = *place;
    *place = NULL;
    clause->waiter->chosen = clause;
    make_runnable(clause->waiter);
}

static __attribute__((noinline)) void channel_send(struct channel *c, int64_t value)
{
    struct clause clause = {running, &value};
    if (c->receiver && !c->receiver->waiter->chosen) {
        *c->receiver->value = value;
        finish(&c->receiver);
        return;
    }
    c->sender = &clause;
    suspend();
    c->sender = NULL;
}

/* Receives from the first of `count` channels at which a sender waits, or from the one to which one comes. */
static __attribute__((noinline)) int64_t channel_choose(struct channel *channels, int count)
{
    struct clause clauses[SENDERS];
    int64_t value = 0;
    for (int i = 0; i < count; i++)
        if (channels[i].sender) {
            value = *channels[i].sender->value;
            finish(&channels[i].sender);
            return value;
        }
    running->chosen = NULL;
    for (int i = 0; i < count; i++) {
        clauses[i] = (struct clause){running, &value};
        channels[i].receiver = &clauses[i];
    }
    suspend();
    for (int i = 0; i < count; i++)
        channels[i].receiver = NULL;
    return value;
}

/* ---- the benchmarks ---- */

static struct channel there, back, from[SENDERS];
static int senders;

/* Forgets the coroutines of an earlier benchmark. */
static void begin(void)
{
    running = &first;
    queue_head = NULL;
    queue_tail = &queue_head;
}

static int64_t now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

static void answers(void)
{
    for (;;)
        channel_send(&back, channel_choose(&there, 1) + 1);
}

int64_t rendezvous_floor(int64_t count)
{
    int64_t value = 0;
    begin();
    go(answers);
    int64_t start_ns = now_ns();
    for (int64_t i = 0; i < count; i++) {
        channel_send(&there, value);
        value = channel_choose(&back, 1);
    }
    if (value != count)
        abort();
    return now_ns() - start_ns;
}

static void sends(void)
{
    struct channel *own = &from[senders++];
    for (;;)
        channel_send(own, 1);
}

int64_t choice8_floor(int64_t count)
{
    int64_t sum = 0;
    begin();
    for (int i = 0; i < SENDERS; i++)
        go(sends);
    int64_t start_ns = now_ns();
    for (int64_t i = 0; i < count; i++)
        sum += channel_choose(from, SENDERS);
    if (sum != count)
        abort();
    return now_ns() - start_ns;
}
