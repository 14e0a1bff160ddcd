/* exchange/victims.c - chooses processes that work for a call, and makes them crash by a bug. */
#include "victims.h"
#include <engset/release.h>
#include "exchange.h"

ES_ATOMS(crash, killed, repeats, survives, farewells);

enum {
    LOOP_MS = 20,
    KINDS = BUG_LOOP + 1,
    REPEATS_MAX = 6, /* three end a call, but a restart of `recovery` may miss one */
    REPEAT_MS = 50,
    SUCCESSOR_TRIES = 200,
};

static int bag_draw(struct bug_bag *bag)
{
    if (bag->left == 0)
        for (; bag->left < KINDS; bag->left++)
            bag->bugs[bag->left] = bag->left;
    const int drawn = (int)(es_random() % (uint64_t)bag->left), bug = bag->bugs[drawn];
    bag->bugs[drawn] = bag->bugs[--bag->left];
    return bug;
}

int victims_draw(es_pid *out, int most)
{
    int64_t count;
    es_pid *calls = exchange_calls_list(&count);
    int found = 0;
    while (count > 0 && found < most)
        out[found++] = calls[es_random() % (uint64_t)count];
    es_free(calls);
    return found;
}

/* ---- the end of an endless loop ----
 *
 * A server of its own kills the loop, since it waits without a stack. A process with a stack may be bound to
 * the thread that the loop has taken, if an old word there looks like foreign code, and then never wakes. */

typedef struct {
    es_pid victim;
} stopper;

static es_answer stopper_init(stopper *self, es_term victim)
{
    (void)!es_get_pid(victim, &self->victim);
    return es_with_timeout(es_ok(), LOOP_MS);
}

static es_answer stopper_timeout(stopper *self)
{
    return es_send_exit(self->victim, es_am_kill) == ES_ENOMEM ? es_with_timeout(es_noreply(), LOOP_MS)
                                                               : es_stop(es_am_normal);
}

ES_SERVER(stopper_server, stopper, .init = stopper_init, .timeout = stopper_timeout);

void victim_crash(es_pid victim, struct bug_bag *bag)
{
    const int bug = bag_draw(bag);
    exchange_note(killed, victim, bug_name((enum bug)bug));
    if (bug != BUG_LOOP || !es_pid_is_none(es_start(&stopper_server, victim)))
        es_send(victim, ES_TUPLE(crash, bug));
}

/* ---- a crash that repeats ---- */

/* Waits for the process that takes the call over from `ended`. ES_NO_PID: none has come. */
static es_pid victim_successor(const char *call_id, es_pid ended)
{
    for (int tries = 0; tries < SUCCESSOR_TRIES; tries++) {
        const es_pid pid = es_registry_whereis(exchange_calls, call_id);
        es_sleep(REPEAT_MS);
        if (!es_pid_is_none(pid) && !es_pid_equal(pid, ended))
            return pid;
    }
    return ES_NO_PID;
}

void victim_crash_repeatedly(es_pid victim, struct bug_bag *bag)
{
    es_info first, info;
    if (!es_process_info(victim, &first))
        return;
    const char *call_id = first.label + strlen("call ");
    exchange_note(repeats, call_id);
    es_atom version = es_release_version();
    for (int count = 0; count < REPEATS_MAX; count++) {
        victim_crash(victim, bag);
        victim = victim_successor(call_id, victim);
        if (es_pid_is_none(victim) ||
            (es_process_info(victim, &info) && es_pid_equal(info.parent, es_whereis(farewells))))
            return;
        if (!es_atom_equal(version, es_release_version())) /* the exchange counts again for each version */
            count = -1;
        version = es_release_version();
    }
    exchange_note(survives, call_id);
}
