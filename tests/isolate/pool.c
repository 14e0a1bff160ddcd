/* pool.c - proves how a pool replaces workers that are OS processes, and which files and settings they get. All files
 * are in this test's own directory. */
#include <engset.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>
#include "as_written.h"
#include "bounds.h"
#include "expect.h"
#include "leftovers.h"
#include "quiet.h"
#include "remove_all.h"
#include "story.h"

ES_ATOMS(who, segv, leave, get_killed, hang, once, copy, list, remove_, setting, own_setting, quality, spool,
         token, gate, may_start, bad_setting, exit_status, sigkill, isolated);

static char top[] = "/tmp/engset-pool-XXXXXX";

/* ---- the worker ---- */

static UNCHECKED void crash(void)
{
    *(volatile int *)8 = 1;
}

static const char *text_of(es_bin bytes)
{
    char *text = es_alloc(bytes.size + 1);
    memcpy(text, bytes.data, bytes.size);
    text[bytes.size] = '\0';
    return text;
}

static bool file_copy(const char *from, const char *to)
{
    FILE *in = fopen(from, "r"), *out = in ? fopen(to, "w") : NULL;
    for (int c; out && (c = fgetc(in)) != EOF;)
        fputc(c, out);
    if (in)
        fclose(in);
    return out && fclose(out) == 0;
}

/* With the argument `gate` it starts only if that process of the node agrees. */
static es_answer worker_init(int *self, es_term args)
{
    (void)self;
    if (es_is(args, gate) && es_try_ask(gate, may_start, ES_INFINITY, true) != ES_OK)
        return es_stop(gate);
    return es_ok();
}

static es_answer worker_call(int *self, es_term request, es_from from)
{
    es_bin first, second;
    (void)self, (void)from;
    if (es_is(request, segv))
        crash();
    if (es_is(request, leave))
        _exit(3);
    if (es_is(request, get_killed))
        raise(SIGKILL);
    if (es_is(request, hang))
        es_sleep(ES_INFINITY);
    if (es_is(request, once))
        return es_stop_reply(es_am_normal, getpid());
    if (es_match(request, ES_TUPLE(copy, &first, &second)))
        return es_reply(file_copy(text_of(first), text_of(second)));
    if (es_match(request, ES_TUPLE(list, &first)))
        return es_reply((bool)(open(text_of(first), O_RDONLY | O_DIRECTORY) >= 0));
    if (es_match(request, ES_TUPLE(remove_, &first)))
        return es_reply((bool)(unlink(text_of(first)) == 0));
    if (es_match(request, ES_TUPLE(setting, &first)))
        return es_reply(es_setting_int("shop", text_of(first), 0, 100));
    if (es_is(request, own_setting)) {
        es_must(es_application_set_env("shop", quality, 7));
        return es_reply(es_setting_int("shop", "quality", 0, 100));
    }
    return es_reply(getpid());
}
ES_SERVER(worker, int, .init = worker_init, .call = worker_call);

/* No load may get a good worker killed, and the one that hangs is killed at once. */
#define PATIENT .worker = &worker, .queue_limit = 10, .isolated = true, .grace_ms = ES_INFINITY
ES_POOL(one, PATIENT);
ES_POOL(two, PATIENT, .size = 2);
ES_POOL(growing, PATIENT, .most = 2);
ES_POOL(gated, PATIENT, .size = 2, .args = "gate");
ES_POOL(hasty, .worker = &worker, .queue_limit = 10, .isolated = true, .grace_ms = 1);
ES_POOL(confined, PATIENT,
        .isolation = {.confined = true, .directory = "$shop.spool", .settings = "shop.level shop.quality"});

ES_APPLICATION(shop, .env = "#{quality => 50, level => 200, qual => 1, token => 1}");

/* ---- the node ---- */

/* Returns the worker's integer, or the error. */
#define ask(pool, request) ask_for((pool), ES_T(request))
static int64_t ask_for(es_pid pool, es_literal request)
{
    es_term reply = es_none();
    int64_t number = es_pool_call(pool, request, STORY_PATIENCE_MS, &reply);
    if (number == ES_OK && !es_get_int64(reply, &number))
        number = es_is(reply, es_am_true);
    es_drop(reply);
    return number;
}

static void expect_in(es_term term, const char *expected)
{
    char text[512];
    es_print(text, sizeof text, term);
    if (!strstr(text, expected))
        EXPECT_TEXT(text, expected);
}

static void expect_crash(es_pid pool, es_literal request, const char *expected)
{
    es_term reason = es_none();
    EXPECT_INT(es_pool_call(pool, request, STORY_PATIENCE_MS, &reason), ES_ECLOSED);
    expect_in(reason, expected);
    es_drop(reason);
}

static void expect_no_start(const es_behaviour *pool, const char *expected)
{
    es_term reason = es_none();
    es_pid pid;
    EXPECT(es_try_start(NULL, pool, es_nil(), &pid, &reason) != ES_OK);
    expect_in(reason, expected);
    es_drop(reason);
}

static void await_gone(int64_t os_pid)
{
    EXPECT(os_pid > 0);
    REPEAT_UNTIL(kill((pid_t)os_pid, 0) != 0, es_sleep(1));
}

static void pool_stop(es_pid pool)
{
    EXPECT_INT(es_stop_process(pool, es_am_normal, STORY_PATIENCE_MS), ES_OK);
}

REAL_STORY(each_worker_has_an_os_process_which_ends_with_the_pool, 1, "")
{
    const es_pid pool = es_start(&two, es_nil());
    es_pid taken;
    int64_t first = 0;
    EXPECT_INT(es_pool_take(pool, STORY_PATIENCE_MS, &taken), ES_OK);
    es_ask(taken, who, STORY_PATIENCE_MS, &first);
    const int64_t second = ask(pool, who);
    EXPECT_COMPARE(first, !=, second);
    EXPECT_COMPARE(first, !=, getpid());
    pool_stop(pool);
    await_gone(first);
    await_gone(second);
}

REAL_STORY(each_kind_of_crash_fails_one_call_and_leaves_nothing, 1, "")
{
    pool_stop(es_start(&one, es_nil()));
    const struct leftovers before = leftovers_baseline();
    const es_pid pool = es_start(&one, es_nil());
    expect_crash(pool, ES_T(segv), "sigsegv");
    expect_crash(pool, ES_T(leave), "{exit_status,3}");
    expect_crash(pool, ES_T(get_killed), "{signal,sigkill}");
    EXPECT_COMPARE(ask(pool, who), >, 0);
    pool_stop(pool);
    EXPECT_NO_LEFTOVERS(before);
}

REAL_STORY(a_worker_that_hangs_loses_its_os_process, 1, "")
{
    const es_pid pool = es_start(&hasty, es_nil());
    es_pid taken;
    int64_t os_pid = 0;
    EXPECT_INT(es_pool_take(pool, STORY_PATIENCE_MS, &taken), ES_OK);
    es_ask(taken, who, STORY_PATIENCE_MS, &os_pid);
    EXPECT_INT(es_try_ask(taken, hang, 1, ES_ANY), ES_ETIMEOUT);
    EXPECT_INT(es_pool_give(pool, taken), ES_OK);
    await_gone(os_pid);
    EXPECT_COMPARE(ask(pool, who), >, 0);
    pool_stop(pool);
}

REAL_STORY(a_worker_that_stops_after_its_reply_is_not_lent_again, 1, "")
{
    const es_pid pool = es_start(&one, es_nil());
    for (int64_t i = 0, last = 0; i < 8; i++) {
        const int64_t os_pid = ask(pool, once);
        EXPECT_COMPARE(os_pid, >, 0);
        EXPECT_COMPARE(os_pid, !=, last);
        last = os_pid;
    }
    pool_stop(pool);
}

REAL_STORY(an_additional_worker_stays, 1, "")
{
    const es_pid pool = es_start(&growing, es_nil());
    es_pid taken;
    const int64_t first = ask(pool, who);
    for (int i = 0; i < 20; i++) /* one caller needs no second worker */
        EXPECT_INT(ask(pool, who), first);
    EXPECT_INT(es_pool_take(pool, STORY_PATIENCE_MS, &taken), ES_OK);
    const int64_t additional = ask(pool, who);
    es_term state = es_none();
    for (int i = 0; i < 20; i++) {
        es_sleep(1);
        EXPECT_INT(ask(pool, who), additional);
    }
    EXPECT_INT(es_sys_get_state(pool, &state), ES_OK);
    EXPECT_EQUAL(state, ES_TUPLE(2, 0));
    pool_stop(pool);
}

static es_term gate_await_start(void)
{
    es_term from = es_none();
    es_receive
        es_case(ES_TUPLE(es_am_gen_call, &from, may_start))
            from = es_keep(from);
    return from;
}

static void gated_start(es_term gatekeeper)
{
    es_send(gatekeeper, es_start(&gated, es_nil()));
}

REAL_STORY(the_pool_serves_during_a_slow_start_and_ends_if_that_fails, 1, "")
{
    es_pid pool = ES_NO_PID;
    es_term reason;
    EXPECT_INT(es_register(gate, es_self()), ES_OK);
    es_spawn(gated_start, es_self());
    for (int i = 0; i < 2; i++)
        es_reply_to(gate_await_start(), true);
    EXPECT(got(&pool));
    const es_ref monitor = es_monitor(pool);
    expect_crash(pool, ES_T(get_killed), "sigkill");
    const es_term replacement = gate_await_start();
    EXPECT_COMPARE(ask(pool, who), >, 0);
    es_reply_to(replacement, false);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, &reason))
            EXPECT_EQUAL(reason, ES_TUPLE(es_am_error, gate));
}

/* ---- settings ---- */

REAL_STORY(a_worker_reads_the_current_settings_of_the_node, 1, "")
{
    EXPECT_INT(es_application_load("shop"), ES_OK);
    const es_pid pool = es_start(&one, es_nil());
    EXPECT_INT(ask(pool, ES_TUPLE(setting, "quality")), 50);
    EXPECT_INT(es_application_set_env("shop", quality, 90), ES_OK);
    EXPECT_INT(ask(pool, ES_TUPLE(setting, "quality")), 90);
    EXPECT_INT(ask(pool, own_setting), 7);
    expect_crash(pool, ES_TUPLE(setting, "missing"), "shop.missing is not set");
    expect_crash(pool, ES_TUPLE(setting, "level"), "shop.level is 200, and must be an integer from 0 to 100");
    pool_stop(pool);
}

REAL_STORY(a_confined_worker_reads_only_the_settings_that_are_named, 1, "")
{
    EXPECT_INT(es_application_set_env("shop", spool, "spool"), ES_OK);
    EXPECT_INT(es_application_set_env("shop", quality, 90), ES_OK);
    const es_pid pool = es_start(&confined, es_nil());
    EXPECT_INT(ask(pool, ES_TUPLE(setting, "quality")), 90);
    expect_crash(pool, ES_TUPLE(setting, "token"), "may not read shop.token: add it to .isolation.settings");
    expect_crash(pool, ES_TUPLE(setting, "qual"), "may not read shop.qual");
    pool_stop(pool);
}

/* ---- files ---- */

static void file_write(const char *path, const char *text)
{
    FILE *file = fopen(path, "w");
    fputs(text, file);
    fclose(file);
}

static int64_t file_size(const char *path)
{
    struct stat about;
    return stat(path, &about) == 0 ? about.st_size : -1;
}

REAL_STORY(a_confined_worker_only_reads_and_overwrites_the_files_of_its_directory, 1, "")
{
    file_write("spool/in", "image");
    file_write("spool/out", "something longer");
    file_write("outside", "key");
    EXPECT_INT(symlink("../outside", "spool/link"), 0);
    EXPECT_INT(es_application_set_env("shop", spool, "spool"), ES_OK);
    const es_pid pool = es_start(&confined, es_nil());
    EXPECT_INT(ask(pool, ES_TUPLE(copy, "spool/in", "spool/out")), true);
    EXPECT_INT(file_size("spool/out"), 5);
    EXPECT_INT(ask(pool, ES_TUPLE(copy, "outside", "spool/out")), false);
    EXPECT_INT(ask(pool, ES_TUPLE(copy, "spool/link", "spool/out")), false);
    EXPECT_INT(ask(pool, ES_TUPLE(copy, "spool/in", "outside")), false);
    EXPECT_INT(ask(pool, ES_TUPLE(copy, "spool/in", "spool/new")), false);
    EXPECT_INT(ask(pool, ES_TUPLE(list, "spool")), false);
    EXPECT_INT(ask(pool, ES_TUPLE(remove_, "spool/in")), false);
    pool_stop(pool);
}

REAL_STORY(a_directory_that_has_other_files_is_rejected, 1, "")
{
    static const struct {
        const char *path, *cause;
    } rows[] = {
        {"missing", "create it"},
        {"file", "is not a directory"},
        {"shared", "is writable by everyone"},
        {"/usr/share", "is below /usr, which the child can list"},
        {".", "contains the working directory"},
        {"up", "contains the working directory"},
        {"users", "contains the home directory"},
        {"scratch", "contains the temporary directory"},
    };
    file_write("file", "");
    EXPECT_INT(mkdir("shared", 0700) | chmod("shared", 0777) | symlink("..", "up"), 0);
    EXPECT_INT(mkdir("users", 0700) | mkdir("users/me", 0700) | mkdir("scratch", 0700), 0);
    EXPECT_INT(es_application_load("shop"), ES_OK);
    expect_no_start(&confined, "shop.spool is not set");
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        EXPECT_INT(es_application_set_env("shop", spool, rows[i].path), ES_OK);
        expect_no_start(&confined, rows[i].cause);
    }
}

/* ---- mistakes ---- */

ES_POOL(not_isolated, .worker = &worker, .isolation = {.confined = true});
ES_POOL(not_confined, PATIENT, .isolation = {.directory = "spool"});
ES_POOL(reads_all, PATIENT, .isolation = {.settings = "shop.quality"});
ES_POOL(unqualified_key, PATIENT, .isolation = {.confined = true, .settings = "shop.level quality"});
ES_POOL(unqualified_directory, PATIENT, .isolation = {.confined = true, .directory = "$spool"});
ES_POOL(with_cpu_limit, PATIENT, .isolation = {.cpu_s = 1});

REAL_STORY(a_field_that_would_have_no_effect_fails_the_start, 1, "")
{
    expect_no_start(&not_isolated, ".isolation needs .isolated");
    expect_no_start(&not_confined, ".isolation.directory needs .confined");
    expect_no_start(&reads_all, ".isolation.settings needs .confined");
    expect_no_start(&unqualified_key, "shop.quality shop.level");
    expect_no_start(&unqualified_directory, "$shop.spool");
    expect_no_start(&with_cpu_limit, "would add up");
}

int main(void)
{
    be_quiet();
    if (!mkdtemp(top) || chdir(top) != 0 || mkdir("work", 0700) != 0 || chdir("work") != 0 ||
        mkdir("spool", 0700) != 0)
        return 1;
    setenv("HOME", "users/me", true);
    setenv("TMPDIR", "scratch", true);
    const int status = run_all_tests(NULL, NULL);
    remove_all(top);
    return status;
}
