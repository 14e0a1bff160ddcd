/* application_start.c - the needs, arguments, phases and settings with which applications start. */
#include "outcome.h"
#include <engset/application.h>
#include "supervise/application.h"

ES_ATOMS(key, other, top_process, reason);

/* The events in their order: the argument of an application when it starts, and its capital when it ends. */
static char told[200];

static void tell(char what)
{
    size_t length = strlen(told);
    if (length + 1 < sizeof told)
        told[length] = what;
}

static bool was_told(const char *text)
{
    bool is_so = text_has(told, text) && strlen(told) == strlen(text);
    memset(told, 0, sizeof told);
    return is_so;
}

/* The top process. `z` needs 100 ms to end. */
static void stands_for(es_term name)
{
    char text[8];
    es_print(text, sizeof text, name);
    es_trap_exit(true);
    tell(text[0]);
    es_init_ack(es_self());
    es_receive {
        es_case(ES_TUPLE(es_am_EXIT, ES_ANY, ES_ANY))
            es_sleep(text[0] == 'z' ? 100 : 0);
    }
    tell((char)(text[0] - 'a' + 'A'));
}

static es_err starts(es_term args, es_started *out)
{
    es_term answer = es_none();
    es_err error = es_start_function(ES_WITH(.link = true), stands_for, args, &answer);
    EXPECT(error == ES_OK && es_get_pid(answer, &out->pid));
    return error;
}

static es_err refuses(es_term args, es_started *out)
{
    out->info = es_keep(ES_TUPLE(reason, args));
    return ES_ECLOSED;
}

#define APP(name, ...) ES_APPLICATION(name, .start = starts, .args = #name, __VA_ARGS__)

APP(a, .env = "#{key => 1}");
APP(b, .needs = ES_NEEDS("a"));
APP(c, .needs = ES_NEEDS("a"));
APP(d, .needs = ES_NEEDS("b", "c"));
APP(e, .needs = ES_NEEDS("b", "c", "refusing", "d"));
APP(f, .needs = ES_NEEDS("a", "unknown"));
APP(g, .needs = ES_NEEDS("a", "h"));
APP(h, .needs = ES_NEEDS("i"));
APP(i, .needs = ES_NEEDS("h"));
APP(z, .version = "1");
ES_APPLICATION(refusing, .start = refuses);
ES_APPLICATION(garbled, .start = starts, .args = "{");

static es_err start(const char *name)
{
    return es_application_start(name, ES_START_TEMPORARY, 1000, NULL);
}

static es_err ensure(const char *name, es_term *started)
{
    memset(told, 0, sizeof told);
    return es_application_ensure_started(name, ES_START_TEMPORARY, 1000, started);
}

/* ---- needs ---- */

SIMULATED_STORY(a_need_of_two_applications_starts_once, "")
{
    es_term started = es_none();
    EXPECT(ensure("d", &started) == ES_OK && reads(started, "[a,b,c,d]") && was_told("abcd"));
    EXPECT(ensure("d", &started) == ES_OK && reads(started, "[]"));
    EXPECT(es_application_stop_all(1000) == ES_OK && was_told("DCBA"));
}

SIMULATED_STORY(a_start_that_fails_stops_those_that_it_has_started_and_no_other, "")
{
    EXPECT(start("a") == ES_OK);
    EXPECT(ensure("e", NULL) == ES_ECLOSED && detail_has("application refusing: {reason,[]}"));
    EXPECT(was_told("bcCB") && es_application_runs("a"));
}

SIMULATED_STORY(the_need_that_is_missing_is_named_wherever_it_stands, "")
{
    EXPECT(ensure("f", NULL) == ES_ENOTFOUND && detail_has("'unknown'") && was_told("aA"));
    EXPECT(ensure("b", NULL) == ES_OK && es_application_load("c") == ES_OK);
    EXPECT(start("d") == ES_ENOTFOUND && detail_has("{not_started,c}"));
}

SIMULATED_STORY(a_circle_is_named_without_the_way_to_it, "")
{
    EXPECT(ensure("g", NULL) == ES_EDEADLK && detail_has("application: h needs i needs h") && was_told("aA"));
}

LOGGED_STORY(a_chain_of_needs_may_have_64_applications)
{
    static struct {
        char name[16];
        const char *needs[2];
        es_application application;
        struct esi_application_link link;
    } chain[65];
    for (int i = 0; i < 65; i++) {
        snprintf(chain[i].name, sizeof chain[i].name, "link%d", i);
        chain[i].needs[0] = i ? chain[i - 1].name : NULL;
        chain[i].application =
            (es_application){.name = chain[i].name, .start = starts, .args = "l", .needs = chain[i].needs};
        chain[i].link.application = &chain[i].application;
        esi_application_known(&chain[i].link);
    }
    EXPECT(ensure("link64", NULL) == ES_ELIMIT && was_told(""));
    EXPECT(ensure("link63", NULL) == ES_OK && es_application_runs("link0"));
}

/* ---- the start and the stop ---- */

static es_answer stops_with_its_argument(es_supervisor_spec *spec, es_term args)
{
    (void)spec;
    return es_stop(args);
}

ES_SUPERVISOR(telling_sup, .init = stops_with_its_argument);
ES_APPLICATION(telling, .supervisor = &telling_sup, .args = "{limit, 100}");

SIMULATED_STORY(the_top_supervisor_gets_the_arguments_if_they_are_a_term, "")
{
    es_term why = es_none();
    EXPECT(es_application_start("telling", ES_START_PERMANENT, 1000, &why) == ES_ECLOSED &&
           reads(why, "{limit,100}"));
    EXPECT(es_application_start("garbled", ES_START_TEMPORARY, 1000, &why) == ES_ECLOSED &&
           es_match(why, ES_TUPLE(es_am_badarg, ES_ANY)));
    EXPECT(es_application_start("a", ES_START_TEMPORARY, 1000, &why) == ES_OK && es_is_none(why));
}

static es_err takes_50_ms(void)
{
    tell('1');
    EXPECT(strcmp(es_atom_text(es_application_of(es_self())), "p") == 0 && !es_application_runs("p"));
    EXPECT(start("p") == ES_EEXIST && es_application_unload("p") == ES_EEXIST &&
           es_application_stop("p", 10) == ES_ENOTFOUND);
    es_sleep(50);
    return ES_OK;
}

static es_err fails(void)
{
    tell('2');
    return ES_EPROTO;
}

static void prepares(void)
{
    tell('(');
}

static void stops(void)
{
    tell(')');
}

APP(p, ES_PHASES({"one", takes_50_ms}, {"two", fails}, {"three", fails}), .prep_stop = prepares,
    .stop = stops);

SIMULATED_STORY(a_phase_that_fails_is_named_and_neither_later_phases_nor_hooks_run, "")
{
    es_term why = es_none();
    memset(told, 0, sizeof told);
    EXPECT(es_application_start("p", ES_START_TEMPORARY, 1000, &why) == ES_ECLOSED && was_told("p12P"));
    EXPECT(es_match(why, ES_TUPLE(ES_ANY, "two", es_strerror(ES_EPROTO))));
}

SIMULATED_STORY(a_start_that_is_given_up_during_a_phase_runs_both_hooks, "")
{
    memset(told, 0, sizeof told);
    EXPECT(es_application_start("p", ES_START_TEMPORARY, 20, NULL) == ES_ETIMEOUT);
    es_sleep(100);
    EXPECT(was_told("p1(P)") && es_application_unload("p") == ES_OK);
}

SIMULATED_STORY(a_stop_that_is_late_goes_on_and_a_new_start_follows_it, "")
{
    EXPECT(ensure("z", NULL) == ES_OK);
    EXPECT(took_ms(EXPECT(es_application_stop("z", 30) == ES_ETIMEOUT)) == 30 && !es_application_runs("z"));
    EXPECT(took_ms(EXPECT(start("z") == ES_OK)) == 70 && was_told("zZz"));
    EXPECT(es_application_stop("z", 1000) == ES_OK && !es_application_runs("z") && was_told("Z"));
}

SIMULATED_STORY(a_start_that_was_given_up_does_not_follow_the_stop, "")
{
    EXPECT(ensure("z", NULL) == ES_OK && es_application_stop("z", 0) == ES_ETIMEOUT);
    EXPECT(es_application_start("z", ES_START_TEMPORARY, 10, NULL) == ES_ETIMEOUT);
    es_sleep(200);
    EXPECT(was_told("zZ"));
}

SIMULATED_STORY(applications_run_on_that_start_after_all_were_stopped, "")
{
    EXPECT(ensure("a", NULL) == ES_OK && es_application_stop_all(1000) == ES_OK);
    EXPECT(ensure("b", NULL) == ES_OK && es_application_stop("b", 1000) == ES_OK);
    let_all_come_to_rest();
    EXPECT(es_application_runs("a") && es_application_of(dead_pid()).w == 0);
}

static es_err starts_a_mortal(es_term args, es_started *out)
{
    (void)args;
    out->pid = es_spawn_opt(ES_WITH(.link = true, .name = "top_process"), exits_when_told);
    return ES_OK;
}

ES_APPLICATION(mortal, .start = starts_a_mortal);

LOGGED_STORY(the_log_tells_the_end_of_an_application_that_was_not_stopped)
{
    EXPECT(start("mortal") == ES_OK && es_application_stop("mortal", 1000) == ES_OK &&
           times_logged("application mortal ended") == 0);
    EXPECT(start("mortal") == ES_OK);
    tell_to_exit(top_process, ES_TUPLE(reason, 7));
    EXPECT(is_logged("application mortal ended: {reason,7}"));
}

/* ---- settings ---- */

static bool setting_is(const char *name, es_atom which, const char *text)
{
    es_term value = es_none();
    return es_application_env(name, which, &value) == ES_OK && reads(value, text);
}

SIMULATED_STORY(a_setting_lasts_until_its_application_is_unloaded, "")
{
    es_term value = es_none();
    EXPECT(es_application_set_env("a", key, 2) == ES_OK && es_application_set_env("b", key, 3) == ES_OK);
    EXPECT(start("a") == ES_OK && es_application_stop("a", 1000) == ES_OK && setting_is("a", key, "2"));
    EXPECT(es_application_unload("a") == ES_OK && es_application_load("a") == ES_OK &&
           setting_is("a", key, "1"));
    EXPECT(setting_is("b", key, "3") && es_application_env("b", other, &value) == ES_ENOTFOUND &&
           detail_has("'other'"));
    EXPECT(es_application_set_env("unknown", key, 1) == ES_ENOTFOUND &&
           es_application_load("unknown") == ES_ENOTFOUND);
}

CASE(a_thread_that_is_no_process_is_refused, 1, "")
{
    es_term value;
    assert_int_equal(start("a"), ES_ENOPROC);
    assert_int_equal(ensure("a", NULL), ES_ENOPROC);
    assert_int_equal(es_application_stop("a", 0), ES_ENOPROC);
    assert_int_equal(es_application_stop_all(0), ES_ENOPROC);
    assert_int_equal(es_application_load("a"), ES_ENOPROC);
    assert_int_equal(es_application_env("a", key, &value), ES_ENOPROC);
    assert_int_equal(es_application_set_env("a", key, 1), ES_ENOPROC);
    assert_false(es_application_runs("a"));
}

/* ---- a program ---- */

static char settings[100];

/* Notes its settings, and ends with `normal` after 10 ms. */
static void reads_its_settings(void)
{
    es_term one = es_nil(), two = es_nil();
    es_application_env("program", key, &one);
    es_application_env("a", other, &two);
    es_print(settings, sizeof settings, es_lend(ES_TUPLE(one, two)));
    es_sleep(10);
}

static es_err starts_a_reader(es_term args, es_started *out)
{
    (void)args;
    out->pid = es_spawn_link(reads_its_settings);
    return ES_OK;
}

ES_APPLICATION(program, .start = starts_a_reader, .env = "#{key => 0}", .needs = ES_NEEDS("a"));

static const char *settings_with(char *arguments[])
{
    struct esi_program program = {&program_application, {0, arguments}};
    while (arguments[program.args.count])
        program.args.count++;
    memset(told, 0, sizeof told);
    log_text[0] = '\0';
    esi_log_set_sink(note_line);
    int status = es_run_simulated(1, esi_program_main, &program, NULL, NULL);
    be_quiet();
    /* The application has no type. As the program's own it is permanent. */
    assert_true(text_has(log_text, "application program ended, and the node with it: normal"));
    assert_int_equal(status, 1);
    assert_true(was_told("aA"));
    return settings;
}

CASE(the_last_setting_of_the_command_line_counts, 1, "")
{
    char path[] = "/tmp/engset-config-XXXXXX", kept[2][sizeof settings];
    int file = mkstemp(path);
    assert_true(dprintf(file, "#{a => #{key => 3, other => 4},%9000s program => #{key => 5}}", "") > 0);
    close(file);
    strcpy(kept[0],
           settings_with((char *[]){"p", "--set", (char[]){"program.key=1"}, "--config", path, NULL}));
    strcpy(kept[1],
           settings_with((char *[]){"p", "--config", path, "--set", (char[]){"program.key=1"}, NULL}));
    unlink(path);
    assert_string_equal(kept[0], "{5,4}");
    assert_string_equal(kept[1], "{1,4}");
    assert_string_equal(settings_with((char *[]){"--set", "--settle", NULL}), "{0,[]}");
    assert_string_equal(
        settings_with((char *[]){"p", "-v", "--set", (char[]){"a.other=#{x => 1.5}"}, "rest", NULL}),
        "{0,#{x => 1.5}}");
}

CASE(the_time_to_stop_is_30_s_or_that_of_the_environment, 1, "")
{
    static const struct {
        const char *text;
        int64_t ms;
    } rows[] = {{"1", 1}, {"45000", 45000}, {"0", 30000}, {"-5", 30000}, {"soon", 30000}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        setenv("ES_STOP_MS", rows[i].text, 1);
        assert_int_equal(esi_application_stop_ms(), rows[i].ms);
    }
    unsetenv("ES_STOP_MS");
    assert_int_equal(esi_application_stop_ms(), 30000);
}

SIMULATED_STORY(no_application_starts_again_while_all_are_stopped, "")
{
    es_term why = es_none();
    EXPECT(ensure("z", NULL) == ES_OK && es_application_stop_all(10) == ES_ETIMEOUT);
    EXPECT(es_application_start("z", ES_START_TEMPORARY, 1000, &why) == ES_ECLOSED &&
           es_is(why, es_am_shutdown));
    EXPECT(was_told("zZ"));
}

static void takes_its_time(void)
{
    es_sleep(50);
}

ES_APPLICATION(slow_mortal, .start = starts_a_mortal, .prep_stop = takes_its_time);
ES_ATOMS(start_up, node_ends);

/* This process stands for the first one of a program. */
LOGGED_STORY(a_start_that_has_waited_for_the_stop_has_its_own_type)
{
    EXPECT(es_cast(esi_application_controller(), ES_TUPLE(start_up, es_self())) == ES_OK);
    EXPECT(start("slow_mortal") == ES_OK && es_application_stop("slow_mortal", 10) == ES_ETIMEOUT);
    EXPECT(es_application_start("slow_mortal", ES_START_PERMANENT, 1000, NULL) == ES_OK);
    tell_to_exit(top_process, reason);
    EXPECT(got(ES_TUPLE(node_ends, 1)) &&
           is_logged("application slow_mortal ended, and the node with it: reason"));
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
