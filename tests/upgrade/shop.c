/* tests/upgrade/shop.c - a module with one of each thing that an upgrade meets, in the versions 1, 2 and 3.
 *
 * The state of a till has another type in each version, and each version converts only from the one before.
 * Version 10 has no conversions: it tests the ordering of versions. */
#include "shop.h"

#include <unistd.h>
#include "receipt.h"

#define TEXT_(x) #x
#define TEXT(x)  TEXT_(x)

/* Not static: each version must call its own. */
__attribute__((visibility("default"), noinline)) int shop_edition(void);
int shop_edition(void)
{
    return VERSION;
}

/* ---- a struct message ---- */

#if VERSION == 1
typedef struct {
    int32_t first, second;
    char text[8];
} slip;
ES_STRUCT(slip, first, second, text);
#else
typedef struct {
    int64_t second;
    int8_t first;
    char text[16];
    bool is_new;
} slip;
ES_STRUCT(slip, second, first, text, is_new);
#endif

/* ---- processes that are not behaviours ---- */

static void loop(es_term count);
ES_FUNCTION(loop);
ES_FUNCTION(shop_edition);

static void loop(es_term count)
{
    es_term from;
    for (;;)
        es_receive {
            es_case_call(from, edition)
                es_reply_to(from, ES_TUPLE(shop_edition(), es_current(shop_edition)(), count));
            es_case(change)
                es_become(es_current(loop), ES_TUPLE(count));
        }
}

static es_next react(void *state, es_term message)
{
    (void)state;
    if (es_is(message, change))
        es_become(es_current(loop), 7);
    return ES_CONTINUE;
}

static void react_main(void)
{
    es_react(react, NULL);
}

static void destructor(void *unused)
{
    (void)unused;
    shop_switches()->destructors++;
}

static es_err log_nothing(const es_log_event *event, void *state)
{
    (void)event, (void)state;
    return ES_OK;
}

static void block(void *unused)
{
    (void)unused;
    shop_switches()->blocker_runs = true;
    while (!shop_switches()->blocker_may_end)
        usleep(1000);
}

/* ---- a handler ---- */

typedef struct {
#if VERSION > 1
    int64_t more;
#endif
    int64_t count;
} tally;

static es_answer tally_event(tally *self, es_term event)
{
    if (es_is(event, crash))
        __builtin_trap();
    self->count++;
    return es_ok();
}

static es_answer tally_call(tally *self, es_term request, es_from from)
{
    (void)request, (void)from;
    return es_reply(ES_TUPLE(VERSION, self->count));
}
ES_EVENT_HANDLER(tally_handler, tally, .event = tally_event, .call = tally_call);

#if VERSION == 1
ES_EVENT_HANDLER(leftover_handler, tally, .event = tally_event);
#elif VERSION == 2
static es_err tally_up(tally *new, const int64_t *old, es_term extra)
{
    (void)extra;
    new->count = *old;
    return ES_OK;
}

static es_err tally_down(int64_t *old, const tally *now, es_term extra)
{
    (void)extra;
    *old = now->count;
    return ES_OK;
}
ES_CONVERT(tally_handler, "1", int64_t, tally_up);
ES_CONVERT_BACK(tally_handler, "1", int64_t, tally_down);
#endif

/* ---- a conversation by a contract ---- */

/* The compiler would find a second use of `paper` itself. */
static void print(receipt_server_Empty *paper)
{
    receipt_server_Empty *volatile copy = paper;
    receipt_server_Listed *listed = receipt_server_Empty_send_Line(paper, VERSION);
    if (shop_switches()->breaks_in == VERSION)
        listed = receipt_server_Empty_send_Line(copy, VERSION);
    receipt_server_Listed_send_Sum(listed, VERSION);
}

static es_answer serve_receipt(es_term request, es_from from)
{
    receipt_server_Empty *paper = receipt_accept(from, request);
    if (!paper)
        return es_unknown(request);
    if (shop_switches()->prints_aside)
        es_spawn(print, paper);
    else
        print(paper);
    return es_noreply();
}

/* ---- what all servers answer ---- */

static es_err start_nothing(es_term args, es_started *out)
{
    (void)args, (void)out;
    return ES_EIGNORE;
}

/* `to` gets both ends of a pipe, and the messages {tcp, In, "text"} and {piped, In, Out}. */
static bool give_pipe(es_pid to)
{
    int fds[2];
    return es_pipe(fds) == ES_OK && es_write(fds[1], "text", 4, ES_INFINITY) == 4 &&
           es_active(fds[0], 2) == ES_OK && es_fd_give(fds[0], to) == ES_OK &&
           es_fd_give(fds[1], to) == ES_OK && es_send(to, ES_TUPLE(piped, fds[0], fds[1])) == ES_OK;
}

static es_answer start_one(es_term what, es_pid to)
{
    static const es_child_spec spec = {.id = "guest", .start = start_nothing};
    static receipt_client_Empty *client;
    static receipt_server_Empty *server;
    if (es_is(what, converse))
        receipt_new(&client, &server);
    if (es_is(what, guest))
        return es_reply((bool)(es_add_child(root, &spec, &to, NULL) == ES_EIGNORE));
    if (es_is(what, looper))
        return es_reply(es_spawn(loop, 5));
    if (es_is(what, reactor))
        return es_reply(es_spawn(react_main));
    if (es_is(what, owner))
        return es_reply((bool)(es_own(NULL, destructor) == ES_OK));
    if (es_is(what, logger))
        return es_reply((bool)(es_log_add_handler("shop", ES_LOG_ERROR, log_nothing, NULL) == ES_OK));
    while (es_is(what, blocker) &&
           !shop_switches()->blocker_runs) /* a call that no thread has taken is dropped */
        (void)!es_blocking(block, NULL, 0, es_now_ns() + 20000000);
    if (es_is(what, listen_))
        return es_reply((bool)(es_event_add(news, ES_HANDLER(tally_handler), 0, NULL) == ES_OK));
#if VERSION == 1
    if (es_is(what, leftover))
        return es_reply((bool)(es_event_add(news, ES_HANDLER(leftover_handler), 0, NULL) == ES_OK));
#endif
    if (es_is(what, piped))
        return es_reply(give_pipe(to));
    if (es_is(what, pointer))
        *(const char **)es_alloc(sizeof(char *)) = "a text of this version";
    if (es_is(what, note))
        es_send_after(100, to, ES_TUPLE(note, "a text of this version"));
    return es_reply(true);
}

static es_answer common_call(es_term request, es_from from)
{
    es_term what, rest, answer = es_none();
    es_pid to = ES_NO_PID;
    int first;
    (void)!es_match(from, ES_TUPLE(&to, ES_ANY));
    if (es_is(request, edition) || es_match(request, ES_TUPLE(edition, ES_ANY)))
        return es_reply(shop_edition());
    if (es_match(request, ES_TUPLE(crash, &what)))
        es_exit(what);
    if (es_match(request, ES_TUPLE(start, &what)))
        return start_one(what, to);
    if (es_match(request, ES_TUPLE(sender, &to, &first))) {
        slip *s = es_new(slip);
        *s = (slip){.first = (__typeof__(s->first))first, .second = 2, .text = "text"};
        return es_reply((bool)(es_give(to, s) == ES_OK));
    }
    if (es_is(request, slow)) { /* waits for a message that is not the answer to a call */
        es_send(to, told);
        es_receive
            es_case(fine) {
            }
        return es_reply(fine);
    }
    if (es_is(request, listen_))
        (void)!es_event_call(news, ES_HANDLER(tally_handler), total, ES_INFINITY, &answer);
    else if (es_match(request, ES_TUPLE(via, &what, &rest)))
        answer = es_call(what, rest, ES_INFINITY);
    else
        return serve_receipt(request, from);
    es_answer result = es_reply(answer);
    es_drop(answer);
    return result;
}

/* ---- a server whose state is converted ---- */

typedef struct {
    int32_t total;
    char *memory;
} till_v1;

typedef struct {
    char *memory;
    int64_t total, way; /* `way` has a digit for each conversion */
} till_v2;

typedef struct {
    int64_t way, total, unused;
    char *memory;
} till_v3;

#if VERSION == 1
typedef till_v1 till_state;
#elif VERSION == 2
typedef till_v2 till_state;
#else
typedef till_v3 till_state;
#endif

static es_answer till_init(till_state *self, es_term args)
{
    (void)args;
    self->memory = es_alloc(8);
    *self->memory = 'm';
    return shop_switches()->fails_to_start_in == VERSION ? es_stop(crash) : es_ok();
}

static es_answer till_call(till_state *self, es_term request, es_from from)
{
    int amount;
    if (es_is(request, total))
#if VERSION == 1
        return es_reply(ES_TUPLE(self->total, 0, (bool)(*self->memory == 'm')));
#else
        return es_reply(ES_TUPLE(self->total, self->way, (bool)(*self->memory == 'm')));
#endif
    if (!es_match(request, ES_TUPLE(add, &amount)))
        return common_call(request, from);
    if (shop_switches()->crashes_in == VERSION)
        es_exit(crash);
    if (shop_switches()->errs_in == VERSION)
        return es_reply(ES_TUPLE(es_am_error, crash));
    if (shop_switches()->is_slow_in == VERSION)
        es_sleep(5);
    return es_reply(self->total += amount);
}

/* {add, N} counts only if N is the next number: a cast that is lost, repeated or late shows. */
static es_answer till_cast(till_state *self, es_term message)
{
    self->total += es_match(message, ES_TUPLE(add, self->total + 1));
    return es_noreply();
}
ES_SERVER(till_server, till_state, .init = till_init, .call = till_call, .cast = till_cast);

#if VERSION == 2 || VERSION == 3
/* Replaces the memory, as a conversion may. */
static es_err till_move(int64_t sum, char *memory, char **out)
{
    static int *volatile nowhere;
    *out = es_alloc(16);
    **out = *memory;
    es_free(memory);
    const int how = sum == 13 ? shop_switches()->conversion : CONVERTS;
    if (how == CRASHES)
        (void)*(volatile int *)nowhere, es_exit(crash);
    if (how == HANGS)
        es_sleep(ES_INFINITY);
    return how == FAILS ? ES_ERANGE : ES_OK;
}
#endif

#if VERSION == 2
static es_err till_up(till_v2 *new, const till_v1 *old, es_term extra)
{
    new->total = old->total;
    new->way = es_is(extra, fine) ? 9 : 2;
    return till_move(old->total, old->memory, &new->memory);
}

static es_err till_down(till_v1 *old, const till_v2 *now, es_term extra)
{
    (void)extra;
    old->total = (int32_t)now->total;
    return till_move(now->total, now->memory, &old->memory);
}
ES_CONVERT(till_server, "1", till_v1, till_up);
ES_CONVERT_BACK(till_server, "1", till_v1, till_down);
#elif VERSION == 3
static es_err till_up(till_v3 *new, const till_v2 *old, es_term extra)
{
    (void)extra;
    *new = (till_v3){.total = old->total, .way = old->way * 10 + 3};
    return till_move(old->total, old->memory, &new->memory);
}

static es_err till_down(till_v2 *old, const till_v3 *now, es_term extra)
{
    (void)extra;
    *old = (till_v2){.total = now->total, .way = now->way * 10 + 2};
    return till_move(now->total, now->memory, &old->memory);
}
ES_CONVERT(till_server, "2", till_v2, till_up);
ES_CONVERT_BACK(till_server, "2", till_v2, till_down);
#endif

/* ---- a server with code_change, and one without ---- */

typedef struct {
    es_term mark; /* what code_change has received */
    const char *text;
} marked;

static es_answer clerk_call(marked *self, es_term request, es_from from)
{
    if (es_is(request, total))
        return es_reply(self->mark.w ? self->mark : es_nil());
    if (es_is(request, pointer))
        return es_reply(self->text = "a text of this version");
    return common_call(request, from);
}

static es_err clerk_change(marked *self, es_term old, es_term extra)
{
    (void)extra;
    if (self->mark.w)
        es_drop(self->mark);
    self->mark = es_keep(ES_TUPLE(VERSION, old));
    return ES_OK;
}
ES_SERVER(clerk_server, marked, .call = clerk_call, .code_change = clerk_change);

static es_answer porter_info(marked *self, es_term message)
{
    slip *s = es_struct_of(slip, message);
    self->mark =
        s ? es_keep(ES_TUPLE(s->first, s->second, (const char *)s->text)) : es_from_atom(es_am_undefined);
    es_free(s);
    return es_noreply();
}
ES_SERVER(porter_server, marked, .call = clerk_call, .info = porter_info);
ES_POOL(staff_pool, .worker = &porter_server, .size = 2);

/* ---- a server whose state is described; odd.c has other fields ---- */

typedef struct {
    int32_t low, high;
} range;
ES_STRUCT(range, low, high);
ES_SERVER(range_server, range, .state = ES_STATE(range));

/* ---- a state machine, whose states are reordered ---- */

static es_step shut(marked *self, const es_event *event);
static es_step wide(marked *self, const es_event *event);

static es_step gate_init(marked *self, es_term args)
{
    (void)self, (void)args;
    return es_next_state(shut);
}

static es_step shut(marked *self, const es_event *event)
{
    (void)self;
    if (event->type == ES_EVENT_CALL)
        es_reply_to(event->from, ES_TUPLE(VERSION, false));
    return es_is(event->content, open_) ? es_next_state(wide) : es_keep_state();
}

static es_step wide(marked *self, const es_event *event)
{
    (void)self;
    if (event->type == ES_EVENT_CALL)
        es_reply_to(event->from, ES_TUPLE(VERSION, true));
    return es_keep_state();
}
#if VERSION == 1
ES_STATEM(gate_machine, marked, .init = gate_init, .states = ES_STATES(shut, wide));
#else
ES_STATEM(gate_machine, marked, .init = gate_init, .states = ES_STATES(wide, shut));
#endif

/* ---- the tree ---- */

ES_SUPERVISOR(tills_supervisor, .strategy = ES_SIMPLE_ONE_FOR_ONE, .intensity = 1000,
              ES_CHILDREN({.id = "till", ES_START(till_server), .restart = ES_TEMPORARY}));
ES_SUPERVISOR(crowd_supervisor, .strategy = ES_SIMPLE_ONE_FOR_ONE, .partitions = 2, .intensity = 1000,
              ES_CHILDREN({.id = "porter", ES_START(porter_server)}));

#if VERSION == 1
#define OWN_CHILD                                               \
    {                                                           \
        .id = "early", ES_START(porter_server, .name = "early") \
    }
#else
#define OWN_CHILD                                             \
    {                                                         \
        .id = "late", ES_START(porter_server, .name = "late") \
    }
#endif

static es_answer root_init(es_supervisor_spec *spec, es_term args)
{
    static const es_child_spec alone = {.id = "alone", ES_START(porter_server), .isolated = true};
    (void)args;
    if (shop_switches()->isolates_in == VERSION) {
        spec->children = &alone;
        spec->child_count = 1;
    }
    (void)!es_register(root, es_self());
    return es_ok();
}

ES_SUPERVISOR(
    root_supervisor, .init = root_init, .intensity = VERSION == 3 ? 2 : 1000, .period_s = 100,
    ES_CHILDREN({.id = "till", ES_START(till_server, .name = "till")},
                {.id = "clerk", ES_START(clerk_server, .name = "clerk")},
                {.id = "porter", ES_START(porter_server, .name = "porter")},
                {.id = "gate", ES_START(gate_machine, .name = "gate")},
                {.id = "news", ES_START(es_event_manager, .name = "news")},
                {.id = "staff", ES_START(staff_pool, .name = "staff")},
                {.id = "tills", ES_START(tills_supervisor, .name = "tills"), .type = ES_CHILD_SUPERVISOR},
                {.id = "crowd", ES_START(crowd_supervisor, .name = "crowd"), .type = ES_CHILD_SUPERVISOR},
                OWN_CHILD));

static es_term send_edition(es_term arguments)
{
    (void)arguments;
    if (shop_switches()->crashes_in == VERSION)
        __builtin_trap();
    return es_keep(VERSION);
}
ES_EXPORT(shop, edition, 0, send_edition);

ES_APPLICATION(shop, .version = TEXT(VERSION), .supervisor = &root_supervisor,
               .env = "#{edition => " TEXT(VERSION) "}");
