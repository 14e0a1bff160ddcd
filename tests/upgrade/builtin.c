/* tests/upgrade/builtin.c - a program with a builtin version: it is linked with version 1 of shop.c. */
#include "release.h"
#include "cluster/rpc/export.h"

extern const es_application shop_application;
extern const es_behaviour porter_server;

static void starts_in_the_executable(void)
{
    es_term answer = es_none();
    es_pid pid = ES_NO_PID;
    remove_all(path_in("1", ""));
    release.version = NULL;
    release.builtin = &shop_application;
    EXPECT(opens() && RUNS("1") && !is_mapped("1") && ANSWERS(till, ES_TUPLE(add, 5), 5));
    EXPECT(ANSWERS(till, ES_TUPLE(start, looper), &pid));
    EXPECT(ANSWERS(till, ES_TUPLE(start, listen_), true) && UPGRADE("3") == ES_OK && DO(PROMOTE) == ES_OK);
    EXPECT(ANSWERS(till, total, ES_TUPLE(5, 23, true)) && ANSWERS(till, listen_, ES_TUPLE(3, 0)));
    EXPECT(esi_export_run(named("shop"), edition, es_nil(), &answer) && es_match(answer, 3));
    EXPECT(es_application_env("shop", edition, &answer) == ES_OK && es_match(answer, 3));
    EXPECT(DO(STATUS) == ES_OK && PRINTS("in the executable") && DO(PURGE, .kill = true) == ES_OK);
    EXPECT(DO(PURGE, .version = "1", .kill = true) == ES_EINVAL && PRINTS("cannot be unloaded"));
    EXPECT(ANSWERS(pid, edition, ES_TUPLE(1, 3, 5)));

    /* The way back leads into the executable, and the module can be unloaded. */
    EXPECT(DO(ROLLBACK) == ES_OK && ANSWERS(till, total, ES_TUPLE(5, 0, true)) &&
           ANSWERS(till, listen_, ES_TUPLE(1, 0)));
    EXPECT(esi_export_run(named("shop"), edition, es_nil(), &answer) && es_match(answer, 1));
    EXPECT(SOON(DO(PURGE) == ES_OK) && !is_mapped("3") && ANSWERS(pid, edition, ES_TUPLE(1, 1, 5)));

    /* What starts after an upgrade takes the module, also if the executable names its own code. */
    es_pid fresh = ES_NO_PID;
    EXPECT(UPGRADE("2") == ES_OK && es_application_stop("shop", ES_INFINITY) == ES_OK);
    EXPECT(es_application_start("shop", ES_START_TEMPORARY, ES_INFINITY, NULL) == ES_OK &&
           ANSWERS(till, edition, 2));
    EXPECT(es_try_start(NULL, &porter_server, 0, &fresh, NULL) == ES_OK && ANSWERS(fresh, edition, 2));
}

TEST(a_version_in_the_executable_is_replaced_but_not_unloaded)
{
    folder_make();
    play_real(starts_in_the_executable);
    remove_all(folder);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
