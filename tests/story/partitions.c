/* partitions.c - races on the tables that are divided among locks or schedulers: registries, groups, names and
 * free channels. The node has 16 schedulers, or as many as ES_SCHEDULERS says. */
#include <engset.h>
#include <pthread.h>
#include <stdlib.h>
#include "bounds.h"
#include "platform/clock.h"
#include "proc/process/charge.h"
#include "proc/schedule/quiet.h"
#include "registry_story.h"

ES_ATOMS(rooms, topics, done, news, red, green, blue);

enum { RACERS = 16 };

static void play_on_many_schedulers(void (*body)(void))
{
    const uint64_t trim_every_ns = esi_trim_every_ns;
    esi_trim_every_ns = ESI_NS_PER_MS / 10;
    story_begin(body);
    const int status =
        es_run(story_first, NULL, &(es_options){.schedulers = getenv("ES_SCHEDULERS") ? 0 : 16});
    esi_trim_every_ns = trim_every_ns;
    story_check(status, "real node", 0);
}

static long turns(void)
{
    return (ESI_TSAN ? 200 : 2000) + rounds(50000);
}

static _Atomic(bool) is_racing;
static void (*observation)(void);

static void *observes(void *unused)
{
    while (is_racing) {
        observation();
        sched_yield();
    }
    return unused;
}

/* Runs `racer` in each of RACERS processes. A thread outside the runtime repeats `observe` meanwhile. */
static void race(void (*racer)(es_term), void (*observe)(void))
{
    es_pid racers[RACERS];
    pthread_t observer;
    observation = observe;
    is_racing = true;
    EXPECT_INT(pthread_create(&observer, NULL, observes, NULL), 0);
    for (int i = 0; i < RACERS; i++)
        racers[i] = es_spawn_link(racer, i);
    for (int i = 0; i < RACERS; i++)
        wait_for_end(racers[i]);
    is_racing = false;
    ES_BLOCKING {
        pthread_join(observer, NULL);
    }
}

/* ---- registries ---- */

enum { LASTING = 300, CONTESTED = 8 }; /* the lasting keys are 0 and up, the others negative */
static _Atomic(int) holders[CONTESTED];
static _Atomic(uint64_t) some_racer;

static void holds_name(int number)
{
    if (es_registry_register(rooms, -1 - number) != ES_OK)
        return;
    EXPECT_INT(++holders[number], 1);
    EXPECT(es_pid_equal(es_registry_whereis(rooms, -1 - number), es_self()));
    holders[number]--;
    es_must(es_registry_unregister(rooms, -1 - number));
}

static void contests_names(es_term unused)
{
    (void)unused;
    for (long i = 0; i < turns(); i++) {
        some_racer = es_self().id;
        holds_name((int)(es_random() % CONTESTED));
        EXPECT_COMPARE(es_registry_key_count(rooms), >=, LASTING);
        EXPECT_COMPARE(es_registry_key_count(rooms), <=, LASTING + CONTESTED);
    }
    EXPECT_INT(esi_charged_bytes(es_self().id, ESI_CHARGE_REGISTRY), 0);
}

static void lists_keys(void)
{
    es_term keys = es_nil(), key;
    EXPECT_INT(es_registry_all_keys(rooms, &keys), ES_OK);
    es_term rest = keys;
    for (int i = 0; i < LASTING && EXPECT(es_get_cons(rest, &key, &rest)); i++)
        EXPECT_EQUAL(key, i);
    EXPECT_COMPARE(es_list_length(rest), <=, CONTESTED);
    es_drop(keys);
    EXPECT_INT(es_registry_keys(rooms, (es_pid){.id = some_racer}, &keys), ES_OK);
    EXPECT_COMPARE(es_list_length(keys), <=, 1);
    es_drop(keys);
}

REGISTRY_STORY(a_name_has_one_process_and_old_keys_stay_in_order, play_on_many_schedulers)
{
    for (int i = 0; i < LASTING; i++)
        es_must(es_registry_register(rooms, i));
    race(contests_names, lists_keys);
    EXPECT_INT(es_registry_key_count(rooms), LASTING);
}

static es_answer member_init(int *unused, es_term number)
{
    (void)unused;
    some_racer = es_self().id;
    es_must(es_registry_join(topics, "all", number));
    es_must(es_registry_join(topics, number, number));
    return es_ok();
}

static _Atomic(long) heard;

static es_answer member_info(int *unused, es_term counts)
{
    (void)unused;
    if (es_is(counts, done))
        heard++;
    return es_noreply();
}

ES_SERVER(member, int, .init = member_init, .info = member_info);

static void starts_and_kills_members(es_term number)
{
    for (long i = 0; i < turns() / 10; i++) {
        es_pid pid;
        es_must(es_find_or_start(ES_VIA(rooms, i % CONTESTED), NULL, &member, number, &pid, NULL));
        EXPECT_COMPARE(es_registry_send(topics, "all", news), >=, 40);
        kill_and_wait(pid);
        EXPECT(!es_pid_equal(es_registry_whereis(rooms, i % CONTESTED), pid));
    }
}

static void lists_members(void)
{
    es_term list = es_nil();
    EXPECT_INT(es_registry_members(topics, "all", &list), ES_OK);
    EXPECT_COMPARE(es_list_length(list), >=, 40);
    es_drop(list);
    EXPECT_INT(es_registry_keys(rooms, (es_pid){.id = some_racer}, &list), ES_OK);
    EXPECT_COMPARE(es_list_length(list), <=, 1);
    es_drop(list);
}

REGISTRY_STORY(members_start_and_end_beside_sends_and_listings, play_on_many_schedulers)
{
    for (int i = 0; i < 40; i++) /* more than a send reads at once */
        es_start(&member, -1);
    race(starts_and_kills_members, lists_members);
    EXPECT_INT(es_registry_member_count(topics, "all"), 40);
    EXPECT_INT(es_registry_key_count(topics), 2);
    EXPECT_INT(es_registry_key_count(rooms), 0);
}

REGISTRY_STORY(a_send_reaches_each_member_once_at_any_size, play)
{
    heard = 0;
    long sent = 0;
    for (int count = 1; count <= 66; count++) {
        es_start(&member, -1);
        EXPECT_INT(es_registry_send(topics, "all", done), count);
        sent += count;
    }
    REPEAT_UNTIL(heard >= sent, es_sleep(1));
    EXPECT_INT(heard, sent);
}

/* ---- names ---- */

static es_atom colour(long number)
{
    return number % 3 == 0 ? red : number % 3 == 1 ? green : blue;
}

static void names_processes_that_end(es_term unused)
{
    (void)unused;
    for (long i = 0; i < turns() / 2; i++) {
        es_ref monitor;
        const es_pid pid = es_spawn_opt(ES_WITH(.monitor = &monitor), exits_when_told);
        some_racer = pid.id;
        (void)!es_register(colour(i), pid);
        tell_to_exit(pid, es_am_normal);
        EXPECT(got_down(monitor, pid, es_am_normal));
        for (int k = 0; k < 3; k++)
            EXPECT(!es_pid_equal(es_whereis(colour(k)), pid));
    }
}

static void meddles(void)
{
    for (int i = 0; i < 3; i++) {
        const es_pid pid = {.id = some_racer};
        (void)!es_register(colour(i), pid);
        es_unregister(colour(i + 1));
    }
}

REGISTRY_STORY(no_name_outlives_its_process, play_on_many_schedulers)
{
    some_racer = 0;
    race(names_processes_that_end, meddles);
}

/* ---- channels ---- */

enum { BURST = 100 }; /* more than a cache holds */
typedef es_chan(long) longs;

static void closes_burst(longs *burst)
{
    for (long i = 0; i < BURST; i++) {
        long value = -1;
        EXPECT_INT(es_chan_recv_wait(burst[i], &value, 0), ES_OK);
        EXPECT(value == (long)(intptr_t)&burst[i]);
        es_chan_close(burst[i]);
    }
}

/* Another process frees the channels, so they move between the caches. */
static void makes_bursts(es_term unused)
{
    (void)unused;
    longs *burst = es_alloc(BURST * sizeof *burst);
    for (long round = 0; round < turns() / 50; round++) {
        for (long i = 0; i < BURST; i++) {
            burst[i] = es_chan_new(long, 1);
            es_must(es_chan_send_wait(burst[i], (long)(intptr_t)&burst[i], 0));
        }
        wait_for_end(es_spawn_link(closes_burst, burst));
        EXPECT_INT(es_chan_send_wait(burst[0], 1, 0), ES_ECLOSED);
        es_sleep(round % 2); /* idle schedulers trim */
    }
}

/* Channels have no query for a thread to race with. It sleeps, so that it takes no core from the schedulers. */
static void rests(void)
{
    usleep(1000);
}

REGISTRY_STORY(no_channel_is_made_twice_while_caches_are_filled_and_trimmed, play_on_many_schedulers)
{
    race(makes_bursts, rests);
}
