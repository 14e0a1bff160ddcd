/* test.c - talks to the application over a simulated network. Each seed schedules the processes differently,
 * and delays and splits the bytes differently. */
#include <engset.h>
#include <string.h>

ES_ATOMS(listener, expected, got);

static int client_open(void)
{
    es_address address;
    es_must(es_listener_address(listener, &address));
    int fd = es_must(es_connect(&address, ES_INFINITY));
    es_must(es_packet(fd, ES_PACKET_LINE, 0));
    return fd;
}

/* Sends `request`, and fails the test unless the next line begins with `reply`. */
static void expect(int fd, const char *request, const char *reply)
{
    char line[100] = "";
    es_must(es_write(fd, request, strlen(request), ES_INFINITY));
    es_must(es_read_packet(fd, line, sizeof line - 1, ES_INFINITY));
    if (strncmp(line, reply, strlen(reply)) != 0)
        es_exit(ES_TUPLE(request, expected, reply, got, line));
}

static void client(void)
{
    expect(client_open(), "ADD 10\n", "OK ");
}

static void test_clients_lose_no_addition(void)
{
    es_par {
        for (int i = 0; i < 5; i++)
            es_branch(client);
    }
    expect(client_open(), "get\r\n", "OK 50\n");
}

static void test_a_wrong_request_leaves_the_connection_open(void)
{
    int fd = client_open();
    expect(fd, "ADD ten\n", "ERROR expected");
    expect(fd, "ADD 99999999999\n", "ERROR out of range\n");
    expect(fd, "QUIT\n", "BYE 3\n");
}

static void run_tests(void *unused)
{
    es_must(es_application_start("my_app", ES_START_PERMANENT, ES_INFINITY, NULL));
    test_clients_lose_no_addition();
    test_a_wrong_request_leaves_the_connection_open();
}

int main(void)
{
    const es_simulation how = {.faults = ES_FAULTS_ORDER | ES_FAULT_DELAY | ES_FAULT_SHORT_IO};
    return es_simulate(run_tests, NULL, &how);
}
