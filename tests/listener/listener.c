/* listener.c - a listener's address, limits and children, and its stop. */
#include <sys/resource.h>
#include <unistd.h>
#include "accumulation.h"
#include "client.h"
#include "quiet_watchdog.h"

ES_ATOMS(door, address, max_connections, key_file);

static es_answer session_drain(session *self)
{
    (void)self;
    es_connection_write("bye\n");
    return es_ok();
}

/* Waits for a byte from the client, which decides what follows. */
static es_answer manual_init(session *self, es_term args)
{
    char byte = 0;
    session_init(self, args);
    EXPECT_INT(es_active(es_connection_fd(), 0), ES_OK); /* only the owner may */
    es_read(es_connection_fd(), &byte, 1, soon());
    es_connection_write(es_bytes(&byte, 1));
    return byte == 'y' ? es_ok() : es_ignore();
}

SESSION_SERVER(line_server, .framing = ES_PACKET_LINE, .drain = session_drain);
ES_SERVER(manual_server, session, .init = manual_init);
ES_SERVER(deaf_server, session, .framing = ES_PACKET_LINE);
ES_LISTENER(lines, .server = &line_server, LOOPBACK, .setting = "door", .max_connections = 2, .drain_ms = 10);
ES_LISTENER(patient, .server = &line_server, LOOPBACK, .drain_ms = ES_INFINITY);
ES_LISTENER(small, .server = &line_server, LOOPBACK, .memory_limit_bytes = BIG / 2);
ES_LISTENER(manual, .server = &manual_server, LOOPBACK);
ES_LISTENER(deaf, .server = &deaf_server, LOOPBACK);
ES_LISTENER(nowhere, .server = &line_server);
ES_LISTENER(nested, .server = &lines, LOOPBACK);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "door", ES_START(lines, .name = "door")}));
ES_APPLICATION(shop, .supervisor = &root);

static int64_t connections(es_pid listener)
{
    es_child_counts counts = {0};
    EXPECT_INT(es_count_children(listener, &counts), ES_OK);
    return counts.active;
}

STORY(init_owns_the_descriptor_and_delays_no_other_connection, "")
{
    const es_pid listener = es_start(&manual, es_self());
    const int slow = dial(listener);
    next_server();
    EXPECT_ECHO(dial(listener), "y");
    EXPECT_ECHO(slow, "n");
    EXPECT_INT(rest_of(slow), 0);
    EXPECT_INT(es_terminate_child(listener, next_server()), ES_OK);
}

STORY(a_client_beyond_the_limit_waits_for_a_connection_to_end, "")
{
    es_pid listener = es_start(&lines, 0), pid;
    const int first = dial(listener), second = dial(listener);
    EXPECT_ECHO(first, "1\n");
    EXPECT_ECHO(second, "2\n");
    const int third = dial(listener);
    say(third, "3\n");
    EXPECT_ECHO(second, "2\n");
    EXPECT_INT(connections(listener), 2);
    say(first, "crash\n");
    EXPECT_READ(third, "3\n");
    EXPECT_ECHO(second, "2\n");
    EXPECT_COMPARE(es_start_child(listener, 0, &pid, NULL), !=, ES_OK);
}

STORY(two_listeners_have_their_own_limits_and_lifetimes, "")
{
    const es_pid listeners[2] = {es_start(&lines, 0), es_start(&lines, 0)};
    int fds[4];
    for (int i = 0; i < 4; i++) {
        fds[i] = dial(listeners[i % 2]);
        EXPECT_ECHO(fds[i], "a\n");
    }
    EXPECT_INT(es_stop_process(listeners[0], es_am_shutdown, ES_INFINITY), ES_OK);
    EXPECT_ECHO(fds[1], "b\n");
    EXPECT_INT(connections(listeners[1]), 2);
    es_close(fds[3]);
    EXPECT_ECHO(dial(listeners[1]), "c\n");
}

static es_pid long_lived_listener;
static int long_lived_fd;

static void uses_an_old_and_a_new_connection(void)
{
    say(long_lived_fd, "big\n");
    EXPECT_INT(es_read_exactly(long_lived_fd, big, BIG, soon()), BIG);
    const int fd = dial(long_lived_listener);
    EXPECT_ECHO(fd, "a\n");
    es_close(fd);
    await_connections(1);
}

SHORT_STORY(a_listener_keeps_nothing_of_its_connections_nor_a_connection_of_its_output)
{
    long_lived_listener = es_start(&lines, 0);
    long_lived_fd = dial(long_lived_listener);
    EXPECT_NO_ACCUMULATION(long_lived_listener, uses_an_old_and_a_new_connection, 10);
}

STORY(output_counts_for_the_memory_limit, "")
{
    const int fd = dial(es_start(&small, 0));
    EXPECT_ECHO(fd, "a\n");
    say(fd, "big\n");
    EXPECT_INT(rest_of(fd), 0);
}

LARGE_STORY(a_listener_that_stops_refuses_new_clients_and_serves_the_others)
{
    const es_pid listener = es_start(&patient, 0);
    const int fd = dial(listener);
    EXPECT_ECHO(fd, "a\n");
    EXPECT_INT(es_stop_process(listener, es_am_shutdown, 1), ES_ETIMEOUT);
    EXPECT_READ(fd, "bye\n");
    EXPECT_INT(dial(listener), ES_EOS);
    EXPECT_ECHO(fd, "b\n");
    say(fd, "last\n");
    EXPECT_INT(rest_of(fd), 7L * BIG);
    EXPECT_GONE(listener);
}

STORY(connections_end_after_the_time_to_drain_or_with_a_killed_listener, "")
{
    const es_pid supervisor = es_start(&root, 0), first = es_whereis(door);
    int fd = dial(first);
    EXPECT_ECHO(fd, "a\n");
    es_send_exit(first, es_am_kill);
    EXPECT_INT(rest_of(fd), 0);
    REPEAT_UNTIL(!es_pid_is_none(es_whereis(door)), es_sleep(1));
    fd = dial(es_whereis(door));
    EXPECT_ECHO(fd, "b\n");
    EXPECT_INT(es_stop_process(supervisor, es_am_normal, PATIENCE_MS), ES_OK);
    EXPECT_COMPARE(rest_of(fd), >=, 0);
}

static es_term shop_start(es_literal setting)
{
    es_term reason = es_none();
    EXPECT_INT(es_application_set_env("shop", door, setting), ES_OK);
    return es_application_start("shop", ES_START_TEMPORARY, PATIENCE_MS, &reason) == ES_OK ? es_nil()
                                                                                           : reason;
}

STORY(the_setting_gives_address_and_limit, "")
{
    char name[64], text[64];
    es_address at;
    snprintf(name, sizeof name, "unix:@engset-listener-%d", (int)getpid());
    EXPECT_EQUAL(shop_start(ES_MAP(address, es_bytes(name, strlen(name)), max_connections, 3)), es_nil());
    EXPECT_INT(es_listener_address(door, &at), ES_OK);
    EXPECT_COMPARE(es_address_print(&at, text, sizeof text), >, 0);
    EXPECT_TEXT(text, name);
    for (int i = 0; i < 3; i++)
        EXPECT_ECHO(es_connect(&at, soon()), "a\n");
    EXPECT_INT(es_application_stop("shop", PATIENCE_MS), ES_OK);

    EXPECT_INT(es_listener_address(es_start(&lines, 0), &at), ES_OK);
    EXPECT_COMPARE(es_address_print(&at, text, sizeof text), >, 0);
    EXPECT_IN(printed(shop_start(ES_T(strtol(strchr(text, ':') + 1, NULL, 10)))), text);
    EXPECT_IN(printed(shop_start(ES_T(65536))), "shop.door must be");
    EXPECT_IN(printed(shop_start(ES_MAP(key_file, "key.pem"))), "shop.door must be");
}

STORY(the_setting_may_name_localhost_and_another_name_gets_advice_for_an_operator, "")
{
    char text[64];
    es_address at;
    EXPECT_IN(printed(shop_start(ES_T("shop.invalid:80"))),
              "is not an address: write a port, or digits as in 127.0.0.1:8080");
    EXPECT_IN(printed(shop_start(ES_T("localhost.invalid:80"))), "write a port, or digits");
    EXPECT_IN(printed(shop_start(ES_T("1host.invalid:80"))), "write a port, or digits");
    EXPECT(!strstr(printed(shop_start(ES_T("unix:"))), "write a port"));
    EXPECT_IN(printed(shop_start(ES_T("[host]:80"))), "write a port, or digits");
    EXPECT_IN(printed(shop_start(ES_T("*:80"))), "no host");
    EXPECT_IN(printed(shop_start(ES_T(":80"))), "no host");
    EXPECT_IN(printed(shop_start(ES_T("127.0.0.1"))), "no port");
    EXPECT_IN(printed(shop_start(ES_T("[::1]80"))), "no port");
    EXPECT_IN(printed(shop_start(ES_T("127.0.0.1:65536"))), "the port is no number");

    EXPECT_EQUAL(shop_start(ES_T("LocalHost:0")), es_nil());
    EXPECT_INT(es_listener_address(door, &at), ES_OK);
    EXPECT_COMPARE(es_address_print(&at, text, sizeof text), >, 0);
    EXPECT_IN(text, "127.0.0.1:");
    EXPECT_ECHO(es_connect(&at, soon()), "a\n");
    EXPECT_INT(es_application_stop("shop", PATIENCE_MS), ES_OK);
}

STORY(a_wrong_description_fails_the_start_with_its_cause, "")
{
    EXPECT_IN(start_error(&deaf), "needs .packet");
    EXPECT_IN(start_error(&nowhere), "needs .address");
    EXPECT_IN(start_error(&nested), "ES_SERVER");
}

REAL_STORY(a_listener_without_descriptors_closes_new_connections_and_goes_on, 1, "")
{
    struct rlimit before;
    const es_pid listener = es_start(&lines, 0);
    const int next = dup(STDERR_FILENO);
    close(next);
    getrlimit(RLIMIT_NOFILE, &before);
    setrlimit(RLIMIT_NOFILE, &(struct rlimit){(rlim_t)next + 1, before.rlim_max});
    EXPECT_INT(rest_of(dial(listener)), 0);
    setrlimit(RLIMIT_NOFILE, &before);
    EXPECT_INT(connections(listener), 0); /* it replies when it has stopped closing new connections */
    EXPECT_ECHO(dial(listener), "a\n");
}

STORY(clients_of_a_suspended_listener_wait_and_its_connections_go_on, "")
{
    const es_pid listener = es_start(&lines, 0);
    const int old = dial(listener);
    EXPECT_ECHO(old, "a\n");
    EXPECT_INT(es_listener_suspend(listener), ES_OK);
    EXPECT_INT(es_listener_suspend(listener), ES_OK);
    const int waiting = dial(listener);
    say(waiting, "b\n");
    EXPECT_ECHO(old, "c\n");
    EXPECT_INT(es_listener_reload(listener), ES_OK);
    EXPECT_INT(connections(listener), 1);
    EXPECT_INT(es_listener_resume(listener), ES_OK);
    EXPECT_READ(waiting, "b\n");
    EXPECT_INT(es_listener_resume(door), ES_ECLOSED);
}

/* A turn accepts 64. The resume is one turn, and the event of the clients is at most one more. */
LARGE_STORY(a_burst_of_more_clients_than_a_turn_accepts_is_served_and_counted)
{
    enum { CLIENTS = 2 * 64 + 1 };
    const int64_t accepted = esi_listeners_accepted();
    const es_pid listener = es_start(&small, 0);
    int fds[CLIENTS];
    EXPECT_INT(es_listener_suspend(listener), ES_OK);
    const struct leftovers before = leftovers_now();
    for (int i = 0; i < CLIENTS; i++)
        fds[i] = dial(listener);
    EXPECT_INT(es_listener_resume(listener), ES_OK);
    await_connections(CLIENTS);
    EXPECT_INT(esi_listeners_accepted() - accepted, CLIENTS);
    for (int i = 0; i < CLIENTS; i++)
        es_close(fds[i]);
    await_connections(0);
    EXPECT_NO_LEFTOVERS(before);
}

STORY(a_reload_takes_a_new_limit_and_refuses_a_new_address, "")
{
    EXPECT_EQUAL(shop_start(ES_MAP(address, 0, max_connections, 1)), es_nil());
    const es_pid listener = es_whereis(door);
    EXPECT_ECHO(dial(listener), "a\n");
    const int waiting = dial(listener);
    EXPECT_INT(es_application_set_env("shop", door, ES_MAP(address, 1, max_connections, 2)), ES_OK);
    EXPECT_INT(es_listener_reload(door), ES_EINVAL);
    EXPECT_IN(es_last_detail(), "to 127.0.0.1:1");
    EXPECT_INT(connections(listener), 1);
    EXPECT_INT(es_application_set_env("shop", door, ES_MAP(address, 0, max_connections, 2)), ES_OK);
    EXPECT_INT(es_listener_reload(door), ES_OK);
    EXPECT_ECHO(waiting, "b\n");
    EXPECT_INT(es_application_stop("shop", PATIENCE_MS), ES_OK);
}
