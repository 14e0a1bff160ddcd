/* tests/upgrade/holders.c - what keeps a version or its libraries loaded, besides its processes. */
#include "receipt.h"
#include "release.h"

static void play_in_one_world(void (*body)(void))
{
    release_body = body;
    folder_make();
    (void)story_trace(release_first, 1);
    remove_all(folder);
}
#define ONE_STORY(name) STORY_WITH(name, 1, "", play_in_one_world)

/* ---- processes of the program that point into a version ---- */

static void *in_module;

static void finds_an_address(void)
{
    es_info info;
    if (EXPECT(es_process_info(es_whereis(till), &info)))
        in_module = (void *)(uintptr_t)info.function;
}

/* `holder` keeps version 1 loaded for this reason, until it ends. */
static void expect_hold(void (*holder)(void), const char *reason)
{
    wait_for_end(es_spawn(finds_an_address));
    const es_pid pid = es_spawn(holder);
    es_sleep(10);
    EXPECT(UPGRADE("2") == ES_OK && DO(PROMOTE) == ES_OK && DO(PURGE) == ES_EBUSY && is_mapped("1"));
    story_expect(PRINTS(reason), command_output, __FILE__, __LINE__);
    es_send_exit(pid, es_am_kill);
    EXPECT(is_unmapped_soon("1"));
}

static void forget(void *unused)
{
    (void)unused;
}

static void owns_its_data(void)
{
    EXPECT(es_own(in_module, forget) == ES_OK);
    waits();
}

ONE_STORY(a_destructor_for_its_data_holds_a_version)
{
    expect_hold(owns_its_data, "one for its data");
}

static es_next goes_on(void *state, es_term any)
{
    (void)state, (void)any;
    return ES_CONTINUE;
}

static void reacts_with_its_data(void)
{
    es_react(goes_on, in_module);
}

ONE_STORY(the_state_of_a_reacting_process_holds_a_version)
{
    expect_hold(reacts_with_its_data, "has a pointer");
}

static void keeps_a_pointer_last(void)
{
    ((void **)es_alloc(8 * sizeof(void *)))[7] = in_module;
    waits();
}

ONE_STORY(the_last_word_of_a_block_holds_a_version)
{
    expect_hold(keeps_a_pointer_last, "has a pointer");
}

static void leaves_a_receipt_unread(void)
{
    receipt_client_Empty *paper = receipt_connect(es_lend(till), STORY_PATIENCE_MS);
    EXPECT(paper != NULL);
    waits();
    receipt_client_Empty_close(paper);
}

ONE_STORY(a_conversation_by_its_contract_holds_a_version)
{
    expect_hold(leaves_a_receipt_unread, "has a conversation by one of its contracts");
}

/* ---- libraries ---- */

static void put_with_library(const char *version, const char *name, const char *built)
{
    char module[16];
    snprintf(module, sizeof module, "shop_%s.so", version);
    remove_all(path_in(version, ""));
    put(version, name, built);
    put(version, "shop.so", module);
}

ONE_STORY(versions_share_a_library_only_if_it_has_the_same_contents)
{
    put_with_library("2", "libother.so", "odd_foreign.so");
    EXPECT(DO(LOAD, .version = "2") == ES_EINVAL && PRINTS("libother.so has another soname"));
    put_with_library("2", "libodd.so", "odd_foreign.so");
    put_with_library("3", "libodd.so", "odd_other.so");
    EXPECT(DO(LOAD, .version = "2") == ES_OK && DO(LOAD, .version = "3") == ES_EINVAL &&
           PRINTS("another library libodd.so is loaded"));
    put_with_library("3", "libodd.so", "odd_foreign.so");
    EXPECT(DO(LOAD, .version = "3") == ES_OK && DO(PURGE, .version = "2") == ES_OK &&
           DO(LOAD, .version = "2") == ES_OK);
    EXPECT(DO(PURGE) == ES_OK);
    put_with_library("3", "libodd.so", "odd_other.so");
    EXPECT(DO(LOAD, .version = "3") == ES_EINVAL &&
           PRINTS("has another soname")); /* the first one has gone */
}

/* A simulated world has no probe, so its node loads each of them itself. */
ONE_STORY(a_module_that_is_refused_does_not_stay_loaded)
{
    static const char *const modules[][2] = {{"odd_symbol.so", "shop.so cannot be loaded: undefined symbol"},
                                             {"odd_flags.so", "-Wl,-Bsymbolic"},
                                             {"odd_foreign.so", "has no ES_APPLICATION"},
                                             {"shop_2.so", "set .version = \"9\""}};
    for (size_t i = 0; i < sizeof modules / sizeof *modules; i++) {
        remove_all(path_in("9", ""));
        put("9", "shop.so", modules[i][0]);
        EXPECT(DO(LOAD, .version = "9") == ES_EINVAL && !is_mapped("9"));
        story_expect(PRINTS(modules[i][1]), command_output, __FILE__, __LINE__);
    }
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
