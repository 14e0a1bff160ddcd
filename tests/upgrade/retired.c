/* tests/upgrade/retired.c - what the runtime keeps of a retired version, and what it forgets. */
#include <malloc.h>
#include <sys/prctl.h>
#include "backtrace/symbol.h"
#include "behaviour/part.h"
#include "cluster/rpc/export.h"
#include "expect.h"
#include "proc/fault/module_kind.h"
#include "proc/node/hooks.h"
#include "release.h"
#include "upgrade/command/commands.h"
#include "upgrade/load/holders.h"
#include "upgrade/load/version.h"

enum { RETIRED_AFTER_MS = 5000 };

static void purges_first(void)
{
    if (opens() && EXPECT(DO(PURGE) == ES_OK))
        release_body();
}

static void play_retiring(void (*body)(void))
{
    release_body = body;
    folder_make();
    release.auto_purge = false;
    (void)story_trace(purges_first, 1);
    remove_all(folder);
}
#define RETIRING_STORY(name) STORY_WITH(name, 1, "", play_retiring)

static void changes_to(const char *version)
{
    EXPECT(UPGRADE(version) == ES_OK && DO(PROMOTE) == ES_OK);
    es_sleep(RETIRED_AFTER_MS);
}

static const struct esi_part *till_part(void)
{
    return esi_version_part(esi_version_current, ESI_PART_SERVER, "till_server");
}

RETIRING_STORY(the_exports_and_the_application_of_a_retired_version_are_forgotten)
{
    es_term answer = es_none();
    EXPECT(UPGRADE("2") == ES_OK && DO(ROLLBACK) == ES_OK);
    es_sleep(RETIRED_AFTER_MS);
    EXPECT(!esi_version_named("2") && is_mapped("2") && DO(STATUS) == ES_OK && PRINTS("retired"));
    EXPECT(esi_export_run(named("shop"), edition, es_nil(), &answer) && es_match(answer, 1));
    EXPECT(es_application_stop("shop", ES_INFINITY) == ES_OK && es_application_unload("shop") == ES_OK);
    EXPECT(es_application_start("shop", ES_START_TEMPORARY, ES_INFINITY, NULL) == ES_OK &&
           ANSWERS(till, edition, 1));
    EXPECT(DO(PURGE, .version = "2") == ES_OK && PRINTS("you guarantee") && !is_mapped("2"));
    EXPECT(DO(PURGE, .version = "2") == ES_ENOTFOUND && DO(STATUS) == ES_OK && !PRINTS("retired"));
}

RETIRING_STORY(retired_code_finds_the_current_version_after_the_next_one_was_purged)
{
    const struct esi_part *old = till_part();
    changes_to("2");
    changes_to("3");
    EXPECT(DO(PURGE, .version = "2") == ES_OK && is_mapped("1") && DO(LOAD, .version = "2") == ES_OK);
    EXPECT(esi_part_current(old) == till_part()->what && esi_current(old->what) == till_part()->what);
}

static void keeps_pointer(es_term address)
{
    EXPECT(es_match(address, (uint64_t *)es_alloc(sizeof(uint64_t))));
    waits();
}

RETIRING_STORY(a_purge_finds_the_holders_that_a_retired_version_has_got_since)
{
    const uint64_t address = (uintptr_t)till_part();
    changes_to("2");
    const es_pid holder = es_spawn(keeps_pointer, address);
    es_sleep(10);
    EXPECT(!esi_version_named("1") && DO(PURGE) == ES_EBUSY && PRINTS("has a pointer") && is_mapped("1"));
    EXPECT(DO(PURGE, .kill = true) == ES_OK && !es_is_alive(holder) && !is_mapped("1"));
}

static int retired_count(void)
{
    return (int)esi_retired_count;
}

static int64_t module_size_bytes(const char *version)
{
    struct stat status = {0};
    EXPECT_INT(stat(path_in(version, "shop.so"), &status), 0);
    return status.st_size;
}

RETIRING_STORY(the_totals_of_retired_versions_follow_retirements_and_purges)
{
    changes_to("2");
    changes_to("3");
    EXPECT_INT(esi_retired_count, 2);
    EXPECT_INT(esi_retired_size_bytes, module_size_bytes("1") + module_size_bytes("2"));
    EXPECT_INT(DO(PURGE, .version = "1"), ES_OK);
    EXPECT_INT(esi_retired_count, 1);
    EXPECT_INT(esi_retired_size_bytes, module_size_bytes("2"));
}

RETIRING_STORY(versions_that_are_only_pointed_to_block_no_upgrade_and_stay_readable)
{
    static const char *const versions[] = {"2", "3", "10"};
    const char *name = till_part()->name;
    es_spawn(keeps_pointer, (uint64_t)(uintptr_t)name);
    put("10", "shop.so", "shop_10.so");
    for (size_t i = 0; i < sizeof versions / sizeof *versions; i++) {
        changes_to(versions[i]);
        es_spawn(keeps_pointer, (uint64_t)(uintptr_t)till_part());
    }
    put("9", "shop.so", "odd_constructor.so");
    EXPECT(DO(LOAD, .version = "9") == ES_OK && retired_count() == 0);
    EXPECT(DO(LOAD, .version = "9") == ES_OK && retired_count() == 3); /* five were loaded */
    EXPECT(DO(PURGE, .version = "1") == ES_EBUSY && PRINTS("prevents no upgrade"));
    EXPECT(strcmp(name, "till_server") == 0);
}

RETIRING_STORY(dry_runs_of_unchanged_files_share_one_copy)
{
    for (int i = 0; i < 3; i++) {
        EXPECT(UPGRADE("2", .dry_run = true) == ES_OK);
        es_sleep(RETIRED_AFTER_MS);
    }
    EXPECT(retired_count() == 0);
    remove_all(path_in("2", ""));
    put_longer("2", "shop.so", "shop_2.so", 1);
    EXPECT(UPGRADE("2", .dry_run = true) == ES_OK && retired_count() == 1);
    changes_to("3");
    EXPECT(!esi_version_named("2"));
}

RETIRING_STORY(a_refused_module_is_retired_if_its_constructors_have_run)
{
    put("8", "shop.so", "odd_symbol.so");
    put("9", "shop.so", "odd_other.so");
    EXPECT(DO(LOAD, .version = "8") == ES_EINVAL && !esi_retired_newest());
    EXPECT(DO(LOAD, .version = "9") == ES_EINVAL && is_mapped("9"));
    EXPECT(es_application_load("another") == ES_ENOTFOUND && DO(PURGE) == ES_OK && !is_mapped("9"));
}

RETIRING_STORY(a_refusal_for_the_library_of_a_retired_version_names_purge)
{
    put("9", "libodd.so", "odd_foreign.so");
    put("9", "shop.so", "odd_library.so");
    EXPECT(UPGRADE("9", .dry_run = true) == ES_OK);
    es_sleep(RETIRED_AFTER_MS);
    remove_all(path_in("9", ""));
    put_longer("9", "libodd.so", "odd_foreign.so", 1);
    put("9", "shop.so", "odd_library.so");
    EXPECT(DO(LOAD, .version = "9") == ES_EINVAL && PRINTS("purge the versions"));
    EXPECT(DO(PURGE) == ES_OK && DO(LOAD, .version = "9") == ES_OK);
}

/* Is a fault in this version's code contained, and does its report name a function? */
static bool is_known_code(struct esi_span span)
{
    struct esi_symbol symbol = {0};
    for (uintptr_t at = span.start; at < span.end && !*symbol.function; at += 64)
        if (esi_module_kind_of(at) == ESI_MODULE_MARKED)
            esi_symbol_find(at, false, &symbol);
    return *symbol.function && strcmp(symbol.module, "shop.so@9") == 0;
}

/* More than there are marks of modules, and files in the cache of symbols. */
RETIRING_STORY(hundreds_of_retired_versions_fill_no_table)
{
    enum { COUNT = 270, EACH_BYTES_MAX = 32 << 10 };
    const size_t bytes = mallinfo2().uordblks;
    put("9", "shop.so", "odd_constructor.so");
    for (int i = 0; i < COUNT; i++) {
        if (!EXPECT(DO(LOAD, .version = "9") == ES_OK))
            return;
        struct esi_version *version = esi_version_named("9");
        const struct esi_span span = esi_version_span(version);
        EXPECT(is_known_code(span) && esi_version_unload(version, &(const char *){NULL}) == ES_OK &&
               is_known_code(span));
    }
    EXPECT(mallinfo2().uordblks <= bytes + (size_t)COUNT * EACH_BYTES_MAX);
    EXPECT(DO(STATUS) == ES_OK && PRINTS("and 260 more retired") && DO(PURGE) == ES_OK && !is_mapped("9"));
}

/* ---- a process that answers no search ---- */

static int pipe_ends[2];
static _Atomic(bool) is_blocked;

static void blocks_in_read(void)
{
    char byte;
    is_blocked = true;
    EXPECT_INT(read(pipe_ends[0], &byte, 1), 1);
}

static bool ignores_holder(es_pid pid, enum esi_hold hold, void *context)
{
    (void)pid, (void)hold, (void)context;
    return true;
}

REAL_RELEASE_STORY(a_process_that_stays_blocked_costs_no_memory_while_the_node_waits_for_it, "")
{
    enum { SEARCHES = 100, SIGNAL_BYTES_MAX = 1024 };
    const struct esi_span nowhere = {1, 2};
    EXPECT_INT(DO(PURGE), ES_OK); /* of what earlier stories have retired */
    EXPECT_INT(pipe(pipe_ends), 0);
    const es_pid blocked = es_spawn(blocks_in_read);
    EXPECT(SOON(is_blocked));
    const int64_t before_bytes = (int64_t)mallinfo2().uordblks;
    for (int i = 0; i < SEARCHES; i++)
        EXPECT(esi_holders_find(nowhere, ESI_HOLDERS_ALL, 1, ignores_holder, NULL) > 0);
    EXPECT((int64_t)mallinfo2().uordblks - before_bytes < SEARCHES * SIGNAL_BYTES_MAX);

    EXPECT(UPGRADE("2") == ES_OK && DO(PROMOTE) == ES_OK);
    EXPECT(!esi_purge_unused());
    EXPECT_INT(esi_watched_code.start, nowhere.start); /* no further search has begun */
    EXPECT(is_mapped("1"));

    EXPECT_INT(write(pipe_ends[1], "", 1), 1);
    wait_for_end(blocked);
    EXPECT(is_unmapped_soon("1"));
    close(pipe_ends[0]);
    close(pipe_ends[1]);
}

/* Root may read the system calls of a program that is not dumpable. */
REAL_RELEASE_STORY(a_blocked_process_holds_no_other_code_although_its_system_call_is_hidden, "")
{
    enum { NOBODY = 65534 };
    const struct esi_span nowhere = {0x5a5a5a5a5a5a5a00, 0x5a5a5a5a5a5a5a01}; /* no word of a stack */
    const uid_t user = geteuid();
    is_blocked = false;
    EXPECT_INT(pipe(pipe_ends), 0);
    const es_pid blocked = es_spawn(blocks_in_read);
    EXPECT(SOON(is_blocked));
    EXPECT(user != 0 || seteuid(NOBODY) == 0);
    EXPECT_INT(prctl(PR_SET_DUMPABLE, 0), 0);
    EXPECT(SOON(esi_holders_find(nowhere, ESI_HOLDERS_OF_CODE, 1, ignores_holder, NULL) == 0));
    EXPECT(user != 0 || seteuid(user) == 0);
    EXPECT_INT(prctl(PR_SET_DUMPABLE, 1), 0);

    EXPECT_INT(write(pipe_ends[1], "", 1), 1);
    wait_for_end(blocked);
    close(pipe_ends[0]);
    close(pipe_ends[1]);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
