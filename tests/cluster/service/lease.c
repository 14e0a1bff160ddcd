/* lease.c - plays the decisions of a service on nodes whose clocks drift, over a network that loses, delays and
 * repeats messages. */
#include "cluster/service/lease.h"
#include "base/random.h"
#include "case.h"
#include "rounds.h"

#define MS INT64_C(1000000)
enum { NODES_MAX = 5, LEASE_MS = 2000, STEP_MS = 20, MESSAGES_MAX = 4096 };

struct node {
    struct esi_lease lease;
    int64_t rate_percent, offset_ns, next_ns;
    int64_t stop_ms; /* when its copy has stopped; 0: it was not asked to */
    bool runs, is_cut_from[NODES_MAX];
};

struct message {
    int from, to;
    int64_t at_ms, state; /* a state, or else a status */
    struct esi_lease_status status;
};

static struct world {
    struct esi_random random;
    uint64_t seed;
    int count, message_count;
    int64_t now_ms, latest, incarnations, starts, inherited;
    bool has_faults, has_files;
    struct node nodes[NODES_MAX];
    struct message messages[MESSAGES_MAX];
} w;

#define CHECK(condition)                                                                           \
    do {                                                                                           \
        if (!(condition))                                                                          \
            fail_msg("seed %llu, at %lld ms: %s", (unsigned long long)w.seed, (long long)w.now_ms, \
                     #condition);                                                                  \
    } while (0)

static int below(int limit)
{
    return (int)esi_random_below(&w.random, (uint64_t)limit);
}

static bool faults(int one_in)
{
    return w.has_faults && below(one_in) == 0;
}

static int64_t clock_of(const struct node *n)
{
    return n->offset_ns + w.now_ms * MS / 100 * n->rate_percent;
}

static void boot(int i)
{
    struct node *n = &w.nodes[i];
    n->lease = (struct esi_lease){.count = w.count,
                                  .self = i,
                                  .lease_ns = LEASE_MS * MS,
                                  .hand_over_ns = 1000 * MS,
                                  .incarnation = ++w.incarnations,
                                  .highest = w.has_files ? n->lease.highest : 0};
    n->rate_percent = 90 + 10 * below(3);
    n->offset_ns = (1 + below(100000)) * MS;
    n->next_ns = n->stop_ms = 0;
    n->runs = false;
    esi_lease_init(&n->lease, false, clock_of(n));
}

static void post(struct message m)
{
    if (w.nodes[m.to].is_cut_from[m.from] || faults(20))
        return;
    do {
        m.at_ms = w.now_ms + (faults(10) ? below(3 * LEASE_MS) : STEP_MS);
        CHECK(w.message_count < MESSAGES_MAX);
        w.messages[w.message_count++] = m;
    } while (faults(20));
}

static int holder(void)
{
    for (int i = 0; i < w.count; i++)
        if (w.nodes[i].runs)
            return i;
    return ESI_LEASE_NO_NODE;
}

/* With files there is no wall clock. Without them the wall clocks differ by up to a lease. */
static void decide(int i)
{
    struct node *n = &w.nodes[i];
    struct esi_lease *l = &n->lease;
    const struct esi_lease_plan plan =
        esi_lease_decide(l, clock_of(n), w.has_files ? 0 : (w.now_ms + i % 2 * LEASE_MS) * 1000);
    n->next_ns = plan.next_ns;
    if (!n->runs && (l->phase == ESI_LEASE_RUNNING || l->phase == ESI_LEASE_STOPPING)) {
        CHECK(holder() == ESI_LEASE_NO_NODE);
        CHECK(l->claim > w.latest);
        CHECK(!l->state || l->state == w.latest);
        w.starts++;
        w.inherited += l->state != 0;
        w.latest = l->claim;
        n->runs = true;
    }
    if (l->phase == ESI_LEASE_STOPPING && !n->stop_ms)
        n->stop_ms = w.now_ms + (faults(2) ? below(2 * LEASE_MS) : 0);
    for (int to = 0; to < w.count; to++)
        if (plan.receivers >> to & 1)
            post((struct message){i, to, .status = esi_lease_status_for(l, &plan, to)});
}

static void step_node(int i)
{
    struct node *n = &w.nodes[i];
    if (faults(1500))
        boot(i);
    if (faults(1000))
        esi_lease_rest(&n->lease, clock_of(n) + below(LEASE_MS) * MS);
    if (faults(500) || !w.has_faults)
        esi_lease_drain(&n->lease, faults(4));
    if (faults(200))
        for (int k = 0, share = below(2) * below(4); k < w.count; k++)
            n->is_cut_from[k] = below(3) < share;
    if (n->runs && (clock_of(n) >= n->lease.expires_ns || (n->stop_ms && w.now_ms >= n->stop_ms))) {
        n->runs = false;
        n->stop_ms = n->next_ns = 0;
        esi_lease_on_stopped(&n->lease, true, clock_of(n));
        if (n->lease.phase == ESI_LEASE_OFFERING)
            post((struct message){i, n->lease.successor, .state = n->lease.claim});
    }
    if (clock_of(n) >= n->next_ns)
        decide(i);
}

static void run(int64_t time_ms)
{
    for (; time_ms > 0; time_ms -= STEP_MS) {
        w.now_ms += STEP_MS;
        for (int i = 0; i < w.count; i++)
            step_node(i);
        for (int i = w.message_count - 1; i >= 0; i--) {
            if (w.messages[i].at_ms > w.now_ms)
                continue;
            const struct message m = w.messages[i];
            struct node *n = &w.nodes[m.to];
            w.messages[i] = w.messages[--w.message_count];
            if (m.state)
                esi_lease_on_state(&n->lease, m.state, clock_of(n));
            else
                esi_lease_on_status(&n->lease, m.from, &m.status, clock_of(n));
            decide(m.to);
        }
    }
}

static void begin(uint64_t seed, int count)
{
    memset(&w, 0, offsetof(struct world, messages));
    esi_random_seed(&w.random, w.seed = seed);
    w.count = count;
    w.has_files = below(2);
    for (int i = 0; i < count; i++)
        boot(i);
}

static void set_cut(int i, bool is_cut)
{
    for (int k = 0; k < w.count; k++)
        w.nodes[i].is_cut_from[k] = w.nodes[k].is_cut_from[i] = is_cut;
}

/* Returns whether a move is being put off, or was until a lease ago. */
static bool is_in_back_off(void)
{
    for (int i = 0; i < w.count; i++)
        for (int k = 0; k < w.count; k++)
            if (clock_of(&w.nodes[i]) < w.nodes[i].lease.peers[k].back_off_until_ns + LEASE_MS * MS)
                return true;
    return false;
}

/* A move that was put off takes a few messages. */
static bool has_holder_or_moves(void)
{
    if (holder() == ESI_LEASE_NO_NODE && is_in_back_off())
        run(10 * STEP_MS);
    return holder() != ESI_LEASE_NO_NODE;
}

/* The other cuts stay, most of them in one direction. */
TEST(test_never_two_copies_and_one_when_a_majority_is_connected)
{
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((uint64_t)rounds(20000)); seed++) {
        begin(seed, 1 + (int)(seed % NODES_MAX));
        w.has_faults = true;
        run(120000);
        w.has_faults = false;
        for (int i = 0, first = below(w.count); i <= w.count / 2; i++)
            for (int k = 0; k <= w.count / 2; k++)
                w.nodes[(first + i) % w.count].is_cut_from[(first + k) % w.count] = false;
        run(6 * LEASE_MS); /* messages are up to 3 leases late */
        CHECK(has_holder_or_moves());
        while (is_in_back_off()) {
            CHECK(w.now_ms < 600000); /* no move fails any more */
            run(2 * LEASE_MS);
            CHECK(has_holder_or_moves());
        }
        const int64_t starts = w.starts;
        run(5 * LEASE_MS);
        CHECK(holder() != ESI_LEASE_NO_NODE && w.starts == starts);
    }
}

TEST(test_the_next_node_follows_within_two_leases_and_hands_back)
{
    for (uint64_t seed = 1; seed <= 50; seed++) {
        begin(seed, 3 + (int)(seed % 3));
        run(2 * LEASE_MS + below(LEASE_MS));
        CHECK(holder() == 0);
        set_cut(0, true);
        run(2 * LEASE_MS);
        CHECK(holder() == 1 && w.inherited == 0);
        set_cut(0, false);
        run(3 * LEASE_MS);
        CHECK(holder() == 0 && w.inherited == 1 && w.starts == 3);
    }
}

TEST(test_the_holder_keeps_a_state_that_its_successor_does_not_confirm)
{
    begin(1, 3);
    set_cut(0, true);
    run(3 * LEASE_MS);
    set_cut(0, false);
    for (int i = 0; i < 1000 && w.nodes[1].lease.phase != ESI_LEASE_STOPPING; i++)
        run(STEP_MS);
    set_cut(0, true);
    run(2 * LEASE_MS);
    CHECK(holder() == 1 && w.starts == 2 && w.inherited == 1);
}

/* Node 0 is in contact with a majority, but one of them never gets as far as a vote. */
TEST(test_a_node_that_restarts_all_the_time_holds_up_no_other)
{
    begin(1, 5);
    for (int k = 3; k < 5; k++)
        w.nodes[0].is_cut_from[k] = w.nodes[k].is_cut_from[0] = true;
    for (int i = 0; i < 20; i++) {
        boot(1);
        run(LEASE_MS / 2);
    }
    CHECK(holder() == 2 && w.starts <= 2);
}

TEST(test_a_new_claim_needs_a_number_above_the_stored_one)
{
    const int64_t now_ns = 10 * MS * LEASE_MS;
    struct esi_lease l = {.count = 3, .lease_ns = LEASE_MS * MS, .incarnation = 1, .highest = 7};
    esi_lease_init(&l, false, 0);
    for (int64_t claim = 6; claim <= 8; claim++) {
        const struct esi_lease_status status = {
            .incarnation = 2, .stamp_ns = claim, .echo_incarnation = 1, .echo_ns = now_ns, .claim = claim};
        esi_lease_on_status(&l, 1, &status, now_ns);
        const struct esi_lease_plan plan = esi_lease_decide(&l, now_ns, 0);
        assert_int_equal(esi_lease_status_for(&l, &plan, 1).vote, claim == 8 ? 8 : 0);
    }
}

/* ---- one node, to which the test sends each status of node 1 ---- */

enum { NUMBER = 7, READY = ESI_STATUS_FREE | ESI_STATUS_VOTES | ESI_STATUS_ELIGIBLE };

static struct esi_lease one;
static int64_t one_ns;

/* Returns the answer. Fields that are 0 are those of a node in contact. */
static struct esi_lease_status hears(struct esi_lease_status status)
{
    one_ns += MS;
    status.incarnation = 2;
    status.stamp_ns = status.stamp_ns ? status.stamp_ns : one_ns;
    status.echo_incarnation = status.echo_incarnation ? status.echo_incarnation : one.incarnation;
    status.echo_ns = status.echo_ns ? status.echo_ns : one_ns;
    esi_lease_on_status(&one, 1, &status, one_ns);
    const struct esi_lease_plan plan = esi_lease_decide(&one, one_ns, 0);
    return esi_lease_status_for(&one, &plan, 1);
}
#define HEARS(...) hears((struct esi_lease_status){__VA_ARGS__})

/* Node 1 holds the lease NUMBER. */
static void one_begins(void)
{
    one = (struct esi_lease){
        .count = 3, .lease_ns = LEASE_MS * MS, .hand_over_ns = 1000 * MS, .incarnation = 1};
    one_ns = 10 * MS * LEASE_MS;
    esi_lease_init(&one, false, 0);
    HEARS(.flags = ESI_STATUS_HOLDS, .claim = NUMBER, .latest = NUMBER);
}

static void one_wins(void)
{
    HEARS(.flags = READY, .latest = one.latest);
    HEARS(.flags = READY, .vote = one.claim, .vote_ns = one.stamp_ns);
    assert_int_equal(one.phase, ESI_LEASE_RUNNING);
}

static void one_offers(void)
{
    one_begins();
    one_wins();
    esi_lease_drain(&one, true);
    HEARS(.flags = READY);
    esi_lease_on_stopped(&one, true, one_ns);
    assert_int_equal(one.phase, ESI_LEASE_OFFERING);
}

TEST(test_a_copy_gets_only_a_state_that_is_released_fresh_and_the_latest)
{
    const struct {
        int64_t released, delay_ms, latest, expected;
    } rows[] = {
        {NUMBER, 0, NUMBER, NUMBER},       {0, 0, NUMBER, 0},          {NUMBER - 1, 0, NUMBER, 0},
        {NUMBER, LEASE_MS / 2, NUMBER, 0}, {NUMBER, 0, NUMBER + 1, 0},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        one_begins();
        assert_true(esi_lease_on_state(&one, NUMBER, one_ns));
        const int64_t sent_ns = one_ns;
        one_ns += rows[i].delay_ms * MS;
        HEARS(.released = rows[i].released, .echo_ns = sent_ns, .latest = rows[i].latest);
        one_wins();
        assert_int_equal(one.state, rows[i].expected);
    }
}

TEST(test_a_state_that_arrives_too_late_is_refused)
{
    one_begins();
    HEARS(.flags = READY, .state = NUMBER); /* its sender keeps it */
    assert_false(esi_lease_on_state(&one, NUMBER, one_ns));
    HEARS(.latest = NUMBER + 1); /* a later copy has run */
    assert_false(esi_lease_on_state(&one, NUMBER, one_ns));
    one_wins(); /* a copy runs here */
    assert_false(esi_lease_on_state(&one, one.claim + 1, one_ns));
}

TEST(test_a_node_without_the_release_yields_to_one_that_keeps_the_state)
{
    one_begins();
    assert_true(esi_lease_on_state(&one, NUMBER, one_ns));
    assert_int_equal(HEARS(.flags = READY, .state = NUMBER).claim, 0);
}

/* Node 1 has won the lease without this node's vote, and its copy has failed to start. */
TEST(test_a_state_that_overtakes_the_statuses_of_its_sender_awaits_its_release)
{
    const int64_t number = NUMBER + 1;
    one_begins();
    one.wait_until_ns = one_ns + 2 * MS;
    HEARS(.flags = READY, .latest = NUMBER);
    assert_true(esi_lease_on_state(&one, number, one_ns));
    assert_int_equal(HEARS(.flags = READY, .latest = NUMBER).claim, 0);
    assert_int_not_equal(HEARS(.flags = READY, .latest = number, .released = number).claim, 0);
    one_wins();
    assert_int_equal(one.state, number);
}

TEST(test_a_claim_gets_no_vote_while_another_node_has_the_state)
{
    one_begins();
    const struct esi_lease_status keeper = {
        .flags = READY, .incarnation = 3, .echo_incarnation = 1, .echo_ns = one_ns, .state = NUMBER};
    esi_lease_on_status(&one, 2, &keeper, one_ns);
    assert_int_equal(HEARS(.claim = NUMBER + 1).vote, 0);
    one_ns += LEASE_MS * MS;
    assert_int_equal(HEARS(.claim = NUMBER + 1).vote, NUMBER + 1);
}

TEST(test_a_release_is_repeated_with_its_first_echo)
{
    one_offers();
    const int64_t number = one.claim;
    const struct esi_lease_status first = HEARS(.flags = READY, .state = number);
    const struct esi_lease_status second = HEARS(.flags = READY, .state = number);
    assert_int_equal(second.released, number);
    assert_int_equal(second.echo_ns, first.echo_ns);
}

TEST(test_a_state_is_neither_released_nor_kept_after_the_lease)
{
    one_offers();
    one_ns = one.expires_ns;
    assert_int_equal(HEARS(.flags = READY).released, 0);
    assert_int_equal(one.state, 0);
}

TEST(test_a_drained_node_saves_its_state_and_waits_with_the_next_move)
{
    one_offers();
    const int64_t number = one.claim;
    one_ns += one.hand_over_ns;
    one_wins();
    assert_int_equal(one.state, number);
    assert_int_equal(one.failed_moves, 1);
}

TEST(test_a_lease_is_not_renewed_after_its_end)
{
    one_begins();
    one_wins();
    one_ns = one.expires_ns;
    HEARS(.vote = one.claim, .vote_ns = one_ns);
    assert_true(one.expires_ns < one_ns);
}

TEST(test_a_lease_ends_when_a_later_copy_is_known)
{
    one_begins();
    one_wins();
    HEARS(.latest = one.claim + 1);
    assert_int_equal(one.expires_ns, one_ns);
}

TEST(test_a_vote_counts_only_for_its_claim_and_incarnation_and_in_time)
{
    one_begins();
    HEARS(.flags = READY);
    HEARS(.vote = one.claim - 1, .vote_ns = one_ns);
    HEARS(.vote = one.claim, .vote_ns = one_ns, .echo_incarnation = 9);
    assert_int_equal(one.phase, ESI_LEASE_CLAIMING);
    one_ns += LEASE_MS / 2 * MS;
    HEARS(.vote = one.claim, .vote_ns = one.stamp_ns);
    assert_int_equal(one.phase, ESI_LEASE_IDLE);
}

TEST(test_an_old_status_frees_no_vote)
{
    one_begins();
    assert_int_equal(HEARS(.stamp_ns = 1).vote, NUMBER);
    assert_int_equal(esi_lease_holder(&one, one_ns), 1);
}

TEST(test_a_number_that_is_not_stored_is_neither_claimed_nor_voted_for)
{
    one_begins();
    one.stored = NUMBER;
    assert_int_equal(HEARS(.flags = READY).claim, 0);
    assert_int_equal(HEARS(.claim = NUMBER + 1).vote, 0);
    one.stored = one.seen;
    assert_int_equal(HEARS(.claim = NUMBER + 1).vote, NUMBER + 1);
}
