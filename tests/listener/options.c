/* options.c - the options of a listener's socket, and the limits that it passes to its servers. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/stat.h>
#include "client.h"
#include "supervise/supervisor.h"

ES_ATOMS(timers, door);

static es_answer probe_call(session *self, es_term request, es_from from)
{
    int64_t bytes;
    (void)self, (void)from;
    if (es_get_int64(request, &bytes))
        es_free(es_alloc((size_t)bytes));
    for (int i = 0; es_is(request, timers) && i < 1000; i++)
        es_send_after(10L * PATIENCE_MS, es_self(), ping);
    return es_reply(es_connection_fd());
}

SESSION_SERVER(line_server, .framing = ES_PACKET_LINE);
ES_SERVER(probe_server, session, .init = session_init, .call = probe_call);
ES_LISTENER(plain, .server = &probe_server, LOOPBACK, .memory_limit_bytes = BIG / 32);
ES_LISTENER(bounded, .server = &probe_server, LOOPBACK, .message_limit = 4);
ES_LISTENER(tuned, .server = &probe_server, LOOPBACK,
            .socket = {.keepalive_ms = 89001, .send_buffer_bytes = 20000, .receive_buffer_bytes = 30000});
ES_LISTENER(shared, .server = &line_server, .address = "unix:door.sock",
            .socket = {.mode = 0660, .keepalive_ms = 1000});
ES_LISTENER(defaults, .server = &probe_server, LOOPBACK);
ES_LISTENER(unlimited, .server = &probe_server, LOOPBACK, .socket.keepalive_ms = ES_INFINITY,
            .memory_limit_bytes = SIZE_MAX);
ES_LISTENER(large_packets, .server = &probe_server, LOOPBACK, .max_packet_bytes = 92 * BIG);
ES_LISTENER(any_queue, .server = &probe_server, LOOPBACK, .max_queued_bytes = SIZE_MAX);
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
    EXPECT_INT(option_of(server, IPPROTO_TCP, TCP_KEEPIDLE), 90);
    EXPECT_INT(option_of(server, IPPROTO_TCP, TCP_KEEPINTVL), 30);
    EXPECT_INT(option_of(server, IPPROTO_TCP, TCP_KEEPCNT), 3);
    EXPECT_INT(option_of(server, SOL_SOCKET, SO_SNDBUF), 40000); /* Linux doubles both */
    EXPECT_INT(option_of(server, SOL_SOCKET, SO_RCVBUF), 60000);
    EXPECT_INT(option_of(server_of(&unlimited), SOL_SOCKET, SO_KEEPALIVE), 0);
}

REAL_STORY(both_ends_of_a_connection_have_keepalive_by_default, 1, "")
{
    int is_on = 0, idle_s = 0;
    const int client = dial(es_start(&defaults, es_self()));
    const es_pid server = next_server();
    EXPECT_INT(option_of(server, SOL_SOCKET, SO_KEEPALIVE), 1);
    EXPECT_INT(option_of(server, IPPROTO_TCP, TCP_KEEPIDLE), 60);
    EXPECT_INT(getsockopt(client, SOL_SOCKET, SO_KEEPALIVE, &is_on, &(socklen_t){sizeof is_on}), 0);
    EXPECT_INT(getsockopt(client, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, &(socklen_t){sizeof idle_s}), 0);
    EXPECT_INT(is_on, 1);
    EXPECT_INT(idle_s, 60);
}

ES_LISTENER(activated, .server = &probe_server, .socket_name = "web");
ES_LISTENER(activated_slow, .server = &probe_server, .socket_name = "web", .socket.keepalive_ms = 90000);
ES_LISTENER(activated_off, .server = &probe_server, .socket_name = "web", .socket.keepalive_ms = ES_INFINITY);

/* Returns the idle time of a connection, if the stored socket has `idle_s`. 0 stands for no keepalive. */
static int idle_s_of_stored(const es_behaviour *listener, int idle_s)
{
    es_address at;
    const es_listen_options options = {.keepalive_ms = idle_s ? 1000L * idle_s : ES_INFINITY};
    EXPECT_INT(es_address_parse("127.0.0.1:0", &at), ES_OK);
    EXPECT_INT(es_socket_store("web", es_listen(&at, &options)), ES_OK);
    const es_pid server = server_of(listener);
    EXPECT_INT(es_socket_remove("web"), ES_OK);
    return option_of(server, SOL_SOCKET, SO_KEEPALIVE) ? option_of(server, IPPROTO_TCP, TCP_KEEPIDLE) : 0;
}

REAL_STORY(a_stored_socket_gets_keepalive_unless_it_has_its_own, 1, "")
{
    EXPECT_INT(idle_s_of_stored(&activated, 0), 60);
    EXPECT_INT(idle_s_of_stored(&activated, 7), 7);
}

REAL_STORY(an_explicit_keepalive_replaces_that_of_a_stored_socket, 1, "")
{
    EXPECT_INT(idle_s_of_stored(&activated_slow, 60), 90);
    EXPECT_INT(idle_s_of_stored(&activated_off, 60), 0);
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
        {"127.0.0.1:0", "9 hours", {.keepalive_ms = -2}},
    };
    es_address at;
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        EXPECT_INT(es_address_parse(all[i].address, &at), ES_OK);
        EXPECT_INT(es_listen(&at, &all[i].options), ES_EINVAL);
        EXPECT_IN(es_last_detail(), all[i].cause);
    }
    EXPECT(es_pid_is_none(es_start(&negative, 0)));
}

LARGE_STORY(timers_count_for_the_memory_limit)
{
    EXPECT_INT(es_try_ask(server_of(&plain), timers, PATIENCE_MS, ES_ANY), ES_ECLOSED);
}

static size_t memory_limit_of(const es_behaviour *listener)
{
    const struct esi_process *p = esi_process_slot(server_of(listener).id);
    return p->extra ? p->extra->memory_limit_bytes : 0;
}

SIMULATED_STORY(the_default_memory_limit_leaves_space_for_the_buffers, "")
{
    EXPECT_INT(memory_limit_of(&defaults), 256 * BIG);
    EXPECT_INT(memory_limit_of(&large_packets), 400 * BIG);
    EXPECT_INT(memory_limit_of(&any_queue), 0);
    EXPECT_INT(memory_limit_of(&unlimited), 0);
}

REAL_STORY(the_default_memory_limit_kills, 1, "")
{
    const es_pid server = server_of(&defaults);
    EXPECT_INT(es_try_ask(server, 257 * BIG, PATIENCE_MS, ES_ANY), ES_ECLOSED);
}

ES_LISTENER(slow, .server = &probe_server, LOOPBACK, .drain_ms = 20000);
ES_SUPERVISOR(waiting, ES_CHILDREN({.id = "door", ES_START(slow, .name = "door")}));
ES_SUPERVISOR(hasty, ES_CHILDREN({.id = "door", ES_START(slow, .name = "door"), .shutdown_ms = 3000}));

/* Begins the stop of a tree whose listener has a client that stays. */
static es_pid tree_stop(const es_behaviour *tree)
{
    const es_pid root = es_start_link(tree, 0);
    dial(es_whereis(door));
    await_connections(1);
    es_trap_exit(true);
    es_send_exit(root, es_am_shutdown);
    return root;
}

SIMULATED_STORY(a_supervisor_waits_for_the_drain_of_its_listener, "")
{
    const es_pid root = tree_stop(&waiting);
    es_sleep(19000);
    EXPECT_INT(esi_listeners_connections(), 1);
    EXPECT_EQUAL(esi_sup_find_unlimited(), root); /* so the node's stop limits it */
    es_sleep(1100);
    EXPECT(!es_is_alive(root));
}

SIMULATED_STORY(an_explicit_shutdown_time_ends_the_drain, "")
{
    const es_pid root = tree_stop(&hasty);
    es_sleep(3100);
    EXPECT(!es_is_alive(root));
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
