/* tests/story/charges.c - memory that the runtime holds for a process: it shows by kind, and counts for the
 * limit. */
#include <engset.h>
#include "expect.h"
#include "leftovers.h"
#include "proc/process/charge.h"
#include "quiet.h"
#include "ending.h"

ES_ATOMS(done, nobody);

enum { LIMIT_BYTES = 8000, COUNT = 300, HOUR_MS = 3600000 };

static void releases_nothing(void *resource)
{
    (void)resource;
}

enum way {
    OWN_TIMER,
    PEER_TIMER,
    NAME_TIMER,
    MONITOR,
    LINK,
    SPAWN_LINK,
    ALIAS,
    CHANNEL,
    BUFFER,
    BARRIER,
    RESOURCE,
    WAYS
};

static enum esi_charge_kind take_one(enum way way, es_pid peer)
{
    switch (way) {
    case OWN_TIMER:
    case PEER_TIMER:
        es_send_after(HOUR_MS, way == OWN_TIMER ? es_self() : peer, go);
        return ESI_CHARGE_TIMERS;
    case NAME_TIMER:
        es_send_after(HOUR_MS, nobody, go);
        return ESI_CHARGE_TIMERS;
    case MONITOR:
        es_monitor(peer);
        return ESI_CHARGE_MONITORS;
    case LINK:
        es_must(es_link(es_spawn(waits)));
        return ESI_CHARGE_LINKS;
    case SPAWN_LINK:
        es_spawn_link(waits);
        return ESI_CHARGE_LINKS;
    case ALIAS:
        es_alias(ES_ALIAS_REPLY);
        return ESI_CHARGE_ALIASES;
    case CHANNEL:
    case BUFFER:
        EXPECT(es_chan_new(int, way == BUFFER ? 100 : 0) != NULL);
        return ESI_CHARGE_CHANNELS;
    case BARRIER:
        es_barrier_new();
        return ESI_CHARGE_CHANNELS;
    default:
        es_must(es_own(NULL, releases_nothing));
        return ESI_CHARGE_RESOURCES;
    }
}

static int64_t own_bytes(void)
{
    return info_of(es_self()).runtime_bytes;
}

static bool bound_holds(void)
{
    const struct esi_process *self = esi_process_slot(es_self().id);
    return esi_charged_bytes_bound(self) >= own_bytes();
}

static void hoards(es_term args)
{
    int way = 0;
    es_pid peer = ES_NO_PID;
    EXPECT(es_match(args, ES_TUPLE(&way, &peer)));
    EXPECT_INT(own_bytes(), 0);
    const enum esi_charge_kind kind = take_one(way, peer);
    const int64_t one_bytes = own_bytes();
    for (int i = 1; i < COUNT; i++) {
        take_one(way, peer);
        EXPECT(bound_holds());
    }
    EXPECT_INT(esi_charged_bytes(es_self().id, kind), COUNT * one_bytes);
    EXPECT(own_bytes() > LIMIT_BYTES);
    es_free(es_alloc(8)); /* checks the limit */
    es_exit(done);
}

static void hoards_until_killed(es_term args)
{
    int way = 0;
    es_pid peer = ES_NO_PID;
    EXPECT(es_match(args, ES_TUPLE(&way, &peer)));
    for (int i = 0; i < 10 * COUNT; i++)
        take_one(way, peer);
}

static void expect_ends(void (*hoarder)(es_term), size_t limit_bytes, es_atom expected)
{
    for (int way = 0; way < WAYS; way++) {
        const struct leftovers before = leftovers_now();
        const es_pid peer = es_spawn(exits_when_told);
        es_ref ref;
        es_atom reason = es_am_undefined;
        const es_pid pid =
            es_spawn_opt(ES_WITH(.monitor = &ref, .memory_limit_bytes = limit_bytes, .message_limit = 9),
                         hoarder, ES_TUPLE(way, peer));
        EXPECT(got_down(ref, pid, &reason));
        EXPECT_EQUAL(ES_TUPLE(way, reason), ES_TUPLE(way, expected));
        tell_to_exit(peer, es_am_normal);
        wait_for_end(peer);
        if (way != NAME_TIMER)
            EXPECT_NO_LEFTOVERS(before);
    }
}

STORY(each_kind_shows_and_ends_no_process_below_its_limit, "")
{
    expect_ends(hoards, 1 << 24, done);
}

STORY(each_kind_counts_for_the_limit, "")
{
    expect_ends(hoards_until_killed, LIMIT_BYTES, es_am_killed);
    expect_ends(hoards_until_killed, 6 * LIMIT_BYTES, es_am_killed); /* above the bound for small charges */
}

STORY(what_is_given_back_counts_no_more, "")
{
    const es_pid peer = es_spawn(waits);
    const int64_t before = own_bytes();
    es_cancel_timer(es_send_after(HOUR_MS, es_self(), go));
    es_cancel_timer(es_send_after(HOUR_MS, peer, go));
    es_send_after(1, es_self(), go);
    EXPECT(got(go));
    es_demonitor(es_monitor(peer), 0);
    es_unalias(es_alias(ES_ALIAS_REPLY));
    es_must(es_chan_close(es_chan_new(int, 0)));
    es_must(es_chan_close(es_chan_new(int, 9)));
    es_must(es_own(NULL, releases_nothing));
    es_must(es_disown(NULL));
    EXPECT_INT(own_bytes(), before);
}

STORY(a_timer_counts_with_its_binary_until_its_receiver_ends, "")
{
    static const uint8_t large[100000];
    const es_pid peer = es_spawn_opt(ES_WITH(.message_limit = 1), exits_when_told);
    const int64_t before = own_bytes();
    es_send_after(HOUR_MS, peer, es_bytes(large, sizeof large));
    EXPECT(own_bytes() > (int64_t)sizeof large);
    EXPECT_INT(info_of(peer).runtime_bytes, 0);
    es_send_after(1, peer, ES_TUPLE(exit_, es_am_normal));
    wait_for_end(peer);
    EXPECT_INT(own_bytes(), before);
}

STORY(a_late_charge_or_credit_leaves_the_next_process_of_the_slot_alone, "")
{
    const uint64_t id = es_self().id, earlier = id ^ UINT64_C(1) << 30;
    EXPECT_INT(esi_process_place(earlier), esi_process_place(id));
    esi_memory_charge(id, ESI_CHARGE_LOANS, 100);
    esi_memory_credit(earlier, ESI_CHARGE_LOANS, 30);
    esi_memory_charge(earlier, ESI_CHARGE_LOANS, 7);
    EXPECT_INT(esi_charged_bytes(id, ESI_CHARGE_LOANS), 100);
    esi_memory_credit(id, ESI_CHARGE_LOANS, 100);
}

static void leaves_a_timer(void)
{
    const int64_t before = own_bytes();
    es_send_after(1, es_self(), go);
    EXPECT(got(go));
    EXPECT_INT(own_bytes(), before);
    const es_ref timer = es_send_after(HOUR_MS, nobody, go);
    const int64_t charged = own_bytes();
    EXPECT(charged > before);
    es_ref earlier_timer;
    es_receive {
        es_case(ES_TUPLE(go, &earlier_timer))
            EXPECT(es_cancel_timer(earlier_timer) > 0);
    }
    EXPECT_INT(own_bytes(), charged);
    es_exit(timer);
}

STORY(the_timers_of_an_ended_process_do_not_count_for_the_next_of_its_slot, "")
{
    es_ref timer = es_send_after(HOUR_MS, nobody, go), monitor;
    for (int i = 0; i < 5; i++) {
        const es_pid pid = es_spawn_monitor(&monitor, leaves_a_timer);
        es_send(pid, ES_TUPLE(go, timer));
        EXPECT(got_down(monitor, pid, &timer));
    }
}

static void expect_left(struct leftovers before, const char *what)
{
    char text[80] = "";
    EXPECT(!leftovers_go(before, 5, text, sizeof text));
    story_expect(strstr(text, what), text, __FILE__, __LINE__);
}

static void ticks_after_go(void)
{
    EXPECT(got(go));
    for (;;)
        es_yield();
}

REAL_STORY(the_check_for_leftovers_finds_each_kind, 1, "")
{
    struct leftovers before = leftovers_now();
    for (int i = 0; i < 10000; i++)
        es_alias(ES_ALIAS_REPLY);
    expect_left(before, "bytes");
    es_must(es_own_fd(dup(STDERR_FILENO)));
    expect_left(before, "1 descriptors");
    es_send_after(HOUR_MS, es_self(), go);
    expect_left(before, "1 timers");
    const es_pid ticker = es_spawn(ticks_after_go);
    expect_left(before, "1 processes");
    es_send(ticker, go);
    EXPECT(es_is_alive(ticker));
    expect_left(leftovers_now(), "1 busy");
}

int main(void)
{
    setenv("ES_REPORTS", "0", 1);
    be_quiet();
    return run_all_tests(NULL, NULL);
}
