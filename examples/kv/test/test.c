/* test.c - talks to kv over a simulated network, with a virtual clock. Each seed gives another order of the
 * processes, and splits the bytes in another way. */
#include "kv.h"

ES_ATOMS(listener, expected, got);

static void check(bool has_succeeded)
{
    if (!has_succeeded)
        es_exit(es_last_detail());
}

static int client_open(void)
{
    es_address address;
    check(es_listener_address(listener, &address) == ES_OK);
    int fd = es_connect(&address, ES_INFINITY);
    check(fd >= 0 && es_packet(fd, ES_PACKET_LINE, 0) == ES_OK);
    return fd;
}

/* Sends `request`, and ends the test unless the next line begins with `reply`. */
static void expect(int fd, const char *request, const char *reply)
{
    char line[100] = "";
    check(es_write(fd, request, strlen(request), ES_INFINITY) >= 0);
    check(es_read_packet(fd, line, sizeof line - 1, ES_INFINITY) >= 0);
    if (strncmp(line, reply, strlen(reply)) != 0)
        es_exit(ES_TUPLE(request, expected, reply, got, line));
}

#define INCR "*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n"

static void client(void)
{
    expect(client_open(), INCR, ":");
}

static void test_clients_lose_no_increment(void)
{
    es_par {
        for (int i = 0; i < 5; i++)
            es_branch(client);
    }
    expect(client_open(), INCR, ":6\r");
}

static void test_a_key_keeps_its_deadline_and_is_removed_without_a_request(void)
{
    int fd = client_open();
    expect(fd, "*3\r\n$6\r\nEXPIRE\r\n$1\r\nn\r\n$2\r\n60\r\n", ":1\r");
    es_sleep(40000);
    expect(fd, INCR, ":7\r");
    es_sleep(21000);
    if (es_table_size(keys) != 0)
        es_exit("the key is still in the table");
}

static void run_tests(void *unused)
{
    (void)unused;
    check(es_application_start("kv", ES_START_PERMANENT, ES_INFINITY, NULL) == ES_OK);
    test_clients_lose_no_increment();
    test_a_key_keeps_its_deadline_and_is_removed_without_a_request();
    expect(client_open(), "*1\r\n$-5\r\n", "-ERR Protocol error");
}

int main(void)
{
    const es_simulation how = {.faults = ES_FAULTS_ORDER | ES_FAULT_DELAY | ES_FAULT_SHORT_IO};
    return es_simulate(run_tests, NULL, &how);
}
