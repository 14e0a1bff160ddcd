/* debug.c - see debug.h. Events are {in, Message} and {out, Reply, To}, as sys:log() of an Erlang node shows
 * them. Source: OTP sys. */
#include "behaviour/debug.h"

#include <engset/receive.h>
#include <engset/sys.h>
#include <time.h>
#include "behaviour/reply_watch.h"
#include "behaviour/say.h"
#include "platform/clock.h"
#include "proc/process/memory.h"
#include "proc/process/sensitive.h"

ES_ATOMS(in, out, print, statistics, no_debug, no_statistics, unknown_debug, start_time, current_time,
         messages_in, messages_out);

enum { LOG_DEFAULT = 10, LOG_MOST = 1000000 };

struct esi_debug {
    bool is_traced, is_counted;
    bool is_watched;         /* reply_watch.h */
    int64_t log_size;        /* 0: no log */
    int64_t log_count, next; /* next: the place in the ring for the next event */
    es_term *events;         /* the ring; each event is a copy of its own */
    uint64_t start_wall_ns;
    int64_t start_reductions, messages_in, messages_out;
};

static struct esi_debug *debug_of(struct esi_gen *gen)
{
    return gen->more ? gen->more->debug : NULL;
}

static struct esi_debug *need_debug(struct esi_gen *gen)
{
    struct esi_gen_more *more = esi_gen_more(gen);
    if (!more->debug)
        more->debug = es_alloc(sizeof *more->debug);
    return more->debug;
}

/* ------------------------------------------------------------ the log */

/* Returns the event that is `age` places before the newest. */
static es_term *event_at(struct esi_debug *debug, int64_t age)
{
    return &debug->events[(debug->next + debug->log_size - 1 - age) % debug->log_size];
}

static void log_event(struct esi_debug *debug, es_term event)
{
    es_term copy = es_keep(event);
    if (debug->log_count == debug->log_size)
        es_drop(debug->events[debug->next]);
    else
        debug->log_count++;
    debug->events[debug->next] = copy;
    debug->next = (debug->next + 1) % debug->log_size;
}

/* Keeps the newest `size` events. */
static void resize_log(struct esi_debug *debug, int64_t size)
{
    struct esi_debug old = *debug;
    es_term *events = size ? es_alloc((size_t)size * sizeof *events) : NULL;
    debug->log_size = size;
    debug->log_count = debug->next = 0;
    debug->events = events;
    for (int64_t age = old.log_count - 1; age >= 0; age--) {
        if (age < size) {
            debug->events[debug->next] = *event_at(&old, age);
            debug->next = (debug->next + 1) % size;
            debug->log_count++;
        } else {
            es_drop(*event_at(&old, age));
        }
    }
    es_free(old.events);
}

/* Lists the events, oldest first. The caller owns the list. */
static es_term list_events(struct esi_debug *debug)
{
    es_term list = es_nil();
    for (int64_t age = 0; debug && age < debug->log_count; age++) {
        es_term rest = list;
        list = es_keep(ES_CONS(*event_at(debug, age), rest));
        es_drop(rest);
    }
    return list;
}

/* ------------------------------------------------------------ on and off */

static void turn_off(struct esi_gen *gen)
{
    struct esi_debug *debug = debug_of(gen);
    if (!debug)
        return;
    resize_log(debug, 0);
    gen->more->debug = NULL;
    es_free(debug);
    esi_gen_less(gen);
}

static void turn_off_unused(struct esi_gen *gen)
{
    struct esi_debug *debug = debug_of(gen);
    if (debug && !debug->is_traced && !debug->is_counted && !debug->log_size && !debug->is_watched)
        turn_off(gen);
}

/* The watch is not the user's, so it stays. */
static void debug_clear(struct esi_debug *debug)
{
    if (!debug)
        return;
    debug->is_traced = debug->is_counted = false;
    resize_log(debug, 0);
}

static int64_t reductions_now(void)
{
    es_info info;
    return es_process_info(es_self(), &info) ? info.reductions : 0;
}

static void debug_count(struct esi_gen *gen, bool on)
{
    struct esi_debug *debug = need_debug(gen);
    if (on && !debug->is_counted) {
        debug->start_wall_ns = esi_clock_wall_ns();
        debug->start_reductions = reductions_now();
        debug->messages_in = debug->messages_out = 0;
    }
    debug->is_counted = on;
}

/* ------------------------------------------------------------ reply_watch.h */

/* The program has not asked for the watch, so a lack of memory must not end its server. */
static void watch_turn_on(struct esi_gen *gen)
{
    struct esi_gen_more *more = esi_gen_try_more(gen);
    if (more && !more->debug)
        more->debug = esi_alloc_try(sizeof *more->debug);
    if (more && more->debug)
        more->debug->is_watched = true;
    esi_gen_less(gen);
}

/* May free `debug`. */
static void watch_in(struct esi_gen *gen, struct esi_debug *debug, es_term message)
{
    debug->is_watched = esi_reply_watch_note(message);
    turn_off_unused(gen);
}

/* ------------------------------------------------------------ events */

/* The caller in a `from`. */
static es_term pid_of(es_from from)
{
    return es_is_tuple(from) ? es_tuple_get(from, 0) : from;
}

static void trace_in(struct esi_gen *gen, es_term message)
{
    char what[200], caller[64];
    es_term from, request;
    if (es_match(message, ES_TUPLE(es_am_gen_call, &from, &request))) {
        es_print(what, sizeof what, request);
        es_print(caller, sizeof caller, pid_of(from));
        ESI_SAY(ESI_LOG_NOTICE, "*DBG* %s got call %s from %s", gen->behaviour->name, what, caller);
        return;
    }
    bool is_cast = es_match(message, ES_TUPLE(es_am_gen_cast, &request));
    es_print(what, sizeof what, is_cast ? request : message);
    ESI_SAY(ESI_LOG_NOTICE, "*DBG* %s got %s%s", gen->behaviour->name, is_cast ? "cast " : "", what);
}

void esi_debug_in(struct esi_gen *gen, es_term message)
{
    if (gen->more->debug->is_watched)
        watch_in(gen, gen->more->debug, message);
    struct esi_debug *debug = debug_of(gen);
    if (!debug)
        return;
    debug->messages_in++;
    if (esi_is_sensitive(es_self()))
        return;
    if (debug->is_traced)
        trace_in(gen, message);
    if (debug->log_size)
        log_event(debug, es_lend(ES_TUPLE(in, message)));
}

static void trace_out(struct esi_gen *gen, es_term reply, es_from to)
{
    char what[200], receiver[64];
    es_print(what, sizeof what, reply);
    es_print(receiver, sizeof receiver, pid_of(to));
    ESI_SAY(ESI_LOG_NOTICE, "*DBG* %s sent %s to %s", gen->behaviour->name, what, receiver);
}

void esi_debug_out(struct esi_gen *gen, es_term reply, es_from to)
{
    struct esi_debug *debug = gen->more->debug;
    debug->messages_out++;
    if (esi_is_sensitive(es_self()))
        return;
    if (debug->is_traced)
        trace_out(gen, reply, to);
    if (debug->log_size)
        log_event(debug, es_lend(ES_TUPLE(out, reply, to)));
}

/* ------------------------------------------------------------ requests to this process */

struct date {
    int year, month, day, hour, minute, second;
};

static struct date date_of(uint64_t wall_ns)
{
    time_t seconds = (time_t)(wall_ns / 1000000000u);
    struct tm tm = {0};
    localtime_r(&seconds, &tm);
    return (struct date){tm.tm_year + 1900, tm.tm_mon + 1, tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec};
}

#define DATE(d) ES_TUPLE(ES_TUPLE((d).year, (d).month, (d).day), ES_TUPLE((d).hour, (d).minute, (d).second))

static void reply_statistics(struct esi_debug *debug, es_from from)
{
    if (!debug || !debug->is_counted) {
        es_reply_to(from, ES_TUPLE(es_am_ok, no_statistics));
        return;
    }
    struct date start = date_of(debug->start_wall_ns), now = date_of(esi_clock_wall_ns());
    es_reply_to(from, ES_TUPLE(es_am_ok,
                               ES_LIST(ES_TUPLE(start_time, DATE(start)), ES_TUPLE(current_time, DATE(now)),
                                       ES_TUPLE(es_am_reductions, reductions_now() - debug->start_reductions),
                                       ES_TUPLE(messages_in, debug->messages_in),
                                       ES_TUPLE(messages_out, debug->messages_out))));
}

static void print_log(struct esi_gen *gen)
{
    struct esi_debug *debug = debug_of(gen);
    char text[200];
    for (int64_t age = debug ? debug->log_count - 1 : -1; age >= 0; age--) {
        es_print(text, sizeof text, *event_at(debug, age));
        ESI_SAY(ESI_LOG_NOTICE, "*DBG* %s: %s", gen->behaviour->name, text);
    }
}

static void reply_log(struct esi_gen *gen, es_from from)
{
    es_term list = list_events(debug_of(gen));
    es_reply_to(from, ES_TUPLE(es_am_ok, list));
    es_drop(list);
}

static es_atom set_log(struct esi_gen *gen, int64_t size)
{
    if (size < 0 || size > LOG_MOST)
        return unknown_debug;
    if (size || debug_of(gen))
        resize_log(need_debug(gen), size);
    return es_am_ok;
}

/* Handles the requests that turn something on or off. `what` is from {debug, What}. */
static es_atom debug_set(struct esi_gen *gen, es_term what)
{
    int64_t size;
    bool on;
    if (es_match(what, ES_TUPLE(es_am_trace, &on)))
        need_debug(gen)->is_traced = on;
    else if (es_match(what, ES_TUPLE(statistics, &on)))
        debug_count(gen, on);
    else if (es_match(what, ES_TUPLE(es_am_log, &on)))
        return on && debug_of(gen) && debug_of(gen)->log_size ? es_am_ok : set_log(gen, on ? LOG_DEFAULT : 0);
    else if (es_match(what, ES_TUPLE(es_am_log, ES_TUPLE(es_am_true, &size))) && size > 0)
        return set_log(gen, size);
    else if (es_match(what, ES_TUPLE(es_am_log, print)))
        print_log(gen);
    else if (es_is(what, no_debug))
        debug_clear(debug_of(gen));
    else
        return unknown_debug;
    return es_am_ok;
}

void esi_debug_ask(struct esi_gen *gen, es_from from, es_term what)
{
    if (es_match(what, ES_TUPLE(es_am_log, es_am_get))) {
        reply_log(gen, from);
    } else if (es_match(what, ES_TUPLE(statistics, es_am_get))) {
        reply_statistics(debug_of(gen), from);
    } else if (esi_reply_watch_is_request(what)) {
        watch_turn_on(gen); /* the sender expects no reply */
    } else {
        es_atom done = debug_set(gen, what);
        turn_off_unused(gen);
        es_reply_to(from, done);
    }
}
