/* tests/upgrade/way_back.c - after each of a generated series of upgrades, rejections, ways back and purges, the node
 * equals a fresh start of its version, or has said what differs. The three versions have generated trees, migrations,
 * and a .setup that sets a shared hook and may create a table. */
#include <engset/sql.h>
#include "forest_model.h"
#include "platform/clock.h"
#include "upgrade/load/objects.h"
#include "upgrade/trial/trial.h"
#include "upgrade/release/databases.h"
#include "upgrade/release/state.h"

enum { NUMBERS = 5, ACTIONS = 10 };

/* Only the modules use ES_SQL(), so this links its functions into the program. */
__attribute__((used)) static es_err (*const sql_prepare)(const es_behaviour *) = esi_sql_prepare;

static const char *const names[VERSIONS] = {"1", "2", "3"};

static struct {
    struct picture fresh[VERSIONS];
    int text_of[NUMBERS]; /* the version whose text of that migration has run, from 1; 0: it has not run */
    bool may_dangle;      /* the hook; a purge has warned of that */
} model;

static int current(void)
{
    return es_atom_text(es_release_version())[0] - '1';
}

static void versions_generate(unsigned long seed)
{
    forest_generate(seed);
    struct forest_version *versions = forest()->versions;
    versions[2] = versions[pick(2)];
    versions[2].env[strlen("#{key_")] = '3';
    for (struct forest_version *v = versions; v < versions + VERSIONS; v++) {
        v->has_cache = pick(2);
        for (int i = 0; i < MIGRATIONS; i++) {
            const int number = 1 + 2 * i + pick(2);
            v->migrations[i].number = number;
            snprintf(v->migrations[i].sql, sizeof v->migrations[i].sql, "CREATE TABLE t%d (%c INTEGER)",
                     number, pick(4) ? 'a' : 'b');
        }
    }
}

/* ---- migrations ---- */

/* NULL: the version lacks it. */
static const char *migration_text(int version, int number)
{
    for (int i = 0; i < MIGRATIONS; i++) {
        if (forest()->versions[version].migrations[i].number == number)
            return forest()->versions[version].migrations[i].sql;
    }
    return NULL;
}

static bool output_has(const char *before, int number, const char *after)
{
    char text[64];
    snprintf(text, sizeof text, "%s %d%s", before, number, after);
    return PRINTS(text);
}

static void migrations_expect_plan(int version)
{
    for (int number = 1; number < NUMBERS; number++) {
        const char *text = migration_text(version, number);
        const char *applied =
            model.text_of[number] ? migration_text(model.text_of[number] - 1, number) : NULL;
        EXPECT_INT(output_has("gets migration", number, ";"), text && !applied);
        EXPECT_INT(output_has("migration", number, " was edited"),
                   text && applied && strcmp(text, applied) != 0);
    }
}

static void migrations_run(int version)
{
    for (int number = 1; number < NUMBERS; number++) {
        if (!model.text_of[number] && migration_text(version, number))
            model.text_of[number] = version + 1;
    }
}

static bool database_is_ahead(void)
{
    bool is_ahead = false;
    for (int number = 1; number < NUMBERS; number++)
        is_ahead |= model.text_of[number] && !migration_text(current(), number);
    return is_ahead;
}

static void database_expect(void)
{
    const es_behaviour *database = esi_objects_find(esi_version_current->objects, "database");
    for (int number = 1; number < NUMBERS; number++) {
        es_term rows = es_none();
        EXPECT_INT(es_sql_query(database, STORY_PATIENCE_MS, &rows,
                                "SELECT 1 FROM engset_migrations WHERE number = $1", number),
                   ES_OK);
        EXPECT_INT(!es_is_nil(rows), model.text_of[number] != 0);
        es_drop(rows);
    }
    EXPECT_INT(DO(STATUS), ES_OK);
    EXPECT_INT(PRINTS("is ahead of the code"), database_is_ahead());
}

/* ---- actions ---- */

static es_release_command upgrade_to(int version)
{
    return (es_release_command){ES_RELEASE_UPGRADE, .version = names[version], .again = true,
                                .restart_children = true};
}

static void upgrade_succeeds(int version)
{
    EXPECT_INT(give_accepting(upgrade_to(version)), ES_OK);
    migrations_expect_plan(version);
    migrations_run(version);
    model.may_dangle = false;
}

static void setup_fails(int version)
{
    forest()->setup_fails_in = version + 1;
    EXPECT_INT(give_accepting(upgrade_to(version)), ES_EINVAL);
    forest()->setup_fails_in = 0;
    model.may_dangle = false;
}

static void canary_rejects(es_term version)
{
    int index = 0;
    EXPECT(es_match(version, &index));
    const es_release_command rollback = {ES_RELEASE_ROLLBACK, .version = names[index]};
    EXPECT(SOON(PRINTS("proxy: 0 %")));
    EXPECT_INT(es_release_do(&rollback), ES_OK);
}

/* Returns the name of a worker of the root that both versions have, or NULL. */
static const char *canary_choose(int version)
{
    for (int number = SUPERVISORS; number < ITEMS; number++) {
        const struct forest_item *old = &forest()->versions[current()].items[number];
        const struct forest_item *new = &forest()->versions[version].items[number];
        if (old->is_present && new->is_present && old->parent == 0 && new->parent == 0 &&
            *old->name &&strcmp(old->id, new->id) == 0 && !new->calls_peer)
            return old->name;
    }
    return NULL;
}

/* Some trees cannot run a canary, since a new child needs a server of its own version. */
static void canary_is_rejected(int version)
{
    es_release_command command = upgrade_to(version);
    command.proxy.service = canary_choose(version);
    if (!command.proxy.service || strcmp(names[version], esi_release_good()) == 0)
        return;
    command_output[0] = '\0';
    const es_pid rejecter = es_spawn(canary_rejects, version);
    const es_err error = give_accepting(command);
    if (PRINTS("proxy: 0 %"))
        EXPECT_INT(error, ES_EPROTO);
    else
        es_send_exit(rejecter, es_am_kill);
    EXPECT(error != ES_OK);
    wait_for_end(rejecter);
    migrations_expect_plan(version);
    migrations_run(version);
    model.may_dangle = false;
}

static void node_rolls_back(void)
{
    if (!esi_version_is_on_trial() && esi_release_record.good_count < 2)
        return;
    EXPECT_INT(DO(ROLLBACK, .version = names[current()], .restart_children = true), ES_OK);
    EXPECT_INT(PRINTS("is ahead of the code"), database_is_ahead());
    model.may_dangle = false;
}

static void node_falls_back(void)
{
    if (!esi_version_is_on_trial())
        return;
    for (int i = 0; i < 5; i++)
        es_release_count_failure(es_release_version(), fine);
    EXPECT(SOON(!esi_version_is_on_trial()));
    model.may_dangle = false;
}

static void node_purges(void)
{
    const bool is_foreign = !model.may_dangle && forest()->hook() != current() + 1;
    const int foreign = is_foreign ? forest()->hook() - 1 : 0;
    const bool stays = strcmp(names[foreign], esi_release_good()) == 0;
    (void)DO(PURGE);
    if (is_foreign && !stays)
        model.may_dangle = PRINTS("warning: the .setup of version");
}

static void action_take(void)
{
    const int other = (current() + 1 + pick(VERSIONS - 1)) % VERSIONS;
    switch (pick(8)) {
    case 0:
    case 1:
        upgrade_succeeds(other);
        break;
    case 2:
        setup_fails(other);
        break;
    case 3:
        canary_is_rejected(other);
        break;
    case 4:
        node_rolls_back();
        break;
    case 5:
        node_falls_back();
        break;
    case 6:
        EXPECT_INT(DO(PROMOTE), ES_OK);
        break;
    default:
        node_purges();
    }
}

/* ---- the property ---- */

/* A hook that points to unloaded code without a warning crashes the test, and so does a missing table. */
static void setup_expect(void)
{
    if (!model.may_dangle)
        EXPECT_INT(forest()->hook(), current() + 1);
    if (forest()->versions[current()].has_cache)
        EXPECT_INT(es_table_size(named("cache")), 0);
}

static bool node_starts(void)
{
    return EXPECT_INT(es_release_open(&release), ES_OK) &&
           EXPECT_INT(es_application_start("forest", ES_START_TEMPORARY, ES_INFINITY, NULL), ES_OK);
}

static void takes_a_picture(void)
{
    if (node_starts())
        model.fresh[current()] = picture_take();
}

static void each_action_leaves_a_fresh_start(void)
{
    static char last_output[sizeof command_output];
    if (!node_starts())
        return;
    migrations_run(0);
    model.fresh[0] = picture_take();
    for (int i = 0; i < ACTIONS && !story_notes.failures; i++) {
        action_take();
        memcpy(last_output, command_output, sizeof last_output);
        database_expect(); /* its command also waits for a fallback */
        setup_expect();
        const struct picture seen = picture_take();
        picture_expect(&seen, &model.fresh[current()], NULL, true);
    }
    if (story_notes.failures)
        fprintf(stderr, "after:\n%s", last_output);
}

static void world_play(void (*body)(void), int version, unsigned long seed)
{
    release.version = names[version];
    (void)story_trace(body, seed);
}

static void folder_make_forests(void)
{
    folder_make_empty();
    put("1", "forest.so", "forest_sql_1.so");
    put("2", "forest.so", "forest_sql_2.so");
    put("3", "forest.so", "forest_sql_3.so");
}

TEST(each_way_back_matches_a_fresh_start_or_has_said_what_differs)
{
    const unsigned long count = (unsigned long)rounds(5000);
    folder_make_forests();
    for (unsigned long seed = test_seed_or(1); seed <= test_seed_or(count); seed++) {
        memset(&model, 0, sizeof model);
        versions_generate(seed);
        release.auto_purge = pick(2);
        world_play(takes_a_picture, 1, seed);
        world_play(takes_a_picture, 2, seed);
        world_play(each_action_leaves_a_fresh_start, 0, seed);
    }
    remove_all(folder);
}

/* ---- an unreachable database ---- */

/* Returns the virtual time that the command takes. */
static int64_t command_time_ms(es_release_command command)
{
    const int64_t begun_ns = es_now_ns();
    EXPECT_INT(give(command), ES_OK);
    return (es_now_ns() - begun_ns) / ESI_NS_PER_MS;
}

/* While the database's process is suspended, no worker can connect, and no table is read. */
static void commands_meet_an_outage(void)
{
    es_release_command dry_run = upgrade_to(2);
    dry_run.dry_run = true;
    if (!node_starts())
        return;
    EXPECT_INT(give_accepting(upgrade_to(1)), ES_OK);
    const es_behaviour *database = esi_objects_find(esi_version_current->objects, "database");
    const es_pid process = es_whereis(named("database"));
    EXPECT_INT(es_suspend(process), ES_OK);
    EXPECT(command_time_ms(dry_run) >= ESI_DATABASE_PLAN_MS); /* the pool does not know yet */

    EXPECT_INT(es_sql_query(database, 10, NULL, "SELECT 1"), ES_EBUSY);
    EXPECT(command_time_ms(dry_run) < ESI_DATABASE_NOTE_MS);
    EXPECT(PRINTS("cannot be read now"));
    EXPECT(command_time_ms((es_release_command){.verb = ES_RELEASE_STATUS}) < ESI_DATABASE_NOTE_MS);
    const es_release_command rollback = {.verb = ES_RELEASE_ROLLBACK, .restart_children = true};
    EXPECT(command_time_ms(rollback) < ESI_DATABASE_NOTE_MS);

    EXPECT_INT(es_resume(process), ES_OK);
    es_sleep(6000); /* no query tells the pool that the outage is over */
    EXPECT_INT(give(dry_run), ES_OK);
    EXPECT(!PRINTS("cannot be read now"));
}

TEST(no_command_waits_for_a_database_that_its_pool_cannot_reach)
{
    folder_make_forests();
    versions_generate(1);
    world_play(commands_meet_an_outage, 0, 1);
    remove_all(folder);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
