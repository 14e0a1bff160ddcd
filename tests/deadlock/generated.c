/* generated.c - proves with generated programs that each cycle is reported, and nothing else.
 *
 * A program has a script for each process. Each step names its partner, so all orders of the processes lead
 * to the same final state. The oracle finds that state by interpreting the scripts, without the runtime. */
#include "story.h"
#include <engset.h>
#include "base/random.h"
#include "logged.h"

enum { PROGRAMS = 1000, PROCESSES = 7, EVENTS = 14, STEPS = 3 * EVENTS };
enum action { END, SEND, RECEIVE, CALL, ACCEPT, REPLY, SLEEP };

struct step {
    enum action action;
    int peer;
};

static struct program {
    int count;
    struct step script[PROCESSES][STEPS + 1];
    int capacity[PROCESSES][PROCESSES]; /* of the channel from one process to another */
    bool uses_ends_first, has_timer;
} program;

/* Steps in pairs make a program that ends. Swapped steps may make it hang. */
static void program_generate(uint64_t seed)
{
    struct esi_random random;
    esi_random_seed(&random, seed);
#define BELOW(n) ((int)esi_random_below(&random, (uint64_t)(n)))
    int length[PROCESSES] = {0};
    program = (struct program){
        .count = 2 + BELOW(PROCESSES - 1), .uses_ends_first = seed % 4, .has_timer = seed % 3 == 0};
    for (int i = 0; i < EVENTS; i++) {
        const int a = BELOW(program.count), b = (a + 1 + BELOW(program.count - 1)) % program.count;
        const bool calls = BELOW(3) == 0;
        program.capacity[a][b] = BELOW(5) == 0;
        if (BELOW(4) == 0)
            program.script[a][length[a]++] = (struct step){SLEEP, a};
        program.script[a][length[a]++] = (struct step){calls ? CALL : SEND, b};
        program.script[b][length[b]++] = (struct step){calls ? ACCEPT : RECEIVE, a};
        if (calls)
            program.script[b][length[b]++] = (struct step){REPLY, a};
    }
    for (int swaps = BELOW(7); swaps > 0; swaps--) {
        const int p = BELOW(program.count);
        struct step *pair = &program.script[p][length[p] > 1 ? BELOW(length[p] - 1) : 0], first = *pair;
        if (pair[1].action != END && pair[1].action != REPLY) {
            pair[0] = pair[1];
            pair[1] = first;
        }
    }
}

/* ---- the oracle ---- */

static struct oracle {
    int at[PROCESSES], queued[PROCESSES][PROCESSES];
    bool is_accepted[PROCESSES];
} oracle;

static struct step oracle_step(int p)
{
    return program.script[p][oracle.at[p]];
}

/* Has the partner of `p` used its end of the channel at which `p` is? */
static bool oracle_partner_has_end(int p)
{
    const struct step step = oracle_step(p);
    for (int i = 0; i <= oracle.at[step.peer]; i++) {
        const struct step earlier = program.script[step.peer][i];
        if (earlier.peer == p && earlier.action == (step.action == SEND ? RECEIVE : SEND))
            return true;
    }
    return program.uses_ends_first;
}

/* Does the step of `p` if it can be done. */
static bool oracle_try(int p)
{
    const int q = oracle_step(p).peer;
    const struct step other = oracle_step(q);
    switch (oracle_step(p).action) {
    case SEND:
        if (oracle.queued[p][q] < program.capacity[p][q])
            return ++oracle.queued[p][q];
        if (!program.capacity[p][q] && other.action == RECEIVE && other.peer == p)
            return ++oracle.at[q];
        return other.action == END;
    case RECEIVE:
        return oracle.queued[q][p] ? oracle.queued[q][p]-- : other.action == END;
    case ACCEPT:
        if (other.action != CALL || other.peer != p || oracle.is_accepted[q])
            return false;
        return oracle.is_accepted[q] = true;
    case REPLY:
        oracle.is_accepted[q] = false;
        return ++oracle.at[q];
    default:
        return oracle_step(p).action == SLEEP;
    }
}

static void oracle_run(void)
{
    oracle = (struct oracle){0};
    for (int p = 0; p < program.count; p++)
        if (oracle_try(p)) {
            oracle.at[p]++;
            p = -1;
        }
}

/* The length of the cycle of which `start` is a member, or 0. A wait for a message has no certain partner. */
static int oracle_cycle(int start, bool *has_unused)
{
    *has_unused = false;
    for (int length = 1, p = start; length <= program.count; length++) {
        const struct step step = oracle_step(p);
        if (step.action == END || step.action == ACCEPT)
            return 0;
        *has_unused |= step.action != CALL && !oracle_partner_has_end(p);
        p = step.peer;
        if (p == start)
            return length;
    }
    return 0;
}

/* ---- the processes ---- */

static es_chan(int) channels[PROCESSES][PROCESSES];
static es_pid pids[PROCESSES];

static void interprets(es_pid *self)
{
    const int p = (int)(self - pids);
    int value;
    es_term callers[PROCESSES] = {0}, from;
    es_label("P%d", p);
    for (int q = 0; program.uses_ends_first && q < program.count; q++)
        es_chan_send_wait(channels[p][q], 0, 0);
    es_sleep(10);
    for (int q = 0; program.uses_ends_first && q < program.count; q++)
        es_chan_recv_wait(channels[q][p], &value, 0);
    es_sleep(10);
    for (const struct step *step = program.script[p]; step->action != END; step++) {
        const int q = step->peer;
        if (step->action == SEND)
            es_chan_send(channels[p][q], 0);
        else if (step->action == RECEIVE)
            es_chan_recv(channels[q][p], &value);
        else if (step->action == CALL)
            es_drop(es_call(pids[q], p, ES_INFINITY));
        else if (step->action == REPLY)
            es_reply_to(callers[q], go);
        else if (step->action == SLEEP)
            es_sleep(2000);
        else
            es_receive
                es_case_call(from, q)
                    callers[q] = es_keep(from);
    }
}

static void ticks(void)
{
    for (;;)
        es_sleep(500);
}

static void program_main(void *unused)
{
    (void)unused;
    es_ref monitor;
    for (int i = 0; i < program.count * program.count; i++) {
        const int from = i / program.count, to = i % program.count;
        channels[from][to] = es_chan_new(int, (size_t)program.capacity[from][to]);
    }
    if (program.has_timer)
        es_spawn(ticks);
    for (int p = 0; p < program.count; p++)
        pids[p] = es_spawn_monitor(&monitor, interprets, &pids[p]);
    for (int p = 0; p < program.count; p++)
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, ES_ANY, es_am_normal)) {
            }
}

/* ---- the comparison ---- */

struct reported {
    int length, peer; /* of its cycle; 0: none */
    char action[16];  /* "": no line is about it */
};

static void reported_read(struct reported out[PROCESSES])
{
    int length = 0, left = 0;
    char line[1000];
    for (const char *at = logged_bytes; sscanf(at, "%999[^\n]", line) == 1; at += strlen(line) + 1) {
        const char *heading = strstr(line, "deadlock: "), *who = strstr(line, "> P");
        if (heading)
            left = length = (int)strtol(heading + strlen("deadlock: "), NULL, 10);
        if (!who)
            continue;
        struct reported *process = &out[who[3] - '0'];
        const char *whom = strstr(who + 1, "> P");
        assert_int_equal(sscanf(who + 4, "%15s", process->action), 1);
        if (left-- > 0) {
            process->length = length;
            process->peer = whom ? whom[3] - '0' : -1;
        }
    }
}

TEST(test_each_cycle_of_a_generated_program_is_reported_and_nothing_else)
{
    static const char *const words[] = {
        [END] = "", [SEND] = "sends", [RECEIVE] = "receives", [CALL] = "calls", [ACCEPT] = "waits"};
    int ended = 0, proved = 0, long_ones = 0, unused = 0;
    for (unsigned seed = (unsigned)test_seed_or(1); seed <= test_seed_or(PROGRAMS); seed++) {
        struct reported reported[PROCESSES] = {0};
        program_generate(seed);
        oracle_run();
        logged_begin();
        const int status =
            es_simulate(program_main, NULL, &(es_simulation){.seed = seed, .settle_ms = 30000});
        reported_read(reported);
        bool ends = true, has_unused = false;
        int longest = 0;
        for (int p = 0; p < program.count; p++) {
            const struct step step = oracle_step(p);
            bool is_unused;
            const int length = oracle_cycle(p, &is_unused), expected = is_unused ? 0 : length;
            const bool is_listed = expected || !logged_count("deadlock: ") ||
                                   (length && step.action != CALL && !oracle_partner_has_end(p));
            if (reported[p].length != expected || (expected && reported[p].peer != step.peer) ||
                (is_listed && strcmp(reported[p].action, words[step.action]) != 0))
                fail_msg("program %u: P%d %s, with P%d, in a cycle of %d\n%s", seed, p, words[step.action],
                         step.peer, length, logged_bytes);
            ends &= step.action == END;
            has_unused |= length && is_unused;
            longest = expected > longest ? expected : longest;
        }
        if (status != !ends || (ends && logged_count("deadlock: ")))
            fail_msg("program %u: status %d\n%s", seed, status, logged_bytes);
        ended += ends;
        proved += longest > 0;
        long_ones += longest > 2;
        unused += has_unused;
    }
    print_message("%d end, %d have a cycle (%d of more than two), %d one through an unused end\n", ended,
                  proved, long_ones, unused);
    assert_true(ended >= 200 && proved >= 100 && long_ones >= 20 && unused >= 20);
}
