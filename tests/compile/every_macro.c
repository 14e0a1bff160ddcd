/* every_macro.c - uses each public macro that has parameters or opens a block. It is compiled, never run:
 * tests/source/test_public_headers.py checks that no compiler warns, and that no macro is missing here. It
 * compiles this file as C++, too. */
#include <engset.h>
#include <engset/contract.h>
#include <engset/http.h>
#include <engset/interface.h>
#include <engset/sql.h>
#include <engset/tls.h>

ES_ATOMS(get, put);
ES_ATOMS(ok);
ES_ATOMS(later); /* two in one line */
ES_ATOM(node_down, "node.down");

typedef struct {
    int32_t length;
    uint8_t bytes[60];
} frame;
#ifndef __cplusplus
ES_STRUCT(frame, length, bytes);
enum { SHORT_FRAME = 1, LONG_FRAME = 60 };
ES_ENUM(frame, length, SHORT_FRAME, LONG_FRAME);

typedef struct {
    frame first, more[2];
    es_term title;
    es_ref ref;
} film;
ES_STRUCT(film, ES_NESTED(frame, first), ES_NESTED(frame, more), title, ES_TRANSIENT(ref));
#endif

/* ------------------------ terms, messages, processes */

es_term terms(es_term term, es_builder *builder)
{
    int64_t n = 0;
    es_build(builder, ES_CONS(1.5, ES_NIL));
    es_drop(es_term_to_binary(ES_T(node_down), 0));
    if (es_match(term, ES_TUPLE(put, &n, ES_ANY)))
        return es_keep(ES_MAP(put, n, get, ES_LIST("text", true)));
    return es_keep(ES_TUPLE());
}

int64_t binaries(es_bin bytes, es_queue *queue, char buffer[8])
{
    uint8_t count;
    int16_t number;
    es_bin body;
    if (!es_match_bytes(bytes, ES_UINT(8, &count), ES_INT(16, &number), ES_BYTES(&count, &body),
                        ES_REST(ES_ANY)))
        return es_unpack(bytes, "ID", ES_SIZED(ES_VARINT, &body));
    es_queue_push(queue, ES_BINARY(ES_SIZED_LE(16, body), bytes));
    es_queue_push_front(queue, ok);
    float single = 1;
    es_must(es_pack(buffer, 8, ES_FLOAT(32, single), ES_FLOAT_LE(32, count)));
    es_must(es_unpack(body, ES_FLOAT(32, &single)));
    return es_pack(buffer, 8, ES_UINT_LE(32, count), ES_INT_LE(32, number));
}

static void idles(void)
{
    es_exit(ok);
}

static void counts(es_term n)
{
    es_send_exit(es_self(), n);
}
ES_FUNCTION(counts);

void processes(es_pid pid, es_ref ref)
{
    es_spawn(idles);
    es_spawn_link(counts, 1);
    es_spawn_monitor(&ref, idles);
    es_spawn_opt(ES_WITH(.name = "idle"), idles);
    es_monitor(pid);
    es_monitor_opt(ES_AT(get, put), NULL);
    es_become(es_current(counts), 2);
}

int blocks(int (*call)(void))
{
    int result;
    ES_BLOCKING {
        result = call();
    }
    ES_BLOCKING {
        ES_BLOCKING {
            result += call();
        }
    }
    return result;
}

void sends(es_pid pid, es_ref ref)
{
    es_send(pid, ok);
    es_send_priority(ref, ok);
    es_send_wait(pid, ok, 10);
    es_send_after(10, pid, ok);
    es_send_at(10, pid, ok);
    es_start_timer(10, pid, ok);
    es_start_timer_at(10, pid, ok);
}

void receives(es_pid pid)
{
    int n = 0;
    es_term from;
    es_receive {
        es_case(ES_TUPLE(put, &n))
            es_send(pid, n);
        es_case_when(&n, n > 0)
            es_send(pid, n);
        es_case_call(from, get)
            es_reply_to(from, n);
#ifndef __cplusplus
        es_case_struct(frame, got)
            es_move(pid, got);
#endif
        es_after(10)
            return;
    }
}

#define BLOCK(...)  \
    do {            \
        __VA_ARGS__ \
    } while (0)

void defers(void)
{
    es_defer(es_free, es_alloc(1));
    es_defer(es_free, es_alloc(1));         /* two in one line */
    BLOCK(es_defer(es_free, es_alloc(1));); /* in the argument of another macro */
}

#ifndef __cplusplus
__typeof__(es_new(frame)) memory(es_pid pid, es_term message)
{
    es_defer(es_free, es_new(frame));
    es_send(pid, es_lend(ES_LIST("text", true)));
    for (frame *made = es_new(frame); made; made = NULL)
        es_give(pid, made);
    return es_struct_of(frame, message);
}
#endif

void calls(es_pid pid, es_requests *set, es_response *response, es_term *out)
{
    int n;
    es_request request = es_send_request(pid, get);
    es_ask(pid, get, 10, &n);
    if (es_try_ask(pid, get, 10, &n) == ES_OK)
        es_cast(pid, n);
    es_drop(es_call(pid, get, 10));
    es_try_call(pid, get, 10, out);
    es_check_response(*out, request, out);
    es_requests_add(set, request, get);
    es_requests_check(set, *out, true, response);
    es_drop(es_multi_call(ES_NIL, get, get, 10));
    es_mutex mutex = ES_MUTEX_INIT;
    es_must(es_mutex_lock(&mutex));
}

int others(void)
{
    es_log(ES_LOG_WARNING, "text");
    es_log_with(ES_LOG_WARNING, ES_LOG_FIELDS({"key", "value"}), "%d", 1);
    return ES_CHILD_FD(1) + ES_CHILD_SIGNALED(9);
}

/* ------------------------ channels */

#ifndef __cplusplus
static void reads(es_chan_in(int) in)
{
    int n;
    es_chan_recv(in, &n);
    es_chan_recv_wait(in, &n, 10);
    es_drop(es_chan_reason(in));
}

void channels(es_barrier barrier, es_term *reason)
{
    es_chan(int) numbers = es_chan_new(int, 0);
    es_chan_out(int) out = es_out(numbers);
    es_chan_share(out);
    es_chan_close_after_senders(out);
    es_par
        es_branch(reads, es_in(numbers));
    es_try_par(reason) es_branch(idles);
    es_par_barrier(barrier) es_branch(counts, 1);
    es_chan_send(out, 1);
    es_chan_send_wait(out, 1, 10);
    es_chan_close_with(out, ok);
    es_chan_close(numbers);
}

int alternatives(es_chan(int) numbers, int fd, void *endpoint)
{
    int n = 0;
    es_alt {
        es_alt_recv(numbers, &n) return es_alt_error();
        es_alt_send(numbers, &n) return 1;
        es_alt_readable(fd) return 2;
        es_alt_writable(fd) return 3;
        es_alt_after(10) break;
    }
    es_pri_alt
    {
        es_alt_recv_if(fd > 0, numbers, &n) return 4;
        es_alt_send_if(fd > 1, numbers, &n) return 5;
        es_alt_conversation(endpoint) return 6;
        es_alt_message return 7;
        es_alt_at(10) return 8;
        es_alt_from(10) return 8;
        es_alt_skip return 9;
    }
    return n;
}
#endif

/* ------------------------ behaviours */

static es_answer on_call(frame *self, es_term request, es_from from)
{
    (void)from;
    switch (self->length) {
    case 0:
        return es_reply(ok);
    case 1:
        return es_stop(ok);
    case 2:
        return es_stop_reply(ok, ok);
    case 3:
        return es_with_continue(es_noreply(), later);
    default:
        return es_unknown(request);
    }
}
ES_SERVER(framer, frame, .call = on_call);
#ifndef __cplusplus
ES_SERVER(shown_framer, frame, .call = on_call, .state = ES_STATE(frame));
#endif

static es_err copies(frame *to, const frame *from, es_term extra)
{
    (void)extra;
    *to = *from;
    return ES_OK;
}
ES_CONVERT(framer, "1", frame, copies);
ES_CONVERT_BACK(framer, "1", frame, copies); /* two in one line */

static void acknowledges(es_term args)
{
    es_init_ack(args);
}

void registries(es_pid *pid, es_term *out, es_err *errors)
{
    errors[0] = es_registry_register(ok, 1);
    errors[1] = es_registry_join(ok, 1, 2);
    errors[2] = es_registry_members(ok, 1, out);
    errors[3] = es_start_via(ES_VIA(ok, 1), NULL, &framer, ES_NIL, pid, out);
    errors[4] = es_find_or_start(ES_VIA(ok, 1), NULL, &framer, ES_NIL, pid, out);
    errors[5] = es_find_or_start_child(ok, ES_VIA(ok, 1), ES_NIL, pid, out);
    *pid = es_registry_whereis(ok, 1);
    es_registry_send(ok, 1, 2);
    es_registry_send_except(ok, 1, *pid, 2);
    es_registry_member_count(ok, 1);
    es_registry_leave(ok, 1);
    es_registry_unregister(ok, 1);
}

void starts(es_pid *pid, es_ref *ref, es_term *out)
{
    es_start(&framer, ES_NIL);
    es_start_link(&framer, ES_NIL);
    es_start_monitor(ref, &framer, ES_NIL);
    es_start_opt(NULL, &framer, ES_NIL);
    es_try_start(NULL, &framer, ES_NIL, pid, out);
    es_start_function(NULL, acknowledges, ok, out);
    es_stop_process(*pid, ok, 10);
}

void inspects(es_pid pid, es_term *out)
{
    es_sys_suspend(pid);
    es_sys_resume(pid);
    es_sys_get_state(pid, out);
    es_sys_replace_state(pid, ok);
    es_sys_get_status(pid, out);
    es_sys_change_code(pid, ok, ok);
    es_sys_trace(pid, true);
    es_sys_log(pid, 10);
    es_sys_get_log(pid, out);
    es_sys_statistics(pid, true);
    es_sys_get_statistics(pid, out);
    es_sys_no_debug(pid);
}

#ifndef __cplusplus
static es_step locked(frame *self, const es_event *event)
{
    es_next_event(ES_EVENT_INTERNAL, 1);
    es_next_call(event->from, get);
    es_state_timeout(10, later);
    es_event_timeout(10, later);
    es_named_timeout(later, 10, later);
    es_cancel_state_timeout();
    es_cancel_event_timeout();
    es_cancel_named_timeout(later);
    if (self->length)
        return es_next_state(locked);
    return self->bytes[0] ? es_stop_machine(ok) : es_stop_and_reply(ok, event->from, ok);
}
ES_STATEM(door, frame, .states = ES_STATES(locked));

ES_EVENT_HANDLER(listener, frame, .call = on_call);

es_answer events(es_term *out, int n)
{
    es_pid manager = es_event_start(NULL);
    es_event_which which = ES_HANDLER(listener);
    es_event_add(manager, ES_HANDLER(listener, 1), ok, out);
    es_event_add_supervised(manager, which, ok, out);
    es_event_swap(manager, which, ok, which, ok, out);
    es_event_swap_supervised(manager, which, ok, which, ok, out);
    es_event_call(manager, which, get, 10, out);
    es_event_notify(manager, ok);
    es_event_sync_notify(manager, ok);
    es_event_handlers(manager, out);
    es_event_delete(manager, which, ok, out);
    if (n)
        return n > 1 ? es_remove_handler() : es_swap_handler(ok, which, ok);
    return es_with_swap(es_ok(), ok, which, ok);
}
#endif

static es_term echoes(es_term args)
{
    return args;
}

ES_POOL(framers, .worker = &framer);
#ifndef __cplusplus
ES_SERVICE(framing, ES_START(framer), .nodes = ES_NODES("a@b"));
#endif

void tasks(es_pid *worker, es_term *out)
{
    es_drop(es_task_await(es_task_async(echoes, ok), 10));
    es_task_async_nolink(echoes, ok);
    es_drop(es_task_each(ES_LIST(1, 2), echoes, ES_TASKS(.timeout_ms = 10)));
    es_pool_call(put, get, 10, out);
    es_pool_take(put, 10, worker);
    es_pool_give(put, *worker);
#ifndef __cplusplus
    es_service_hand_over("framing", ok);
#endif
}

/* ------------------------ supervisors, applications, clusters */

ES_SUPERVISOR(root, ES_CHILDREN({.id = "framer", ES_START(framer, .name = "framer")}, {ES_START(framers)}));

void supervises(es_pid pid, const es_child_spec *spec, es_child_counts *counted, es_term *out)
{
    es_start_child(pid, ok, &pid, out);
    es_add_child(pid, spec, &pid, out);
    es_terminate_child(pid, "framer");
    es_restart_child(pid, "framer");
    es_delete_child(pid, "framer");
    es_which_children(pid, out);
    es_count_children(es_partition(&root, 1), counted);
    es_application_set_env("frames", get, 1);
}

static es_err prepares(void)
{
    return ES_OK;
}
ES_APPLICATION(frames, .supervisor = &root, .needs = ES_NEEDS("other"), ES_PHASES({"prepare", prepares}));

ES_EXPORT(frames, echo, 1, echoes);
ES_EXPORT(frames, echo, 2, echoes); /* two in one line */

void clusters(es_atom node, es_pid pid, es_term *out)
{
    es_rpc(node, get, put, ES_NIL, 10, out);
    es_spawn_at(node, get, put, ES_NIL, &pid);
    es_spawn_link_at(node, get, put, ES_NIL, &pid);
    es_global_register(get, pid, NULL);
    es_global_unregister(get);
    es_pg_join(get, put, es_global_whereis(get));
    es_pg_leave(get, put, pid);
    es_pg_members(get, put);
    es_pg_local_members(get, put);
    es_pg_send(get, put, pid, 10);
}

#define main first_main /* a program has only one of the two */
ES_APPLICATION_MAIN(frames);
#undef main

ES_MAIN(args)
{
    (void)args;
}

ES_CONVERT_FIELDS(framer, "2");

#ifndef __cplusplus
typedef struct {
    es_chan_in(int) in;
    es_chan_out(int) outs[2];
} stage;
void runs_stage(stage *self);

void starts_stage(stage *s)
{
    es_spawn(runs_stage, ES_WITH_ENDS(s, in, outs));
}
#endif

frame *persists(void)
{
    return es_persistent_typed(last, frame);
}

ES_LISTENER(front_door, .server = &framer, .address = "127.0.0.1:0");
ES_LISTENER(safe_door, .server = &framer, .setting = "door", ES_LISTENER_TLS(.certificate_file = "door.pem"));

es_err writes(es_pid listener, es_address *at, es_bin bytes, es_term term)
{
    es_connection_write("text", bytes, term, ES_T("literal"));
    if (es_listener_suspend(listener) || es_listener_reload(listener))
        return es_listener_resume(listener);
    return es_listener_address(listener, at);
}

static void answers(es_http *request)
{
    es_http_configure(request, .is_probe = true);
    if (es_http_try_write(request, "text") != ES_OK) {
        es_http_respond_websocket(request, &framer, 1);
        es_http_respond_events(request, &framer, ES_TUPLE(ok, 1));
        es_http_respond(request, 200, NULL, "text");
    }
    if (es_websocket_text("text") || es_websocket_binary(ES_BINARY("a", "b")) ||
        es_http_event("name", NULL, "data"))
        return;
    es_http_respond(request, 200, NULL, "text");
}
ES_HTTP(web_door, .listener = {.setting = "web"}, ES_ROUTES({"GET /{name}", answers}, {"/", answers}));

#ifndef __cplusplus
ES_ENTITIES(keyed_framers, .server = &framer, .stored_version = 1);
#endif
ES_COUNTER(frames_total, "Frames.", "kind");
ES_GAUGE(frames_waiting, "Frames that wait.");
ES_HISTOGRAM(frame_seconds, (0.1, 1), "Time of a frame.");

void routes_and_counts(int key)
{
    es_cast(ES_ENTITY("keyed_framers", key), 1);
#ifndef __cplusplus
    es_must(es_entity_post(ES_ENTITY("keyed_framers", key), 1));
#endif
    es_cast(ES_SERVICE_NAME("framing"), 1);
    es_counter_add(frames_total("short"), 1);
    es_gauge_set(frames_waiting(), 1);
    es_histogram_observe(frame_seconds(), 1);
}

#ifndef __cplusplus
/* A descriptor fits an int without a cast, and still has its type. */
#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wconversion"
int opens(const es_address *at)
{
    int64_t (*function)(const es_address *) = es_udp_open;
    int fd = es_accept(es_listen(at, NULL), NULL, 0);
    _Static_assert(_Generic(es_connect(at, 0), int64_t : 1, default : 0), "");
    es_connect(at, 0);
    es_connect_from(at, at, 0);
    es_socket_retrieve("name");
    es_close(es_file_open("file", 0, 0));
    es_close(es_release_take_fd("name"));
    es_close(fd < 0 ? ES_EINVAL : es_connect(at, function(at)));
    return es_udp_open(at);
}
#pragma GCC diagnostic pop
#endif

int64_t uses_table(es_table table, es_pid heir)
{
    es_table_info info;
    int64_t n = 0;
    if (es_table_insert(table, 1, "a") || es_table_insert_new(table, 2, 2) ||
        es_table_replace(table, 2, 2, 3) || es_table_increment(table, 2, 1, &n) ||
        es_table_set_heir(table, heir) || es_table_give_away(table, heir))
        es_table_clear(table);
    if (es_table_update_field(table, 1, 0, "a") || es_table_increment_field(table, 1, 0, 1, &n) ||
        es_table_count(table, &n, ES_ANY) || es_table_delete_matching(table, ES_ANY, "a"))
        es_drop(es_table_select(table, ES_ANY, ES_ANY));
#ifndef __cplusplus
    es_table_each(table, &n, ES_ANY)
        es_table_range(table, n, ES_ANY, ES_ANY, "a")
            es_table_values(table, 1, &n)
                es_drop(es_table_get(table, n));
#endif
    if (es_table_lookup(table, 1, &n) || es_table_take(table, 1, &n) || es_table_delete(table, 1) ||
        es_table_next(table, 1, &n, ES_ANY) || es_table_previous(table, 1, &n, ES_ANY))
        es_table_free(table);
    return es_table_info_get(table, &info) ? es_table_size(table) : n;
}

ES_SQL(shop_database, .address = "shop.db", ES_MIGRATIONS({.number = 1, .sql = "CREATE TABLE t (v TEXT)"}));

char *queries(void)
{
    es_term rows;
    if (es_sql_query(&shop_database, 10, NULL, "BEGIN") ||
        es_sql_query(&shop_database, 10, &rows, "SELECT $1, $2, $3, $4, $5", ES_SQL_NULL, ES_SQL_BLOB("a"),
                     ES_SQL_DECIMAL("1.5"), ES_SQL_TIME(0), ES_SQL_JSON("[]")))
        return NULL;
    return es_sql_to_json(rows);
}

#ifndef __cplusplus
es_err lists(size_t *sum)
{
    es_listing listing = {.service = "keyed_framers"};
    frame one;
    es_entities_each(&listing, frame, &one)
        *sum += one.length;
    return listing.error;
}
#endif
