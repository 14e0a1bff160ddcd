/* tests/swarm/features/signals.c - messages, links, monitors, aliases and timers. */
#include "../swarm.h"

/* ------------------------ messages: a sender that is terminated has sent a gapless sequence */

enum { SENDERS = 3, MESSAGES = 20, PAYLOAD_BYTES_MAX = 6000 };

static void sender_main(void)
{
    const es_pid receiver = swarm_parent();
    char payload[PAYLOAD_BYTES_MAX];
    for (int number = 0; number < MESSAGES; number++) {
        const size_t size = swarm_below(swarm_one_in(8) ? PAYLOAD_BYTES_MAX : 100);
        swarm_fill(payload, size, number);
        es_send(receiver, ES_TUPLE(es_self(), number, es_bytes(payload, size)));
        if (swarm_one_in(4))
            swarm_crash_point();
    }
    swarm_idle();
}

/* Returns false if the sender's exit comes instead. */
static bool messages_receive(es_pid sender, int expected)
{
    int number;
    es_bin payload;
    es_receive {
        es_case(ES_TUPLE(sender, &number, &payload)) {
            CHECK_INT("SIG-03 SIG-09", number, ==, expected);
            CHECK("SIG-08", swarm_is_filled(payload.data, payload.size, number));
        }
        es_case(ES_TUPLE(es_am_EXIT, sender, ES_ANY))
            return false;
    }
    return true;
}

static void messages_step(void)
{
    es_pid senders[SENDERS];
    for (int i = 0; i < SENDERS; i++)
        senders[i] = es_spawn_link(sender_main);
    swarm_jitter();
    for (int i = 0; i < SENDERS; i++) {
        const int last_needed = swarm_below(MESSAGES);
        int count = 0;
        for (; messages_receive(senders[i], count); count++)
            if (count == last_needed)
                swarm_terminate(senders[i]);
        CHECK_INT("LNK-31", count, >, last_needed);
    }
}
SWARM_FEATURE(messages);

/* ------------------------ kills: a process exits whatever it is doing, and handles no later message */

static void target_main(void)
{
    for (;;) {
        swarm_jitter();
        if (swarm_one_in(8))
            es_hibernate();
        es_receive {
            es_case(ES_ANY)
                FAIL("LNK-32", "a process handled a message that was sent after its kill");
            es_after(swarm_below(2))
                break;
        }
    }
}

static void kills_step(void)
{
    const es_pid pid = es_spawn_link(target_main);
    swarm_jitter();
    if (swarm_one_in(4))
        CHECK_OK("LNK-36", es_suspend(pid));
    const struct swarm_victim victim = swarm_kill(pid);
    es_send(pid, es_am_data);
    CHECK("LNK-33", !es_is_alive(pid));
    swarm_await_exit(victim);
}
SWARM_FEATURE(kills);

/* ------------------------ links: a reason passes along a chain (LNK-26, LNK-27) */

static void chain_main(es_term arguments)
{
    es_pid worker;
    int remaining;
    CHECK_MATCH("spawn.h", arguments, ES_TUPLE(&worker, &remaining));
    if (remaining > 0)
        es_spawn_link(chain_main, ES_TUPLE(worker, remaining - 1));
    else
        es_send(worker, ES_TUPLE(es_am_last, es_self()));
    swarm_idle();
}

static void links_step(void)
{
    const int length = 1 + swarm_below(4);
    const es_pid first = es_spawn_link(chain_main, ES_TUPLE(es_self(), length));
    es_pid last = ES_NO_PID;
    es_receive {
        es_case(ES_TUPLE(es_am_last, &last))
            break;
    }
    struct swarm_victim victim = swarm_terminate(last);

    /* A link and an unlink race with the exit. An EXIT that came later would be a stray message (LNK-25). */
    CHECK_OK("LNK-21", es_link(last));
    swarm_jitter();
    CHECK_OK("LNK-20", es_unlink(last));
    es_receive {
        es_case(ES_TUPLE(es_am_EXIT, last, ES_ANY))
            break;
        es_after(0)
            break;
    }
    victim.pid = first;
    swarm_await_exit(victim);
}
SWARM_FEATURE(links);

/* ------------------------ monitors: made and removed while their process exits */

static void monitors_step(void)
{
    es_ref early;
    es_term reason;
    const es_pid pid = es_spawn_opt(ES_WITH(.link = true, .monitor = &early), swarm_idle);
    const es_ref removed = es_monitor(pid);
    swarm_jitter();
    const struct swarm_victim victim = swarm_terminate(pid);
    swarm_jitter();
    const es_ref late = es_monitor(pid);

    const bool was_active = es_demonitor(removed, ES_DEMONITOR_INFO);
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, removed, ES_ANY, pid, ES_ANY))
            CHECK("MON-21", !was_active);
        es_after(0)
            CHECK("MON-21", was_active);
    }
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, late, ES_ANY, pid, es_am_noproc))
            break;
        es_case(ES_TUPLE(es_am_DOWN, late, ES_ANY, pid, &reason))
            CHECK_REASON("MON-20", victim, reason);
    }
    CHECK("MON-22", !es_is_alive(pid));
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, early, ES_ANY, pid, &reason))
            CHECK_REASON("MON-17", victim, reason);
    }
    swarm_await_exit(victim);
}
SWARM_FEATURE(monitors);

/* ------------------------ aliases: of two concurrent replies, one arrives (ALI-02) */

static void replier_main(es_term alias)
{
    swarm_jitter();
    es_send(alias, ES_TUPLE(es_am_reply, alias));
}

static void aliases_step(void)
{
    const es_ref alias = es_alias(ES_ALIAS_REPLY);
    const es_pid first = es_spawn_link(replier_main, alias);
    const es_pid second = es_spawn_link(replier_main, alias);
    swarm_join(first);
    swarm_join(second);
    es_receive {
        es_case(ES_TUPLE(es_am_reply, alias))
            break;
        es_after(0)
            FAIL("ALI-02 LNK-31", "neither reply has arrived");
    }
}
SWARM_FEATURE(aliases);

/* ------------------------ timers: a cancel races with the expiry (TMR-14) */

enum { HOUR_MS = 3600 * 1000 };

static void timers_step(void)
{
    /* Only the exit of its receiver removes this timer (TMR-10). The driver counts those that remain. */
    const struct swarm_victim victim = swarm_terminate(es_spawn_link(swarm_idle));
    swarm_jitter();
    es_send_after(HOUR_MS, victim.pid, es_am_tick);
    swarm_await_exit(victim);

    const int time_ms = swarm_below(3);
    const int64_t due_ns = es_deadline_in_ms(time_ms);
    const es_ref timer = es_start_timer(time_ms, es_self(), es_am_tick);
    es_sleep(swarm_below(2));
    if (swarm_one_in(2)) {
        const int64_t left_ms = es_cancel_timer(timer);
        if (left_ms >= 0)
            return;
    }
    es_receive {
        es_case(ES_TUPLE(es_am_timeout, timer, es_am_tick))
            CHECK_INT("TMR-13", es_now_ns(), >=, due_ns);
    }
    CHECK_INT("TMR-02", es_cancel_timer(timer), ==, ES_ENOTFOUND);
}
SWARM_FEATURE(timers);
