/* reach.c - connects to the first of several addresses that answers.
 *
 * A separate process tries each address. The next attempt starts when one has failed, or after 250 ms without
 * an answer, as RFC 8305 recommends. So an address that does not answer costs 250 ms and not the whole time
 * until the deadline.
 *
 *   attempt                                     caller
 *   {Race, Index, Descriptor, 0, ""}       -->
 *                                          <--  take, to the first one; the others are killed, and their
 *                                               sockets close with them
 *   the descriptor, and the exit `normal`  -->
 *
 * A message can fail for lack of memory. Its sender then ends or gives up, so that no side waits for ever. */
#include "tls/reach.h"

#include <string.h>

ES_ATOMS(take);

enum { NEXT_ATTEMPT_MS = 250 };

struct attempt {
    es_pid pid; /* ES_NO_PID: the attempt has ended */
    es_ref monitor;
};

struct race {
    es_ref id;
    struct attempt attempts[ESI_TLS_ADDRESSES];
    int64_t started, running;
    int64_t first; /* the index of the attempt that is connected, or -1 */
    int fd;        /* its descriptor */
    es_err error;  /* of the last one that failed, ... */
    int code;      /* ... with errno ... */
    char why[256]; /* ... and in words */
};

static void attempt_main(es_term argument)
{
    es_pid caller;
    es_ref race;
    int64_t index, deadline_ns;
    es_bin bytes;
    es_address address;
    if (!es_match(argument, ES_TUPLE(&caller, &race, &index, &deadline_ns, &bytes)))
        return;
    memcpy(&address, bytes.data, sizeof address);
    int64_t fd = es_connect(&address, deadline_ns);
    int code = fd < 0 ? *es_errno() : 0;
    if (es_send(caller, ES_TUPLE(race, index, fd, code, fd < 0 ? es_last_detail() : "")) != ES_OK || fd < 0)
        return;
    es_receive
        es_case(take) {
        }
    if (es_fd_give((int)fd, caller) != ES_OK)
        es_exit(es_am_shutdown);
}

static void note_failure(struct race *race, es_err error, int code, const char *why, size_t length)
{
    race->error = error;
    race->code = code;
    snprintf(race->why, sizeof race->why, "%.*s", (int)length, why);
}

static void reach_forget(struct race *race, int64_t index)
{
    es_demonitor(race->attempts[index].monitor, ES_DEMONITOR_FLUSH);
    race->attempts[index].pid = ES_NO_PID;
    race->running--;
}

static void reach_start_next(struct race *race, const es_address *address, int64_t deadline_ns)
{
    int64_t index = race->started++;
    struct attempt *attempt = &race->attempts[index];
    attempt->pid =
        es_spawn_opt(ES_WITH(.monitor = &attempt->monitor, .label = "connecting"), attempt_main,
                     ES_TUPLE(es_self(), race->id, index, deadline_ns, es_bytes(address, sizeof *address)));
    if (es_pid_is_none(attempt->pid))
        note_failure(race, es_last_error(), 0, es_last_detail(), strlen(es_last_detail()));
    else
        race->running++;
}

/* The index of the attempt with that monitor, or -1. */
static int64_t reach_find_monitor(const struct race *race, es_ref monitor)
{
    for (int64_t i = 0; i < race->started; i++)
        if (!es_pid_is_none(race->attempts[i].pid) && es_ref_equal(race->attempts[i].monitor, monitor))
            return i;
    return -1;
}

/* Waits until an attempt has succeeded or failed, or until `timeout_ms` have passed. */
static void reach_hear(struct race *race, int64_t timeout_ms)
{
    int64_t index = -1;
    int result = -1, code = 0;
    es_bin why;
    es_ref monitor;
    es_receive {
        es_case(ES_TUPLE(race->id, &index, &result, &code, &why)) {
            if (result >= 0) {
                race->first = index;
                race->fd = result;
            } else {
                note_failure(race, (es_err)result, code, (const char *)why.data, why.size);
                reach_forget(race, index);
            }
        }
        es_case_when(ES_TUPLE(es_am_DOWN, &monitor, ES_ANY, ES_ANY, ES_ANY),
                     reach_find_monitor(race, monitor) >= 0) {
            note_failure(race, ES_ENOMEM, 0, "connect: no memory", 64);
            reach_forget(race, reach_find_monitor(race, monitor));
        }
        es_after(timeout_ms) {
        }
    }
}

/* Also a destructor, since the caller may be ended while it waits. */
static void kill_all(void *resource)
{
    const struct race *race = resource;
    for (int64_t i = 0; i < race->started; i++)
        if (!es_pid_is_none(race->attempts[i].pid))
            es_send_exit(race->attempts[i].pid, es_am_kill);
}

/* The descriptor of the attempt that is connected, or an error. */
static int64_t take_descriptor(struct race *race)
{
    struct attempt *first = &race->attempts[race->first];
    es_term reason;
    bool is_given = false;
    if (es_send(first->pid, take) == ES_OK) {
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, first->monitor, ES_ANY, ES_ANY, &reason)) {
                first->pid = ES_NO_PID;
                is_given = es_is(reason, es_am_normal);
            }
    }
    return is_given ? race->fd : es_fail(ES_ENOMEM, "connect: %s", es_strerror(ES_ENOMEM));
}

/* Ends the remaining attempts and drops the messages that they have sent. */
static void end_attempts(struct race *race)
{
    kill_all(race);
    for (int64_t i = 0; i < race->started; i++) {
        if (es_pid_is_none(race->attempts[i].pid))
            continue;
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, race->attempts[i].monitor, ES_ANY, ES_ANY, ES_ANY)) {
            }
    }
    for (bool more = true; more;)
        es_receive {
            es_case(ES_TUPLE(race->id, ES_ANY, ES_ANY, ES_ANY, ES_ANY)) {
            }
            es_after(0)
                more = false;
        }
}

static int64_t reach_run(struct race *race, const es_address *addresses, int64_t count, int64_t deadline_ns)
{
    race->id = es_make_ref();
    race->first = -1;
    while (race->first < 0 && (race->running || race->started < count)) {
        if (race->started < count)
            reach_start_next(race, &addresses[race->started], deadline_ns);
        if (race->running)
            reach_hear(race, race->started < count ? NEXT_ATTEMPT_MS : ES_INFINITY);
    }
    int64_t fd = race->first < 0 ? race->error : take_descriptor(race);
    end_attempts(race);
    if (race->first < 0) {
        es_fail(race->error, "%s", race->why);
        *es_errno() = race->code;
    }
    return fd;
}

int64_t esi_tls_reach(const es_address *addresses, int64_t count, int64_t deadline_ns)
{
    if (count == 1)
        return es_connect(addresses, deadline_ns);
    struct race *race = es_alloc(sizeof *race);
    if (es_own(race, kill_all) != ES_OK) {
        es_free(race);
        return es_fail(ES_ENOMEM, "connect: %s", es_strerror(ES_ENOMEM));
    }
    int64_t fd =
        reach_run(race, addresses, count < ESI_TLS_ADDRESSES ? count : ESI_TLS_ADDRESSES, deadline_ns);
    es_disown(race);
    es_free(race);
    return fd;
}
