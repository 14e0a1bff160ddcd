/* application_settings.c - settings as C values, and the text of a start phase that fails. */
#include <engset/application.h>
#include "accumulation.h"
#include "expect.h"
#include "outcome.h"
#include "supervise/setting_sources.h"

ES_ATOMS(bad_setting, phase, port);

ES_SUPERVISOR(root, .intensity = 1);
ES_APPLICATION(
    shop, .supervisor = &root,
    .env = "#{limit => 10, big => 9223372036854775808, on => true, off => false, binary => <<\"a b\">>,"
           "string => [77, 252, 8364], empty => \"\", zero => <<0>>, zeros => [0], improper => [65 | 66],"
           "surrogate => [55296], mixed => [65, b]}");

STORY(a_setting_is_read_as_a_c_value, "")
{
    EXPECT(es_application_load("shop") == ES_OK);
    EXPECT(es_setting_int("shop", "limit", 10, 10) == 10);
    EXPECT(es_setting_bool("shop", "on") && !es_setting_bool("shop", "off"));
    EXPECT(strcmp(es_setting_text("shop", "binary"), "a b") == 0);
    EXPECT(strcmp(es_setting_text("shop", "string"), "Mü€") == 0);
    EXPECT(strcmp(es_setting_text("shop", "on"), "true") == 0);
    EXPECT(strcmp(es_setting_text("shop", "empty"), "") == 0);
}

ES_APPLICATION(mail, .supervisor = &root, .reads_environment = true,
               .env = "#{port => 25, log_file => none}");
ES_APPLICATION(site, .supervisor = &root, .reads_environment = true, .needs = ES_NEEDS("mail"),
               .env = "#{port => 80, pid_file => none}");

/* Without its key in the application's own .env, a variable that ends in _FILE names a secret. */
static void play_with_variables(void (*body)(void))
{
    setenv("SITE_PID_FILE", "/missing/pid", 1);
    setenv("MAIL_LOG_FILE", "/missing/log", 1);
    setenv("MAIL_PORT", "587", 1);
    play_real(body);
}

STORY_WITH(two_applications_read_the_environment_with_their_own_defaults, 1, "", play_with_variables)
{
    esi_settings_read(&site_application, (es_args){0, NULL}, false);
    EXPECT_TEXT(es_setting_text("site", "pid_file"), "/missing/pid");
    EXPECT_TEXT(es_setting_text("mail", "log_file"), "/missing/log");
    EXPECT_INT(es_setting_int("site", "port", 0, 1000), 80);
    EXPECT_INT(es_setting_int("mail", "port", 0, 1000), 587);
}

static void configures_starts_and_stops_one_of_two(void)
{
    EXPECT_INT(es_application_set_env("mail", port, "smtp"), ES_OK);
    EXPECT_INT(es_application_set_env("site", port, 8080), ES_OK);
    EXPECT_INT(es_application_start("site", ES_START_TEMPORARY, ES_INFINITY, NULL), ES_OK);
    EXPECT_INT(es_application_stop("site", ES_INFINITY), ES_OK);
    EXPECT_INT(es_application_unload("site"), ES_OK);
    char *text = es_setting_text("mail", "port");
    EXPECT_TEXT(text, "smtp");
    es_free(text);
}

SIMULATED_STORY(the_controller_keeps_nothing_of_an_old_setting_or_an_unloaded_application, "")
{
    EXPECT_INT(es_application_start("mail", ES_START_TEMPORARY, ES_INFINITY, NULL), ES_OK);
    EXPECT_NO_ACCUMULATION(es_self(), configures_starts_and_stops_one_of_two, 8);
}

static void reads_digit(const char *key)
{
    es_setting_int("shop", key, 0, 9);
}

static void reads_teen(const char *key)
{
    es_setting_int("shop", key, 11, 19);
}

static void reads_bool(const char *key)
{
    es_setting_bool("shop", key);
}

static void reads_text(const char *key)
{
    es_setting_text("shop", key);
}

#define is_refused(reader, key, text) \
    process_ends_with(ES_TUPLE(bad_setting, text), reader, (const void *)(key))

LOGGED_STORY(a_wrong_setting_ends_its_reader_with_its_name)
{
    EXPECT(es_application_load("shop") == ES_OK);
    EXPECT(is_refused(reads_digit, "limit", "shop.limit is 10, and must be an integer from 0 to 9"));
    EXPECT(is_refused(reads_teen, "limit", "shop.limit is 10, and must be an integer from 11 to 19"));
    EXPECT(is_refused(reads_digit, "other", "shop.other is not set, and must be an integer from 0 to 9"));
    EXPECT(is_refused(reads_digit, "big", ES_ANY) && is_refused(reads_bool, "other", ES_ANY));
    EXPECT(is_refused(reads_bool, "limit", "shop.limit is 10, and must be true or false"));
    const char *const keys[] = {"limit", "other", "zero", "zeros", "improper", "surrogate", "mixed"};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        EXPECT(is_refused(reads_text, keys[i], ES_ANY));
}

static es_err fails_with_detail(void)
{
    return es_fail(ES_ENOTFOUND, "prices.db is missing");
}

static es_err recovers(void)
{
    fails_with_detail();
    return ES_OK;
}

static es_err fails_plainly(void)
{
    return ES_ENOTFOUND;
}

ES_APPLICATION(detailed, .supervisor = &root, ES_PHASES({"load", fails_with_detail}));
ES_APPLICATION(plain, .supervisor = &root, ES_PHASES({"try", recovers}, {"load", fails_plainly}));

LOGGED_STORY(a_phase_that_fails_gives_its_own_detail_only)
{
    es_term why = es_none();
    EXPECT(es_application_start("detailed", ES_START_TEMPORARY, 5000, NULL) == ES_ECLOSED &&
           detail_has("prices.db is missing"));
    EXPECT(es_application_start("plain", ES_START_TEMPORARY, 5000, &why) == ES_ECLOSED &&
           es_match(why, ES_TUPLE(phase, "load", es_strerror(ES_ENOTFOUND))));
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
