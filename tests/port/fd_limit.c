/* fd_limit.c - a node raises its soft limit of descriptors, and protects code that uses select(). */
#include <engset/child.h>
#include <fcntl.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/select.h>
#include "bounds.h"
#include "expect.h"
#include "port/descriptor.h"
#include "port/file_serve.h"
#include "streams.h"

enum { ORIGINAL = 700, CONNECTIONS = 600 };

static struct rlimit limit_get(void)
{
    struct rlimit limit;
    EXPECT_INT(getrlimit(RLIMIT_NOFILE, &limit), 0);
    return limit;
}

static void limit_set(rlim_t soft)
{
    EXPECT_INT(setrlimit(RLIMIT_NOFILE, &(struct rlimit){soft, limit_get().rlim_max}), 0);
}

static void play_with_low_limit(void (*body)(void))
{
    if (limit_get().rlim_max < 4 * FD_SETSIZE)
        skip_since("more descriptors are needed than `ulimit -Hn` allows");
    limit_set(ORIGINAL);
    play_real(body);
}

#define LOW_STORY(name) STORY_WITH(name, 1, "", play_with_low_limit)

static long limit_of_child(void)
{
    char text[32] = "";
    es_child child;
    const es_child_options options = {.program = "sh",
                                      .arguments = (const char *const[]){"-c", "ulimit -Sn", NULL},
                                      .output = ES_CHILD_PIPE};
    EXPECT_INT(es_child_start(&options, &child), ES_OK);
    EXPECT_COMPARE(es_read(child.output, text, sizeof text - 1, soon()), >, 0);
    return strtol(text, NULL, 10);
}

static void expect_raised(void)
{
    EXPECT_INT(limit_get().rlim_cur, MIN(limit_get().rlim_max, (rlim_t)ESI_DESCRIPTORS_MAX) - 1);
}

CASE(the_limit_is_raised_while_a_node_runs, 1, "")
{
    play_with_low_limit(expect_raised);
    EXPECT_INT(limit_get().rlim_cur, ORIGINAL);
    play_real(expect_raised);
    EXPECT_INT(limit_get().rlim_cur, ORIGINAL);
}

LOW_STORY(a_child_program_gets_the_original_limit)
{
    EXPECT_INT(limit_of_child(), ORIGINAL);
    expect_raised();
}

static void choose_hard_limit(void)
{
    limit_set(limit_get().rlim_max);
    EXPECT_INT(limit_of_child(), limit_get().rlim_max);
}

CASE(a_limit_that_the_program_sets_holds_for_its_children_and_after_the_node, 1, "")
{
    play_with_low_limit(choose_hard_limit);
    EXPECT_INT(limit_get().rlim_cur, limit_get().rlim_max);
}

/* Returns the highest number among them. */
static int connections_open(int count)
{
    es_address at;
    int highest = 0;
    EXPECT_INT(es_address_parse("127.0.0.1:0", &at), ES_OK);
    const int listener = es_listen(&at, NULL);
    EXPECT_INT(es_local_address(listener, &at), ES_OK);
    for (int i = 0; i < count; i++) {
        char byte;
        const int client = es_connect(&at, soon());
        const int server = es_accept(listener, NULL, soon());
        EXPECT_INT(es_write(client, "x", 1, soon()), 1);
        EXPECT_INT(es_read(server, &byte, 1, soon()), 1);
        EXPECT_INT(fcntl(server, F_GETFD), FD_CLOEXEC);
        highest = MAX(highest, MAX(client, server));
    }
    return highest;
}

LOW_STORY(connections_leave_half_of_the_numbers_of_select_free)
{
    EXPECT_COMPARE(connections_open(100), <, FD_SETSIZE / 2);
    EXPECT_COMPARE(connections_open(CONNECTIONS), >, FD_SETSIZE);
    for (int fd = FD_SETSIZE / 2; fd < FD_SETSIZE; fd++)
        EXPECT_INT(fcntl(fd, F_GETFD), -1);
}

LOW_STORY(so_do_served_files)
{
    for (int i = 0; i < CONNECTIONS / 2; i++)
        EXPECT_COMPARE(esi_file_share(esi_file_open_within("/dev/null", strlen("/dev")), es_self()), >=, 0);
    for (int fd = FD_SETSIZE / 2; fd < FD_SETSIZE; fd++)
        EXPECT_INT(fcntl(fd, F_GETFD), -1);
}

LOW_STORY(without_high_numbers_connections_take_the_low_ones)
{
    limit_set(FD_SETSIZE);
    EXPECT_COMPARE(connections_open(400), >, 800);
}
