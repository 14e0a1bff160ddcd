/* cookie_file.c - proves that a node finds and accepts the cookie files that Erlang does, and warns of those
 * that Erlang reads otherwise. */
#include <engset.h>
#include <grp.h>
#include <fcntl.h>
#include <sys/stat.h>
#include "base/secret_file.h"
#include "../signal_capture.h"
#include "cluster/node/cookie.h"
#include "remove_all.h"

static char home[] = "/tmp/engset-home-XXXXXX", cookie[ESI_COOKIE_MAX + 1];

static void put(const char *path, const char *text)
{
    (void)unlink(path);
    const int fd = open(path, O_WRONLY | O_CREAT, 0400);
    assert_int_equal(write(fd, text, strlen(text)), strlen(text));
    assert_int_equal(close(fd), 0);
}

static void assert_cookie(const char *path, const char *expected)
{
    assert_int_equal(esi_cookie_read(path, cookie), ES_OK);
    assert_string_equal(cookie, expected);
}

CASE(the_file_is_found_in_the_order_of_erlang, 1, "")
{
    assert_int_equal(mkdir(".config", 0700) + mkdir(".config/erlang", 0700) + mkdir("erlang", 0700), 0);
    put(".config/erlang/.erlang.cookie", "config");
    put("erlang/.erlang.cookie", "xdg");
    setenv("XDG_CONFIG_HOME", "", 1);
    assert_cookie(NULL, "config");
    setenv("XDG_CONFIG_HOME", home, 1);
    assert_cookie(NULL, "xdg");
    assert_int_equal(access(".erlang.cookie", F_OK), -1);
    put(".erlang.cookie", "home");
    assert_cookie(NULL, "home");
    unsetenv("HOME");
    assert_cookie(NULL, "xdg");
    setenv("HOME", home, 1);
    assert_int_equal(unlink(".erlang.cookie") + unlink("erlang/.erlang.cookie"), 0);
    assert_int_equal(esi_cookie_read(NULL, cookie), ES_OK); /* the variable hides .config */
    assert_int_equal(access(".erlang.cookie", F_OK), 0);
}

CASE(a_link_is_followed, 1, "")
{
    put("target", "secret");
    assert_int_equal(symlink("target", "link"), 0);
    assert_cookie("link", "secret");
}

CASE(the_owner_does_not_count, 1, "")
{
    put("foreign", "secret");
    if (chown("foreign", geteuid() + 1, getegid()) != 0)
        skip_since("only root can give a file to another user");
    assert_cookie("foreign", "secret");
}

CASE(a_secret_of_kubernetes_is_read, 1, "")
{
    put("mounted", "secret");
    if (chown("mounted", 0, getegid()) != 0)
        skip_since("only root can make a file of root");
    assert_int_equal(chmod("mounted", 0440), 0);
    assert_cookie("mounted", "secret");
}

static bool is_safe(uid_t owner, gid_t group, mode_t mode)
{
    return esi_secret_file_is_safe(&(struct stat){.st_uid = owner, .st_gid = group, .st_mode = mode});
}

CASE(a_group_may_read_only_a_file_of_root_and_only_if_it_is_ours_or_that_of_root, 1, "")
{
    gid_t foreign = 1;
    while (foreign == getegid() || group_member(foreign))
        foreign++;
    assert_true(is_safe(0, getegid(), 0440) && is_safe(0, getegid(), 0640) && is_safe(7, foreign, 0600));
    assert_true(is_safe(0, 0, 0440)); /* as LoadCredential= makes it */
    assert_false(is_safe(7, 0, 0440));
    assert_false(is_safe(0, foreign, 0440) || is_safe(7, getegid(), 0440));
    for (int bit = 0; bit < 5; bit++)
        assert_false(is_safe(0, getegid(), 0440 | 1 << bit));
}

CASE(the_log_warns_where_erlang_reads_another_cookie_or_none, 1, "")
{
    static const struct {
        const char *text, *cookie, *warning;
    } files[] = {
        {"a b", "a b", NULL},
        {"abc\r\n", "abc", NULL},
        {"abc\n \n", "abc", NULL},
        {"  \n", "  ", NULL},
        {"abc \r\n", "abc", "has whitespace after the cookie"},
        {"\357\273\277abc\n", "\357\273\277abc", "begins with a byte order mark"},
        {"abc\ndef\n", "abc\ndef", "has a second line"},
        {"abc\t\n", "abc", "has a character that Erlang rejects"},
        {"a\303\244c", "a\303\244c", "has a character that Erlang rejects"},
    };
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        put("odd", files[i].text);
        keep_log();
        assert_cookie("odd", files[i].cookie);
        if (files[i].warning)
            assert_non_null(strstr(log_text, files[i].warning));
        else
            assert_string_equal(log_text, "");
    }
}

CASE(a_cookie_is_not_cut_at_a_zero_byte, 1, "")
{
    static const char files[][9] = {"\377\376a\0b\0\n\0", "a\0b\0c\0d\0", "\0a\0b\0c\0d", "abc\0defg"};
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        (void)unlink("wide");
        const int fd = open("wide", O_WRONLY | O_CREAT, 0400);
        assert_int_equal(write(fd, files[i], sizeof files[i] - 1), sizeof files[i] - 1);
        assert_int_equal(close(fd), 0);
        assert_int_equal(esi_cookie_read("wide", cookie), ES_EINVAL);
        assert_non_null(strstr(es_last_detail(), "UTF-16"));
    }
}

static int enter_home(void **state)
{
    (void)state;
    return !mkdtemp(home) || setenv("HOME", home, 1) || chdir(home);
}

static int remove_home(void **state)
{
    (void)state;
    return chdir("/") || remove_all(home);
}

static void checks_groups(void *unused)
{
    (void)unused;
    if (!is_safe(0, 2000, 0440) || is_safe(0, 2001, 0440) || !is_safe(0, 0, 0440))
        es_exit(es_am_error);
}

/* As with fsGroup in a pod. */
CASE(a_process_checks_a_supplementary_group_on_its_small_stack, 1, "")
{
    if (setgroups(1, &(gid_t){2000}) != 0)
        skip_since("only root can choose its groups");
    assert_int_equal(es_run(checks_groups, NULL, NULL), 0);
}

int main(void)
{
    return run_all_tests(enter_home, remove_home);
}
