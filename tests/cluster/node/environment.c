/* environment.c - proves what es_node_join() does with its options when ENGSET_NODE has joined the node. */
#include <engset/global.h>
#include "../signal_capture.h"
#include "cluster/node/identity.h"
#include "expect.h"
#include "proc/node/hooks.h"

/* The node gets the `size` bytes of `line` on its standard input, which stays open. */
static void play_with_bytes(const char *line, size_t size, void (*story)(void))
{
    int ends[2];
    const int input = dup(STDIN_FILENO);
    assert_int_equal(pipe(ends), 0);
    assert_int_equal(write(ends[1], line, size), size);
    assert_int_equal(dup2(ends[0], STDIN_FILENO), STDIN_FILENO);
    assert_int_equal(setenv("ENGSET_NODE", "stdin", 1), 0);
    choose_mapper_port();
    keep_log();
    story_begin(story);
    const int status = es_run(story_first, NULL, &(es_options){.schedulers = 1});
    assert_int_equal(dup2(input, STDIN_FILENO), STDIN_FILENO);
    assert_int_equal(close(input) + close(ends[0]) + close(ends[1]), 0);
    story_check(status, line, 0);
}

static void play_with_line(const char *line, void (*story)(void))
{
    play_with_bytes(line, strlen(line), story);
}

static es_err try_join(es_join_options options)
{
    return es_node_join("given@127.0.0.1", &options);
}

static bool is_reached_by_the_environment(void)
{
    const int fd = meet("peer@127.0.0.1", "of the line");
    if (fd >= 0)
        es_close(fd);
    return fd >= 0 && strcmp(es_atom_text(es_node_name()), "node@127.0.0.1") == 0;
}

static void restricts_the_membership_that_it_has(void)
{
    EXPECT(try_join((es_join_options){0}) == ES_OK && !esi_remote_only_messages);
    const uint32_t creation = esi_self()->creation;
    EXPECT(try_join((es_join_options){.messages_only = true, .cookie = "other", .busy_bytes = 7}) == ES_OK);
    EXPECT(esi_remote_only_messages && esi_self()->creation == creation);
    EXPECT(times_logged(".cookie is not applied") == 1 && times_logged(".busy_bytes is not applied") == 1);
    EXPECT(times_logged("is not applied") == 2);
    EXPECT(is_reached_by_the_environment());
}

static void hides_and_stays_restricted(void)
{
    EXPECT(try_join((es_join_options){.messages_only = true}) == ES_OK);
    EXPECT(try_join((es_join_options){.hidden = true, .busy_bytes = 7}) == ES_OK);
    EXPECT(esi_self()->is_hidden && esi_remote_only_messages && esi_self()->busy_bytes == 7);
    EXPECT(is_reached_by_the_environment());
}

static void leaves_if_it_cannot_hide_and_joins_again(void)
{
    EXPECT(try_join((es_join_options){.hidden = true, .port = -1}) == ES_EINVAL);
    EXPECT(es_atom_equal(es_node_name(), es_am_nonode_nohost));
    EXPECT(try_join((es_join_options){0}) == ES_OK && es_node_leave(STORY_PATIENCE_MS) == ES_OK);
    EXPECT(try_join((es_join_options){0}) == ES_OK && is_reached_by_the_environment());
}

static void names_what_is_wrong_with_the_line(void)
{
    EXPECT(try_join((es_join_options){.cookie = "other"}) == ES_EINVAL);
    EXPECT(strstr(es_last_detail(), "name@host cookie") != NULL);
}

CASE(a_cookie_on_the_line_is_not_cut_at_a_zero_byte, 1, "")
{
    static const char line[] = "node@127.0.0.1 a\0b\0\n";
    play_with_bytes(line, sizeof line - 1, names_what_is_wrong_with_the_line);
}

static void refuses_tls_and_leaves(void)
{
    EXPECT(esi_join_encrypted("given@127.0.0.1", NULL, &(struct esi_encryption){0}) == ES_EINVAL);
    EXPECT(strstr(es_last_detail(), "connects without TLS") != NULL);
    EXPECT(es_atom_equal(es_node_name(), es_am_nonode_nohost));
    EXPECT(try_join((es_join_options){.listen_address = "0.0.0.0", .insecure_cleartext = true}) == ES_OK);
    EXPECT(esi_self()->is_hidden && !esi_self()->is_wide && times_logged("is a private child") == 2);
}

static const char line[] = "node@127.0.0.1 of the line\n";

static void has_its_name(void)
{
    es_info info = {0};
    EXPECT_TEXT(es_atom_text(es_node_name()), "node@127.0.0.1");
    EXPECT_INT(es_global_register("leader", es_self(), NULL), ES_OK);
    EXPECT(es_process_info(es_self(), &info));
    EXPECT(info.function == (const void *)story_first);
    EXPECT(is_quiet());
}

CASE(the_node_has_its_name_before_the_first_function_runs, 1, "DST-36")
{
    play_with_line(line, has_its_name);
}

CASE(messages_only_is_applied_and_other_options_are_logged, 1, "")
{
    play_with_line(line, restricts_the_membership_that_it_has);
}

CASE(a_hidden_node_joins_anew_with_the_name_and_the_cookie_of_the_environment, 1, "")
{
    play_with_line(line, hides_and_stays_restricted);
}

CASE(a_join_that_fails_leaves_and_a_join_after_a_leave_joins, 1, "")
{
    play_with_line(line, leaves_if_it_cannot_hide_and_joins_again);
}

CASE(a_line_without_a_cookie_fails_each_join, 1, "")
{
    play_with_line("node@127.0.0.1\n", names_what_is_wrong_with_the_line);
}

CASE(a_private_child_has_no_tls_and_stays_hidden_at_loopback, 1, "")
{
    assert_int_equal(setenv("ENGSET_CHILD", "token private", 1), 0);
    play_with_line(line, refuses_tls_and_leaves);
    assert_int_equal(unsetenv("ENGSET_CHILD"), 0);
}
