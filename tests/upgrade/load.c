/* tests/upgrade/load.c - a version is checked before anything changes, and unloaded only when nothing holds
 * it. */
#include <fcntl.h>
#include <malloc.h>
#include "proc/schedule/worker.h"
#include "release.h"
#include "upgrade/release/state.h"
#include "procfs.h"

static bool is_untouched(void)
{
    return RUNS("1") && ANSWERS(till, edition, 1) && !is_mapped("9") && !is_mapped("2");
}

static void put_odd(const char *built)
{
    remove_all(path_in("9", ""));
    put("9", "shop.so", built);
}

/* ---- the files ---- */

REAL_RELEASE_STORY(a_missing_version_or_file_is_found_before_anything_changes, "REL-09")
{
    EXPECT(UPGRADE("7") == ES_ENOTFOUND && UPGRADE("../2") == ES_ENOTFOUND && PRINTS("is not a version") &&
           DO(UPGRADE) == ES_EINVAL);
    EXPECT(remove(path_in("2", "shop.so")) == 0 && UPGRADE("2") == ES_ENOTFOUND && PRINTS("2/shop.so"));
    EXPECT(UPGRADE("3") == ES_ENOTFOUND && PRINTS("by way of another version"));
    EXPECT(remove(path_in("2", "SHA256SUMS")) == 0 && UPGRADE("2") == ES_ENOTFOUND && PRINTS("sha256sum"));
    EXPECT(is_untouched());
}

static char logged[8192];

static void note_logged(int level, const char *line, size_t length)
{
    (void)level;
    snprintf(logged + strlen(logged), sizeof logged - strlen(logged), "%.*s\n", (int)length, line);
}

REAL_RELEASE_STORY(files_that_others_may_write_are_refused_and_the_hash_is_logged, "SEC-13")
{
    const char *const names[] = {"shop.so", "SHA256SUMS", "", ".."};
    char hash[ESI_HASH_DIGITS + 1] = "none";
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        EXPECT(chmod(path_in("2", names[i]), 0757) == 0 && UPGRADE("2") == ES_EAUTH &&
               PRINTS("writable by everyone"));
        EXPECT(chmod(path_in("2", names[i]), 0755) == 0);
    }
    if (geteuid() == 0) {
        EXPECT(chown(path_in("2", "shop.so"), 12345, 0) == 0 && UPGRADE("2") == ES_EAUTH &&
               PRINTS("another user"));
        EXPECT(chown(path_in("2", "shop.so"), 0, 0) == 0);
    }
    EXPECT(truncate(path_in("3", "shop.so"), 1000) == 0 && UPGRADE("3") == ES_EAUTH &&
           PRINTS("another hash") && is_untouched());
    FILE *sums = fopen(path_in("2", "SHA256SUMS"), "r");
    EXPECT(sums && fgets(hash, sizeof hash, sums) && fclose(sums) == 0);
    const es_log_level level = es_log_set_level(ES_LOG_NOTICE);
    esi_log_set_sink(note_logged);
    EXPECT(UPGRADE("2") == ES_OK);
    esi_log_set_sink(quiet_line);
    es_log_set_level(level);
    story_expect(strstr(logged, hash) && strstr(logged, "nonode@nohost asks for: upgrade 2"), logged,
                 __FILE__, __LINE__);
}

static void opens_what_others_may_write(void)
{
    release.insecure_files = true;
    EXPECT(chmod(path_in("2", "shop.so"), 0666) == 0 && opens() && UPGRADE("2") == ES_OK);
}

CASE(such_files_are_taken_if_the_node_is_told_so, 1, "SEC-13")
{
    folder_make();
    play_real(opens_what_others_may_write);
    remove_all(folder);
}

REAL_RELEASE_STORY(the_node_runs_a_copy_and_refuses_the_same_version_with_other_contents, "")
{
    EXPECT(truncate(path_in("1", "shop.so"), 0) == 0 && ANSWERS(till, edition, 1));
    EXPECT(DO(LOAD, .version = "2") == ES_OK && DO(LOAD, .version = "2") == ES_OK);
    remove_all(path_in("2", ""));
    put("2", "shop.so", "shop_3.so");
    EXPECT(UPGRADE("2") == ES_EEXIST && PRINTS("other contents") && UPGRADE("3") == ES_OK &&
           UPGRADE("3") == ES_EEXIST);
}

/* Its hash was taken after a copy that had not finished. */
REAL_RELEASE_STORY(a_module_without_its_end_is_refused, "")
{
    char start[4096], hash[ESI_HASH_DIGITS + 1];
    FILE *module = fopen(path_in("2", "shop.so"), "r"), *sums = fopen(path_in("2", "SHA256SUMS"), "w");
    if (!module || !sums || fread(start, sizeof start, 1, module) != 1 || fclose(module) != 0)
        abort();
    esi_sha256(start, sizeof start, hash);
    EXPECT(fprintf(sums, "%s  shop.so\n", hash) > 0 && fclose(sums) == 0);
    EXPECT(truncate(path_in("2", "shop.so"), sizeof start) == 0 && UPGRADE("2") == ES_EINVAL);
    EXPECT(PRINTS("2/shop.so is cut off") && is_untouched());
}

/* ---- the record ---- */

static void starts_without_its_good_version(void)
{
    FILE *record = fopen(path_in(".", "record"), "w");
    EXPECT(record && fputs("engset-release 1\ngood 2\ngood 3\n", record) >= 0 && fclose(record) == 0);
    EXPECT(truncate(path_in("3", "shop.so"), 1000) == 0 && opens() && RUNS("2"));
}

TEST(the_node_starts_in_the_good_version_before_one_that_cannot_be_loaded)
{
    folder_make();
    play_real(starts_without_its_good_version);
    remove_all(folder);
}

static void ends_on_trial(void)
{
    EXPECT(opens() && UPGRADE("2") == ES_OK);
}

/* The link still leads to the old record if the new one has replaced it as a whole. */
static void ends_after_a_promotion(void)
{
    char record[256];
    struct stat before, after;
    snprintf(record, sizeof record, "%s", path_in(".", "record"));
    EXPECT(opens() && RUNS("1") && UPGRADE("2") == ES_OK && link(record, path_in(".", "old")) == 0);
    EXPECT(DO(PROMOTE) == ES_OK && stat(path_in(".", "old"), &before) == 0 && stat(record, &after) == 0 &&
           before.st_size < after.st_size);
}

static void starts_in_version_2(void)
{
    EXPECT(opens() && RUNS("2") && ANSWERS(till, edition, 2));
}

CASE(the_next_node_starts_in_a_version_only_after_its_promotion, 1, "REL-11 REL-12")
{
    folder_make();
    play_real(ends_on_trial);
    play_real(ends_after_a_promotion);
    play_real(starts_in_version_2);
    remove_all(folder);
}

REAL_RELEASE_STORY(a_promotion_or_rollback_that_fails_changes_no_verdict, "")
{
    EXPECT(UPGRADE("2") == ES_OK && DO(PROMOTE, .version = "3") == ES_EINVAL && PRINTS("upgrade first"));
    EXPECT(remove(path_in(".", "record")) == 0 && mkdir(path_in(".", "record"), 0755) == 0);
    EXPECT(DO(PROMOTE) != ES_OK && PRINTS("the record cannot be written"));
    shop_switches()->conversion = FAILS;
    EXPECT(ANSWERS(till, ES_TUPLE(add, 13), 13) && DO(ROLLBACK) == ES_EINVAL);
    EXPECT(DO(STATUS) == ES_OK && PRINTS("the known good version is 1") && PRINTS("on trial") &&
           !PRINTS("refused"));
}

/* ---- the module ---- */

REAL_RELEASE_STORY(a_module_that_cannot_be_loaded_is_refused_with_the_cause, "REL-16")
{
    const char *const modules[][2] = {
        {"odd_symbol.so", "undefined symbol: of_the_library"},
        {"odd_library.so", "libodd.so: cannot open"},
        {"odd_flags.so", "-Wl,-Bsymbolic"},
        {"odd_other.so", "the application another"},
        {"odd_foreign.so", "has no ES_APPLICATION"},
        {"shop_2.so", "says that it is version 2"},
        {"odd_lacks.so", "needs ES_CONVERT(till_server"},
        {"odd_one_way.so", "no way back"},
        {"odd_size.so", "expects 4 bytes in version 1"},
        {"odd_fields.so", "needs ES_CONVERT(range_server"},
    };
    for (size_t i = 0; i < sizeof modules / sizeof *modules; i++) {
        put_odd(modules[i][0]);
        if (i == 6) { /* no version in between has the conversion */
            remove_all(path_in("2", ""));
            remove_all(path_in("3", ""));
        }
        EXPECT(UPGRADE("9") == ES_EINVAL);
        story_expect(PRINTS(modules[i][1]), command_output, __FILE__, __LINE__);
        EXPECT(DO(PURGE) == ES_OK && is_untouched());
    }
}

REAL_RELEASE_STORY(a_machine_in_a_state_that_the_new_version_lacks_stops_the_upgrade, "")
{
    put_odd("odd_states.so");
    EXPECT(ANSWERS(gate, open_, ES_ANY) && UPGRADE("9") == ES_EINVAL && PRINTS("wide") && RUNS("1"));
    EXPECT(ANSWERS(gate, total, ES_TUPLE(1, true)));
}

static void tries_constructor(void)
{
    const char how = *getenv("ODD");
    put_odd("odd_constructor.so");
    EXPECT(opens());
    esi_release_options.probe_ms = how == 'l' ? 300 : 0; /* the first version may take longer */
    EXPECT(UPGRADE("9") == (how == 'l' ? ES_ETIMEOUT : ES_EINVAL) && is_untouched());
    EXPECT(PRINTS(how == 'l'   ? "has not returned within 300 ms"
                  : how == 'e' ? "exits the program with status 0"
                               : "a constructor"));
}

CASE(a_constructor_that_crashes_exits_or_loops_harms_only_the_probe, 1, "REL-16")
{
    const char *const ways[] = {"crash", "exit", "loop"};
    for (size_t i = 0; i < sizeof ways / sizeof *ways; i++) {
        folder_make();
        assert_int_equal(setenv("ODD", ways[i], 1), 0);
        play_real(tries_constructor);
        remove_all(folder);
    }
    unsetenv("ODD");
}

REAL_RELEASE_STORY(a_library_that_a_module_brings_along_is_checked_and_loaded_from_its_copy, "")
{
    put("9", "libodd.so", "odd_foreign.so");
    put("9", "shop.so", "odd_library.so");
    EXPECT(chmod(path_in("9", "libodd.so"), 0666) == 0 && DO(LOAD, .version = "9") == ES_EAUTH &&
           PRINTS("libodd.so"));
    EXPECT(chmod(path_in("9", "libodd.so"), 0644) == 0 && DO(LOAD, .version = "9") == ES_OK &&
           is_mapped("9"));
    remove_all(path_in("3", ""));
    put_longer("3", "libodd.so", "odd_foreign.so", 1);
    put("3", "shop.so", "shop_3.so");
    EXPECT(DO(LOAD, .version = "3") == ES_EINVAL && PRINTS("another library libodd.so is loaded"));
    EXPECT(DO(PURGE, .version = "9") == ES_OK && !is_mapped("9"));
    put_odd("odd_library.so");
    put("9", "libodd.so", "odd_foreign.so");
    EXPECT(DO(LOAD, .version = "9") == ES_EINVAL && PRINTS("shop.so counts as a library"));
    put("2", "README", "odd_foreign.so");
    EXPECT(DO(LOAD, .version = "2") == ES_EINVAL && PRINTS("shop.so counts as a library"));
}

/* The variable has the effect of a RUNPATH that names the folder. */
static void finds_a_library_beside_the_module(void)
{
    put("9", "libodd.so", "odd_foreign.so");
    EXPECT(remove(path_in("9", "SHA256SUMS")) == 0);
    put("9", "shop.so", "odd_library.so");
    EXPECT(opens() && DO(LOAD, .version = "9") == ES_EINVAL && is_untouched());
    story_expect(PRINTS("9/libodd.so, which is not checked"), command_output, __FILE__, __LINE__);
}

TEST(a_library_of_the_folder_that_is_not_in_the_list_is_refused)
{
    char before[4096];
    snprintf(before, sizeof before, "%s", getenv("LD_LIBRARY_PATH") ? getenv("LD_LIBRARY_PATH") : "");
    folder_make();
    assert_int_equal(setenv("LD_LIBRARY_PATH", path_in("9", ""), 1), 0);
    play_real(finds_a_library_beside_the_module);
    assert_int_equal(setenv("LD_LIBRARY_PATH", before, 1), 0);
    remove_all(folder);
}

/* ---- unloading ---- */

static es_pid started(es_atom by, es_atom what)
{
    es_pid pid = ES_NO_PID;
    EXPECT(ANSWERS(by, ES_TUPLE(start, what), &pid));
    return pid;
}

RELEASE_STORY(the_soft_purge_refuses_and_the_hard_one_ends_exactly_the_holders, "REL-02 REL-03")
{
    es_pid old = started(till, looper), waiting = started(till, reactor), changes = started(till, looper);
    EXPECT(UPGRADE("2") == ES_OK && DO(PURGE, .version = "1") == ES_EINVAL && PRINTS("known good") &&
           DO(PROMOTE) == ES_OK);
    es_pid newer = started(till, looper);
    es_send(changes, change);
    EXPECT(ANSWERS(changes, edition, ES_TUPLE(2, 2, ES_ANY)));
    EXPECT(DO(LOAD, .version = "3") == ES_OK && DO(PURGE, .version = "1") == ES_EBUSY &&
           PRINTS("has 2 holders"));
    EXPECT(PRINTS("runs its code") && ANSWERS(old, edition, ES_TUPLE(1, 2, 5)) && is_mapped("1"));
    const int64_t before = es_processes(NULL, 0);
    es_err purged = DO(PURGE, .version = "1", .kill = true);
    if (purged == ES_EBUSY && !esi_node.is_sim) { /* a thread that ends them has had no core for 80 ms */
        wait_for_end(old);
        wait_for_end(waiting);
        purged = DO(PURGE, .version = "1");
    }
    EXPECT(purged == ES_OK && !is_mapped("1") && es_processes(NULL, 0) >= before - 3);
    EXPECT(!es_is_alive(old) && !es_is_alive(waiting) && es_is_alive(newer) &&
           ANSWERS(changes, edition, ES_TUPLE(2, 2, ES_ANY)));
}

/* Its own function is not the module's. */
static void calls_into(es_term function)
{
    uint64_t address = 0;
    (void)!es_match(function, &address);
    ((void (*)(es_term))(uintptr_t)address)(es_nil());
    waits();
}

RELEASE_STORY(a_return_address_on_a_stack_holds_the_version, "REL-03")
{
    es_info info;
    es_pid model = started(till, looper);
    EXPECT(es_process_info(model, &info));
    es_pid pid = es_spawn(calls_into, (uint64_t)(uintptr_t)info.function);
    es_send_exit(model, es_am_kill);
    wait_for_end(model);
    EXPECT(ANSWERS(pid, edition, ES_ANY) && UPGRADE("2") == ES_OK && DO(PROMOTE) == ES_OK);
    EXPECT(DO(PURGE) == ES_EBUSY && PRINTS("has 1 holders") && ANSWERS(pid, edition, ES_TUPLE(1, 2, ES_NIL)));
    es_send(pid, change);
    EXPECT(is_unmapped_soon("1") && ANSWERS(pid, edition, ES_TUPLE(2, 2, ES_ANY)));
}

RELEASE_STORY(a_destructor_a_log_handler_and_a_pointer_hold_the_version, "REL-03")
{
    EXPECT(ANSWERS(till, ES_TUPLE(start, owner), true) && ANSWERS(clerk, ES_TUPLE(start, pointer), true));
    EXPECT(ANSWERS(porter, ES_TUPLE(start, logger), true) && UPGRADE("2") == ES_OK && DO(PROMOTE) == ES_OK);
    EXPECT(DO(PURGE) == ES_EBUSY && PRINTS("has one of its destructors") && PRINTS("has a pointer") &&
           PRINTS("log handlers"));
    EXPECT(DO(PURGE, .kill = true) == ES_OK && shop_switches()->destructors == 1 && !is_mapped("1"));
    es_log(ES_LOG_ERROR, "no handler of version 1 gets this");
    EXPECT(SOON(ANSWERS(till, edition, 2)) && SOON(ANSWERS(clerk, edition, 2)));
}

RELEASE_STORY(a_state_a_contract_and_a_child_specification_hold_the_version, "REL-03")
{
    const es_pid top = es_whereis(root);
    EXPECT(ANSWERS(porter, pointer, ES_ANY) && ANSWERS(till, ES_TUPLE(start, converse), true));
    EXPECT(ANSWERS(till, ES_TUPLE(start, guest), true) && UPGRADE("2") == ES_OK && DO(PROMOTE) == ES_OK);
    EXPECT(DO(PURGE) == ES_EBUSY && PRINTS("porter <") && PRINTS("one of its contracts") && PRINTS("root <"));
    EXPECT(DO(PURGE, .kill = true) == ES_EBUSY && PRINTS("that were not terminated") && es_is_alive(top));
    EXPECT(es_delete_child(root, guest) == ES_OK && SOON(DO(PURGE) == ES_OK) && !is_mapped("1"));
}

SIMULATED_RELEASE_STORY(a_version_on_the_way_back_stays_until_the_trial_is_over, "")
{
    EXPECT(UPGRADE("3") == ES_OK);
    es_sleep(5000);
    EXPECT(is_mapped("2") && DO(PROMOTE) == ES_OK);
    es_sleep(5000);
    EXPECT(!is_mapped("2"));
}

REAL_RELEASE_STORY(a_thread_that_still_runs_its_function_holds_the_version, "REL-03")
{
    EXPECT(ANSWERS(till, ES_TUPLE(start, blocker), true) && UPGRADE("2") == ES_OK && DO(PROMOTE) == ES_OK);
    EXPECT(DO(PURGE, .kill = true) == ES_EBUSY && PRINTS("es_blocking"));
    shop_switches()->blocker_may_end = true;
    EXPECT(SOON(DO(PURGE) == ES_OK) && !is_mapped("1"));
}

RELEASE_STORY(timers_messages_handlers_and_restarts_do_not_use_what_was_unloaded, "REL-03")
{
    es_pid pid, part = es_whereis(named("crowd_supervisor/0"));
    es_term answer = es_none();
    EXPECT(ANSWERS(till, ES_TUPLE(start, note), true) && ANSWERS(till, ES_TUPLE(sender, es_self(), 1), true));
    EXPECT(ANSWERS(till, ES_TUPLE(start, listen_), true) && es_start_child(part, 0, &pid, NULL) == ES_OK);
    EXPECT(UPGRADE("2") == ES_OK && DO(PROMOTE) == ES_OK && DO(PURGE) == ES_OK && !is_mapped("1"));
    EXPECT(got(ES_TUPLE(note, "a text of this version")) && got(ES_TUPLE(named("slip"), 1, 2, "text")));
    EXPECT(ANSWERS(till, listen_, ES_TUPLE(2, 0)));
    const es_pid all[] = {pid, part, es_whereis(till), es_whereis(gate), es_whereis(staff)};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        es_send_exit(all[i], es_am_kill);
        wait_for_end(all[i]);
    }
    EXPECT(SOON(ANSWERS(till, edition, 2)) && SOON(ANSWERS(gate, total, ES_TUPLE(2, false))));
    EXPECT(SOON(es_start_child(named("crowd_supervisor/0"), 0, &pid, NULL) == ES_OK) &&
           ANSWERS(pid, edition, 2));
    EXPECT(SOON(es_pool_call(staff, edition, ES_INFINITY, &answer) == ES_OK) && es_match(answer, 2));
    EXPECT(es_application_stop("shop", ES_INFINITY) == ES_OK);
    EXPECT(es_application_start("shop", ES_START_TEMPORARY, ES_INFINITY, NULL) == ES_OK &&
           ANSWERS(till, edition, 2));
}

RELEASE_STORY(a_descriptor_in_a_mailbox_outlives_the_version_that_has_opened_it, "REL-03")
{
    int in = -1, out = -1;
    EXPECT(ANSWERS(till, ES_TUPLE(start, piped), true));
    EXPECT(UPGRADE("2") == ES_OK && DO(PROMOTE) == ES_OK && SOON(DO(PURGE) == ES_OK) && !is_mapped("1"));
    EXPECT(got(ES_TUPLE(piped, &in, &out)) && got(ES_TUPLE(named("tcp"), in, "text")));
    EXPECT(es_write(out, "more", 4, ES_INFINITY) == 4 && got(ES_TUPLE(named("tcp"), in, "more")));
}

RELEASE_STORY(an_event_handler_that_the_new_version_lacks_holds_the_old_one, "REL-03")
{
    EXPECT(ANSWERS(till, ES_TUPLE(start, leftover), true) && UPGRADE("2") == ES_OK && DO(PROMOTE) == ES_OK);
    EXPECT(DO(PURGE) == ES_EBUSY && PRINTS("news <") && es_event_sync_notify(news, note) == ES_OK);
    EXPECT(DO(PURGE, .kill = true) == ES_OK && !is_mapped("1"));
    EXPECT(SOON(es_event_sync_notify(news, note) == ES_OK));
}

static int count_descriptors(void)
{
    int count = 0;
    for (int fd = 0; fd < 256; fd++)
        count += fcntl(fd, F_GETFD) >= 0;
    return count;
}

/* glibc counts the blocks in a thread's cache as used. So this fills the cache first. */
static size_t malloc_bytes(void)
{
    void *volatile blocks[16];
    for (size_t size = 24; size <= 1032; size += 16) {
        for (int i = 0; i < 16; i++)
            blocks[i] = malloc(size);
        for (int i = 0; i < 16; i++)
            free(blocks[i]);
    }
    return mallinfo2().uordblks;
}

static void changes_back_and_forth(long times)
{
    for (long i = 0; i < times; i++) {
        EXPECT(UPGRADE("2") == ES_OK && DO(PROMOTE) == ES_OK && SOON(DO(PURGE) == ES_OK));
        EXPECT(UPGRADE("1") == ES_OK && DO(PROMOTE) == ES_OK && SOON(DO(PURGE) == ES_OK));
    }
}

SIMULATED_RELEASE_STORY(upgrades_back_and_forth_leave_no_memory_mapping_or_process, "")
{
    changes_back_and_forth(10);
    const int mappings = procfs_count_mappings("memfd:"), descriptors = count_descriptors();
    const int64_t processes = es_processes(NULL, 0);
    const size_t bytes = malloc_bytes();
    const long times = rounds(1000) + 10;
    changes_back_and_forth(times);
    EXPECT(procfs_count_mappings("memfd:") == mappings && es_processes(NULL, 0) <= processes + 1);
    /* A block may come with 16 bytes to spare. The smallest block for each upgrade would be 1,280 bytes. */
    EXPECT(malloc_bytes() <= bytes + 512 && count_descriptors() == descriptors);
}

REAL_RELEASE_STORY(a_module_that_the_loader_keeps_is_reported_with_the_cause, "")
{
    const char *const modules[][2] = {
        {"odd_stays.so", "stays in memory: it was linked with -z nodelete"},
        {"odd_local.so", "stays in memory: a thread has one of its thread-local variables"},
    };
    for (size_t i = 0; i < sizeof modules / sizeof *modules; i++) {
        put_odd(modules[i][0]);
        if (EXPECT(DO(LOAD, .version = "9") == ES_OK) && esi_version_named("9")->application->drain)
            EXPECT(esi_version_named("9")->application->drain());
        EXPECT(DO(PURGE) == ES_OK);
        story_expect(PRINTS(modules[i][1]), command_output, __FILE__, __LINE__);
    }
    EXPECT(UPGRADE("2") == ES_OK && ANSWERS(till, edition, 2));
}

int main(int argc, char **argv)
{
    be_quiet();
    if (argc > 1)
        setenv("ES_TEST_ONLY", argv[1], 1);
    return run_all_tests(NULL, NULL);
}
