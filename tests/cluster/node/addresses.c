/* addresses.c - proves at which addresses a node listens, which it calls, and when it is the port mapper. In
 * a simulated world localhost is 127.0.0.1 and ::1. surroundings.py has the cases that need a hosts file or a
 * network. */
#include "../signal_capture.h"
#include "cluster/epmd/server.h"
#include "cluster/node/address.h"

enum { PORT = 4370, PEER_PORT = 4371 };

static es_address address_of(const char *host, uint16_t port)
{
    es_address address;
    char text[64];
    (void)snprintf(text, sizeof text, "%s:%d", host, port);
    EXPECT(es_address_parse(text, &address) == ES_OK);
    return address;
}

/* Does a process of the node take a connection there? It closes one that does not speak the protocol. */
static bool node_answers_at(const char *host)
{
    const es_address address = address_of(host, PORT);
    const int64_t fd = es_connect(&address, in_ms(1000));
    char byte = 0;
    if (fd < 0)
        return false;
    EXPECT(es_write((int)fd, "\xff\xff", 2, in_ms(1000)) == 2);
    return es_read((int)fd, &byte, 1, in_ms(1000)) == 0;
}

static es_err join_as(const char *name, es_join_options options)
{
    keep_log();
    options.cookie = "0f1e2d3c4b5a69788796a5b4c3d2e1f0";
    options.port = PORT;
    return es_node_join(name, &options);
}

SHORT_STORY(a_node_listens_at_each_address_of_its_name_and_at_no_other)
{
    EXPECT(join_as("node@localhost", (es_join_options){.insecure_cleartext = true}) == ES_OK);
    EXPECT(times_logged("join:") == 0);
    EXPECT(node_answers_at("127.0.0.1") && node_answers_at("[::1]") && !node_answers_at("127.0.0.2"));
}

SHORT_STORY(a_node_does_not_join_if_its_port_is_in_use_at_one_of_its_addresses)
{
    const es_address taken = address_of("[::1]", PORT);
    EXPECT(es_listen(&taken, NULL) >= 0);
    EXPECT(join_as("node@localhost", (es_join_options){0}) == ES_EOS);
    EXPECT(strstr(es_last_detail(), "[::1]:4370") != NULL && !node_answers_at("127.0.0.1"));
}

SHORT_STORY(a_node_calls_each_address_of_a_name)
{
    static const char *const hosts[] = {"127.0.0.1", "[::1]"};
    static const char *const names[] = {"four@localhost", "six@localhost"};
    join_with((es_join_options){.peer_port = PEER_PORT});
    for (int i = 0; i < 2; i++) {
        const es_address address = address_of(hosts[i], PEER_PORT);
        const int listener = (int)es_listen(&address, NULL);
        es_send(ES_AT(echo, atom_of(names[i])), hello);
        EXPECT(es_accept(listener, NULL, in_ms(1000)) >= 0);
        es_close(listener);
    }
}

static es_err lookup_error; /* ES_OK: the name server works */

int64_t __real_es_resolve(const char *name, const char *service, es_address *out, int64_t max,
                          int64_t deadline_ns);
int64_t __wrap_es_resolve(const char *name, const char *service, es_address *out, int64_t max,
                          int64_t deadline_ns);
int64_t __wrap_es_resolve(const char *name, const char *service, es_address *out, int64_t max,
                          int64_t deadline_ns)
{
    while (lookup_error == ES_ETIMEOUT && es_now_ns() < deadline_ns)
        es_sleep(1);
    return lookup_error == ES_OK ? __real_es_resolve(name, service, out, max, deadline_ns) : lookup_error;
}

SHORT_STORY(the_name_of_a_pod_stands_for_its_address_in_time_if_the_name_server_fails)
{
    static const es_err errors[] = {ES_EOS, ES_ETIMEOUT};
    const es_address expected = address_of("127.0.0.3", 0);
    struct esi_addresses found;
    for (size_t i = 0; i < sizeof errors / sizeof *errors; i++) {
        const int64_t deadline_ns = in_ms(100);
        lookup_error = errors[i];
        EXPECT(esi_addresses_of_host("127-0-0-3.default.pod.cluster.local", &found, deadline_ns) == ES_OK);
        EXPECT(found.count == 1);
        EXPECT(esi_addresses_have(&found, &expected));
        EXPECT(es_now_ns() < deadline_ns);
        EXPECT(esi_addresses_of_host("localhost", &found, deadline_ns) == errors[i]);
    }
    lookup_error = ES_OK;
}

SHORT_STORY(a_node_calls_the_address_in_the_name_of_a_pod_that_has_no_record)
{
    static const char *const hosts[] = {"127.0.0.3", "[::1]"};
    static const char *const names[] = {"shop@127-0-0-3.default.pod.cluster.local",
                                        "shop@0--1.a-b.pod.example"};
    join_with((es_join_options){.peer_port = PEER_PORT});
    for (int i = 0; i < 2; i++) {
        const es_address address = address_of(hosts[i], PEER_PORT);
        const int listener = (int)es_listen(&address, NULL);
        es_send(ES_AT(echo, atom_of(names[i])), hello);
        EXPECT(es_accept(listener, NULL, in_ms(1000)) >= 0);
        es_close(listener);
    }
}

SHORT_STORY(no_other_name_stands_for_an_address)
{
    static const char *const hosts[] = {
        "127-0-0-3",
        "127-0-0-3.pod.cluster.local",
        "127-0-0-3.default.pod.",
        "127-0-0-3.default.pods.cluster.local",
        "127-0-0-3.default.svc.cluster.local",
        "127-0-3.default.pod.cluster.local",
        "127-0-0-256.default.pod.cluster.local",
        "shop-0.default.pod.cluster.local",
        "0-0-0-0-0-0-0-0-0-0-0-0-0-0-0-0-0-0-0-0-0-0-0-1.default.pod.cluster.local",
    };
    struct esi_addresses found;
    for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++)
        EXPECT(esi_addresses_of_host(hosts[i], &found, in_ms(1000)) == ES_ENOTFOUND);
}

SHORT_STORY(listen_address_takes_the_place_of_the_name)
{
    EXPECT(join_as("node@192.0.2.1", (es_join_options){.insecure_cleartext = true}) == ES_EOS);
    EXPECT(strstr(es_last_detail(), "set .listen_address") != NULL);
    EXPECT(join_as("node@192.0.2.1", (es_join_options){.listen_address = "127.0.0.2"}) == ES_OK);
    EXPECT(node_answers_at("127.0.0.2") && !node_answers_at("127.0.0.1"));
}

SHORT_STORY(listen_address_does_not_open_a_node_to_the_network_in_cleartext)
{
    EXPECT(join_as("node@127.0.0.1", (es_join_options){.listen_address = ""}) == ES_EINVAL);
    EXPECT(join_as("node@127.0.0.1", (es_join_options){.listen_address = "nowhere"}) == ES_ENOTFOUND);
    EXPECT(join_as("node@127.0.0.1", (es_join_options){.listen_address = "::"}) == ES_EINVAL);
    EXPECT(strstr(es_last_detail(), ".insecure_cleartext") != NULL);
    EXPECT(join_as("node@127.0.0.1", (es_join_options){.listen_address = "::", .insecure_cleartext = true}) ==
           ES_OK);
    EXPECT(node_answers_at("127.0.0.2") && node_answers_at("[::1]"));
}

/* ---- the port mapper ---- */

SHORT_STORY(a_node_that_is_never_the_port_mapper_registers_when_one_comes)
{
    const es_address mapper = local_at(esi_epmd_port());
    EXPECT(join_as("node@127.0.0.1", (es_join_options){.never_mapper = true}) == ES_OK);
    for (int i = 0; i < 2; i++) {
        es_sleep(5000);
        const int64_t listener = es_listen(&mapper, NULL);
        const es_pid pid = es_spawn(esi_epmd_server_main, listener);
        EXPECT(listener >= 0 && es_fd_give((int)listener, pid) == ES_OK);
        es_sleep(100);
        EXPECT(port_of("node") == PORT);
        es_send_exit(pid, es_am_kill);
    }
    const int64_t from_ms = now_ms();
    EXPECT(es_node_leave(5000) == ES_OK && now_ms() - from_ms < 100 && times_logged("registered") == 0);
}

static void ends_before_it_answers(void)
{
    const es_address mapper = local_at(esi_epmd_port());
    char request[64];
    const int64_t fd = es_accept((int)es_listen(&mapper, NULL), NULL, ES_INFINITY);
    EXPECT(es_read((int)fd, request, sizeof request, ES_INFINITY) > 0);
}

SHORT_STORY(a_node_joins_while_the_port_mapper_ends)
{
    es_spawn(ends_before_it_answers);
    settle();
    EXPECT(join_as("node@127.0.0.1", (es_join_options){0}) == ES_OK && port_of("node") == PORT);
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    return run_all_tests(NULL, NULL);
}
