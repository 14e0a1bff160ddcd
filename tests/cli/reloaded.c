/* reloaded.c - a version for test_reload.py, which reads its settings in each possible way. */
#include <engset.h>
#include <unistd.h>
#ifdef HAS_LIBRARIES
#include <engset/http.h>
#include <engset/sql.h>
#endif

ES_ATOMS(get, lazy, mode, poison, hang, hold, spawn, count, refresh, later, entity, quota, leave, quit,
         notify, events);

#ifndef LIMIT_MAX
#define LIMIT_MAX 100
#endif
#ifndef SIZE_LIMIT
#define SIZE_LIMIT 100
#endif

static int64_t limit_read(void)
{
    return es_setting_int("app", "limit", 1, LIMIT_MAX);
}

static bool mode_is(es_atom expected)
{
    es_term value;
    return es_application_env("app", mode, &value) == ES_OK && es_is(value, expected);
}

/* Tells the test that the caller waits, until the test removes the file. */
static void file_hold(void)
{
    es_must(es_file_write_all("held", es_bytes("", 0)));
    while (access("held", F_OK) == 0)
        es_sleep(5);
}

typedef struct {
    int64_t limit, later_limit, count;
    es_pid crowd[200];
    bool is_fragile;
} till_state;

static es_answer till_init(till_state *self, es_term args)
{
    self->is_fragile = es_is(args, es_am_true);
    es_setting_int("app", "size", 1, SIZE_LIMIT);
    limit_read();
    return es_ok();
}

static void till_configure(till_state *self)
{
    es_term value;
    self->limit = limit_read();
    if (es_application_env("app", quota, &value) == ES_OK)
        es_setting_int("app", "quota", 1, 100);
    es_must(es_send(es_self(), refresh));
    if (self->is_fragile && mode_is(poison))
        es_exit(poison);
    if (self->is_fragile && mode_is(hang))
        file_hold();
    if (self->is_fragile && mode_is(quit))
        es_exit(es_am_normal);
}

typedef struct {
    es_atom reason;
} guest_state;

static es_answer guest_init(guest_state *self, es_term args)
{
    self->reason = es_is(args, es_am_shutdown) ? es_am_shutdown : es_am_normal;
    es_setting_int("app", "seats", 1, 100);
    return es_ok();
}

static void guest_configure(guest_state *self)
{
    if (mode_is(leave))
        es_exit(self->reason);
}

static es_answer guest_call(guest_state *self, es_term request, es_from from)
{
    return es_stop_reply(es_am_normal, es_am_ok);
}
ES_SERVER(guest, guest_state, .init = guest_init, .configure = guest_configure, .call = guest_call);

static es_answer till_info(till_state *self, es_term message)
{
    if (!es_is(message, refresh))
        return es_unknown(message);
    self->later_limit = limit_read();
    return es_noreply();
}

extern const es_behaviour till;

static es_answer till_call(till_state *self, es_term request, es_from from)
{
    if (es_is(request, count))
        return es_reply(++self->count);
    if (es_is(request, entity))
        return es_reply(es_call(ES_ENTITY("accounts", 1), get, ES_INFINITY));
    if (es_is(request, later))
        return es_reply(self->later_limit);
    if (es_is(request, lazy))
        return es_reply(
            ES_TUPLE(limit_read(), es_setting_text("app", "token"), es_setting_bool("app", "is_open")));
    if (es_is(request, hold))
        file_hold();
    if (es_is(request, notify))
        es_must(es_event_notify(events, hold));
    if (!es_is(request, spawn))
        return es_reply(self->limit);
    int64_t sum = 0;
    for (size_t i = 0; i < sizeof self->crowd / sizeof *self->crowd; i++) {
        int64_t limit;
        if (es_pid_is_none(self->crowd[i]))
            self->crowd[i] = es_start(&till, es_am_false);
        es_must(es_try_ask(self->crowd[i], get, ES_INFINITY, &limit));
        sum += limit;
    }
    return es_reply(sum);
}
ES_SERVER(till, till_state, .init = till_init, .configure = till_configure, .call = till_call,
          .info = till_info);

extern const es_behaviour slow;

/* Both the server and the new supervisor are busy, and neither has a .configure. */
static es_answer idler_call(int *self, es_term request, es_from from)
{
    es_start(&slow, 0);
    return es_reply(es_am_ok);
}
ES_SERVER(idler, int, .call = idler_call);

static es_answer slow_init(es_supervisor_spec *spec, es_term args)
{
    file_hold();
    return es_ok();
}
ES_SUPERVISOR(slow, .init = slow_init, ES_CHILDREN({.id = "idler", ES_START(idler)}));

static void limit_configure(int64_t *self)
{
    *self = limit_read();
}

static es_step door_open(int64_t *self, const es_event *event)
{
    es_must(es_reply_to(event->from, *self));
    return es_keep_state();
}
ES_STATEM(door, int64_t, .states = ES_STATES(door_open), .configure = limit_configure);

static es_step lock_open(int *self, const es_event *event)
{
    file_hold();
    es_must(es_reply_to(event->from, es_am_ok));
    return es_keep_state();
}

static void lock_terminate(int *self, es_term reason, es_term state)
{
}
ES_STATEM(lock, int, .states = ES_STATES(lock_open), .terminate = lock_terminate);

static void session_configure(int64_t *self)
{
    es_connection_write(limit_read() == 7 ? "seven\n" : "other\n");
}

static es_answer session_line(int64_t *self, es_bin line)
{
    es_connection_write("echo\n");
    return es_ok();
}
ES_SERVER(session, int64_t, .configure = session_configure, .framing = ES_PACKET_LINE,
          .packet = session_line);
ES_LISTENER(gate, .server = &session, .address = "127.0.0.1:0", .setting = "gate", .batches_output = true);

static void watcher_configure(int64_t *self)
{
    es_log(ES_LOG_NOTICE, "the event handler has %lld", (long long)limit_read());
}

static es_answer watcher_event(int64_t *self, es_term event)
{
    file_hold();
    return es_ok();
}
ES_EVENT_HANDLER(watcher, int64_t, .configure = watcher_configure, .event = watcher_event);

static es_err watcher_add(void)
{
    es_setting_int("app", "phase", 1, 100);
    return es_event_add(es_event_start(ES_WITH(.name = "events")), ES_HANDLER(watcher), es_nil(), NULL);
}

static es_err app_setup(void)
{
    es_setting_int("app", "seed", 1, 100);
    limit_read();
    return ES_OK;
}

#ifdef HAS_LIBRARIES
static void page_post(es_http *request)
{
    es_bin body;
    if (es_http_try_body(request, &body) == ES_OK)
        es_http_respond(request, 200, NULL, "");
}
ES_HTTP(web, .listener = {.address = "127.0.0.1:0", .setting = "listen"},
        ES_ROUTES({"POST /", page_post}, {"GET /metrics", es_http_metrics}));
ES_SQL(orders, .setting = "database");
ES_SERVICE(single, ES_START(idler), .settings = "app");
#define MORE                                                          \
    {.id = "web", ES_START(web)}, {.id = "orders", ES_START(orders)}, \
    {                                                                 \
        .id = "single", ES_START(single)                              \
    }
#elif defined HAS_ENTITIES
typedef struct {
    int64_t balance;
} account;
ES_STRUCT(account, balance);

static void account_configure(account *self)
{
    self->balance = limit_read();
}

static es_answer account_call(account *self, es_term request, es_from from)
{
    return es_reply(self->balance);
}
ES_SERVER(account_server, account, .configure = account_configure, .call = account_call,
          .state = ES_STATE(account));
ES_ENTITIES(accounts, .server = &account_server, .stored_version = 1, .settings = "app");
#define MORE                                 \
    {                                        \
        .id = "accounts", ES_START(accounts) \
    }
#elif defined HAS_POOL
ES_POOL(guests, .worker = &guest, .size = 1);
#define MORE                             \
    {                                    \
        .id = "guests", ES_START(guests) \
    }
#else
#define MORE
#endif

static es_answer root_init(es_supervisor_spec *spec, es_term args)
{
    es_setting_int("app", "width", 1, 100);
    return es_ok();
}

/* A second restart stops the node. */
ES_SUPERVISOR(
    root, .init = root_init, .intensity = 1, .period_s = 3600,
    ES_CHILDREN(
        {.id = "till", ES_START(till, .name = "till")},
        {.id = "fragile", ES_START(till, .name = "fragile", .args = "true")},
        {.id = "fragile2", ES_START(till, .name = "fragile2", .args = "true")},
        {.id = "idler", ES_START(idler, .name = "idler")}, {.id = "gate", ES_START(gate)},
        {.id = "guest", ES_START(guest, .name = "guest", .args = "normal"), .restart = ES_TRANSIENT},
        {.id = "guest2", ES_START(guest, .name = "guest2", .args = "shutdown"), .restart = ES_TRANSIENT},
        {.id = "lock", ES_START(lock, .name = "lock")}, {.id = "door", ES_START(door, .name = "door")},
        MORE));
ES_APPLICATION(app, .version = VERSION, .supervisor = &root, .setup = app_setup, .reads_environment = true,
               ES_PHASES({"watch", watcher_add}),
               .env =
                   "#{limit => 1, size => 1, seed => 1, phase => 1, width => 1, is_open => true, database => "
                   "\"a.db\", listens => 1, seats => 1}");
