/* service.c - proves what a node takes from its surroundings and gives them: the cookie file, the name in its
 * environment, es_ready(), and the standard output. */
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/un.h>
#include "../signal_capture.h"
#include "descriptors.h"
#include "cluster/node/cookie.h"
#include "cluster/io/group_leader.h"
#include "cluster/io/user.h"
#include "cluster/node/sd_notify.h"

ES_ATOMS(io_request, io_reply, put_chars, unicode, io_lib, format, requests, request, enotsup);

static char home[] = "/tmp/engset-home-XXXXXX", cookie_path[64], ready_path[64], socket_path[64];

/* ---- the cookie ---- */

static es_err cookie_in(const char *text, mode_t mode, char out[ESI_COOKIE_MAX + 1])
{
    unlink(cookie_path);
    const int fd = open(cookie_path, O_WRONLY | O_CREAT, 0600);
    assert_int_equal(write(fd, text, strlen(text)), strlen(text));
    assert_int_equal(fchmod(fd, mode) + close(fd), 0);
    return esi_cookie_read(cookie_path, out);
}

CASE(each_right_of_others_makes_a_cookie_file_unsafe, 1, "")
{
    char cookie[ESI_COOKIE_MAX + 1];
    const int before = descriptors_open();
    const int first_safe = geteuid() == 0 ? 5 : 6; /* our group may read a file of root */
    for (int bit = 0; bit < 8; bit++)
        assert_int_equal(cookie_in("secret", 0400 | 1 << bit, cookie), bit < first_safe ? ES_EAUTH : ES_OK);
    assert_int_equal(descriptors_open(), before);
}

CASE(a_cookie_has_1_to_255_characters_without_the_white_space_at_its_end, 1, "")
{
    char cookie[ESI_COOKIE_MAX + 1], text[300] = "";
    assert_int_equal(cookie_in("a b \t\r\n\n", 0400, cookie), ES_OK);
    assert_string_equal(cookie, "a b");
    assert_int_equal(cookie_in("a", 0400, cookie), ES_OK);
    assert_int_equal(cookie_in("\n", 0400, cookie), ES_EINVAL);
    memset(text, 'c', 256);
    assert_int_equal(cookie_in(text, 0400, cookie), ES_EINVAL);
    text[255] = '\n';
    assert_int_equal(cookie_in(text, 0400, cookie), ES_OK);
    assert_int_equal(strlen(cookie), 255);
    unlink(cookie_path);
    assert_int_equal(esi_cookie_read(cookie_path, cookie), ES_EOS); /* only the default file is made */
    assert_int_equal(access(cookie_path, F_OK), -1);
}

CASE(a_new_cookie_has_256_random_bits, 1, "")
{
    char cookie[ESI_COOKIE_MAX + 1];
    bool is_seen[2][128] = {{false}};
    int same = 0;
    for (int i = 0; i < 30; i++) {
        unlink(cookie_path);
        assert_int_equal(esi_cookie_read(NULL, cookie), ES_OK);
        for (int at = 0; at < 64; at++) {
            is_seen[at % 2][cookie[at] & 127] = true;
            same += cookie[at] == cookie[at ^ 1];
        }
    }
    for (const char *digit = "0123456789abcdef"; *digit; digit++) /* one is missing once in 10^25 runs */
        assert_true(is_seen[0][(int)*digit] && is_seen[1][(int)*digit]);
    assert_true(same < 30 * 32);
}

CASE(without_a_home_there_is_no_cookie, 1, "")
{
    char cookie[ESI_COOKIE_MAX + 1];
    unsetenv("HOME");
    const es_err without = esi_cookie_read(NULL, cookie);
    setenv("HOME", ready_path, 1); /* it does not exist */
    const es_err missing = esi_cookie_read(NULL, cookie);
    setenv("HOME", home, 1);
    assert_true(without == ES_EOS && missing == ES_EOS && strstr(es_last_detail(), "cannot be created"));
}

CASE(a_cookie_is_weak_if_it_is_short_or_as_erlang_makes_it, 1, "")
{
    assert_true(esi_cookie_is_weak("0123456789abcde") && esi_cookie_is_weak("ZYXWVUTSRQPONMLKJIHA"));
    assert_false(esi_cookie_is_weak("0123456789abcdef") || esi_cookie_is_weak("ZYXWVUTSRQPONMLKJIHa") ||
                 esi_cookie_is_weak("ZYXWVUTSRQPONMLKJIHAB"));
}

/* ---- the environment ---- */

static const char *expected_name;
static es_err expected_error;

static void joins(void)
{
    EXPECT(es_node_join("given@127.0.0.1", &(es_join_options){.cookie_file = cookie_path}) == expected_error);
    EXPECT(strcmp(es_atom_text(es_node_name()), expected_name) == 0);
    if (expected_error == ES_OK && expected_name[0] == 'n')
        EXPECT(meet("peer@127.0.0.1", "of the file") >= 0);
    EXPECT(es_node_leave(STORY_PATIENCE_MS) == ES_OK);
}

static void expect_join(const char *variable, const char *value, es_err error, const char *name)
{
    expected_name = name;
    expected_error = error;
    setenv(variable, value, 1);
    story_begin(joins);
    const int status = es_run(story_first, NULL, &(es_options){.schedulers = 1});
    unsetenv(variable);
    choose_mapper_port();
    story_check(status, value, 0);
}

CASE(a_name_in_the_environment_takes_the_place_of_that_of_the_program, 1, "")
{
    char cookie[ESI_COOKIE_MAX + 1];
    assert_int_equal(cookie_in("of the file", 0400, cookie), ES_OK);
    expect_join("ENGSET_NODE", "node@127.0.0.1", ES_OK, "node@127.0.0.1");
    expect_join("ENGSET_NODE", "", ES_OK, "given@127.0.0.1");
    expect_join("ENGSET_NODE", "no_host", ES_EINVAL, "nonode@nohost");
    expect_join("ERL_EPMD_PORT", "none", ES_EINVAL, "nonode@nohost");
    assert_int_equal(cookie_in("of the file", 0404, cookie), ES_EAUTH);
    expect_join("ENGSET_NODE", "", ES_EAUTH, "nonode@nohost");
}

/* ---- output ---- */

static es_term answer_to(es_pid server, es_literal what)
{
    es_term answer = es_none();
    es_send(server, ES_TUPLE(io_request, es_self(), 7, what));
    es_receive
        es_case(ES_TUPLE(io_reply, 7, &answer))
            answer = es_keep(answer);
    return answer;
}

static void prints_each_form(void)
{
    const es_pid user = es_spawn(esi_user_main, es_am_ok);
    EXPECT(es_io_write("a") == ES_OK);
    EXPECT(es_is(answer_to(user, ES_TUPLE(put_chars, unicode, "b")), es_am_ok));
    EXPECT(es_is(answer_to(user, ES_TUPLE(put_chars, ES_LIST(0xe9))), es_am_ok));
    EXPECT(es_is(answer_to(user, ES_TUPLE(put_chars, unicode, io_lib, format, ES_LIST("~b", ES_LIST(1)))),
                 es_am_ok));
    EXPECT(es_is(answer_to(user, ES_TUPLE(put_chars, io_lib, format, ES_LIST(hello, ES_NIL))), es_am_ok));
    es_literal some = ES_LIST(ES_TUPLE(put_chars, "c"), ES_TUPLE(put_chars, "d"), ES_TUPLE(put_chars, 1),
                              ES_TUPLE(put_chars, "e"));
    EXPECT(is_like(answer_to(user, ES_TUPLE(requests, some)), ES_TUPLE(es_am_error, put_chars)));
}

CASE(output_is_written_at_once_and_a_list_of_requests_ends_at_its_first_error, 1, "")
{
    char text[32] = "";
    FILE *file = tmpfile();
    assert_true(file && fflush(stdout) == 0);
    const int before = dup(STDOUT_FILENO);
    dup2(fileno(file), STDOUT_FILENO);
    story_begin(prints_each_form);
    const int status = es_run_simulated(1, story_first, NULL, NULL, NULL);
    dup2(before, STDOUT_FILENO);
    close(before);
    story_check(status, "simulated", 1);
    assert_true(pread(fileno(file), text, sizeof text - 1, 0) > 0 && fclose(file) == 0);
    assert_string_equal(text, "ab\u00e91hellocd");
}

SHORT_STORY(a_node_has_no_input_and_no_terminal_for_other_nodes)
{
    static const char *const reading[] = {"get_line", "get_chars", "get_until"};
    const es_pid user = es_spawn(esi_user_main, es_am_ok);
    for (int i = 0; i < 3; i++)
        EXPECT(es_is(answer_to(user, ES_TUPLE(atom_of(reading[i]), unicode, "")), es_am_eof));
    EXPECT(is_like(answer_to(user, ES_T(atom_of("getopts"))),
                   ES_LIST(ES_TUPLE(ES_ANY, true), ES_TUPLE(ES_ANY, unicode))));
    EXPECT(es_is(answer_to(user, ES_TUPLE(atom_of("setopts"), ES_NIL)), es_am_ok));
    EXPECT(is_like(answer_to(user, ES_TUPLE(atom_of("get_geometry"), 0)), ES_TUPLE(es_am_error, enotsup)));
    EXPECT(is_like(answer_to(user, ES_T(hello)), ES_TUPLE(es_am_error, request)));
    EXPECT(es_is(answer_to(user, ES_TUPLE(requests, ES_NIL)), es_am_ok));
}

static void writes_to(es_term leader)
{
    es_pid pid = ES_NO_PID;
    es_get_pid(leader, &pid);
    esi_group_leader_set(pid);
    EXPECT(got(go));
    const es_err error = es_io_write("text");
    EXPECT(!got_within(ES_ANY, 1000));
    es_exit((int)error);
}

SHORT_STORY(each_process_writes_to_its_own_leader_and_gets_its_answer)
{
    const int fd = join_and_meet();
    es_ref monitors[2], as = {0};
    es_pid pids[2];
    for (int i = 0; i < 2; i++)
        pids[i] = es_spawn_monitor(&monitors[i], writes_to, pid_at(peer_name, 1 + (uint64_t)i));
    for (int i = 0; i < 2; i++) {
        es_send(pids[i], go);
        EXPECT(reads(fd, ES_TUPLE(19, pids[i], pid_at(peer_name, 1 + (uint64_t)i), ES_ANY), no_payload));
        EXPECT(reads_payload(fd, ES_TUPLE(io_request, pids[i], &as, ES_TUPLE(put_chars, unicode, "text"))));
        say(fd, ES_TUPLE(2, hello, pids[i]), ES_TUPLE(io_reply, as, i ? es_am_error : es_am_ok));
        EXPECT(reads(fd, ES_TUPLE(20, ES_ANY, ES_ANY, as), no_payload));
    }
    es_close(fd);
    EXPECT(got_down(monitors[0], ES_ANY, (int)ES_OK) && got_down(monitors[1], ES_ANY, (int)ES_EOS));
}

/* ---- es_ready() ---- */

/* Returns a socket that stands for the service manager. */
static int manager_at(const char *name)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK, 0);
    unlink(socket_path);
    (void)snprintf(address.sun_path, sizeof address.sun_path, "%s", name);
    if (*name == '@')
        address.sun_path[0] = '\0';
    assert_int_equal(bind(fd, (struct sockaddr *)&address,
                          (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(name))),
                     0);
    setenv("NOTIFY_SOCKET", name, 1);
    return fd;
}

static void assert_notified(int fd, const char *expected)
{
    char text[64] = "";
    (void)!read(fd, text, sizeof text - 1);
    assert_string_equal(text, expected);
}

CASE(systemd_is_told_at_a_path_or_an_abstract_name, 1, "")
{
    char abstract[80];
    const int before = descriptors_open();
    (void)snprintf(abstract, sizeof abstract, "@%s", socket_path);
    for (int i = 0; i < 2; i++) {
        const int fd = manager_at(i ? abstract : socket_path);
        assert_true(es_ready(true) == ES_OK && es_ready(false) == ES_OK);
        assert_notified(fd, "READY=1");
        assert_notified(fd, "STOPPING=1");
        close(fd);
    }
    assert_int_equal(descriptors_open(), before);
}

CASE(the_file_for_a_probe_exists_while_the_program_is_ready, 1, "")
{
    const int before = descriptors_open();
    setenv("NOTIFY_SOCKET", "", 1);
    setenv("ENGSET_READY_FILE", "", 1);
    assert_int_equal(es_ready(true), ES_OK);
    setenv("ENGSET_READY_FILE", ready_path, 1);
    for (int i = 0; i < 4; i++) {
        assert_int_equal(es_ready(i < 2), ES_OK);
        assert_int_equal(access(ready_path, F_OK) == 0, i < 2);
    }
    assert_int_equal(descriptors_open(), before);
}

CASE(a_way_that_fails_is_an_error_and_the_other_one_is_still_used, 1, "")
{
    const int fd = manager_at(socket_path);
    setenv("ENGSET_READY_FILE", home, 1);
    assert_true(es_ready(true) == ES_EOS && strstr(es_last_detail(), "cannot create") &&
                es_ready(false) == ES_EOS);
    assert_notified(fd, "READY=1");
    close(fd);
    setenv("ENGSET_READY_FILE", ready_path, 1);
    assert_true(es_ready(true) == ES_EOS && strstr(es_last_detail(), socket_path));
    assert_int_equal(unlink(ready_path), 0);
}

/* This one is the last: it cannot be undone. */
CASE(a_program_that_has_handed_over_says_nothing_more, 1, "")
{
    const int fd = manager_at(socket_path);
    setenv("ENGSET_READY_FILE", ready_path, 1);
    assert_true(es_ready(true) == ES_OK && esi_sd_notify_hand_over(4321) == ES_OK &&
                es_ready(false) == ES_OK);
    assert_notified(fd, "READY=1");
    assert_notified(fd, "MAINPID=4321");
    assert_notified(fd, "");
    assert_int_equal(unlink(ready_path) + close(fd), 0);
}

static int make_home(void **state)
{
    (void)state;
    if (!mkdtemp(home) || setenv("HOME", home, 1))
        return -1;
    (void)snprintf(cookie_path, sizeof cookie_path, "%s/.erlang.cookie", home);
    (void)snprintf(ready_path, sizeof ready_path, "%s/ready", home);
    (void)snprintf(socket_path, sizeof socket_path, "%s/notify", home);
    return unsetenv("NOTIFY_SOCKET") + unsetenv("ENGSET_READY_FILE") + unsetenv("ENGSET_NODE");
}

static int remove_home(void **state)
{
    (void)state;
    unlink(cookie_path);
    unlink(ready_path);
    unlink(socket_path);
    return rmdir(home);
}

int main(void)
{
    unsetenv("XDG_CONFIG_HOME");
    be_quiet();
    choose_mapper_port();
    return run_all_tests(make_home, remove_home);
}
