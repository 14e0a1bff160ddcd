/* rotation.c - proves which cookies a node accepts and dials with, while its cookie file changes. */
#include <engset.h>
#include <fcntl.h>
#include <sys/stat.h>
#include "../conn/steps.h"
#include "cluster/conn/setup.h"
#include "expect.h"
#include "remove_all.h"

enum { OVERLAP_MS = 60000, POLL_MS = 1000 };

static const char old[] = "secret", second[] = "the second cookie 7f3a", third[] = "the third cookie 91be";
static char home[] = "/tmp/engset-home-XXXXXX";

/* Replaces the file in one step. */
static void put(const char *path, const char *text)
{
    char draft[64];
    (void)snprintf(draft, sizeof draft, "%s.draft", path);
    const int fd = open(draft, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    EXPECT_INT(write(fd, text, strlen(text)), (long long)strlen(text));
    EXPECT_INT(close(fd), 0);
    EXPECT_INT(rename(draft, path), 0);
}

static es_err try_join(es_join_options options)
{
    return es_node_join("node@127.0.0.1", &options);
}

static void join_rotating(void)
{
    put("cookie", old);
    keep_log();
    EXPECT_INT(try_join((es_join_options){.cookie_file = "cookie", .cookie_rotation_ms = OVERLAP_MS}), ES_OK);
}

/* The peer also checks that the node proves the same cookie. */
static bool accepts(const char *cookie)
{
    static _Atomic(int) callers;
    char name[32];
    (void)snprintf(name, sizeof name, "caller%d@127.0.0.1", callers++);
    const int fd = meet(name, cookie);
    if (fd >= 0)
        es_close(fd);
    return fd >= 0;
}

/* ---- accepting ---- */

SHORT_STORY(without_the_option_the_file_is_read_once)
{
    put("cookie", old);
    put("cookie.previous", third);
    EXPECT_INT(try_join((es_join_options){.cookie_file = "cookie"}), ES_OK);
    put("cookie", second);
    es_sleep(2 * POLL_MS);
    EXPECT(accepts(old));
    EXPECT(!accepts(second));
    EXPECT(!accepts(third));
    EXPECT_INT(unlink("cookie.previous"), 0);
}

SHORT_STORY(both_cookies_are_valid_for_the_stated_time_and_connections_stay)
{
    join_rotating();
    const int fd = meet("peer@127.0.0.1", old);
    put("cookie", second);
    EXPECT(accepts(second)); /* before the next poll */
    EXPECT(!accepts(third));
    for (int i = 0; i < 2; i++) {
        write_frame(fd, "", 0); /* a tick */
        EXPECT(accepts(old));
        es_sleep(OVERLAP_MS / 2 - POLL_MS);
    }
    EXPECT(accepts(old));
    es_sleep(2 * POLL_MS);
    EXPECT(!accepts(old));
    EXPECT(accepts(second));
    EXPECT(!is_closed_within(fd, 1));
    EXPECT_INT(times_logged("has a new cookie"), 1);
    EXPECT_INT(times_logged("no longer valid"), 1);
    EXPECT_INT(times_logged(second), 0);
}

SHORT_STORY(the_time_counts_from_the_change_also_without_a_handshake_and_after_a_kill)
{
    es_pid pids[100];
    es_info info;
    join_rotating();
    settle();
    for (int64_t i = es_processes(pids, 100) - 1; i >= 0; i--)
        if (es_process_info(pids[i], &info) && strcmp(info.label, "cookie rotation") == 0)
            es_send_exit(pids[i], es_am_kill);
    EXPECT_INT(times_logged("cookie_rotation of node@127.0.0.1 has exited"), 1);
    put("cookie", second);
    es_sleep(OVERLAP_MS + 2 * POLL_MS);
    EXPECT(!accepts(old));
}

SHORT_STORY(each_replaced_cookie_has_its_own_time_and_can_return)
{
    join_rotating();
    put("cookie", second);
    es_sleep(OVERLAP_MS / 2);
    put("cookie", third);
    EXPECT(accepts(old));
    EXPECT(accepts(second));
    EXPECT(accepts(third));
    es_sleep(OVERLAP_MS / 2 + 2 * POLL_MS);
    EXPECT(!accepts(old));
    put("cookie", second);
    es_sleep(OVERLAP_MS + 2 * POLL_MS);
    EXPECT(accepts(second));
    EXPECT(!accepts(third));
}

SHORT_STORY(a_fifth_cookie_displaces_the_oldest)
{
    char cookie[32];
    join_rotating();
    for (int i = 1; i <= 4; i++) {
        EXPECT(accepts(old));
        (void)snprintf(cookie, sizeof cookie, "the cookie with number %d", i);
        put("cookie", cookie);
        EXPECT(accepts(cookie));
    }
    EXPECT(!accepts(old));
    EXPECT(accepts("the cookie with number 1"));
}

SHORT_STORY(a_file_that_cannot_be_used_changes_nothing_and_is_logged_once)
{
    join_rotating();
    put("cookie", "");
    es_sleep(2 * OVERLAP_MS);
    EXPECT_INT(times_logged("the node keeps its cookie"), 1);
    EXPECT(!accepts(""));
    put("cookie", second);
    EXPECT_INT(chmod("cookie", 0644), 0);
    EXPECT(!accepts(second));
    EXPECT_INT(unlink("cookie"), 0);
    es_sleep(2 * OVERLAP_MS);
    EXPECT_INT(mkfifo("cookie", 0600), 0);
    EXPECT(accepts(old));
    EXPECT_INT(times_logged("has a new cookie"), 0);
}

SHORT_STORY(the_beginning_of_a_half_written_file_does_not_stay_valid)
{
    join_rotating();
    put("cookie", "the sec");
    EXPECT(!accepts("the sec"));
    put("cookie", "the second cookie");
    es_sleep(POLL_MS);
    put("cookie", second);
    EXPECT(!accepts("the second cookie"));
    EXPECT(accepts(second));
    EXPECT(accepts(old));
}

/* Kubernetes replaces the link ..data to a directory. */
SHORT_STORY(a_swapped_link_is_followed_from_another_working_directory)
{
    char folder[] = "secret-XXXXXX";
    EXPECT_INT(chdir(mkdtemp(folder)), 0);
    EXPECT_INT(mkdir("1", 0700) + mkdir("2", 0700), 0);
    put("1/cookie", old);
    put("2/cookie", second);
    EXPECT_INT(symlink("1", "..data") + symlink("2", "..next") + symlink("..data/cookie", "mounted"), 0);
    EXPECT_INT(try_join((es_join_options){.cookie_file = "mounted", .cookie_rotation_ms = OVERLAP_MS}),
               ES_OK);
    EXPECT_INT(rename("..next", "..data"), 0);
    EXPECT_INT(chdir(home), 0);
    EXPECT(accepts(second));
}

SHORT_STORY(a_node_that_starts_during_a_rotation_learns_the_previous_cookie)
{
    const es_join_options options = {.cookie_file = "cookie", .cookie_rotation_ms = OVERLAP_MS};
    put("cookie", second);
    put("cookie.previous", old);
    EXPECT_INT(try_join(options), ES_OK);
    EXPECT(accepts(old));
    es_sleep(OVERLAP_MS);
    EXPECT(!accepts(old));
    EXPECT_INT(es_node_leave(STORY_PATIENCE_MS), ES_OK);
    EXPECT_INT(chmod("cookie.previous", 0644), 0);
    EXPECT_INT(try_join(options), ES_EAUTH);
    EXPECT_INT(unlink("cookie.previous"), 0);
}

SHORT_STORY(the_variable_stands_for_the_field_and_both_are_checked)
{
    static const char *const invalid[] = {"-1", "1m", " 1", "99999999999999999999"};
    const es_join_options options = {.cookie_file = "cookie"};
    put("cookie", old);
    keep_log();
    EXPECT_INT(try_join((es_join_options){.cookie_file = "cookie", .cookie_rotation_ms = -1}), ES_EINVAL);
    EXPECT_INT(try_join((es_join_options){.cookie = old, .cookie_rotation_ms = 1}), ES_EINVAL);
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++) {
        setenv("ES_COOKIE_ROTATION_S", invalid[i], 1);
        EXPECT_INT(try_join(options), ES_EINVAL);
    }
    setenv("ES_COOKIE_ROTATION_S", "10", 1);
    EXPECT_INT(try_join((es_join_options){.cookie = old}), ES_OK);
    EXPECT_INT(times_logged("ES_COOKIE_ROTATION_S is not applied"), 1);
    EXPECT_INT(es_node_leave(STORY_PATIENCE_MS), ES_OK);
    EXPECT_INT(try_join(options), ES_OK);
    unsetenv("ES_COOKIE_ROTATION_S");
    put("cookie", second);
    es_sleep(9000);
    EXPECT(accepts(old));
    es_sleep(3000);
    EXPECT(!accepts(old));
}

static void calls_with_the_old_cookie(es_term unused)
{
    (void)unused;
    for (int i = 0; i < 10; i++)
        EXPECT(accepts(old));
}

REAL_STORY(handshakes_run_while_the_cookie_changes, 1, "")
{
    es_ref ref;
    be_quiet();
    put("cookie", old);
    EXPECT_INT(try_join((es_join_options){.cookie_file = "cookie", .cookie_rotation_ms = 60 * OVERLAP_MS}),
               ES_OK);
    es_spawn_monitor(&ref, calls_with_the_old_cookie, es_am_ok);
    for (int i = 0; i < 10; i++) {
        put("cookie", i % 2 ? second : third);
        EXPECT(accepts(i % 2 ? second : third));
    }
    EXPECT(got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, es_am_normal)));
    EXPECT_INT(es_node_leave(STORY_PATIENCE_MS), ES_OK);
}

/* ---- dialing ---- */

/* Takes the node's next call as a peer that knows only `cookie`. Returns the connection, or -1. */
static int answer_with(int listener, const char *cookie)
{
    struct esi_handshake h;
    const int fd = take_call(listener, peer_name, &h);
    h.cookie = cookie;
    admit(fd, &h, ESI_HANDSHAKE_OK);
    if (h.state == ESI_HANDSHAKE_DONE)
        return fd;
    es_close(fd);
    return -1;
}

SHORT_STORY(a_message_waits_while_the_node_dials_with_each_cookie)
{
    es_term message = es_none();
    join_rotating();
    const int listener = listen_as("peer");
    put("cookie", second);
    es_sleep(2 * POLL_MS);
    put("cookie", third);
    es_send(ES_AT(echo, peer_name), hello);
    EXPECT_INT(answer_with(listener, old), -1);
    EXPECT_INT(answer_with(listener, old), -1);
    read_signal(answer_with(listener, old), &message);
    EXPECT(es_is(message, hello));
    EXPECT_INT(times_logged("cannot connect"), 0);
}

SHORT_STORY(the_node_gives_up_after_its_last_cookie_and_never_dials_with_a_dropped_one)
{
    join_rotating();
    const int listener = listen_as("peer");
    put("cookie", second);
    EXPECT_INT(es_monitor_node(peer_name, true), ES_OK);
    EXPECT_INT(answer_with(listener, third), -1);
    EXPECT_INT(answer_with(listener, third), -1);
    EXPECT(got(ES_TUPLE(es_am_nodedown, peer_name)));
    es_sleep(OVERLAP_MS);
    EXPECT_INT(es_monitor_node(peer_name, true), ES_OK);
    EXPECT_INT(answer_with(listener, old), -1);
    EXPECT(got(ES_TUPLE(es_am_nodedown, peer_name)));
    EXPECT_INT(es_accept(listener, NULL, in_ms(POLL_MS)), ES_ETIMEOUT);
}

static void opens_urgent(es_term parent)
{
    const bool is_open = esi_connection_open_urgent(peer_name, STORY_PATIENCE_MS) >= 0;
    es_send(parent, is_open);
}

SHORT_STORY(an_urgent_connection_tries_both_cookies_too)
{
    join_rotating();
    const int listener = listen_as("peer");
    put("cookie", second);
    es_spawn(opens_urgent, ES_T(es_self()));
    for (int i = 0; i < 2; i++) {
        struct esi_handshake h;
        const int fd = take_call(listener, peer_name, &h);
        h.local_flags |= ESI_NODE_TAKES_URGENT;
        admit(fd, &h, ESI_HANDSHAKE_OK);
        if (h.state != ESI_HANDSHAKE_DONE)
            es_close(fd);
    }
    EXPECT(got(ES_T(true)));
}

static int enter_home(void **state)
{
    (void)state;
    return !mkdtemp(home) || chdir(home) != 0;
}

static int remove_home(void **state)
{
    (void)state;
    return chdir("/") || remove_all(home);
}

int main(void)
{
    return run_all_tests(enter_home, remove_home);
}
