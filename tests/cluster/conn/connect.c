/* connect.c - proves how a node calls other nodes, how often it tries, and what it has to do with port
 * mappers. */
#include "steps.h"
#include "cluster/epmd/registration.h"
#include "cluster/epmd/server.h"
#include "cluster/conn/connection_table.h"
#include "cluster/node/identity.h"
#include "cluster/security/encryption.h"

ES_ATOMS(node_discovery, net_sup);

/* ---- calling another node ---- */

SHORT_STORY(what_is_sent_during_a_call_waits_for_its_end)
{
    struct esi_handshake h;
    join();
    const int listener = listen_as("peer");
    es_send(pid_there(), 1);
    const int fd = take_call(listener, peer_name, &h);
    es_send(pid_there(), 2);
    EXPECT(strcmp(h.peer_name, "node@127.0.0.1") == 0 && h.peer_creation > 3 &&
           es_hidden_nodes(NULL, 0) == 0);
    admit(fd, &h, ESI_HANDSHAKE_IS_ALIVE);
    EXPECT(reads_payload(fd, 1) && reads_payload(fd, 2));
}

/* With the higher priority, the exit signal reaches the connection process before that has run. */
SHORT_STORY(what_is_sent_just_before_a_disconnect_is_written)
{
    struct esi_handshake h;
    join();
    const int listener = listen_as("peer");
    es_set_priority(ES_PRIORITY_HIGH);
    es_send(pid_there(), 1);
    EXPECT(es_disconnect_node(peer_name) == ES_OK);
    const int fd = take_call(listener, peer_name, &h);
    admit(fd, &h, ESI_HANDSHAKE_OK);
    EXPECT(reads_payload(fd, 1));
    EXPECT(is_closed_within(fd, 100));
}

enum { MONITOR_COUNT = 3000 }; /* the connection process needs several turns to fire them */

static void monitor_the_peer(int fd)
{
    for (int i = 0; i < MONITOR_COUNT; i++) {
        es_monitor(pid_there());
        es_drop(next_signal(fd));
    }
    es_set_priority(ES_PRIORITY_HIGH);
}

static void send_at(es_literal notice)
{
    EXPECT(got(notice));
    EXPECT(es_hidden_nodes(NULL, 0) == 0);
    es_send(pid_there(), 1);
}

static int count_fired_monitors(void)
{
    for (int count = 0;; count++)
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, ES_ANY, es_am_noconnection)) {
            }
            es_after(0)
                return count;
        }
}

SHORT_STORY(a_message_after_the_first_notice_of_a_loss_connects_again)
{
    struct esi_handshake h;
    const int lost = join_and_meet();
    const int listener = listen_as("peer");
    monitor_the_peer(lost);
    es_trap_exit(true);
    es_link(pid_there());
    es_drop(next_signal(lost));
    es_close(lost);
    send_at(ES_TUPLE(es_am_EXIT, ES_ANY, es_am_noconnection));
    const int fd = take_call(listener, peer_name, &h);
    EXPECT(count_fired_monitors() == MONITOR_COUNT);
    admit(fd, &h, ESI_HANDSHAKE_OK);
    EXPECT(reads_payload(fd, 1));
}

SHORT_STORY(a_message_after_the_first_notice_of_a_replaced_connection_takes_the_new_one)
{
    monitor_the_peer(join_and_meet());
    const int fd = meet_with("peer@127.0.0.1", "secret", PLAIN_FLAGS);
    send_at(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, ES_ANY, es_am_noconnection));
    EXPECT(reads_payload(fd, 1));
    EXPECT(count_fired_monitors() == MONITOR_COUNT - 1);
}

SHORT_STORY(a_call_that_fails_is_told_with_its_cause)
{
    struct esi_handshake h;
    join();
    const int listener = listen_as("peer");
    for (int i = 0; i < 3; i++) {
        EXPECT(es_monitor_node(peer_name, true) == ES_OK);
        const int fd = take_call(listener, i == 0 ? other_name : peer_name, &h);
        if (i < 2)
            admit(fd, &h, i == 0 ? ESI_HANDSHAKE_OK : ESI_HANDSHAKE_NOT_ALLOWED);
        else
            EXPECT(!is_closed_within(fd, 6900));
        EXPECT(is_closed_within(fd, 200) && times_notified(es_am_nodedown, peer_name) == 1);
    }
    EXPECT(times_logged("a different node responded") == 1 && times_logged("does not allow this one") == 1);
    EXPECT(times_logged("does not answer") == 1);
}

SHORT_STORY(of_two_calls_at_once_that_of_the_greater_name_goes_on)
{
    struct esi_handshake h;
    join();
    const int smaller = listen_as("absent"), greater = listen_as("peer");
    es_send(pid_at(absent_name, 1), 1);
    int fd = take_call(smaller, absent_name, &h);
    EXPECT(meet("absent@127.0.0.1", "secret") == -1);
    admit(fd, &h, ESI_HANDSHAKE_OK_SIMULTANEOUS);
    EXPECT(reads_payload(fd, 1));

    es_send(pid_there(), 2);
    admit(take_call(greater, peer_name, &h), &h, ESI_HANDSHAKE_NOK);
    es_sleep(3000);
    fd = connect_as(peer_name, 0);
    EXPECT(reads_payload(fd, 2));
}

/* The node waits for a port mapper that accepts its connection and never responds. */
SHORT_STORY(a_restarted_peer_connects_while_the_node_dials_its_silent_address)
{
    static const char *const names[] = {"absent@127.0.0.2", "peer@127.0.0.2"}; /* before and after "node" */
    es_address address;
    join();
    EXPECT(es_address_parse("127.0.0.2:0", &address) == ES_OK);
    esi_address_set_port(&address, esi_epmd_port());
    const int silent = (int)es_listen(&address, NULL);
    for (int i = 0; i < 2; i++) {
        es_send(pid_at(atom_of(names[i]), 1), i);
        const int dialed = (int)es_accept(silent, NULL, in_ms(1000));
        EXPECT(dialed >= 0);
        const int64_t begin_ms = now_ms();
        EXPECT(reads_payload(meet_with(names[i], "secret", PLAIN_FLAGS), i));
        EXPECT(is_closed_within(dialed, 100));
        EXPECT(now_ms() - begin_ms < 500);
    }
}

static int64_t encryption_ms;
static bool has_encrypted;

/* The peers of these tests do not encrypt, so it serves one dial. */
static int64_t encrypt_slowly(int fd, const char *host, int64_t deadline_ns, es_term *certificate)
{
    (void)host, (void)deadline_ns, (void)certificate;
    esi_self()->encrypt = NULL;
    es_sleep(encryption_ms);
    has_encrypted = true;
    return fd;
}

/* Returns whether the node has finished the encryption of its own attempt. */
static bool connect_during_encryption(int64_t time_ms)
{
    static const struct esi_encryption slow = {.encrypt = encrypt_slowly};
    join();
    listen_as("peer");
    encryption_ms = time_ms;
    has_encrypted = false;
    esi_self()->encrypt = &slow;
    es_send(pid_there(), 1);
    es_sleep(10);
    const int fd = meet_with(es_atom_text(peer_name), "secret", PLAIN_FLAGS);
    es_sleep(550);
    EXPECT(reads_payload(fd, 1));
    return has_encrypted;
}

SHORT_STORY(an_incoming_connection_lets_a_tls_handshake_finish)
{
    EXPECT(connect_during_encryption(100));
}

SHORT_STORY(an_incoming_connection_interrupts_a_tls_handshake_that_stalls)
{
    EXPECT(!connect_during_encryption(5000));
}

SHORT_STORY(an_incoming_connection_interrupts_a_handshake_that_stalls)
{
    struct esi_handshake h;
    join();
    const int listener = listen_as("peer");
    es_send(pid_there(), 1);
    const int stalled = take_call(listener, peer_name, &h);
    const int fd = connect_as(peer_name, 0);
    EXPECT(is_closed_within(stalled, 200));
    EXPECT(reads_payload(fd, 1));
}

SHORT_STORY(a_node_that_is_calling_is_called_only_if_its_call_fails)
{
    struct esi_handshake h;
    join();
    const int listener = listen_as("peer");
    int fd = begin_call(&h);
    es_send(pid_there(), 1);
    EXPECT(es_accept(listener, NULL, in_ms(3000)) == ES_ETIMEOUT);
    end_call(fd, &h);
    EXPECT(reads_payload(fd, 1));
    es_close(fd);
    settle();
    fd = begin_call(&h);
    es_send(pid_there(), 2);
    settle();
    es_close(fd);
    fd = take_call(listener, peer_name, &h);
    admit(fd, &h, ESI_HANDSHAKE_OK);
    EXPECT(reads_payload(fd, 2));
}

SHORT_STORY(a_call_that_began_before_the_node_left_makes_no_connection)
{
    struct esi_handshake h;
    for (int i = 0; i < 2; i++) {
        join();
        const int fd = begin_call(&h);
        EXPECT(es_node_leave(1000) == ES_OK);
        if (i)
            join();
        end_call(fd, &h);
        EXPECT(is_closed_within(fd, 100) && es_hidden_nodes(NULL, 0) == 0);
    }
}

/* ---- es_discover() ---- */

/* Refuses the next call, and returns whether it came after `pause_ms`, less a quarter at most. */
static bool is_called_after(int listener, int64_t pause_ms)
{
    const int64_t from_ms = now_ms(), fd = es_accept(listener, NULL, in_ms(pause_ms + 20));
    if (fd >= 0)
        es_close((int)fd);
    return fd >= 0 && now_ms() - from_ms >= pause_ms * 3 / 4;
}

static const char *const wanted[] = {"node@127.0.0.1", "peer@127.0.0.1", "peer@127.0.0.1", NULL};

SHORT_STORY(the_pause_between_calls_doubles_up_to_its_limit)
{
    static const int64_t pauses_ms[] = {0, 1000, 2000, 4000, 8000, 16000, 32000, 60000, 60000};
    join();
    const int listener = listen_as("peer");
    EXPECT(es_discover(&(es_discovery){.nodes = wanted}) == ES_OK);
    for (size_t i = 0; i < sizeof pauses_ms / sizeof *pauses_ms; i++)
        EXPECT(is_called_after(listener, pauses_ms[i]));
    EXPECT(es_pid_is_none(esi_conn_table_find(es_node_name())) && times_logged("node@127.0.0.1") == 0);
}

SHORT_STORY(the_pause_is_short_again_after_a_connection_that_has_lasted)
{
    struct esi_handshake h;
    join();
    const int listener = listen_as("peer");
    EXPECT(es_discover(&(es_discovery){.nodes = wanted, .pause_most_ms = 2500}) == ES_OK);
    EXPECT(is_called_after(listener, 0) && is_called_after(listener, 1000) &&
           is_called_after(listener, 2000));
    EXPECT(is_called_after(listener, 2500));
    es_sleep(2500);
    const int fd = take_call(listener, peer_name, &h);
    admit(fd, &h, ESI_HANDSHAKE_OK);
    es_sleep(3000);
    es_close(fd);
    EXPECT(is_called_after(listener, 1000));
}

SHORT_STORY(each_of_many_nodes_is_called)
{
    enum { NODES = 20 };
    char texts[NODES][32];
    const char *nodes[NODES + 1] = {NULL};
    int listeners[NODES];
    join();
    for (int i = 0; i < NODES; i++) {
        (void)snprintf(texts[i], sizeof texts[i], "n%d", i);
        listeners[i] = listen_as(texts[i]);
        (void)snprintf(texts[i], sizeof texts[i], "n%d@127.0.0.1", i);
        nodes[i] = texts[i];
    }
    EXPECT(es_discover(&(es_discovery){.nodes = nodes}) == ES_OK);
    for (int i = 0; i < NODES; i++)
        EXPECT(is_called_after(listeners[i], 0));
}

SHORT_STORY(a_search_ends_with_the_next_one_with_null_and_with_the_membership)
{
    static const char *const none[] = {NULL};
    join();
    const int listener = listen_as("peer");
    EXPECT(es_discover(&(es_discovery){.nodes = wanted, .interval_ms = -1}) == ES_EINVAL);
    EXPECT(es_discover(&(es_discovery){.nodes = wanted, .pause_most_ms = -1}) == ES_EINVAL);
    for (int i = 0; i < 2; i++) {
        EXPECT(es_discover(&(es_discovery){.nodes = wanted}) == ES_OK && is_called_after(listener, 0));
        EXPECT(es_discover(i ? &(es_discovery){.nodes = none} : NULL) == ES_OK);
        EXPECT(es_accept(listener, NULL, in_ms(10000)) == ES_ETIMEOUT);
    }
    EXPECT(es_node_leave(1000) == ES_OK);
    settle();
    EXPECT(es_pid_is_none(es_whereis(node_discovery)));
}

SHORT_STORY(a_node_is_called_until_a_file_that_can_be_read_no_longer_names_it)
{
    static const char text[] = "wrong\npeer@127.0.0.1\n";
    char path[] = "/tmp/engset-nodes-XXXXXX";
    close(mkstemp(path));
    join();
    const int listener = listen_as("peer");
    EXPECT(es_discover(&(es_discovery){.file = path, .pause_most_ms = 1000}) == ES_OK);
    settle();
    FILE *file = fopen(path, "w");
    EXPECT(file && fputs(text, file) >= 0 && fclose(file) == 0);
    EXPECT(is_called_after(listener, 5000));
    for (int i = 0; i < 20; i++) {
        if (i == 10)
            unlink(path);
        EXPECT(is_called_after(listener, 1000));
    }
    EXPECT(times_logged("\"wrong\" is not a name") == 1);
    file = fopen(path, "w");
    EXPECT(file && fclose(file) == 0);
    for (int i = 0; i < 8; i++)
        is_called_after(listener, 1000);
    EXPECT(es_accept(listener, NULL, in_ms(20000)) == ES_ETIMEOUT);
    unlink(path);
}

/* ---- the port mapper ---- */

SHORT_STORY(a_name_is_registered_as_long_as_its_connection_lasts)
{
    uint32_t first = 0, second = 0;
    join();
    const int64_t fd = esi_epmd_register("peer", 40001, false, &first, in_ms(1000));
    EXPECT(port_of("peer") == 40001 && port_of("pee") == ES_ENOTFOUND && port_of("peers") == ES_ENOTFOUND);
    es_close((int)fd);
    settle();
    EXPECT(port_of("peer") == ES_ENOTFOUND);
    EXPECT(esi_epmd_register("peer", 40002, false, &second, in_ms(1000)) >= 0 && port_of("peer") == 40002);
    EXPECT(first > 3 && second > 3 && first != second);
}

SHORT_STORY(the_socket_of_a_killed_registration_is_not_used_again)
{
    enum { PAIRS = 10 }; /* they reuse the numbers of all closed descriptors */
    int ends[PAIRS][2];
    join();
    settle();
    es_send_exit(es_whereis(net_sup), es_am_kill);
    settle();
    for (int i = 0; i < PAIRS; i++)
        EXPECT(es_stream_pair(ends[i]) == ES_OK);
    esi_registration_end();
    for (int i = 0; i < 2 * PAIRS; i++)
        EXPECT(es_write(ends[i / 2][i % 2], "x", 1, in_ms(1000)) == 1);
}

SHORT_STORY(a_port_mapper_lists_its_port_and_all_nodes)
{
    static const char lines[] = "name node at port 40123\nname peer at port 40001\n";
    const es_address mapper = local_at(esi_epmd_port());
    uint8_t answer[4 + sizeof lines - 1] = {0};
    uint32_t creation;
    join_with((es_join_options){.port = 40123});
    EXPECT(esi_epmd_register("peer", 40001, false, &creation, in_ms(1000)) >= 0);
    const int fd = (int)es_connect(&mapper, in_ms(1000));
    es_write(fd, "\0\1n", 3, in_ms(1000));
    EXPECT(es_read_exactly(fd, answer, sizeof answer, in_ms(1000)) == sizeof answer &&
           is_closed_within(fd, 10));
    EXPECT((answer[2] << 8 | answer[3]) == esi_epmd_port() &&
           memcmp(answer + 4, lines, sizeof lines - 1) == 0);
}

static int listen_as_mapper(void)
{
    const es_address address = local_at(esi_epmd_port());
    return (int)es_listen(&address, NULL);
}

static void has_the_name(es_term time)
{
    uint32_t creation;
    int64_t time_ms = 0;
    es_get_int64(time, &time_ms);
    EXPECT(esi_epmd_register("node", 1, false, &creation, in_ms(1000)) >= 0);
    es_sleep(time_ms);
}

SHORT_STORY(a_node_waits_two_seconds_for_its_name)
{
    es_spawn(esi_epmd_server_main, listen_as_mapper());
    es_spawn(has_the_name, 3500);
    settle();
    EXPECT(es_node_join("node@127.0.0.1", &(es_join_options){.cookie = "secret"}) == ES_ETAKEN);
    EXPECT(strstr(es_last_detail(), "has the name node") != NULL);
    join();
    EXPECT(port_of("node") > 1 && es_node_leave(1000) == ES_OK && port_of("node") == ES_ENOTFOUND);
}

/* Registers one hidden node with the creation 256. */
static void maps_one_node(void)
{
    uint8_t request[2 + 13 + 4] = {0};
    const int listener = listen_as_mapper(), fd = (int)es_accept(listener, NULL, ES_INFINITY);
    EXPECT(es_read_exactly(fd, request, sizeof request, in_ms(1000)) == sizeof request && request[5] == 'H');
    es_write(fd, "v\0\0\0\1\0", 6, in_ms(1000));
    waits();
}

SHORT_STORY(a_node_whose_port_mapper_ends_becomes_one_and_keeps_its_creation)
{
    struct esi_handshake h;
    const es_pid mapper = es_spawn(maps_one_node);
    settle();
    join_with((es_join_options){.hidden = true});
    es_send_exit(mapper, es_am_kill);
    es_sleep(500);
    begin_call(&h);
    EXPECT(h.peer_creation == 256);
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    return run_all_tests(NULL, NULL);
}
