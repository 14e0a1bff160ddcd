/* test.c - talks to kv over a simulated network, with a virtual clock. Each seed gives another order of the
 * processes, and splits the bytes in another way. */
#include "kv.h"

ES_ATOMS(listener, store, expected, got);

static int client_open(void)
{
    es_address address;
    es_must(es_listener_address(listener, &address));
    int fd = es_must(es_connect(&address, ES_INFINITY));
    es_must(es_packet(fd, ES_PACKET_LINE, 0));
    return fd;
}

/* Sends `request`, and ends the test unless the next line begins with `reply`. */
static void expect(int fd, const char *request, const char *reply)
{
    char line[100] = "";
    es_must(es_write(fd, request, strlen(request), ES_INFINITY));
    es_must(es_read_packet(fd, line, sizeof line - 1, ES_INFINITY));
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

static void test_expiry_keeps_up_among_keys_that_stay_and_after_a_stray_message(void)
{
    enum { KEYS = 12000, SHARE = 6 };
    es_send(store, "hello");
    const int64_t deadline = store_now_ms() + 100;
    for (int i = 0; i < KEYS; i++)
        es_must(es_table_insert(keys, es_bytes(&i, sizeof i), ES_TUPLE("", i % SHARE ? 0 : deadline)));
    es_sleep(700);
    if (es_table_size(keys) != KEYS - KEYS / SHARE)
        es_exit(ES_TUPLE(expected, KEYS - KEYS / SHARE, got, es_table_size(keys)));
    es_table_clear(keys);
}

static void consumer(void)
{
    int fd = client_open();
    expect(fd, "*3\r\n$5\r\nBLPOP\r\n$1\r\nq\r\n$1\r\n0\r\n", "*2\r");
}

static void producer(void)
{
    expect(client_open(), "*3\r\n$5\r\nLPUSH\r\n$1\r\nq\r\n$3\r\njob\r\n", ":");
}

static void test_each_job_reaches_one_consumer(void)
{
    es_par {
        for (int i = 0; i < 5; i++) {
            es_branch(consumer);
            es_branch(producer);
        }
    }
    if (es_table_size(lists) != 1) /* the last position */
        es_exit(ES_TUPLE(expected, 1, got, es_table_size(lists)));
}

static void run_tests(void *unused)
{
    (void)unused;
    es_must(es_application_start("kv", ES_START_PERMANENT, ES_INFINITY, NULL));
    test_clients_lose_no_increment();
    test_each_job_reaches_one_consumer();
    test_a_key_keeps_its_deadline_and_is_removed_without_a_request();
    test_expiry_keeps_up_among_keys_that_stay_and_after_a_stray_message();
    expect(client_open(), "*1\r\n$-5\r\n", "-ERR Protocol error");
}

int main(void)
{
    const es_simulation how = {.faults = ES_FAULTS_ORDER | ES_FAULT_DELAY | ES_FAULT_SHORT_IO};
    return es_simulate(run_tests, NULL, &how);
}
