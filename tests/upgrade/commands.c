/* tests/upgrade/commands.c - what each command answers, and what a node reads and writes in its release
 * folder. */
#include <time.h>
#include "release.h"
#include "upgrade/release/record_io.h"
#include "upgrade/release/state.h"
#include "term/atom.h"

ES_ATOMS(engset_release, command, confirm, done, verb, promote);

#define DETAIL_HAS(text) (strstr(es_last_detail(), (text)) != NULL)

/* These stories open the release themselves. */
static void play_in_folder(void (*body)(void))
{
    folder_make();
    (void)story_trace(body, 1);
    remove_all(folder);
}

static void play_with_files(void (*body)(void))
{
    folder_make();
    play_real(body);
    remove_all(folder);
}
#define FOLDER_STORY(name) STORY_WITH(name, 1, "", play_in_folder)
#define FILES_STORY(name)  STORY_WITH(name, 1, "", play_with_files)

/* Does the status have `text` in the line of this version? */
static bool is_listed(const char *version, const char *text)
{
    char start[16];
    snprintf(start, sizeof start, "\n  %s ", version);
    const char *line = DO(STATUS) == ES_OK ? strstr(command_output, start) : NULL;
    return line && memmem(line, strcspn(line + 1, "\n") + 1, text, strlen(text));
}

static void end_a_till(es_term reason)
{
    es_pid pid = ES_NO_PID;
    EXPECT(es_start_child(tills, 0, &pid, NULL) == ES_OK && !ANSWERS(pid, ES_TUPLE(crash, reason), ES_ANY));
}

/* ---- opening ---- */

TEST(test_outside_of_a_process_nothing_is_opened_or_asked)
{
    assert_int_equal(es_release_open(&release), ES_ENOPROC);
    assert_int_equal(es_release_do(&(es_release_command){0}), ES_ENOPROC);
}

FOLDER_STORY(a_release_is_opened_once_and_may_be_tried_again_after_an_error)
{
    EXPECT(DO(STATUS) == ES_ECLOSED && PRINTS("was not started with a release folder"));
    EXPECT(es_release_open(&(es_release_options){0}) == ES_EINVAL);
    EXPECT(es_release_open(&(es_release_options){.folder = folder, .builtin = &(es_application){0}}) ==
           ES_EINVAL);
    EXPECT(es_release_open(&(es_release_options){
               .folder = folder, .builtin = &(es_application){.version = "a/b"}}) == ES_EINVAL);
    EXPECT(es_release_open(&(es_release_options){.folder = path_in("7", "")}) == ES_ENOTFOUND);
    EXPECT(es_release_open(&(es_release_options){.folder = folder, .version = "7"}) == ES_ENOTFOUND);
    EXPECT(es_release_open(&(es_release_options){.folder = folder}) == ES_EINVAL &&
           DETAIL_HAS("several versions"));
    EXPECT(es_release_version().w == 0);
    remove_all(path_in("1", ""));
    remove_all(path_in("3", ""));
    release.version = NULL;
    EXPECT(opens() && RUNS("2") && es_release_open(&release) == ES_EEXIST && is_quiet());
}

/* ---- commands ---- */

FOLDER_STORY(the_status_lists_the_versions_in_their_order_with_their_roles)
{
    char hash[7 + 16 + 1] = "sha256 ";
    FILE *sums = fopen(path_in("2", "SHA256SUMS"), "r");
    EXPECT(sums && fgets(hash + 7, 17, sums) && fclose(sums) == 0);
    EXPECT(opens() && DO(LOAD, .version = "3") == ES_OK && PRINTS("version 3 is loaded") &&
           UPGRADE("2") == ES_OK);
    es_sleep(7500);
    EXPECT(is_listed("1", "   known good") && is_listed("1", " 0 processes") && is_listed("3", " loaded "));
    EXPECT(is_listed("2", "current, on trial") && is_listed("2", hash) && !is_listed("2", " 0 processes"));
    EXPECT(PRINTS("shop has been running version 2 for 7 s; the known good version is 1\n  1 ") &&
           strstr(command_output, "\n  2 ") < strstr(command_output, "\n  3 "));
    EXPECT(DO(PROMOTE) == ES_OK && is_listed("1", " old ") && is_listed("2", "current, known good"));
}

FOLDER_STORY(the_status_orders_versions_by_their_numbers_and_not_by_their_characters)
{
    put("10", "shop.so", "shop_10.so");
    EXPECT(opens() && DO(LOAD, .version = "10") == ES_OK && DO(LOAD, .version = "2") == ES_OK);
    EXPECT(is_listed("2", " loaded ") && is_listed("10", " loaded ") &&
           strstr(command_output, "\n  2 ") < strstr(command_output, "\n  10 "));
}

FOLDER_STORY(an_upgrade_lists_what_it_does_with_each_kind_of_process)
{
    EXPECT(opens() && UPGRADE("2", .dry_run = true) == ES_OK && PRINTS("can change from 1 to 2"));
    EXPECT(UPGRADE("2") == ES_OK && PRINTS("version 2 runs, on trial: ") && PRINTS("changed over from 1 "));
    EXPECT(PRINTS("till_server                    1 process    state converted"));
    EXPECT(PRINTS("clerk_server                   1 process    state checked"));
    EXPECT(PRINTS("gate_machine                   1 process    state as it is"));
    EXPECT(PRINTS("root_supervisor                1 process    new specification"));
    EXPECT(PRINTS("event managers                 1 process    their handlers change over"));
    EXPECT(UPGRADE("1") == ES_OK && PRINTS("version 1 runs: ") && is_listed("1", "current, known good") &&
           !PRINTS("refused"));
}

FOLDER_STORY(a_command_that_does_not_fit_the_node_is_refused_with_the_cause)
{
    EXPECT(opens() && DO(LOAD) == ES_EINVAL && DO(ROLLBACK) == ES_ENOTFOUND &&
           PRINTS("no version was good before 1"));
    EXPECT(DO(PROMOTE, .version = "2") == ES_EINVAL && PRINTS("version 1 runs, not 2"));
    EXPECT(DO(PURGE, .version = "2") == ES_ENOTFOUND && DO(PURGE) == ES_OK &&
           PRINTS("no old version is loaded"));
    EXPECT(UPGRADE("2", .restart = true, .dry_run = true) == ES_EINVAL && PRINTS("a restart has no dry run"));
    EXPECT(UPGRADE("2", .restart = true, .proxy.service = "till") == ES_EINVAL && PRINTS("and no proxy"));
    EXPECT(UPGRADE("2", .restart = true) == ES_EINVAL && RUNS("1"));
    EXPECT(UPGRADE("2") == ES_OK && DO(PURGE, .version = "2") == ES_EINVAL && PRINTS("is the current one") &&
           is_quiet());
}

FOLDER_STORY(a_version_needs_its_applications_and_settings_that_are_a_term)
{
    static const char *const needs[] = {"shop", "absent", NULL};
    static es_application later;
    later = (es_application){.name = "shop", .version = "9", .needs = needs, .env = "#{"};
    release.builtin = &later;
    EXPECT(opens() && UPGRADE("9") == ES_EINVAL && PRINTS("version 9 needs the application absent"));
    later.needs = NULL;
    EXPECT(UPGRADE("9") == ES_EINVAL && PRINTS("the .env of version 9") && RUNS("1"));
}

FOLDER_STORY(only_a_rollback_that_takes_place_refuses_the_version)
{
    EXPECT(opens() && UPGRADE("2") == ES_OK && DO(PROMOTE) == ES_OK && ANSWERS(till, ES_TUPLE(add, 13), 13));
    EXPECT(DO(ROLLBACK, .dry_run = true) == ES_OK && RUNS("2") && DO(STATUS) == ES_OK && !PRINTS("refused"));
    shop_switches()->conversion = FAILS;
    EXPECT(DO(ROLLBACK) == ES_EINVAL && PRINTS("version 2 stays") && is_listed("2", "current, known good") &&
           !PRINTS("refused"));
    shop_switches()->conversion = CONVERTS;
    EXPECT(DO(ROLLBACK) == ES_OK && is_listed("1", "current, known good") && PRINTS("refused"));
    EXPECT(UPGRADE("2", .dry_run = true) == ES_OK && UPGRADE("2") == ES_EINVAL);
    EXPECT(UPGRADE("2", .again = true) == ES_OK && is_listed("2", "on trial") && !PRINTS("refused"));
}

FOLDER_STORY(an_upgrade_that_fails_begins_no_trial_and_ends_none)
{
    EXPECT(opens() && ANSWERS(till, ES_TUPLE(add, 13), 13));
    shop_switches()->conversion = FAILS;
    EXPECT(UPGRADE("2") == ES_EINVAL && DO(ROLLBACK) == ES_ENOTFOUND);
    shop_switches()->conversion = CONVERTS;
    EXPECT(UPGRADE("2") == ES_OK);
    shop_switches()->conversion = FAILS;
    EXPECT(UPGRADE("3") == ES_EINVAL);
    shop_switches()->conversion = CONVERTS;
    EXPECT(DO(ROLLBACK) == ES_OK && RUNS("1"));
}

FOLDER_STORY(an_upgrade_waits_five_seconds_or_as_long_as_it_is_told)
{
    EXPECT(opens() && DO(LOAD, .version = "2") == ES_OK && es_sys_suspend(till) == ES_OK);
    for (int64_t timeout_ms = 0; timeout_ms <= 700; timeout_ms += 700) {
        const int64_t begun_ns = es_now_ns();
        EXPECT(UPGRADE("2", .timeout_ms = timeout_ms) == ES_ETIMEOUT);
        const int64_t more_ms = (es_now_ns() - begun_ns) / 1000000 - (timeout_ms ? timeout_ms : 5000);
        EXPECT(more_ms >= 0 && more_ms < 500);
    }
}

FOLDER_STORY(a_purge_lists_twenty_holders_and_goes_on_with_the_next_version)
{
    EXPECT(opens());
    for (int i = 0; i < 22; i++)
        EXPECT(ANSWERS(till, ES_TUPLE(start, looper), ES_ANY));
    EXPECT(UPGRADE("2") == ES_OK && DO(PROMOTE) == ES_OK && DO(LOAD, .version = "3") == ES_OK);
    EXPECT(DO(PURGE) == ES_EBUSY && PRINTS("  and 2 more\n") && PRINTS("it has 22 holders; --kill") &&
           PRINTS("version 3 is unloaded"));
    int listed = 0;
    for (const char *at = command_output; (at = strstr(at, "runs its code\n")); at++)
        listed++;
    EXPECT(listed == 20 && DO(PURGE, .kill = true) == ES_OK && PRINTS("runs its code: killed"));
}

FOLDER_STORY(the_node_unloads_by_itself_only_what_it_no_longer_needs)
{
    EXPECT(opens() && UPGRADE("2", .dry_run = true) == ES_OK && DO(LOAD, .version = "3") == ES_OK);
    es_sleep(5000);
    EXPECT(!is_mapped("2") && is_mapped("3") && UPGRADE("3") == ES_OK);
    es_sleep(5000);
    EXPECT(is_mapped("1") && is_mapped("2") && DO(PROMOTE) == ES_OK && DO(LOAD, .version = "1") == ES_OK);
    es_sleep(5000);
    EXPECT(is_mapped("1") && !is_mapped("2"));
}

FOLDER_STORY(a_new_handler_takes_over_the_trial_of_one_that_was_killed)
{
    EXPECT(opens() && UPGRADE("2") == ES_OK);
    es_send_exit((es_pid){.id = esi_release_handler}, es_am_kill);
    es_sleep(100);
    EXPECT(DO(ROLLBACK) == ES_OK && RUNS("1"));
}

/* ---- who may give commands ---- */

FOLDER_STORY(a_command_is_carried_out_only_if_it_is_confirmed_within_five_seconds)
{
    EXPECT(opens() && UPGRADE("2") == ES_OK);
    for (int64_t wait_ms = 5100; wait_ms >= 4900; wait_ms -= 200) {
        const es_ref tag = es_make_ref();
        es_pid asker = ES_NO_PID;
        uint64_t secret = 0;
        es_send(engset_release, ES_TUPLE(command, es_self(), tag, ES_MAP(verb, promote)));
        EXPECT(got(ES_TUPLE(tag, ES_TUPLE(confirm, &asker, &secret))));
        es_send(asker, ES_TUPLE(confirm, secret + 1));
        es_sleep(wait_ms);
        es_send(asker, ES_TUPLE(confirm, secret));
        EXPECT(got(ES_TUPLE(tag, ES_TUPLE(done, (int)(wait_ms > 5000 ? ES_EAUTH : ES_OK), ES_ANY))));
        EXPECT(is_listed("2", wait_ms > 5000 ? "on trial" : "known good"));
    }
}

FOLDER_STORY(a_client_gets_an_error_if_its_session_ends_for_lack_of_a_stack)
{
    EXPECT(opens());
    const es_ref tag = es_make_ref();
    es_pid session = ES_NO_PID;
    es_send(engset_release, ES_TUPLE(command, es_self(), tag, ES_MAP(verb, promote)));
    EXPECT(got(ES_TUPLE(tag, ES_TUPLE(confirm, &session, ES_ANY))));
    es_send_exit(session, es_am_system_limit);
    EXPECT(got(ES_TUPLE(tag, ES_TUPLE(done, (int)ES_ENOMEM, ES_ANY))));
}

static bool was_refused;

static void note_refusal(int level, const char *line, size_t length)
{
    (void)level;
    was_refused |= memmem(line, length, "may not give commands", 21) != NULL;
}

/* The simulated node has joined no cluster, so its answer goes nowhere. */
static bool may_give_commands(const char *node)
{
    const es_pid client = {.id = 1, .node = esi_atom_index(named(node))};
    was_refused = false;
    esi_log_set_sink(note_refusal);
    es_send(engset_release, ES_TUPLE(command, client, es_make_ref(), ES_MAP(verb, promote)));
    es_sleep(100);
    esi_log_set_sink(quiet_line);
    return !was_refused;
}

FOLDER_STORY(without_a_list_the_nodes_of_this_host_are_operators)
{
    EXPECT(opens() && may_give_commands("a@nohost") && may_give_commands("a@localhost"));
    EXPECT(may_give_commands("a@127.0.0.1") && may_give_commands("a@::1"));
    EXPECT(!may_give_commands("a@other.invalid") && !may_give_commands("a@localhost.invalid"));
}

FOLDER_STORY(with_a_list_each_node_on_it_is_an_operator_and_no_other)
{
    static const char *const operators[] = {"a@other.invalid", "b@other.invalid", NULL};
    release.operators = operators;
    EXPECT(opens() && may_give_commands("a@other.invalid") && may_give_commands("b@other.invalid"));
    EXPECT(!may_give_commands("c@other.invalid") && !may_give_commands("a@localhost") && DO(STATUS) == ES_OK);
}

/* ---- the trial ---- */

FOLDER_STORY(an_orderly_end_is_no_crash_and_a_good_version_stays_whatever_crashes)
{
    EXPECT(opens() && UPGRADE("2") == ES_OK);
    end_a_till(es_lend(es_am_normal));
    end_a_till(es_lend(es_am_shutdown));
    end_a_till(es_lend(ES_TUPLE(es_am_shutdown, 1)));
    EXPECT(is_listed("2", " 0 crashes"));
    end_a_till(es_lend(ES_TUPLE(es_am_shutdown, 1, 2)));
    end_a_till(es_lend(ES_TUPLE(es_am_normal, 1)));
    EXPECT(is_listed("2", " 2 crashes") && UPGRADE("1") == ES_OK && UPGRADE("2") == ES_OK &&
           is_listed("2", " 0 crashes"));
    EXPECT(DO(PROMOTE) == ES_OK);
    for (int i = 0; i < 6; i++)
        end_a_till(es_lend(crash));
    es_sleep(1000);
    EXPECT(is_listed("2", " 6 crashes") && RUNS("2"));
}

FOLDER_STORY(a_second_version_on_trial_is_compared_with_the_known_good_one)
{
    EXPECT(opens() && UPGRADE("2") == ES_OK);
    for (int i = 0; i < 4; i++)
        end_a_till(es_lend(crash));
    EXPECT(UPGRADE("3") == ES_OK);
    for (int i = 0; i < 5; i++)
        end_a_till(es_lend(crash));
    EXPECT(SOON(RUNS("1")) && SOON(DO(STATUS) == ES_OK && PRINTS("and version 1 0 times in")));
}

FOLDER_STORY(the_node_goes_back_without_waiting_for_a_long_callback)
{
    EXPECT(opens());
    es_send(porter, ES_TUPLE(es_am_gen_call, ES_TUPLE(es_self(), note), slow));
    EXPECT(got(told) && UPGRADE("2") == ES_OK && DO(PURGE) == ES_EBUSY);
    for (int i = 0; i < 5; i++)
        end_a_till(es_lend(crash));
    EXPECT(SOON(RUNS("1")));
    es_send(porter, fine);
    EXPECT(ANSWERS(porter, edition, 1));
}

/* Each start of a process counts as ten reductions. */
static void works(int starts)
{
    for (int i = 0; i < starts; i++)
        end_a_till(es_lend(es_am_normal));
}

FOLDER_STORY(a_trial_takes_ten_minutes_unless_the_node_is_told_otherwise)
{
    release.trial_ms = 0;
    release.trial_reductions = 1;
    EXPECT(opens() && UPGRADE("2") == ES_OK);
    works(1);
    es_sleep(599000);
    EXPECT(is_listed("2", "on trial"));
    es_sleep(2000);
    EXPECT(is_listed("2", "known good"));
}

FOLDER_STORY(the_work_of_processes_that_have_ended_counts_for_a_trial)
{
    release.trial_ms = 100;
    EXPECT(opens() && UPGRADE("2") == ES_OK);
    works(100);
    es_sleep(1000);
    EXPECT(is_listed("2", "on trial"));
    works(900);
    es_sleep(1000);
    EXPECT(is_listed("2", "known good"));
}

/* ---- the files, which only a real node uses ---- */

static void write_file(const char *name, const char *text)
{
    FILE *file = fopen(path_in(".", name), "w");
    EXPECT(file && fputs(text, file) >= 0 && fclose(file) == 0);
}

static bool file_has(const char *name, const char *start)
{
    char text[300] = "";
    FILE *file = fopen(path_in(".", name), "r");
    const size_t size = file ? fread(text, 1, sizeof text - 1, file) : 0;
    return file && fclose(file) == 0 && (*start ? strncmp(text, start, strlen(start)) == 0 : size == 0);
}

#define FORMAT "engset-release 1\n"

FILES_STORY(the_node_starts_in_the_last_good_version_that_can_be_loaded)
{
    write_file("record", FORMAT "good 1\ngood 2\ngood 7\ngood 8\n");
    EXPECT(es_release_open(&release) == ES_OK && RUNS("2") && is_listed("2", "current, known good"));
}

FILES_STORY(only_whole_lines_of_the_last_8192_bytes_of_crashes_count)
{
    static char text[9000];
    snprintf(text, sizeof text, "5 1\n16 1\n7 1\n%8184s", ""); /* the read begins after the 1 of "16" */
    write_file("record", FORMAT "good 1\n");
    write_file("crashes", text);
    EXPECT(es_release_open(&release) == ES_OK && file_has("record", FORMAT "good 1\nrefused 7 ") &&
           file_has("crashes", ""));
    EXPECT(!is_listed("5", "") && !is_listed("6", "") && !is_listed("16", ""));
}

FILES_STORY(each_command_is_in_the_record_and_a_new_beginning_empties_the_crashes)
{
    EXPECT(opens() && UPGRADE("2") == ES_OK && file_has("record", FORMAT "good 1\n"));
    write_file("crashes", "2 1\n");
    EXPECT(DO(PROMOTE) == ES_OK && file_has("record", FORMAT "good 1\ngood 2\n") && file_has("crashes", ""));
    EXPECT(DO(ROLLBACK) == ES_OK && file_has("record", FORMAT "good 1\nrefused 2 "));
    write_file("crashes", "2 1\n");
    EXPECT(UPGRADE("2", .again = true) == ES_OK && !file_has("record", FORMAT "good 1\nrefused") &&
           file_has("crashes", ""));
    for (int i = 0; i < 5; i++)
        end_a_till(es_lend(crash));
    EXPECT(SOON(file_has("record", FORMAT "good 1\nrefused 2 it has crashed 5 times")));
}

FILES_STORY(a_crash_of_the_node_is_a_line_with_its_version_and_the_time)
{
    char text[64] = "", *end = NULL;
    const time_t before = time(NULL);
    write_file("crashes", "torn");
    EXPECT(es_release_open(&release) == ES_OK);
    esi_release_node_crashes();
    FILE *file = fopen(path_in(".", "crashes"), "r");
    EXPECT(file && fread(text, 1, sizeof text - 1, file) > 0 && fclose(file) == 0);
    EXPECT(strncmp(text, "torn\n1 ", 7) == 0 && llabs(strtoll(text + 7, &end, 10) - before) < 3600 &&
           *end == '\n');
}

FILES_STORY(a_version_is_not_known_good_if_the_record_cannot_be_written)
{
    EXPECT(opens() && UPGRADE("2") == ES_OK && DO(STATUS) == ES_OK);
    EXPECT(remove(path_in(".", "record")) == 0 && mkdir(path_in(".", "record"), 0700) == 0);
    EXPECT(DO(PROMOTE) != ES_OK && PRINTS("the record cannot be written") && is_listed("2", "on trial"));
    EXPECT(DO(ROLLBACK) == ES_OK && PRINTS("does not know of this rollback") && RUNS("1"));
    EXPECT(UPGRADE("2", .again = true) != ES_OK && RUNS("1") && UPGRADE("2") == ES_EINVAL);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
