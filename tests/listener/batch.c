/* batch.c - .batches_output: messages share a write, within bounds, and no exit loses their output. */
#include "base/fail.h"
#include "behaviour/move.h"
#include "behaviour/part.h"
#include "client.h"
#include "platform/clock.h"
#include "proc/node/hooks.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/when_idle.h"
#include "real_node.h"

ES_ATOMS(stop, crash, die, spin, listens, dawdle, flush, starve, sleeps, calls, hibernates, blocks, naps);

enum { MS = 1000000, HOLD_NS = 20 * MS, BURST = 16 };

/* ---- the writes of a simulated server. Clients write nothing here ---- */

static _Atomic int handled_count;
static int write_count, handled_at_first_write;
static int64_t write_ns;
static bool has_lacked_memory;

ssize_t __real_esi_sim_send(int fd, const void *data, size_t size, int flags);
ssize_t __wrap_esi_sim_send(int fd, const void *data, size_t size, int flags);
ssize_t __wrap_esi_sim_send(int fd, const void *data, size_t size, int flags)
{
    if (write_count == 0)
        handled_at_first_write = handled_count;
    write_count++;
    write_ns = es_now_ns();
    has_lacked_memory = esi_fail_stop();
    return __real_esi_sim_send(fd, data, size, flags);
}

/* ---- a subscriber: it writes each binary, and obeys atoms ---- */

static _Atomic bool is_blocking;

/* Takes time without a wait, which would send the output. */
static void yield_until(int64_t end_ns)
{
    while (es_now_ns() < end_ns)
        es_yield();
}

static void outlast_hold(void)
{
    yield_until(es_now_ns() + (int64_t)2 * HOLD_NS);
}

static void subscriber_wait(es_term how)
{
    if (es_is(how, sleeps))
        es_sleep(ES_INFINITY);
    if (es_is(how, naps))
        es_sleep(1);
    if (es_is(how, calls))
        es_drop(es_call(es_whereis(calls), 0, ES_INFINITY));
    while (es_is(how, hibernates))
        es_hibernate();
    if (es_is(how, blocks)) {
        ES_BLOCKING {
            while (is_blocking)
                usleep(1000);
        }
    }
}

static es_answer subscriber_info(session *self, es_term message)
{
    (void)self;
    handled_count++;
    if (es_is_bitstring(message))
        es_connection_write(message);
    if (es_is(message, crash))
        es_exit(es_am_badarg);
    if (es_is(message, die))
        es_send_exit(es_self(), es_am_kill);
    if (es_is(message, spin))
        es_send(es_self(), spin);
    if (es_is(message, listens)) {
        outlast_hold();
        es_receive {
            es_case(ES_ANY)
                es_connection_write("stray");
            es_after(0) {
            }
        }
    }
    if (es_is(message, dawdle))
        outlast_hold();
    if (es_is(message, flush)) {
        EXPECT_INT(es_connection_flush(), 0);
        yield_until(INT64_MAX);
    }
    subscriber_wait(message);
    int allocation;
    if (es_match(message, ES_TUPLE(starve, &allocation))) {
        es_connection_write("x");
        esi_fail_after((uint64_t)allocation);
    }
    return es_is(message, stop) ? es_stop(es_am_normal) : es_ok();
}

SESSION_SERVER(subscriber, .info = subscriber_info);
ES_LISTENER(batching, .server = &subscriber, LOOPBACK, .batches_output = true);
ES_LISTENER(limited, .server = &subscriber, LOOPBACK, .batches_output = true, .message_limit = 4);
ES_LISTENER(prompt, .server = &subscriber, LOOPBACK);

struct client {
    int fd;
    es_pid server;
};

static struct client client_of(const es_behaviour *listener)
{
    const int fd = dial(es_start(listener, es_self()));
    const es_pid server = next_server();
    es_sleep(1); /* lets a simulated server take its first turn */
    write_count = 0;
    return (struct client){fd, server};
}

/* The server finds `next` in its mailbox directly after `text`. */
static void send_together(es_pid server, const char *text, es_atom next)
{
    EXPECT_INT(es_suspend(server), ES_OK);
    es_send(server, text);
    es_send(server, next);
    EXPECT_INT(es_resume(server), ES_OK);
}

/* The subscribers may run between any two messages. Returns the number of writes. */
static int writes_of_a_burst(const es_behaviour *listener)
{
    const struct client clients[] = {client_of(listener), client_of(listener)};
    for (int i = 0; i < BURST; i++) {
        for (int k = 0; k < 2; k++) {
            es_send(clients[k].server, "x");
            es_yield();
        }
    }
    for (int k = 0; k < 2; k++)
        EXPECT_READ(clients[k].fd, "xxxxxxxxxxxxxxxx");
    return write_count;
}

SIMULATED_STORY(a_burst_shares_one_write_for_each_subscriber_only_with_the_field, "")
{
    EXPECT_INT(writes_of_a_burst(&batching), 2);
    EXPECT_INT(writes_of_a_burst(&prompt), 2 * BURST);
}

SIMULATED_STORY(an_idle_node_adds_no_delay, "")
{
    const struct client client = client_of(&batching);
    for (int i = 0; i < 2; i++) {
        const int64_t begin_ns = es_now_ns();
        es_send(client.server, "x");
        EXPECT_READ(client.fd, "x");
        EXPECT_INT(write_ns, begin_ns);
        es_sleep(1);
    }
}

static void yields_for_ever(void)
{
    for (;;)
        es_yield();
}

SIMULATED_STORY(a_busy_scheduler_holds_output_for_20_ms, "")
{
    const struct client client = client_of(&batching);
    const es_pid busy = es_spawn(yields_for_ever);
    for (int i = 0; i < 2; i++) {
        const int64_t begin_ns = es_now_ns();
        es_send(client.server, "x");
        EXPECT_READ(client.fd, "x");
        EXPECT_COMPARE(write_ns - begin_ns, >=, HOLD_NS);
        EXPECT_COMPARE(write_ns - begin_ns, <=, HOLD_NS + 2 * MS);
    }
    es_send_exit(busy, es_am_kill);
}

SIMULATED_STORY(a_server_rests_after_a_message_but_not_after_a_call_and_can_be_killed_meanwhile, "")
{
    const struct client client = client_of(&batching);
    const es_pid busy = es_spawn(yields_for_ever);
    const int64_t begin_ns = es_now_ns();
    for (int i = 0; i < BURST; i++)
        EXPECT_INT(es_try_ask(client.server, "", patience_ms(), 0), ES_OK);
    EXPECT_COMPARE(es_now_ns() - begin_ns, <, HOLD_NS);
    EXPECT_READ(client.fd, "<><><><><><><><><><><><><><><><>");
    handled_count = 0;
    es_send(client.server, "x");
    while (handled_count == 0)
        es_yield();
    for (int i = 0; i < BURST; i++) {
        es_send(client.server, "y");
        es_yield();
    }
    EXPECT_INT(handled_count, 1);
    es_send_exit(client.server, es_am_kill);
    EXPECT_READ(client.fd, "x");
    es_send_exit(busy, es_am_kill);
}

SIMULATED_STORY(a_server_with_a_message_limit_does_not_rest, "")
{
    const struct client client = client_of(&limited);
    handled_count = 0;
    const es_pid busy = es_spawn(yields_for_ever);
    const int64_t begin_ns = es_now_ns();
    for (int i = 0; i < BURST; i++) {
        es_send(client.server, "y");
        while (handled_count <= i)
            es_yield();
    }
    EXPECT_COMPARE(es_now_ns() - begin_ns, <, HOLD_NS);
    es_send_exit(busy, es_am_kill);
}

static _Atomic bool is_computing;

static void computes(void)
{
    while (is_computing)
        continue;
}

static void expect_output_beside(void (*work)(void))
{
    enum { WORKERS = 4 };
    const struct client client = client_of(&batching);
    es_pid workers[WORKERS];
    is_computing = true;
    for (int i = 0; i < WORKERS; i++) {
        EXPECT_INT(es_try_ask(client.server, "x", patience_ms(), 0), ES_OK);
        es_send(client.server, "y");
        workers[i] = es_spawn(work);
        EXPECT_READ(client.fd, "<x>y");
        es_send(client.server, "z");
        EXPECT_READ(client.fd, "z");
    }
    is_computing = false;
    for (int i = 0; i < WORKERS; i++)
        es_send_exit(workers[i], es_am_kill);
}

REAL_STORY(output_is_sent_while_other_processes_keep_every_scheduler_busy, 1, "")
{
    expect_output_beside(yields_for_ever);
    expect_output_beside(computes);
}

STORY_WITH(output_is_sent_although_the_mailbox_never_becomes_empty, 1, "", play_on_one_scheduler)
{
    const struct client client = client_of(&batching);
    send_together(client.server, "x", spin);
    EXPECT_READ(client.fd, "x");
    es_send(client.server, stop);
}

SIMULATED_STORY(output_of_16_kib_is_not_held, "")
{
    const struct client client = client_of(&batching);
    es_send(client.server, es_bytes(big, (16 << 10) - 1));
    packets_of(client.server);
    EXPECT_INT(write_count, 0);
    es_send(client.server, "x");
    packets_of(client.server);
    EXPECT_COMPARE(write_count, >, 0);
}

SIMULATED_STORY(output_is_sent_if_there_is_no_memory_to_hold_it, "")
{
    int allocation = 0;
    do {
        const struct client client = client_of(&batching);
        has_lacked_memory = false;
        allocation++;
        es_send(client.server, ES_TUPLE(starve, allocation));
        es_sleep(1); /* a read that waits would allocate too */
        EXPECT_READ(client.fd, "x");
    } while (has_lacked_memory);
    EXPECT_COMPARE(allocation, >, 1);
}

STORY(held_output_is_sent_once_after_a_stop_a_crash_or_a_kill, "")
{
    const es_atom endings[] = {stop, crash, die};
    for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
        const struct client client = client_of(&batching);
        send_together(client.server, "last", endings[i]);
        EXPECT_READ(client.fd, "last");
        EXPECT_INT(rest_of(client.fd), 0);
    }
}

STORY(a_callback_that_computes_can_flush_held_output_first, "")
{
    const struct client client = client_of(&batching);
    send_together(client.server, "x", flush);
    EXPECT_READ(client.fd, "x");
    es_send_exit(client.server, es_am_kill);
    EXPECT_INT(rest_of(client.fd), 0);
}

static void sleeps_for_ever(void)
{
    es_sleep(ES_INFINITY);
}

STORY(held_output_is_sent_once_before_a_callback_waits, "")
{
    const es_atom waits[] = {sleeps, calls, hibernates};
    const es_pid callee = es_spawn(sleeps_for_ever);
    EXPECT_INT(es_register(calls, callee), ES_OK);
    for (size_t i = 0; i < sizeof waits / sizeof *waits; i++) {
        const struct client client = client_of(&batching);
        send_together(client.server, "x", waits[i]);
        EXPECT_READ(client.fd, "x");
        es_send_exit(client.server, es_am_kill);
        EXPECT_INT(rest_of(client.fd), 0);
    }
    es_send_exit(callee, es_am_kill);
}

SIMULATED_STORY(the_terminate_hook_still_runs_after_such_a_wait, "")
{
    const struct client client = client_of(&batching);
    send_together(client.server, "x", naps);
    EXPECT_READ(client.fd, "x");
    es_send(client.server, crash);
    EXPECT_EQUAL(end_reason(client.server), es_am_badarg);
}

REAL_STORY(held_output_is_sent_before_a_blocking_section, 1, "")
{
    const struct client client = client_of(&batching);
    is_blocking = true;
    send_together(client.server, "x", blocks);
    EXPECT_READ(client.fd, "x");
    is_blocking = false;
}

SIMULATED_STORY(a_callback_receives_nothing_if_a_hold_ends_while_it_runs_or_before, "")
{
    const struct client client = client_of(&batching);
    send_together(client.server, "x", listens);
    EXPECT_READ(client.fd, "x");
    send_together(client.server, "y", dawdle);
    es_send(client.server, listens);
    EXPECT_READ(client.fd, "y");
    EXPECT_INT(es_try_ask(client.server, "z", patience_ms(), 0), ES_OK);
    EXPECT_READ(client.fd, "<z>");
}

/* ---- callbacks that no message causes ---- */

static int listened_count, stray_count;
static bool is_listening, is_undone;

static void listen_for_anything(void)
{
    if (!is_listening)
        return;
    outlast_hold();
    es_receive {
        es_case(ES_ANY)
            stray_count++;
        es_after(0) {
        }
    }
    listened_count++;
}

static void curious_configure(session *self)
{
    (void)self;
    listen_for_anything();
}

static es_err curious_code_change(session *self, es_term old, es_term extra)
{
    (void)self, (void)old, (void)extra;
    listen_for_anything();
    return ES_OK;
}

static void curious_terminate(session *self, es_term reason)
{
    (void)self, (void)reason;
    listen_for_anything();
}

ES_SERVER(curious, session, .init = session_init, .packet = session_packet, .info = subscriber_info,
          .configure = curious_configure, .code_change = curious_code_change, .terminate = curious_terminate);
ES_SERVER(write_only, session, .init = session_init, .info = subscriber_info, .configure = curious_configure,
          .code_change = curious_code_change);
ES_LISTENER(curious_listener, .server = &curious, LOOPBACK, .batches_output = true);
ES_LISTENER(write_only_listener, .server = &write_only, LOOPBACK, .batches_output = true);
ES_LISTENER(prompt_curious_listener, .server = &curious, LOOPBACK);

/* Takes the steps of an upgrade, from a server to the same one. */
static bool moves_at_safe_point(struct esi_process *self)
{
    const struct esi_gen *gen = self->react_state;
    esi_leave();
    const struct esi_part *part = esi_part_of(gen->behaviour);
    struct esi_route route = {.from = part, .to = part, .old = es_from_atom(es_am_undefined)};
    const struct esi_routes routes = {.all = &route, .count = 1, .extra = es_from_atom(es_am_undefined)};
    struct esi_move *move = esi_move_new(&routes);
    EXPECT_INT(esi_move_prepare(move), ES_OK);
    if (is_undone)
        esi_move_undo(move);
    else
        esi_move_commit(move);
    esi_enter();
    return true;
}

static void move_begin(es_pid server)
{
    esi_behaviour_hooks.safe_point = moves_at_safe_point;
    esi_enter();
    struct esi_process *p = esi_process_slot(server.id);
    p->flags |= ESI_FLAG_SAFE_POINT;
    esi_wake(p);
    esi_leave();
}

static struct client quiet_client_of(const es_behaviour *listener)
{
    is_listening = false;
    const struct client client = client_of(listener);
    is_listening = true;
    listened_count = stray_count = 0;
    return client;
}

/* The hold of "x" ends before the next callback if the server rests, and otherwise during it. */
static void hold_begin(struct client client, bool rests)
{
    handled_count = 0;
    es_send(client.server, rests ? es_bytes("x", 1) : es_bytes(big, 2 << 10));
    while (handled_count == 0)
        es_yield();
}

static void expect_held_output(struct client client, bool rests)
{
    char bytes[2 << 10];
    const size_t size = rests ? 1 : sizeof bytes;
    EXPECT_INT(es_read_exactly(client.fd, bytes, size, soon()), size);
}

static void expect_quiet_moves(const es_behaviour *listener, bool rests)
{
    const struct client client = quiet_client_of(listener);
    for (int i = 0; i < 3; i++) {
        is_undone = i == 1;
        listened_count = 0;
        hold_begin(client, rests);
        move_begin(client.server);
        expect_held_output(client, rests);
        EXPECT_INT(listened_count, is_undone ? 1 : 2);
        EXPECT_INT(stray_count, 0);
        es_sleep(1);
    }
    is_listening = false;
}

SIMULATED_STORY(the_callbacks_of_an_upgrade_receive_nothing_and_held_output_follows_a_commit_or_an_undo, "")
{
    for (int rests = 0; rests < 2; rests++) {
        expect_quiet_moves(&curious_listener, rests);
        expect_quiet_moves(&write_only_listener, rests);
    }
}

static es_err drowsy_code_change(session *self, es_term old, es_term extra)
{
    (void)self, (void)old, (void)extra;
    es_sleep(2 * HOLD_NS / MS);
    return ES_OK;
}

static es_answer drowsy_sent(session *self)
{
    es_send(self->test, flush);
    return es_ok();
}

SESSION_SERVER(drowsy, .info = subscriber_info, .code_change = drowsy_code_change, .sent = drowsy_sent);
ES_LISTENER(drowsy_listener, .server = &drowsy, LOOPBACK, .batches_output = true);

SIMULATED_STORY(sent_is_called_although_a_callback_of_an_upgrade_has_sent_the_output, "")
{
    const struct client client = client_of(&drowsy_listener);
    is_undone = false;
    hold_begin(client, false);
    move_begin(client.server);
    expect_held_output(client, false);
    EXPECT(got(flush));
}

SIMULATED_STORY(input_is_read_although_a_callback_of_an_upgrade_has_received_its_notification, "")
{
    const struct client client = quiet_client_of(&prompt_curious_listener);
    is_undone = false;
    move_begin(client.server);
    es_sleep(1);
    say(client.fd, "x");
    EXPECT_READ(client.fd, "x");
    EXPECT_INT(stray_count, 1);
    is_listening = false;
}

SIMULATED_STORY(terminate_receives_nothing_if_a_hold_ends_while_it_runs, "")
{
    const struct client client = quiet_client_of(&curious_listener);
    send_together(client.server, "x", stop);
    EXPECT_READ(client.fd, "x");
    EXPECT_INT(listened_count, 1);
    EXPECT_INT(stray_count, 0);
}

/* The hold ends while `waiting` messages are in the mailbox. Returns how many of them share its write. */
static int late_messages_of(struct client client, int waiting)
{
    EXPECT_INT(es_suspend(client.server), ES_OK);
    es_send(client.server, "x");
    es_send(client.server, dawdle);
    for (int i = 0; i < waiting; i++)
        es_send(client.server, ping);
    write_count = 0;
    handled_count = 0;
    EXPECT_INT(es_resume(client.server), ES_OK);
    EXPECT_READ(client.fd, "x");
    packets_of(client.server);
    return handled_at_first_write - 2;
}

SIMULATED_STORY(at_most_127_waiting_messages_delay_the_write_at_the_end_of_each_hold, "")
{
    const struct client client = client_of(&batching);
    EXPECT_INT(late_messages_of(client, 200), 127);
    EXPECT_INT(late_messages_of(client, 100), 100);
    EXPECT_INT(late_messages_of(client, 256), 127);
}

STORY(the_reply_to_a_packet_follows_held_output, "")
{
    const struct client client = client_of(&batching);
    EXPECT_INT(es_try_ask(client.server, "news", patience_ms(), 0), ES_OK);
    say(client.fd, "reply");
    EXPECT_READ(client.fd, "<news>reply");
}

/* A node may stop before its scheduler is idle. The queue moves to a scheduler that no thread uses. */
SIMULATED_STORY(a_scheduler_that_stops_frees_the_signals_of_its_holds, "")
{
    static struct esi_scheduler stopped;
    const struct esi_process *self = esi_enter();
    struct esi_when_idle *queue = &esi_worker_self()->scheduler->when_idle;
    for (int i = 0; i < 2; i++) {
        struct esi_message *signal = esi_message_new(ESI_WHEN_IDLE_BYTES);
        signal->to = self->id;
        esi_when_idle_send(signal, false);
    }
    stopped.when_idle.first = queue->first;
    queue->first = NULL;
    queue->next_ns = ESI_NO_DEADLINE;
    esi_when_idle_fini(&stopped);
    esi_leave();
    EXPECT(!stopped.when_idle.first);
}
