/* stored.c - stored sockets, and the listeners that take and keep them. */
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <unistd.h>
#include "client.h"
#include "descriptors.h"

SESSION_SERVER(line_server, .framing = ES_PACKET_LINE);
ES_LISTENER(named, .server = &line_server, .socket_name = "web");
ES_LISTENER(either, .server = &line_server, .socket_name = "web", LOOPBACK);
ES_LISTENER(keeper, .server = &line_server, LOOPBACK, .keep_socket = true);
ES_LISTENER(first, .server = &line_server, LOOPBACK, .socket_name = "kept", .keep_socket = true);
ES_LISTENER(moved, .server = &line_server, .address = "127.0.0.2:0", .socket_name = "kept",
            .keep_socket = true);
ES_LISTENER(on_path, .server = &line_server, .address = "unix:kept.sock", .socket_name = "kept",
            .keep_socket = true);
ES_LISTENER(lax, .server = &line_server, .address = "unix:kept.sock", .socket_name = "kept");

static void stop(es_pid listener, es_atom reason)
{
    es_send_exit(listener, reason);
    EXPECT_GONE(listener);
}

static es_address address_of(es_pid listener)
{
    es_address at = {.length = 0};
    EXPECT_INT(es_listener_address(listener, &at), ES_OK);
    return at;
}

static void expect_address(es_pid listener, const es_address *expected)
{
    char texts[2][64];
    const es_address at = address_of(listener);
    es_address_print(&at, texts[0], sizeof *texts);
    es_address_print(expected, texts[1], sizeof *texts);
    EXPECT_TEXT(texts[0], texts[1]);
}

/* A socket that blocks, as old code and systemd make it. */
static es_address store_own(const char *name, bool listens)
{
    es_address at;
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    EXPECT_INT(es_address_parse("127.0.0.1:0", &at), ES_OK);
    EXPECT_INT(bind(fd, (const struct sockaddr *)&at.storage, at.length), 0);
    if (listens)
        EXPECT_INT(listen(fd, 8), 0);
    EXPECT_INT(es_local_address(fd, &at), ES_OK);
    EXPECT_INT(es_socket_store(name, fd), ES_OK);
    close(fd);
    return at;
}

/* ---- the store ---- */

REAL_STORY(a_stored_socket_is_open_until_it_is_replaced_or_removed, 1, "")
{
    const int before = descriptors_open();
    const es_address old = store_own("a name", true), at = store_own("a name", true);
    EXPECT_INT(es_connect(&old, soon()), ES_EOS);
    const int client = es_connect(&at, soon()), listener = es_socket_retrieve("a name");
    EXPECT_INT(es_socket_remove("a name"), ES_OK);
    EXPECT_INT(es_close(es_accept(listener, NULL, soon())), ES_OK);
    EXPECT_INT(es_close(listener), ES_OK);
    EXPECT_INT(es_close(client), ES_OK);
    EXPECT_INT(es_socket_remove("a name"), ES_ENOTFOUND);
    EXPECT_INT(es_socket_retrieve("a name"), ES_ENOTFOUND);
    EXPECT_INT(descriptors_open(), before);
}

REAL_STORY(the_store_refuses_wrong_names_other_files_and_too_many, 1, "")
{
    enum { SOCKETS_MAX = 64 };
    char name[257] = "";
    int ends[2], pair[2];
    EXPECT_INT(es_pipe(ends), ES_OK);
    EXPECT_INT(es_stream_pair(pair), ES_OK);
    EXPECT_INT(es_socket_store("pipe", ends[0]), ES_EINVAL);
    EXPECT_INT(es_socket_store("", pair[0]), ES_EINVAL);
    EXPECT_INT(es_socket_store("two\nlines", pair[0]), ES_EINVAL);
    EXPECT_INT(es_socket_store(memset(name, 'x', sizeof name - 1), pair[0]), ES_EINVAL);
    for (int i = 0; i <= SOCKETS_MAX; i++)
        EXPECT_INT(es_socket_store(name + 1 + i, pair[0]), i < SOCKETS_MAX ? ES_OK : ES_ELIMIT);
    for (int i = 0; i < SOCKETS_MAX; i++)
        EXPECT_INT(es_socket_remove(name + 1 + i), ES_OK);
}

/* ---- .socket_name ---- */

REAL_STORY(a_listener_serves_the_stored_socket_at_each_start, 1, "")
{
    const es_address at = store_own("web", true);
    es_pid listener = es_start(&named, 0);
    EXPECT_ECHO(es_connect(&at, soon()), "a\n");
    stop(listener, es_am_kill);
    const int early = es_connect(&at, soon());
    listener = es_start(&either, 0);
    expect_address(listener, &at);
    EXPECT_ECHO(early, "b\n");

    int is_on = 0;
    const int fd = es_socket_retrieve("web");
    EXPECT_INT(getsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &is_on, &(socklen_t){sizeof is_on}), 0);
    EXPECT(is_on);
    EXPECT_INT(es_socket_remove("web"), ES_OK);
}

REAL_STORY(without_the_socket_a_listener_binds_its_address_or_says_what_is_stored, 1, "")
{
    store_own("other", true);
    EXPECT_ECHO(dial(es_start(&either, 0)), "a\n");
    EXPECT_IN(start_error(&named), "there are \\\"other\\\"");
    store_own("web", false);
    EXPECT_IN(start_error(&named), "accepts no connections");
    EXPECT_INT(es_socket_remove("web"), ES_OK);
    EXPECT_INT(es_socket_remove("other"), ES_OK);
}

/* ---- .keep_socket ---- */

REAL_STORY(a_kept_socket_outlives_its_listener_until_it_is_removed, 1, "")
{
    es_pid listener = es_start(&keeper, 0);
    const es_address at = address_of(listener);
    stop(listener, es_am_kill);
    const int early = es_connect(&at, soon());
    listener = es_start(&keeper, 0);
    EXPECT_ECHO(early, "a\n");
    es_close(early);
    EXPECT_INT(es_stop_process(listener, es_am_shutdown, PATIENCE_MS), ES_OK);
    EXPECT_COMPARE(es_connect(&at, soon()), >=, 0);
    EXPECT_INT(es_socket_remove("keeper"), ES_OK);
    EXPECT_INT(es_connect(&at, soon()), ES_EOS);
}

REAL_STORY(a_kept_socket_is_closed_at_a_start_with_another_address, 1, "")
{
    const es_pid listener = es_start(&first, 0);
    const es_address at = address_of(listener);
    stop(listener, es_am_kill);
    EXPECT_ECHO(dial(es_start(&moved, 0)), "a\n");
    EXPECT_INT(es_connect(&at, soon()), ES_EOS);
    EXPECT_INT(es_socket_remove("kept"), ES_OK);
}

REAL_STORY(a_kept_socket_keeps_its_path_and_goes_with_a_listener_that_does_not_keep_it, 1, "")
{
    char folder[] = "/tmp/engset-kept-XXXXXX";
    EXPECT_INT(chdir(mkdtemp(folder)), 0);
    es_pid listener = es_start(&on_path, 0);
    const es_address at = address_of(listener);
    stop(listener, es_am_kill);
    const int early = es_connect(&at, soon());
    listener = es_start(&lax, 0);
    EXPECT_ECHO(early, "a\n");
    stop(listener, es_am_kill);
    EXPECT_INT(es_connect(&at, soon()), ES_EOS);
    EXPECT_INT(unlink("kept.sock"), 0);
    EXPECT_INT(chdir("/"), 0);
    EXPECT_INT(rmdir(folder), 0);
}

SIMULATED_STORY(a_simulated_world_stores_nothing_and_its_listeners_bind, "")
{
    int pair[2];
    EXPECT_INT(es_stream_pair(pair), ES_OK);
    EXPECT_INT(es_socket_store("web", pair[0]), ES_EINVAL);
    stop(es_start(&first, 0), es_am_kill);
    EXPECT_ECHO(dial(es_start(&first, 0)), "a\n");
}
