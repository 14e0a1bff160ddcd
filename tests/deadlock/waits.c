/* waits.c - proves that processes which wait for each other are found, and places where many wait. */
#include "base/alloc.h"
#include "deadlock/build_graph.h"
#include "proc/schedule/schedule.h"
#include "story.h"
#include <engset/call.h>
#include <engset/chan.h>
#include <engset/par.h>
#include <string.h>
#include "outcome.h"
#include "substring.h"

static bool contains(const char *text, const char *what)
{
    return strstr(text, what) != NULL;
}

/* Returns how many processes cannot continue, if only its creator will use an unused end. Describes one cycle. */
static int64_t count_stuck(char *text, size_t size)
{
    char none;
    struct esi_text out;
    struct esi_search search = {.graph.resize = esi_realloc, .doubt_max = ESI_DOUBT_UNUSED, .cycles_max = 1};
    struct esi_cycle *cycle = NULL;
    esi_text_init(&out, text ?: &none, size ?: 1);
    esi_enter();
    const int64_t count = esi_search_all(&search, &cycle);
    for (uint32_t i = 0; cycle && i < cycle->shown; i++)
        esi_describe_wait(&out, "", &cycle->waits[i]);
    esi_cycles_free(&cycle);
    esi_leave();
    return count;
}

/* Yields until `count` processes cannot go on; that is the last answer. */
static int64_t stuck_after_a_while(int64_t count, char *text, size_t size)
{
    int64_t stuck = -1;
    for (int i = 0; i < 2000 && stuck != count; i++) {
        es_sleep(1);
        stuck = count_stuck(text, size);
    }
    return stuck;
}

/* ---- a cycle of channels, and one with a call ---- */

typedef struct {
    es_chan(int) first, second;
    const char *name;
    es_barrier barrier;
} pair;

/* Both receive first, each from the other. */
static void takes_both(pair *p)
{
    int value;
    es_label("%s", p->name);
    es_chan_send_wait(p->second, 0, 0); /* from now on the end is this process's */
    es_barrier_sync(p->barrier);
    es_chan_recv(p->first, &value);
    es_chan_send(p->second, value);
}

STORY(a_cycle_of_channels_is_found, "")
{
    char text[1000] = "";
    es_chan(int) a = es_chan_new(int, 0), b = es_chan_new(int, 0);
    es_barrier barrier = es_barrier_new();
    pair one = {a, b, "one", barrier}, other = {b, a, "other", barrier};
    EXPECT(count_stuck(text, sizeof text) == 0 && text[0] == '\0');
    es_par_barrier(barrier)
    {
        es_branch(takes_both, &one);
        es_branch(takes_both, &other);
        es_barrier_sync(barrier);
        EXPECT(stuck_after_a_while(2, text, sizeof text) == 2);
        EXPECT(contains(text, "one receives at takes_both") &&
               contains(text, "other receives at takes_both"));
        break;
    }
    EXPECT(count_stuck(text, sizeof text) == 0);
}

static void asks(es_term to)
{
    es_label("asks");
    es_drop(es_call(to, go, ES_INFINITY));
}

/* Has a call, and waits for a channel that the caller should serve. */
static void answers_too_late(es_chan_in(int) in)
{
    int value;
    es_term from;
    es_label("answers");
    es_receive
        es_case_call(from, go) {
            es_chan_recv(in, &value);
            es_reply_to(from, value);
        }
}

static es_pid late;

static void has_the_end_and_asks(es_chan_out(int) out)
{
    (void)out;
    asks(es_lend(ES_T(late)));
}

STORY(a_cycle_with_a_call_is_found, "")
{
    char text[1000];
    es_ref ref;
    es_chan(int) c = es_chan_new(int, 0);
    late = es_spawn(answers_too_late, es_in(c));
    es_spawn_monitor(&ref, has_the_end_and_asks, es_out(c));
    EXPECT(stuck_after_a_while(2, text, sizeof text) == 2);
    EXPECT(contains(text, "answers receives at answers_too_late") && contains(text, "asks calls "));
    es_send_exit(late, es_am_kill);
    EXPECT(got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)));
    EXPECT(count_stuck(text, sizeof text) == 0);
}

/* ---- places ---- */

static void waits_here(es_chan_in(int) in)
{
    int value;
    es_chan_recv(in, &value);
}

static void waits_there(es_chan_in(int) in)
{
    int value;
    es_alt
        es_alt_recv(in, &value) value = 0;
}

STORY(places_where_many_wait_are_counted, "")
{
    enum { HERE = 20, THERE = 5 };
    es_waiters places[3];
    es_chan(int) c = es_chan_new(int, 0);
    es_chan_share(es_in(c));
    for (int i = 0; i < HERE + THERE; i++)
        es_spawn(i < HERE ? waits_here : waits_there, es_in(c));
    int64_t count = 0;
    for (int i = 0; i < 2000 && (count < 2 || places[0].count < HERE || places[1].count < THERE); i++) {
        es_sleep(1);
        count = es_chan_waiters(0, places, 3);
    }
    EXPECT(count == 2 && places[0].count == HERE && places[1].count == THERE);
    EXPECT(contains(places[0].where, "waits_here") && contains(places[1].where, "waits_there"));
    EXPECT(es_chan_waiters(3600 * 1000, places, 3) == 0);
    es_chan_close(es_out(c));
}

/* ---- who is counted ---- */

enum how {
    RECEIVES,
    SENDS,
    HAS_A_TIME_OUT,
    CHOOSES,
    CHOOSES_OR_TIMES_OUT,
    CHOOSES_OR_READS_MAIL,
    HAS_A_WAY_OUT
};

/* Has one end of `owned`, and waits for the other end of `awaited`. */
typedef struct {
    es_chan(int) owned, awaited, way_out;
    enum how how;
} member;

static void takes_part(member *m)
{
    int value;
    if (m->how == SENDS)
        es_chan_recv_wait(m->owned, &value, 0);
    else
        es_chan_send_wait(m->owned, 0, 0);
    let_all_come_to_rest();
    if (m->how == SENDS)
        es_chan_send(m->awaited, 0);
    else if (m->how < CHOOSES)
        es_chan_recv_wait(m->awaited, &value, m->how == RECEIVES ? ES_INFINITY : 5000);
    else
        es_alt {
            es_alt_recv(m->awaited, &value)
            {
            }
            es_alt_recv(m->how == HAS_A_WAY_OUT ? m->way_out : m->awaited, &value)
            {
            }
            es_alt_after(m->how == CHOOSES_OR_TIMES_OUT ? 5000 : ES_INFINITY)
            {
            }
            if (m->how == CHOOSES_OR_READS_MAIL) {
                es_alt_message
                {
                }
            }
        }
}

enum { RING_MAX = 70 };
static member ring[RING_MAX];

/* Starts `count` processes of which each waits for the next. Returns the first, which waits as `how` says. */
static es_pid ring_of(int count, enum how how)
{
    es_pid pid = ES_NO_PID;
    for (int i = 0; i < count; i++)
        ring[i] =
            (member){es_chan_new(int, 0), NULL, es_chan_new(int, 0), i == 0 || how == SENDS ? how : RECEIVES};
    for (int i = count - 1; i >= 0; i--) {
        ring[i].awaited = ring[(i + 1) % count].owned;
        pid = es_spawn(takes_part, &ring[i]);
    }
    es_sleep(10);
    return pid;
}

static void break_ring(es_pid first)
{
    es_send_exit(first, es_am_kill);
    let_all_come_to_rest();
}

SIMULATED_STORY(a_cycle_is_stuck_only_if_nothing_else_can_end_a_wait, "")
{
    static const int64_t stuck[] = {[RECEIVES] = 3, [SENDS] = 3, [CHOOSES] = 3, [HAS_A_WAY_OUT] = 0};
    for (enum how how = RECEIVES; how <= HAS_A_WAY_OUT; how++) {
        es_pid first = ring_of(3, how);
        EXPECT(count_stuck(NULL, 0) == stuck[how]);
        break_ring(first);
    }
}

SIMULATED_STORY(any_process_may_serve_a_shared_end, "")
{
    es_pid first = ring_of(2, RECEIVES);
    EXPECT(es_chan_share(es_in(ring[0].owned)) == ES_OK && count_stuck(NULL, 0) == 2);
    EXPECT(es_chan_share(es_out(ring[0].owned)) == ES_OK && count_stuck(NULL, 0) == 0);
    break_ring(first);
}

SIMULATED_STORY(all_members_of_a_large_cycle_are_counted, "")
{
    es_pid first = ring_of(RING_MAX, RECEIVES);
    EXPECT(count_stuck(NULL, 0) == RING_MAX);
    break_ring(first);
}

LOGGED_STORY(the_text_has_a_line_for_each_member_and_none_for_a_process_that_waits_for_them)
{
    char text[1000], pid[32], line_end[48];
    es_pid first = ring_of(3, SENDS);
    es_spawn(asks, first);
    let_all_come_to_rest();
    EXPECT(count_stuck(text, sizeof text) == 4 && !contains(text, "asks"));
    EXPECT(text_count(text, "\n") == 3 && text_count(text, " sends at ") == 3);
    es_print(pid, sizeof pid, es_lend(first));
    snprintf(line_end, sizeof line_end, " to %s\n", pid);
    EXPECT(text_count(text, pid) == 2 && text_count(text, line_end) == 1);
    memset(text, 'x', sizeof text);
    EXPECT(es_deadlock_report(text, 10) == 1 && strnlen(text, 11) == 9 && text[10] == 'x');
    break_ring(first);
}

static void syncs(es_barrier barrier)
{
    EXPECT(es_barrier_enrol(barrier) == ES_OK);
    es_barrier_sync(barrier);
}

/* The runtime notes the start of a wait by a coarse clock. */
static bool has_waited(const es_waiters *place, int64_t time_ms)
{
    return place->longest_ms >= time_ms && place->longest_ms <= time_ms + 3;
}

LOGGED_STORY(a_place_has_the_number_of_its_processes_and_the_longest_time)
{
    es_waiters places[2] = {{.count = -1}, {.count = -1}};
    es_chan(int) c = es_chan_new(int, 0);
    EXPECT(es_chan_share(es_in(c)) == ES_OK);
    es_spawn(syncs, es_barrier_new()); /* neither a barrier nor a call is a channel */
    es_spawn(asks, es_spawn(waits));
    es_spawn(waits_there, es_in(c));
    for (int i = 0; i < 3; i++) {
        es_sleep(100);
        es_spawn(waits_here, es_in(c));
    }
    es_sleep(100);
    EXPECT(es_chan_waiters(0, NULL, 0) == 2);
    EXPECT(es_chan_waiters(0, places, 1) == 2 && places[1].count == -1);
    EXPECT(places[0].count == 3 && has_waited(&places[0], 300));
    EXPECT(es_chan_waiters(150, places, 2) == 2 && places[0].count == 2 && has_waited(&places[0], 300));
    EXPECT(places[1].count == 1 && has_waited(&places[1], 400));
    EXPECT(es_chan_waiters(395, places, 2) == 1 && es_chan_waiters(405, places, 2) == 0);
    es_chan_close(es_out(c));
}

LOGGED_STORY(a_process_with_two_guards_is_counted_once)
{
    es_waiters place;
    es_pid first = ring_of(1, CHOOSES);
    EXPECT(es_chan_waiters(0, &place, 1) == 1 && place.count == 1);
    break_ring(first);
}
