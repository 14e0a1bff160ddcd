/* tests/upgrade/verdict.c - the decisions of a listener's canary and of its trial, for generated traffic of one request
 * per second. The test takes the steps of canary/steps.c with their defaults. */
#include "case.h"
#include "base/random.h"
#include "platform/clock.h"
#include "upgrade/canary/comparison.h"

enum { RUNS = 1000, STEP_S = 10, STEP_CALLS = 20, LIMIT_S = 600, TRIAL_S = 600, OUTAGE_S = 120 };
enum { OBSERVED_S = 4 * 3600 };

struct traffic {
    double error_rates[ESI_SIDES];
    enum esi_split_event failure;
    bool has_outage;
    int users;         /* with a sticky cookie; 0: each request is another client */
    bool has_bad_user; /* user 0 crashes either version */
    bool has_probes;   /* a health probe without a cookie precedes each request, and never fails */
};

static struct {
    struct traffic traffic;
    struct esi_random random;
    uint64_t salt;
    int64_t now_s, outage_s;
    int left, left_new;
    struct esi_tally tally;
    struct esi_comparison comparison;
    char reason[ESI_REFUSAL_BYTES];
} world;

enum outcome { PASSED, WORSE, UNDECIDED };

static int pick(int count)
{
    return (int)esi_random_below(&world.random, (uint64_t)count);
}

static bool request_fails(enum esi_side side)
{
    const bool is_in_outage = world.now_s >= world.outage_s && world.now_s < world.outage_s + OUTAGE_S;
    return (world.traffic.has_outage && is_in_outage) ||
           pick(100000) < world.traffic.error_rates[side] * 100000;
}

static struct esi_split_client client_draw(int share, int user)
{
    struct esi_split_client client = {.share = (uint8_t)share, .is_sticky = user >= 0};
    if (client.is_sticky) {
        const uint64_t hash = esi_random_splitmix(&(uint64_t){world.salt + (uint64_t)user});
        client.id = (uint32_t)(hash >> 32);
        client.is_new = hash % 100 < client.share;
        return client;
    }
    if (world.left == 0) {
        world.left = 100;
        world.left_new = share;
    }
    client.id = (uint32_t)esi_random_next(&world.random);
    client.is_new = pick(world.left--) < world.left_new;
    world.left_new -= client.is_new;
    return client;
}

static void request_serve(int share)
{
    if (world.traffic.has_probes) {
        const struct esi_split_client probe = client_draw(share, -1);
        esi_tally_add(&world.tally, &probe, ESI_SPLIT_OK, ESI_NS_PER_MS);
    }
    const int user = world.traffic.users > 0 ? pick(world.traffic.users) : -1;
    const struct esi_split_client client = client_draw(share, user);
    enum esi_split_event outcome = request_fails(client.is_new) ? world.traffic.failure : ESI_SPLIT_OK;
    if (user == 0 && world.traffic.has_bad_user)
        outcome = ESI_SPLIT_CRASH;
    esi_tally_add(&world.tally, &client, outcome, ESI_NS_PER_MS);
    world.comparison.kinds[ESI_SPLIT_REQUEST] = esi_tally_read(&world.tally);
    world.now_s++;
}

static enum outcome step_collect(int share)
{
    struct esi_comparison *c = &world.comparison;
    if (share != c->share) {
        esi_tally_begin_step(&world.tally);
        world.left = 0;
    }
    c->kinds[ESI_SPLIT_REQUEST] = esi_tally_read(&world.tally);
    esi_comparison_begin_step(c, share, world.now_s * ESI_NS_PER_S);
    for (int elapsed_s = 1; elapsed_s <= STEP_S + LIMIT_S; elapsed_s++) {
        request_serve(share);
        if (esi_comparison_update(c, world.now_s * ESI_NS_PER_S, world.reason))
            return WORSE;
        const int64_t calls = esi_comparison_step_of(c, ESI_NEW).calls - c->earlier.calls;
        if (elapsed_s >= STEP_S && (share == 0 || calls >= STEP_CALLS))
            return PASSED;
    }
    return UNDECIDED;
}

static enum outcome step_run(int share)
{
    for (const int64_t begun_s = world.now_s; world.now_s - begun_s < STEP_S + LIMIT_S;) {
        const enum outcome outcome = step_collect(share);
        if (outcome != PASSED)
            return outcome;
        if (esi_comparison_end_step(&world.comparison, world.now_s * ESI_NS_PER_S, world.reason))
            return PASSED;
    }
    return UNDECIDED;
}

/* An outage begins at any time of a usual canary or trial. */
static enum outcome canary_run(struct traffic traffic, uint64_t seed)
{
    memset(&world, 0, sizeof world);
    world.traffic = traffic;
    esi_random_seed(&world.random, seed);
    world.salt = esi_random_next(&world.random);
    world.outage_s = pick(270 + TRIAL_S);
    esi_tally_init(&world.tally);
    esi_comparison_init(&world.comparison, 0);
    static const int shares[] = {0, 10, 50};
    for (size_t i = 0; i < sizeof shares / sizeof *shares; i++) {
        const enum outcome outcome = step_run(shares[i]);
        if (outcome != PASSED)
            return outcome;
    }
    enum outcome outcome = step_run(100);
    for (const int64_t begun_s = world.now_s; outcome == WORSE; outcome = step_run(100)) {
        const enum outcome control = world.now_s - begun_s < LIMIT_S ? step_run(50) : UNDECIDED;
        if (control != PASSED)
            return control;
    }
    return outcome;
}

static bool trial_promotes(void)
{
    struct esi_excess excess = world.comparison.excesses[ESI_SPLIT_REQUEST];
    const struct esi_errors old =
        esi_verdict_errors_of(&world.comparison.kinds[ESI_SPLIT_REQUEST].total[ESI_OLD]);
    for (int elapsed_s = 1; elapsed_s <= OBSERVED_S; elapsed_s++) {
        const struct esi_errors total = {excess.counted.calls + 1,
                                         excess.counted.errors + request_fails(ESI_NEW)};
        esi_excess_update(&excess, total, esi_excess_allowed_rate(old), ++world.now_s * ESI_NS_PER_S);
        if (elapsed_s >= TRIAL_S && !excess.is_present)
            return true;
    }
    return false;
}

struct counts {
    int rejected, known_good, delayed;
};

static struct counts traffic_count(const char *name, struct traffic traffic)
{
    struct counts counts = {0};
    for (int seed = 1; seed <= RUNS; seed++) {
        const enum outcome outcome = canary_run(traffic, (uint64_t)seed);
        const int64_t switched_s = world.now_s;
        const bool is_good = outcome == PASSED && trial_promotes();
        counts.rejected += outcome == WORSE;
        counts.known_good += is_good;
        counts.delayed += is_good && world.now_s - switched_s > TRIAL_S;
    }
    printf("%s: of %d versions %d are rejected, and %d become known good, %d of them late\n", name, RUNS,
           counts.rejected, counts.known_good, counts.delayed);
    return counts;
}

TEST(a_version_with_5_percent_errors_seldom_becomes_known_good)
{
    const struct counts counts =
        traffic_count("5 % errors", (struct traffic){{0, 0.05}, .failure = ESI_SPLIT_ERROR});
    assert_in_range(counts.known_good, 0, RUNS * 5 / 100);
}

static void traffic_expect_good(const char *name, struct traffic traffic)
{
    const struct counts counts = traffic_count(name, traffic);
    assert_int_equal(counts.rejected, 0);
    assert_in_range(counts.known_good, RUNS * 97 / 100, RUNS);
}

TEST(a_good_version_becomes_known_good_also_beside_errors_and_outages)
{
    traffic_expect_good("no errors", (struct traffic){{0, 0}, .failure = ESI_SPLIT_ERROR});
    traffic_expect_good("2 % in both", (struct traffic){{0.02, 0.02}, .failure = ESI_SPLIT_ERROR});
    traffic_expect_good("an outage",
                        (struct traffic){{0, 0}, .failure = ESI_SPLIT_ERROR, .has_outage = true});
    traffic_expect_good("2 % and an outage",
                        (struct traffic){{0.02, 0.02}, .failure = ESI_SPLIT_ERROR, .has_outage = true});
}

/* A canary that gets none of the users at 10 % is undecided. */
TEST(repeated_crashes_of_few_sticky_users_reject_a_version)
{
    const struct counts counts =
        traffic_count("20 users", (struct traffic){{0, 1}, .failure = ESI_SPLIT_CRASH, .users = 20});
    assert_in_range(counts.rejected, RUNS * 65 / 100, RUNS);
    assert_int_equal(counts.known_good, 0);
}

TEST(a_sticky_user_who_misbehaves_or_an_outage_rejects_nothing)
{
    const struct traffic bad_user = {{0, 0}, .failure = ESI_SPLIT_CRASH, .users = 5, .has_bad_user = true};
    const struct traffic outage = {{0, 0}, .failure = ESI_SPLIT_CRASH, .users = 5, .has_outage = true};
    const struct traffic noise = {{0.02, 0.02}, .failure = ESI_SPLIT_CRASH, .users = 5};
    assert_int_equal(traffic_count("a bad user", bad_user).rejected, 0);
    assert_int_equal(traffic_count("crashes in an outage", outage).rejected, 0);
    assert_int_equal(traffic_count("2 % crashes in both", noise).rejected, 0);
}

/* Both users may have the new version, so that only the probes reach the old one. */
TEST(health_probes_are_no_control_for_the_crashes_of_sticky_users)
{
    const struct traffic outage = {
        {0, 0}, .failure = ESI_SPLIT_CRASH, .users = 2, .has_outage = true, .has_probes = true};
    assert_int_equal(traffic_count("an outage that spares the probes", outage).rejected, 0);
}

TEST(short_bursts_of_errors_are_no_excess_on_a_busy_node)
{
    struct esi_excess excess = {0};
    for (int64_t now_s = 1; now_s <= TRIAL_S; now_s++) {
        const int64_t errors = now_s % 30 == 0 ? 1000 : 0;
        const struct esi_errors total = {excess.counted.calls + 10000, excess.counted.errors + errors};
        esi_excess_update(&excess, total, 0.01, now_s * ESI_NS_PER_S);
        assert_false(excess.is_present);
    }
}

/* The rate is tested after each call. */
TEST(the_true_error_rate_is_excluded_in_less_than_5_percent_of_all_samples)
{
    enum { SAMPLE_COUNT = 200, CALLS = 1000 };
    int wrong = 0;
    esi_random_seed(&world.random, 1);
    for (int i = 0; i < SAMPLE_COUNT; i++) {
        struct esi_errors sample = {0};
        while (sample.calls < CALLS && !esi_verdict_excludes_rate(sample, 0.05)) {
            sample.calls++;
            sample.errors += pick(20) == 0;
        }
        wrong += sample.calls < CALLS;
    }
    assert_in_range(wrong, 0, SAMPLE_COUNT * 5 / 100);
}

static int64_t excluded_per_mille(int64_t calls, int64_t errors)
{
    return (int64_t)(1000 * esi_verdict_excluded_rate((struct esi_errors){calls, errors}));
}

TEST(the_excluded_rate_approaches_the_rate_of_the_sample)
{
    assert_int_equal(excluded_per_mille(0, 0), 1000);
    assert_int_equal(excluded_per_mille(20, 20), 1000);
    assert_in_range(excluded_per_mille(60, 0), 68, 72);
    assert_in_range(excluded_per_mille(1000000, 20000), 20, 22);
}

TEST(a_client_that_fails_at_100_percent_still_gives_evidence_at_a_lower_share)
{
    static struct esi_tally tally;
    esi_tally_init(&tally);
    const double without = esi_tally_read(&tally).failure_evidence;
    struct esi_split_client client = {.id = 4711, .share = 100, .is_new = true};
    esi_tally_add(&tally, &client, ESI_SPLIT_ERROR, -1);
    assert_true(esi_tally_read(&tally).failure_evidence == without);
    client.share = 50;
    esi_tally_add(&tally, &client, ESI_SPLIT_ERROR, -1);
    const double once = esi_tally_read(&tally).failure_evidence;
    assert_true(once > without);
    esi_tally_add(&tally, &client, ESI_SPLIT_ERROR, -1);
    assert_true(esi_tally_read(&tally).failure_evidence == once);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
