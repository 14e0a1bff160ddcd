/* options.c - the options of a listener's socket, and the limits that it passes to its servers. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/stat.h>
#include "client.h"

ES_ATOMS(timers);

static es_answer probe_call(session *self, es_term request, es_from from)
{
    (void)self, (void)from;
    for (int i = 0; es_is(request, timers) && i < 1000; i++)
        es_send_after(10L * PATIENCE_MS, es_self(), ping);
    return es_reply(es_connection_fd());
}

SESSION_SERVER(line_server, .framing = ES_PACKET_LINE);
ES_SERVER(probe_server, session, .init = session_init, .call = probe_call);
ES_LISTENER(plain, .server = &probe_server, LOOPBACK, .memory_limit_bytes = BIG / 32);
ES_LISTENER(counting, .server = &probe_server, LOOPBACK, .memory_limit_bytes = BIG / 32,
            .counts_all_memory = true);
ES_LISTENER(bounded, .server = &probe_server, LOOPBACK, .message_limit = 4);
ES_LISTENER(tuned, .server = &probe_server, LOOPBACK,
            .socket = {.keepalive_ms = 59001, .send_buffer_bytes = 20000, .receive_buffer_bytes = 30000});
ES_LISTENER(shared, .server = &line_server, .address = "unix:door.sock",
            .socket = {.mode = 0660, .keepalive_ms = 1000});
ES_LISTENER(negative, .server = &line_server, LOOPBACK, .send_timeout_ms = -2);

static es_pid server_of(const es_behaviour *listener)
{
    dial(es_start(listener, es_self()));
    return next_server();
}

static int option_of(es_pid server, int level, int name)
{
    int fd = -1, value = -1;
    EXPECT_INT(es_try_ask(server, ping, PATIENCE_MS, &fd), ES_OK);
    EXPECT_INT(getsockopt(fd, level, name, &value, &(socklen_t){sizeof value}), 0);
    return value;
}

REAL_STORY(a_connection_has_the_keepalive_and_the_buffers_of_its_listener, 1, "")
{
    const es_pid server = server_of(&tuned);
    EXPECT_INT(option_of(server, SOL_SOCKET, SO_KEEPALIVE), 1);
    EXPECT_INT(option_of(server, IPPROTO_TCP, TCP_KEEPIDLE), 60);
    EXPECT_INT(option_of(server, IPPROTO_TCP, TCP_KEEPINTVL), 20);
    EXPECT_INT(option_of(server, IPPROTO_TCP, TCP_KEEPCNT), 3);
    EXPECT_INT(option_of(server, SOL_SOCKET, SO_SNDBUF), 40000); /* Linux doubles both */
    EXPECT_INT(option_of(server, SOL_SOCKET, SO_RCVBUF), 60000);
    EXPECT_INT(option_of(server_of(&plain), SOL_SOCKET, SO_KEEPALIVE), 1);
}

REAL_STORY(a_unix_socket_has_its_mode_whatever_the_umask, 1, "")
{
    char folder[] = "/tmp/engset-mode-XXXXXX";
    struct stat file;
    umask(077);
    EXPECT_INT(chdir(mkdtemp(folder)), 0);
    EXPECT_ECHO(dial(es_start(&shared, 0)), "a\n");
    EXPECT_INT(stat("door.sock", &file), 0);
    EXPECT_INT(file.st_mode & ALLPERMS, 0660);
    EXPECT_INT(unlink("door.sock"), 0);
    EXPECT_INT(chdir("/"), 0);
    EXPECT_INT(rmdir(folder), 0);
}

SIMULATED_STORY(an_option_that_cannot_hold_is_refused, "")
{
    static const struct {
        const char *address, *cause;
        es_listen_options options;
    } all[] = {
        {"127.0.0.1:0", ".mode is only", {.mode = 0600}},
        {"unix:@door", ".mode is only", {.mode = 0600}},
        {"unix:door", "octal", {.mode = 660}},
        {"unix:door", "only for TCP", {.send_buffer_bytes = 1}},
        {"127.0.0.1:0", "negative", {.receive_buffer_bytes = -1}},
        {"127.0.0.1:0", "9 hours", {.keepalive_ms = 9 * 3600000 + 1}},
    };
    es_address at;
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        EXPECT_INT(es_address_parse(all[i].address, &at), ES_OK);
        EXPECT_INT(es_listen(&at, &all[i].options), ES_EINVAL);
        EXPECT_IN(es_last_detail(), all[i].cause);
    }
    EXPECT(es_pid_is_none(es_start(&negative, 0)));
}

LARGE_STORY(timers_count_for_the_memory_limit_only_with_counts_all_memory)
{
    EXPECT_INT(es_try_ask(server_of(&plain), timers, PATIENCE_MS, ES_ANY), ES_OK);
    EXPECT_INT(es_try_ask(server_of(&counting), timers, PATIENCE_MS, ES_ANY), ES_ECLOSED);
}

STORY(a_server_has_the_message_limit_of_its_listener, "")
{
    const es_pid server = server_of(&bounded);
    EXPECT_INT(es_sys_suspend(server), ES_OK);
    for (int i = 0; i < 4; i++)
        es_send(server, ping);
    EXPECT(es_is_alive(server));
    es_send(server, ping);
    EXPECT(!es_is_alive(server));
}

typedef struct {
    es_term args;
} keeper;

static es_answer keeper_init(keeper *self, es_term args)
{
    self->args = args;
    return es_ok();
}

static es_answer keeper_packet(keeper *self, es_bin bytes)
{
    (void)bytes;
    const es_term greeting = es_keep(es_tuple_get(self->args, 0));
    es_drop(self->args);
    es_connection_write(greeting);
    return es_stop(es_am_normal);
}

ES_SERVER(keeper_server, keeper, .init = keeper_init, .packet = keeper_packet);
ES_LISTENER(keeping, .server = &keeper_server, LOOPBACK, .memory_limit_bytes = BIG);

STORY(the_arguments_count_once_for_the_limit_and_live_until_the_server_drops_them, "")
{
    const int fd = dial(es_start(&keeping, ES_TUPLE(es_bytes("hello", 5), es_bytes(big, BIG - BIG / 4))));
    say(fd, "?");
    EXPECT_READ(fd, "hello");
    EXPECT_INT(rest_of(fd), 0);
}
