/* embedded.c - proves that a node of es_node_start() joins a cluster: by a call of the program's thread, or
 * by its environment alone. */
#include <fcntl.h>
#include <pthread.h>
#include "cluster/node/identity.h"
#include "../peer.h"
#include "os_process.h"

ES_ATOMS(greet);

/* Acts as the peer: sends a message over a new connection, and reports whether the echo comes. */
static void greets(es_term unused)
{
    es_term from, message = es_none();
    (void)unused;
    es_receive
        es_case_call(from, greet) {
            const int fd = meet("peer@127.0.0.1", "secret");
            write_control(fd, ES_TUPLE(6, pid_there(), hello, echo), ES_TUPLE(pid_there(), hello));
            es_drop(read_signal(fd, &message));
            es_reply_to(from, message);
        }
}

static void assert_peer_is_answered(void)
{
    es_term answer = es_none();
    assert_false(es_pid_is_none(es_spawn_opt(ES_WITH(.name = "echo"), echoes, hello)));
    assert_int_equal(es_try_call(es_spawn(greets, hello), greet, STORY_PATIENCE_MS, &answer), ES_OK);
    assert_true(es_is(answer, hello));
    assert_string_equal(es_atom_text(es_node_name()), "node@127.0.0.1");
}

static void join_and_leave(const es_options *options)
{
    const es_join_options join = {.cookie = "secret"};
    assert_int_equal(es_node_join("node@127.0.0.1", &join), ES_ECLOSED);
    assert_int_equal(es_node_start(options), ES_OK);
    if (options->is_driven)
        assert_true(es_loop_step(0) != ES_EINVAL);
    assert_int_equal(es_node_join("node@127.0.0.1", &join), ES_OK);
    assert_peer_is_answered();
    assert_int_equal(es_node_leave(STORY_PATIENCE_MS), ES_OK);
    assert_string_equal(es_atom_text(es_node_name()), "nonode@nohost");
    assert_int_equal(es_node_stop(STORY_PATIENCE_MS), ES_OK);
}

static int has_own_mapper(void **state)
{
    (void)state;
    choose_mapper_port();
    return 0;
}

/* Runs a program that is its own port mapper, and returns its creation. */
static uint32_t creation_of_a_program(void)
{
    uint32_t creation = 0;
    int ends[2];
    choose_mapper_port();
    assert_int_equal(pipe(ends), 0);
    const pid_t program = os_process_fork();
    if (program == 0)
        _exit(es_node_start(&(es_options){.schedulers = 1}) != ES_OK ||
              es_node_join("node@127.0.0.1", &(es_join_options){.cookie = "secret"}) != ES_OK ||
              write(ends[1], &esi_self()->creation, sizeof creation) != sizeof creation);
    assert_int_equal(os_process_wait(program), 0);
    assert_int_equal(read(ends[0], &creation, sizeof creation), sizeof creation);
    assert_int_equal(close(ends[0]) + close(ends[1]), 0);
    return creation;
}

/* This one is the first: a fork would inherit the counter of an earlier mapper. */
TEST(test_a_program_that_starts_again_at_once_has_a_new_creation)
{
    const uint32_t first = creation_of_a_program();
    assert_int_not_equal(creation_of_a_program(), first);
}

FIXTURE(has_own_mapper, NULL)

TEST(test_a_thread_of_the_program_lets_its_node_join)
{
    join_and_leave(&(es_options){.schedulers = 2});
}

TEST(test_the_thread_that_drives_a_node_lets_it_join)
{
    join_and_leave(&(es_options){.is_driven = true});
}

static void *drive_and_stop(void *error)
{
    *(es_err *)error = es_loop_step(0) == ES_EINVAL ? ES_EINVAL : es_node_stop(STORY_PATIENCE_MS);
    return NULL;
}

static void assert_any_thread_drives_a_joined_node(void)
{
    pthread_t thread;
    es_err error = ES_EINVAL;
    assert_int_equal(es_node_start(&(es_options){.is_driven = true}), ES_OK);
    assert_string_equal(es_atom_text(es_node_name()), "node@127.0.0.1");
    assert_int_equal(pthread_create(&thread, NULL, drive_and_stop, &error), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(error, ES_OK);
}

TEST(test_a_node_joins_by_its_environment_without_a_call)
{
    char home[] = "/tmp/engset-home-XXXXXX", path[64];
    assert_non_null(mkdtemp(home));
    snprintf(path, sizeof path, "%s/.erlang.cookie", home);
    const int fd = open(path, O_WRONLY | O_CREAT, 0400);
    assert_int_equal(write(fd, "secret", 6), 6);
    assert_int_equal(close(fd) + setenv("HOME", home, 1) + setenv("ENGSET_NODE", "node@127.0.0.1", 1), 0);
    assert_any_thread_drives_a_joined_node();
    assert_int_equal(es_node_start(&(es_options){.schedulers = 2}), ES_OK);
    assert_string_equal(es_atom_text(es_node_name()), "node@127.0.0.1");
    assert_int_equal(unlink(path) + rmdir(home), 0);
    assert_peer_is_answered();
    assert_int_equal(es_node_stop(STORY_PATIENCE_MS), ES_OK);
    assert_int_equal(unsetenv("ENGSET_NODE"), 0);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
