/* tests/surroundings/descriptors.c - programs that start with standard input, output or error closed. */
#include <engset/child.h>
#include <engset/logger.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include "apart.h"

static int closed; /* bits: 1 standard input, 2 output, 4 error */
static char path[] = "/tmp/engset-descriptors-XXXXXX";

static bool close_some(void)
{
    for (int fd = 0; fd < 3; fd++)
        if (closed & 1 << fd)
            close(fd);
    return true;
}

static bool is_null(int fd)
{
    struct stat status;
    return fstat(fd, &status) == 0 && S_ISCHR(status.st_mode) && status.st_rdev == makedev(1, 3);
}

static void looks_at_its_own(void *unused)
{
    es_child child;
    int status = -1;
    (void)unused;
    for (int fd = 0; fd < 3; fd++)
        EXPECT(!(closed & 1 << fd) || is_null(fd));
    /* A child finds these descriptors open, too, and can write there. */
    EXPECT(es_child_start(
               &(es_child_options){.program = "sh",
                                   .arguments = (const char *const[]){"-c", "echo && echo >&2", NULL}},
               &child) == ES_OK);
    EXPECT(es_child_wait(child, ES_INFINITY, &status) == ES_OK && status == 0);
}

TEST(test_a_closed_standard_descriptor_is_dev_null_and_nothing_of_the_nodes)
{
    for (closed = 1; closed < 8; closed++)
        play_apart(close_some, looks_at_its_own);
}

static bool log_to_file_without_stderr(void)
{
    close(STDERR_FILENO);
    return es_log_add_file("file", ES_LOG_NOTICE, ES_LOG_TEXT, path) == ES_OK;
}

static void writes_to_stderr(void *unused)
{
    struct stat status;
    (void)unused;
    fprintf(stderr, "not for the log\n");
    EXPECT(stat(path, &status) == 0 && status.st_size == 0);
}

TEST(test_a_log_that_is_opened_before_the_node_starts_is_not_stderr)
{
    close(mkstemp(path));
    play_apart(log_to_file_without_stderr, writes_to_stderr);
    unlink(path);
}

static void looks_at_a_simulated_world(void)
{
    EXPECT(is_null(STDIN_FILENO));
}

TEST(test_so_it_is_in_a_simulated_world)
{
    const pid_t node = os_process_fork();
    if (node == 0) {
        close(STDIN_FILENO);
        story_begin(looks_at_a_simulated_world);
        const int status = es_run_simulated(1, story_first, NULL, NULL, NULL);
        _exit(status != 0 || story_notes.failures > 0);
    }
    assert_int_equal(os_process_wait(node), 0);
}
