/* tests/upgrade/fresh_start.c - for generated pairs of supervision trees and settings, a change of version gives the node
 * of a fresh start, or its plan names the difference. The workers send to each other all the time. */
#include "forest_model.h"
#include "upgrade/release/state.h"

/* A process has lost its state exactly if the plan says so of it, or of a supervisor above it. */
static void picture_expect_losses(const struct picture *before)
{
    for (int i = 0; i < before->count; i++) {
        bool is_told = false;
        for (int above = 0; above <= i; above++) {
            const char *path = before->rows[above].path;
            const size_t length = strlen(path);
            if (strncmp(before->rows[i].path, path, length) == 0 && strchr("/", before->rows[i].path[length]))
                is_told |= output_has_line(command_output, "", path, "state is dropped");
        }
        EXPECT_INT(es_is_alive(before->rows[i].pid), !is_told);
    }
}

/* ---- the properties ---- */

static void change_expect(es_release_command command)
{
    const struct picture before = picture_take();
    if (!EXPECT_INT(give_accepting(command), ES_OK))
        fputs(command_output, stderr);
    picture_expect_losses(&before);
    EXPECT(!forest()->has_run_twice);
}

static void upgrade_expect(bool restarts)
{
    change_expect((es_release_command){ES_RELEASE_UPGRADE, .version = "2", .again = true,
                                       .restart_children = restarts});
    const struct picture upgraded = picture_take(), fresh = picture_of_fresh_start();
    picture_expect(&upgraded, &fresh, restarts ? NULL : command_output, false);
}

static void fallback_expect(const struct picture *first)
{
    for (int i = 0; i < 5; i++)
        es_release_count_failure(es_release_version(), fine);
    EXPECT(SOON(RUNS("1")));
    EXPECT_INT(DO(STATUS), ES_OK); /* it waits for the fallback */
    EXPECT(!PRINTS("pending restart"));
    const struct picture seen = picture_take();
    picture_expect(&seen, first, NULL, false);
}

static void changes_match_a_fresh_start(void)
{
    const struct picture first = picture_take();
    upgrade_expect(true);
    change_expect((es_release_command){ES_RELEASE_ROLLBACK, .restart_children = true});
    const struct picture rolled_back = picture_take();
    picture_expect(&rolled_back, &first, NULL, false);
    upgrade_expect(false);
    fallback_expect(&first); /* all children have restarted during the trial */
    change_expect((es_release_command){ES_RELEASE_UPGRADE, .version = "2", .again = true});
    fallback_expect(&first); /* none has */
}

/* The fault moves from callback to callback, until the upgrade is over before it. */
static void faults_leave_one_whole_version(void)
{
    enum { SETTLE_MS = 300 };
    struct picture fresh[2] = {picture_take()};
    es_release_command upgrade = {ES_RELEASE_UPGRADE, .version = "2", .again = true};
    EXPECT_INT(give_accepting(upgrade), ES_OK);
    upgrade.restart_children = true;
    fresh[1] = picture_of_fresh_start();
    const es_pid top = es_whereis(root);
    bool has_failed = true;
    for (int point = 1; has_failed && !story_notes.failures; point++) {
        if (RUNS("2"))
            EXPECT_INT(UPGRADE("1", .restart_children = true), ES_OK);
        forest()->fault = pick(3) ? FOREST_CRASH : FOREST_KILL_HANDLER;
        forest()->handler.id = esi_release_handler;
        forest()->fault_countdown = point;
        const es_err error = give_accepting(upgrade);
        has_failed = atomic_exchange(&forest()->fault_countdown, 0) <= 0;
        if (forest()->fault == FOREST_CRASH)
            EXPECT_INT(RUNS("2"), error == ES_OK);
        es_sleep(SETTLE_MS); /* of simulated time: supervisors restart, or find that nobody leads */
        EXPECT(es_is_alive(top));
        const struct picture seen = picture_take();
        picture_expect(&seen, &fresh[RUNS("2")], NULL, true);
        if (story_notes.failures)
            fprintf(stderr, "after the fault %d at point %d:\n%s", forest()->fault, point, command_output);
    }
}

static void forest_first(void)
{
    if (EXPECT_INT(es_release_open(&release), ES_OK) &&
        EXPECT_INT(es_application_start("forest", ES_START_TEMPORARY, ES_INFINITY, NULL), ES_OK))
        release_body();
}

static void forest_play(void (*body)(void), long count, bool is_real)
{
    release_body = body;
    for (unsigned long seed = test_seed_or(1); seed <= test_seed_or((unsigned long)count); seed++) {
        forest_generate(seed);
        folder_make_empty();
        put("1", "forest.so", "forest_1.so");
        put("2", "forest.so", "forest_2.so");
        if (is_real)
            play_real(forest_first);
        else
            (void)story_trace(forest_first, seed);
        remove_all(folder);
    }
}

static long forest_seeds(void)
{
    if (ESI_TSAN || ESI_ASAN)
        return 10;
    return rounds(5000) > 200 ? rounds(5000) : 200;
}

TEST(an_upgrade_a_rollback_and_a_fallback_match_a_fresh_start)
{
    forest_play(changes_match_a_fresh_start, forest_seeds(), false);
}

TEST(they_do_so_on_a_real_node)
{
    forest_play(changes_match_a_fresh_start, 3, true);
}

TEST(a_fault_at_any_step_leaves_one_whole_version)
{
    forest_play(faults_leave_one_whole_version, forest_seeds(), false);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
