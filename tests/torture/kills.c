/* kills.c - a thousand kills a second, of processes that compute, spin, block in the kernel, wait, sleep
 * and call. Meanwhile other processes wake up each millisecond, and the test measures their longest delay
 * and what the kills leave.
 *
 * The test asserts what must hold, and prints times. */
#include <malloc.h>
#include <pthread.h>
#include <time.h>
#include "as_written.h"
#include "use.h"

ES_ATOMS(question);

enum { A_SECOND = 1000, BEATING = 20, MOST_LATE_MS = 50 };

/* ---- processes that are killed ---- */

static es_pid silent;

static void never_answers(void)
{
    for (;;)
        es_receive {
            es_case(ES_ANY) {
            }
        }
}

static UNCHECKED void spins(void)
{
    for (;;)
        __asm__ volatile("");
}

static void blocks(void)
{
    sleep(1000);
}

static void computes(void)
{
    volatile uint64_t sum = 0;
    for (;; es_yield())
        for (int i = 0; i < 1000; i++)
            sum = sum + (uint64_t)i;
}

static void sleeps(void)
{
    for (;;)
        es_sleep(1);
}

static void calls(void)
{
    es_drop(es_call(silent, question, ES_INFINITY));
}

/* `count`: how many processes of each kind exist at a time. `share`: how many of forty kills strike that
 * kind. A new process that spins holds a scheduler for 4 ms before the watchdog takes it away, one that
 * blocks for 2 ms. So 50 and 100 of them a second take 0.4 of the two seconds that two schedulers have. */
static const struct {
    void (*function)(void);
    const char *name;
    int count, share;
} kinds[] = {
    {waits, "wait", 100, 10}, {calls, "call", 100, 10},    {sleeps, "sleep", 100, 10},
    {blocks, "block", 16, 4}, {computes, "compute", 4, 4}, {spins, "spin", 4, 2},
};

enum { KINDS = sizeof kinds / sizeof kinds[0], MOST = 100, SHARES = 40 };

static es_pid victims[KINDS][MOST];
static int oldest[KINDS];
static long killed[KINDS];
static long awaited; /* the number of DOWN messages that must still come */

/* ThreadSanitizer's own code cannot be interrupted. So processes that would have to be taken out of a
 * function wait in a receive there. */
static void spawn_victim(int kind, int place)
{
    es_ref ref;
    bool must_be_left = kinds[kind].function == spins || kinds[kind].function == blocks;
    es_pid pid = es_spawn_monitor(&ref, ESI_TSAN && must_be_left ? waits : kinds[kind].function);
    EXPECT(!es_pid_is_none(pid));
    victims[kind][place] = pid;
    awaited++;
}

static void take_downs(int64_t time_ms)
{
    while (awaited > 0 &&
           got_within(ES_TUPLE(es_am_DOWN, ES_ANY, es_am_process, ES_ANY, es_am_killed), time_ms))
        awaited--;
}

/* The kind of the process that kill number `number` strikes. 17 and 40 have no common factor, so the kinds
 * come evenly. */
static int kind_of(long number)
{
    int kind = 0, share = (int)(number * 17 % SHARES);
    while (share >= kinds[kind].share)
        share -= kinds[kind++].share;
    return kind;
}

/* Kills the oldest process of a kind, and starts another in its place. */
static void kill_one(long number)
{
    int kind = kind_of(number), place = oldest[kind];
    oldest[kind] = (place + 1) % kinds[kind].count;
    es_send_exit(victims[kind][place], es_am_kill);
    killed[kind]++;
    spawn_victim(kind, place);
}

/* Makes `count` kills, a thousand a second: as many as are due, then a millisecond of sleep. */
static void storm(long count)
{
    int64_t start_ns = es_now_ns();
    for (long done = 0; done < count; es_sleep(1)) {
        long due = (long)((es_now_ns() - start_ns) / (1000000000 / A_SECOND));
        for (; done < due && done < count; done++)
            kill_one(done);
        take_downs(0);
    }
}

/* ---- processes that are not killed ---- */

static _Atomic bool is_over;
static _Atomic long beats;
static _Atomic int64_t worst_ns;

/* For comparison, a thread beside the node also sleeps a millisecond at a time. Its delay is the
 * machine's. */
static _Atomic int64_t thread_worst_ns;

static void *beats_beside(void *unused)
{
    (void)unused;
    const struct timespec pause = {0, 1000000};
    for (int64_t before_ns = es_now_ns(), now_ns; !atomic_load(&is_over); before_ns = now_ns) {
        nanosleep(&pause, NULL);
        now_ns = es_now_ns();
        if (now_ns - before_ns > atomic_load(&thread_worst_ns))
            atomic_store(&thread_worst_ns, now_ns - before_ns);
    }
    return NULL;
}

static void beats_each_millisecond(void)
{
    int64_t worst = 0, before_ns = es_now_ns();
    while (!atomic_load(&is_over)) {
        es_sleep(1);
        int64_t now_ns = es_now_ns();
        worst = now_ns - before_ns > worst ? now_ns - before_ns : worst;
        before_ns = now_ns;
        atomic_fetch_add(&beats, 1);
    }
    for (int64_t so_far = atomic_load(&worst_ns);
         worst > so_far && !atomic_compare_exchange_weak(&worst_ns, &so_far, worst);) {
    }
}

static pthread_t beside;
static es_pid beating[BEATING];

static void start_beats(es_ref refs[BEATING])
{
    atomic_store(&is_over, false);
    atomic_store(&beats, 0);
    atomic_store(&worst_ns, 0);
    EXPECT(pthread_create(&beside, NULL, beats_beside, NULL) == 0);
    for (int i = 0; i < BEATING; i++)
        beating[i] = es_spawn_monitor(&refs[i], beats_each_millisecond);
}

static void tell_of(es_pid innocent)
{
    es_info info;
    if (es_process_info(innocent, &info))
        printf("an innocent process is in state %d since %.1f s, %s\n", (int)info.state,
               (double)(es_now_ns() - info.since_ns) / 1e9, info.pinned ? "pinned" : "not pinned");
    else
        puts("an innocent process has ended, but not with `normal`");
}

static void end_beats(es_ref refs[BEATING])
{
    atomic_store(&is_over, true);
    for (int i = 0; i < BEATING; i++)
        if (!EXPECT(got(ES_TUPLE(es_am_DOWN, refs[i], ES_ANY, ES_ANY, es_am_normal))))
            tell_of(beating[i]);
    pthread_join(beside, NULL);
}

/* If the machine is busy with other work, the node waits for part of a second, and then ends and starts
 * hundreds of processes at once. So the test uses as many stacks before the first measurement: otherwise
 * such a moment would touch some for the first time. */
static void crowd(void)
{
    enum { CROWD = 1000 };
    static es_pid pids[CROWD];
    static es_ref refs[CROWD];
    for (int i = 0; i < CROWD; i++)
        pids[i] = es_spawn_monitor(&refs[i], waits);
    for (int i = 0; i < CROWD; i++)
        EXPECT(es_is_alive(pids[i]));
    for (int i = 0; i < CROWD; i++)
        es_send_exit(pids[i], es_am_kill);
    for (int i = 0; i < CROWD; i++)
        EXPECT(got_down(refs[i], pids[i], es_am_killed));
}

/* ---- the test ---- */

static long victim_count(void)
{
    long count = 0;
    for (int kind = 0; kind < KINDS; kind++)
        count += kinds[kind].count;
    return count;
}

/* Waits until all killed processes have ended and their successors run. */
static struct use use_at_rest(void)
{
    while (awaited > victim_count() &&
           EXPECT(got_within(ES_TUPLE(es_am_DOWN, ES_ANY, es_am_process, ES_ANY, es_am_killed),
                             STORY_PATIENCE_MS)))
        awaited--;
    return use_now();
}

static void play_kills(void (*body)(void))
{
    esi_report_configure();
    esi_report_set_sink(no_report);
    play_real(body);
    esi_report_set_sink(NULL);
}

STORY_WITH(a_thousand_kills_a_second_delay_no_innocent_process_and_leave_nothing, rounds(60000), "",
           play_kills)
{
    long all = rounds(60000);
    es_ref refs[BEATING];
    es_node_info before, after;
    silent = es_spawn(never_answers);
    es_node_info_get(&before);
    for (int kind = 0; kind < KINDS; kind++)
        for (int place = 0; place < kinds[kind].count; place++)
            spawn_victim(kind, place);
    crowd();
    storm(WARM_UP);
    start_beats(refs);
    int64_t start_ns = es_now_ns();
    long played = expect_flat("kills", all, storm, use_at_rest);
    double seconds = (double)(es_now_ns() - start_ns) / 1e9;
    end_beats(refs);
    es_node_info_get(&after);
    printf(
        "%.0f kills a second for %.1f s; %d innocent processes beat %ld times, and waited %.1f ms at most; "
        "a thread beside the node %.1f ms\n",
        (double)played / seconds, seconds, BEATING, atomic_load(&beats), (double)atomic_load(&worst_ns) / 1e6,
        (double)atomic_load(&thread_worst_ns) / 1e6);
    for (int kind = 0; kind < KINDS; kind++)
        printf("%9ld that %s\n", killed[kind], kinds[kind].name);
    printf("%lld left by force, %d stranded\n", (long long)(after.forced_kills - before.forced_kills),
           after.stranded - before.stranded);
    EXPECT(after.stranded == before.stranded);
    for (int kind = 0; kind < KINDS; kind++)
        for (int place = 0; place < kinds[kind].count; place++)
            es_send_exit(victims[kind][place], es_am_kill);
    take_downs(STORY_PATIENCE_MS);
    EXPECT(awaited == 0);
}

int main(void)
{
    mallopt(M_ARENA_MAX, 1); /* see storm.c */
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_thousand_kills_a_second_delay_no_innocent_process_and_leave_nothing)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
