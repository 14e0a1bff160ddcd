/* exchange/soak/node.c - runs the exchange from a release folder, as `engset run` does, and offers faults to
 * the Erlang node (faults.erl).
 *
 *     exchange_soak_node FOLDER NODE [--set exchange.KEY=TERM]...
 *
 * The exchange's journal has a line for each fault, before the fault takes effect. */
#include <engset/release.h>
#include <engset/tls.h>
#include <time.h>
#include "exchange.h"
#include "victims.h"

ES_ATOMS(killed, cut, joined, partition, front, listener, erlang, node, wall_us);

enum { VICTIMS_MAX = 256, JOIN_MS = 1000, JOIN_TRIES = 1000, START_POLL_MS = 10 };

/* Whether the application has started. soak_figures() sets it: that call follows each start, before memory is
 * refused. The application controller must get no request without memory, since its end ends the node. */
static _Atomic bool has_started;

/* Makes this program load libengset-tls: a module's copy does not find that library in a build folder. */
__attribute__((used)) static __typeof__(es_tls_node_join) *const needs_tls = es_tls_node_join;

/* [Count, Ms]: so many processes of calls crash within that time. */
static es_term soak_crash(es_term arguments)
{
    es_pid victims[VICTIMS_MAX];
    struct bug_bag bag = {0};
    int wanted, within_ms;
    if (!es_match(arguments, ES_LIST(&wanted, &within_ms)) || wanted > VICTIMS_MAX)
        es_exit(es_am_badarg);
    const int64_t begun_ms = exchange_now_ms();
    const int count = victims_draw(victims, wanted);
    for (int i = 0; i < count; i++) {
        const int64_t left_ms = begun_ms + i * within_ms / count - exchange_now_ms();
        es_sleep(left_ms > 0 ? left_ms : 0);
        es_info info;
        if (es_process_info(victims[i], &info))
            victim_crash(victims[i], &bag);
    }
    return es_none();
}
ES_EXPORT(soak, crash, 2, soak_crash);

/* One call crashes again and again. */
static es_term soak_crash_repeatedly(es_term arguments)
{
    es_pid victim;
    struct bug_bag bag = {0};
    (void)arguments;
    if (victims_draw(&victim, 1) == 1)
        victim_crash_repeatedly(victim, &bag);
    return es_none();
}
ES_EXPORT(soak, crash_repeatedly, 0, soak_crash_repeatedly);

/* `front` has no name, and a partition is that of a call. ES_NO_PID: there is none at the moment. */
static es_pid supervisor_of_kind(es_atom kind)
{
    es_info info = {.parent = es_whereis(es_atom_equal(kind, front) ? listener : kind)};
    if (es_atom_equal(kind, partition)) {
        int64_t count;
        es_pid *calls = exchange_calls_list(&count);
        info.parent = count > 0 ? calls[es_random() % (uint64_t)count] : ES_NO_PID;
        es_free(calls);
    } else if (!es_atom_equal(kind, front)) {
        return info.parent;
    }
    return es_process_info(info.parent, &info) ? info.parent : ES_NO_PID;
}

/* [front], [partition] or [farewells]: kills that supervisor. A node serves Erlang while the application
 * starts, and a kill would make that start fail. So the kill waits. */
static es_term soak_kill(es_term arguments)
{
    es_atom kind;
    if (!es_match(arguments, ES_LIST(&kind)))
        es_exit(es_am_badarg);
    while (!has_started)
        es_sleep(START_POLL_MS);
    const es_pid victim = supervisor_of_kind(kind);
    if (!es_pid_is_none(victim)) {
        exchange_note(killed, victim, kind);
        es_send_exit(victim, es_am_kill);
    }
    return es_none();
}
ES_EXPORT(soak, kill, 1, soak_kill);

static bool node_answers(es_atom other)
{
    es_term answer = es_none();
    const es_err error = es_rpc(other, erlang, node, es_nil(), JOIN_MS, &answer);
    es_drop(answer);
    return error == ES_OK;
}

/* [Node]: ends the connection to that node, and notes when the node answers again. */
static es_term soak_cut(es_term arguments)
{
    es_atom other;
    if (!es_match(arguments, ES_LIST(&other)))
        es_exit(es_am_badarg);
    if (!node_answers(other))
        return es_none();
    exchange_note(cut, other, es_self());
    (void)!es_disconnect_node(other);
    for (int tries = 0; tries < JOIN_TRIES; tries++) {
        if (node_answers(other)) {
            exchange_note(joined, other, es_self());
            break;
        }
        es_sleep(1 + tries / 10);
    }
    return es_none();
}
ES_EXPORT(soak, cut, 1, soak_cut);

/* Returns {Calls, Processes, Timers}. Its line in the journal relates the journal's times to SIPp's. */
static es_term soak_figures(es_term arguments)
{
    struct timespec now;
    es_node_info info;
    (void)arguments;
    while (!has_started && !es_application_runs("exchange"))
        es_sleep(START_POLL_MS);
    has_started = true;
    clock_gettime(CLOCK_REALTIME, &now);
    exchange_note(wall_us, (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000);
    es_node_info_get(&info);
    return es_keep(ES_TUPLE(exchange_calls_count(), info.processes, es_timer_count()));
}
ES_EXPORT(soak, figures, 0, soak_figures);

int main(int argc, char **argv)
{
    if (argc < 3) {
        fputs("usage: exchange_soak_node FOLDER NODE [--set exchange.KEY=TERM]...\n", stderr);
        return 2;
    }
    const es_release_options release = {
        .folder = argv[1], .node = argv[2], .version = "1.0.0", .trial_ms = ES_INFINITY};
    argv[2] = argv[0];
    return es_release_run(&release, (es_args){argc - 2, argv + 2}, NULL);
}
