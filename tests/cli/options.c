/* options.c - proves that each word of the command line of a node's verb reaches its field, in its unit.
 * test_verbs.py has the command lines that are refused. */
#include <limits.h>
#include "case.h"
#include "cli/node/options.h"

static struct esi_command_line given;

static int tear_down(void **state)
{
    (void)state;
    free(given.settings.values);
    given = (struct esi_command_line){0};
    return 0;
}

/* Reads the words of `line` into `given`. */
static void read_line(const char *line)
{
    static char text[2048], *words[160];
    int count = 0;
    tear_down(NULL);
    snprintf(text, sizeof text, "engset-node %s", line);
    for (char *rest = text; (words[count] = strtok_r(rest, " ", &rest));)
        count++;
    esi_command_line_read(count, words, &given);
}

TEST(test_each_verb_has_its_node_and_its_version)
{
    static const struct {
        const char *line;
        es_release_verb verb;
        const char *version;
    } lines[] = {{"status a", ES_RELEASE_STATUS, NULL},    {"load a 2", ES_RELEASE_LOAD, "2"},
                 {"upgrade a 2", ES_RELEASE_UPGRADE, "2"}, {"promote a", ES_RELEASE_PROMOTE, NULL},
                 {"promote a 2", ES_RELEASE_PROMOTE, "2"}, {"rollback a", ES_RELEASE_ROLLBACK, NULL},
                 {"purge a", ES_RELEASE_PURGE, NULL},      {"purge a 2", ES_RELEASE_PURGE, "2"}};
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        read_line(lines[i].line);
        assert_false(given.is_run);
        assert_int_equal(given.command.verb, lines[i].verb);
        assert_string_equal(given.command.node, "a@127.0.0.1");
        if (lines[i].version)
            assert_string_equal(given.command.version, lines[i].version);
        else
            assert_null(given.command.version);
    }
}

TEST(test_a_command_gets_a_name_only_from_its_option)
{
    read_line("status a@localhost");
    assert_string_equal(given.command.node, "a@localhost");
    assert_string_equal(given.name, "");
    read_line("status --name me a@localhost");
    assert_string_equal(given.name, "me@127.0.0.1");
}

TEST(test_a_release_is_named_after_its_folder)
{
    char folder[] = "/tmp/engset-a.b c9-XXXXXX", name[64], path[64];
    assert_non_null(mkdtemp(folder));
    snprintf(path, sizeof path, "%s/.", folder);
    snprintf(name, sizeof name, "engset-a_b_c9-%s@127.0.0.1", strrchr(folder, '-') + 1);
    tear_down(NULL);
    esi_command_line_read(3, (char *[]){"engset-node", "run", path, NULL}, &given);
    assert_int_equal(rmdir(folder), 0);
    assert_true(given.is_run);
    assert_ptr_equal(given.release.folder, path);
    assert_string_equal(given.name, name);
    read_line("run /");
    assert_string_equal(given.name, "release@127.0.0.1");
}

TEST(test_each_switch_sets_its_field_and_no_other)
{
    const struct {
        const char *line;
        const bool *field;
    } switches[] = {{"status a --insecure-cleartext", &given.join.insecure_cleartext},
                    {"status a --insecure-cookie", &given.join.insecure_cookie},
                    {"run . --insecure-files", &given.release.insecure_files},
                    {"rollback --dry-run a", &given.command.dry_run},
                    {"upgrade a --again 2", &given.command.again},
                    {"upgrade a 2 --restart", &given.command.restart},
                    {"upgrade a 2 --random --proxy s", &given.command.proxy.at_random},
                    {"purge a --kill", &given.command.kill}};
    const size_t count = sizeof switches / sizeof switches[0];
    for (size_t i = 0; i < count; i++) {
        read_line(switches[i].line);
        for (size_t j = 0; j < count; j++)
            assert_int_equal(*switches[j].field, i == j);
    }
}

TEST(test_the_options_of_run_have_their_values)
{
    read_line("run . --cookie-file c --certs d --version 3 --trial-seconds 1.5 --trial-reductions 7");
    assert_string_equal(given.join.cookie_file, "c");
    assert_string_equal(given.certs, "d");
    assert_string_equal(given.release.version, "3");
    assert_int_equal(given.release.trial_ms, 1500);
    assert_int_equal(given.release.trial_reductions, 7);
    assert_null(given.release.operators);
    read_line("run . --trial-seconds never");
    assert_int_equal(given.release.trial_ms, ES_INFINITY);
    read_line("run . --hibernate-seconds 0.25");
    assert_int_equal(given.node_options.hibernate_after_ms, 250);
}

TEST(test_settings_are_passed_on_in_their_order)
{
    static const char *const expected[] = {"engset-node", "--set",       "a.b=1",     "--config",
                                           "f",           "--set=a.c=2", "--config=g"};
    read_line("run --set a.b=1 . --config f --name=n --set=a.c=2 --config=g");
    assert_int_equal(given.settings.count, 7);
    for (int i = 0; i < 7; i++)
        assert_string_equal(given.settings.values[i], expected[i]);
}

TEST(test_there_can_be_64_operators)
{
    char line[2048] = "run . --operator first@localhost";
    for (int i = 1; i < 64; i++)
        sprintf(line + strlen(line), " --operator o%d", i);
    read_line(line);
    assert_string_equal(given.release.operators[0], "first@localhost");
    assert_string_equal(given.release.operators[1], "o1@127.0.0.1");
    assert_string_equal(given.release.operators[63], "o63@127.0.0.1");
    assert_null(given.release.operators[64]);
}

TEST(test_the_options_of_an_upgrade_have_their_values)
{
    read_line("upgrade a 2 --extra [x] --timeout 2 --proxy s --steps 1,2,100 --step-seconds 0.001 "
              "--step-calls 5 --key 6 --idle-seconds 7");
    const es_release_proxy *proxy = &given.command.proxy;
    assert_string_equal(given.command.extra, "[x]");
    assert_int_equal(given.command.timeout_ms, 2000);
    assert_string_equal(proxy->service, "s");
    assert_memory_equal(proxy->steps, ((int[]){1, 2, 100, 0}), 4 * sizeof(int));
    assert_int_equal(proxy->step_ms, 1);
    assert_int_equal(proxy->step_calls, 5);
    assert_int_equal(proxy->key, 6);
    assert_int_equal(proxy->idle_ms, 7000);
    read_line("upgrade a 2 --proxy s --key 4294967297");
    assert_int_equal(proxy->key, INT_MAX);
}

TEST(test_an_option_that_is_given_twice_has_its_last_value)
{
    read_line("upgrade a 2 --proxy s --steps 10,20,30 --steps 50 --timeout 1 --timeout 2");
    assert_memory_equal(given.command.proxy.steps, ((int[]){50, 0}), 2 * sizeof(int));
    assert_int_equal(given.command.timeout_ms, 2000);
}

int main(void)
{
    return run_all_tests(NULL, tear_down);
}
