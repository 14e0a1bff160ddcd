/* server.h - the servers and helpers of the tests server_*.c. */
#ifndef STORY_SERVER_H
#define STORY_SERVER_H

#include <engset/server.h>
#include <engset/sys.h>
#include "story.h"
#include "quiet.h"
#include "platform/sanitize.h"

ES_ATOMS(add, get, later, stop_it, stop_silently, crash, exit_r, nonsense, idle, ignore, slow, boom, r, told,
         leave_early, reply_and_crash, quit, continued, first, second, third, bad, linked);

typedef struct {
    int64_t total;
    int64_t asked;
} counter;

#ifdef __cplusplus
#define COUNTER_STATE NULL
#else
ES_STRUCT(counter, total, asked);
#define COUNTER_STATE ES_STATE(counter)
#endif

/* The name of the process that is told what the server did. */
static inline es_atom watcher_name(void)
{
    return told;
}

static inline void tell(es_atom what, es_term how)
{
    (void)es_send(watcher_name(), ES_TUPLE(es_am_event, what, how));
}

static inline es_answer counter_init(counter *self, es_term args)
{
    es_term what;
    int64_t n;
    if (es_match(args, ES_TUPLE(es_am_stop, &what)))
        return es_stop(what);
    if (es_match(args, ES_TUPLE(exit_r, &what)))
        esi_exit(what);
    if (es_match(args, ES_TUPLE(slow, &n)))
        es_sleep(n);
    if (es_is(args, ignore))
        return es_ignore();
    if (es_is(args, nonsense))
        return (es_answer){0};
    if (es_is(args, linked))
        es_trap_exit(true);
    if (es_is(args, first)) {
        es_send(es_self(), second);
        return es_with_continue(es_ok(), ES_TUPLE(continued, first));
    }
    if (es_is(args, crash))
        return es_with_continue(es_ok(), crash);
    if (es_match(args, &n))
        self->total = n;
    return es_ok();
}

static inline void replies_from_elsewhere(es_term from)
{
    es_reply_to(from, later);
}

static inline void leaves(counter *self)
{
    self->asked = 77;
    es_answer_now(es_reply(leave_early));
}

static inline es_answer counter_call(counter *self, es_term request, es_from from)
{
    int64_t n;
    self->asked++;
    if (es_match(request, ES_TUPLE(add, &n)))
        return es_reply(ES_TUPLE(es_am_ok, self->total += n));
    if (es_is(request, get))
        return es_reply(self->total);
    if (es_is(request, later)) {
        es_spawn(replies_from_elsewhere, from);
        return es_noreply();
    }
    if (es_is(request, stop_it))
        return es_stop_reply(r, told);
    if (es_is(request, stop_silently))
        return es_stop(es_am_normal);
    if (es_is(request, crash))
        es_exit(boom);
    if (es_is(request, reply_and_crash)) {
        es_reply_to(from, told);
        es_exit(boom);
    }
    if (es_is(request, nonsense))
        return es_ignore();
    if (es_is(request, leave_early))
        leaves(self);
    if (es_is(request, continued))
        return es_with_continue(es_reply(es_am_ok), ES_TUPLE(continued, r));
    if (es_match(request, ES_TUPLE(idle, &n)))
        return es_with_timeout(es_reply(es_am_ok), n);
    if (es_match(request, ES_TUPLE(slow, &n))) {
        es_sleep(n);
        return es_reply(slow);
    }
    return es_unknown(request);
}

static inline es_answer counter_cast(counter *self, es_term message)
{
    int64_t n;
    if (es_match(message, ES_TUPLE(add, &n)))
        self->total += n;
    else if (es_is(message, crash))
        es_exit(boom);
    else if (es_is(message, bad))
        *(volatile int *)NULL = 1;
    else if (es_is(message, quit))
        return es_stop(r);
    else
        return es_unknown(message);
    return es_noreply();
}

static inline es_answer counter_info(counter *self, es_term message)
{
    (void)self;
    tell(es_am_info, message);
    return es_noreply();
}

static inline es_answer counter_continued(counter *self, es_term what)
{
    (void)self;
    if (es_is(what, crash))
        es_exit(boom);
    tell(continued, what);
    return es_noreply();
}

static inline void counter_terminate(counter *self, es_term reason)
{
    (void)self;
    tell(es_am_terminate, reason);
}

ES_SERVER(counter_server, counter, .init = counter_init, .call = counter_call, .cast = counter_cast,
          .info = counter_info, .continued = counter_continued, .terminate = counter_terminate,
          .state = COUNTER_STATE);

/* Registers the calling process as the one that is told. */
static inline void listen_to_it(void)
{
    EXPECT(es_register(told, es_self()) == ES_OK);
}

#define heard(what, how) got(ES_TUPLE(es_am_event, (what), (how)))

#define is_heard(what, how) there_is(ES_TUPLE(es_am_event, (what), (how)))

static inline es_pid started(void)
{
    es_pid pid = es_start(&counter_server, 0);
    EXPECT(!es_pid_is_none(pid));
    return pid;
}

static inline void starts_one_that_is_linked(es_term to)
{
    es_pid boss;
    es_atom args;
    es_match(to, ES_TUPLE(&boss, &args));
    es_trap_exit(true);
    es_send(boss, es_start_link(&counter_server, args));
    es_term reason;
    es_receive
        es_case(ES_TUPLE(exit_, &reason))
            es_exit(reason);
}

static inline es_pid child_of(es_pid *parent, es_atom args)
{
    es_pid child = ES_NO_PID;
    *parent = es_spawn(starts_one_that_is_linked, ES_TUPLE(es_self(), args));
    es_receive
        es_case(&child) {
        }
    return child;
}

/* Leaves each callback by es_answer_now(), with the answer that the argument selects. */
typedef struct {
    int64_t how, inits, rounds;
} early;

enum { BY_CONTINUE = 1, BY_IDLE_TIME, BY_PLAIN_ANSWER, BY_NO_TIME, WITH_A_MESSAGE };

static inline es_answer early_init(early *self, es_term args)
{
    EXPECT(es_match(args, &self->how));
    self->inits++;
    tell(first, es_lend(ES_T(self->how)));
    switch (self->how) {
    case BY_CONTINUE:
        return es_with_continue(es_ok(), 0);
    case BY_IDLE_TIME:
        es_answer_now(es_with_timeout(es_ok(), 30));
    case BY_PLAIN_ANSWER:
        es_answer_now(es_ok());
    case BY_NO_TIME:
        return es_with_timeout(es_ok(), 0);
    case WITH_A_MESSAGE:
        es_send(es_self(), second);
        es_answer_now(es_with_continue(es_ok(), 0));
    default:
        return es_ok();
    }
}

static inline ES_NORETURN void end_round(early *self)
{
    self->rounds++;
    tell(third, es_lend(ES_T(self->rounds)));
    es_answer_now(es_ok());
}

static inline es_answer early_continue(early *self, es_term what)
{
    (void)what;
    end_round(self);
}

static inline es_answer early_timeout(early *self)
{
    end_round(self);
}

static inline es_answer early_call(early *self, es_term request, es_from from)
{
    char text[200] = "";
    (void)from;
    if (!es_is(request, slow))
        return es_reply(ES_TUPLE(self->inits, self->rounds));
    memset(text, 'x', sizeof text - 1);
    return es_with_continue(es_with_continue(es_reply(es_am_ok), "this is replaced"),
                            ES_TUPLE(r, (const char *)text));
}

static inline es_answer early_info(early *self, es_term message)
{
    (void)self;
    tell(es_am_info, message);
    return es_noreply();
}

ES_SERVER(early_server, early, .init = early_init, .call = early_call, .info = early_info,
          .continued = early_continue, .timeout = early_timeout);

typedef struct {
    int64_t nothing;
} breaker;

static inline es_answer breaker_cast(breaker *self, es_term message)
{
    (void)self, (void)message;
    es_exit(first);
}

static inline es_answer breaker_call(breaker *self, es_term request, es_from from)
{
    (void)self, (void)from;
    if (es_is(request, continued))
        return es_with_continue(es_reply(es_am_ok), ES_TUPLE(continued, r));
    return es_stop_reply(request, told);
}

static inline void breaker_terminate(breaker *self, es_term reason)
{
    (void)self;
    if (es_is(reason, bad))
        *(volatile int *)NULL = 1;
    es_exit(second);
}

ES_SERVER(breaker_server, breaker, .call = breaker_call, .cast = breaker_cast,
          .terminate = breaker_terminate);

#endif
