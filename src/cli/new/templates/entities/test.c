/* test.c - runs the service on three simulated machines, under all faults: processes crash, memory runs out,
 * connections break, the network splits, the database fails, and machines lose power. Each seed gives a
 * different, reproducible run. The database is simulated too.
 *
 * No fault terminates the first process of a machine. On machine 0 that process is also the client. */
#include "orders.h"

ES_ATOMS(database, webhook, report_ms);
ES_ATOM(listen_key, "listen");

enum { MACHINES = 3, ORDERS = 8, PATH_BYTES = 32, TEXT_BYTES = 1024 };
enum { PAUSE_MS = 1000, WAIT_MS = 6000, PATIENCE_MS = 400000 };

/* The memory that the machines share. It represents the webhook receiver. */
static struct receiver {
    int attempt_count[ORDERS];
} * receiver;

static void require(bool condition, const char *promise, const char *found)
{
    if (condition)
        return;
    fprintf(stderr, "expected: %s\nfound:\n%s\n", promise, found);
    es_halt(1);
}

/* Replaces es_fetch(). It rejects the first attempt for each order. */
static bool receiver_post(const char *url, const char *key, const char *body)
{
    const char *id = strstr(body, "\"id\":\"");
    const int number = atoi(id + strlen("\"id\":\""));
    char expected[TEXT_BYTES];
    snprintf(expected, sizeof expected, "paid-%d", number);
    require(strcmp(key, expected) == 0, "each attempt has the key of its order", key);
    require(number % 2 == 0, "only a paid order has a webhook", body);
    receiver->attempt_count[number]++;
    return receiver->attempt_count[number] > 1;
}

/* ---- a machine ---- */

/* Does the job of Kubernetes: restarts the application if the faults were too much for its supervisor. */
static void machine_keep_running(void)
{
    if (!es_application_runs("my_app") &&
        es_application_set_env("my_app", database, "postgresql://simulated") == ES_OK &&
        es_application_set_env("my_app", listen_key, "0.0.0.0:8080") == ES_OK &&
        es_application_set_env("my_app", webhook, "http://simulated") == ES_OK &&
        es_application_set_env("my_app", report_ms, 2000) == ES_OK)
        es_application_start("my_app", ES_START_TEMPORARY, ES_INFINITY, NULL);
    es_sleep(PAUSE_MS); /* simulated time costs nothing; a world that never ends fails */
}

static void machine_join(void)
{
    const es_join_options options = {.insecure_cleartext = true, .port = 4370, .peer_port = 4370};
    char name[TEXT_BYTES];
    snprintf(name, sizeof name, "my_app@10.0.0.%d", es_simulated_machine() + 1);
    while (es_node_join(name, &options) != ES_OK)
        es_sleep(PAUSE_MS);
}

/* ---- the client ---- */

/* Sends a request to a random machine. Returns the status of a complete response, or 0. */
static int client_try(const char *request, char response[TEXT_BYTES])
{
    es_address address;
    snprintf(response, TEXT_BYTES, "10.0.0.%d:8080", (int)(es_random() % MACHINES) + 1);
    es_must(es_address_parse(response, &address));
    const int64_t deadline_ns = es_deadline_in_ms(WAIT_MS);
    const int fd = (int)es_connect(&address, deadline_ns);
    if (fd < 0)
        return 0;
    size_t used = 0;
    int64_t count = es_write(fd, request, strlen(request), deadline_ns);
    while (count >= 0 && (count = es_read(fd, response + used, TEXT_BYTES - 1 - used, deadline_ns)) > 0)
        used += (size_t)count;
    response[used] = '\0';
    es_close(fd);
    return strchr(response, '}') ? atoi(response + strlen("HTTP/1.1")) : 0;
}

/* Repeats a request until it gets a final response. Returns the response, which lasts until the next call. */
static const char *client_send(const char *method, const char *path, const char *body)
{
    static char response[TEXT_BYTES];
    char request[TEXT_BYTES];
    snprintf(request, sizeof request, "%s %s HTTP/1.0\r\nContent-Length: %zu\r\n\r\n%s", method, path,
             strlen(body), body);
    for (;;) {
        machine_keep_running();
        const int status = client_try(request, response);
        if (status > 0 && status < 500 && status != 408)
            return response;
    }
}

static void expect(const char *method, const char *path, const char *body, const char *text)
{
    const char *response = client_send(method, path, body);
    require(strstr(response, text), text, response);
}

static void expect_eventually(const char *path, const char *text)
{
    const int64_t deadline_ns = es_deadline_in_ms(PATIENCE_MS);
    while (es_now_ns() < deadline_ns && !strstr(client_send("GET", path, ""), text))
        es_sleep(WAIT_MS);
    expect("GET", path, "", text);
}

/* ---- the tests, each of which builds on the previous one ---- */

/* Pays the orders with even numbers. */
static void test_each_machine_sees_what_another_has_confirmed(void)
{
    for (int number = 0; number < ORDERS; number++) {
        char path[PATH_BYTES], payment[PATH_BYTES];
        snprintf(path, sizeof path, "/orders/%d", number);
        snprintf(payment, sizeof payment, "/orders/%d/payment", number);
        expect("GET", path, "", "no such order");
        expect("PUT", path, "{\"item\": \"tea\", \"cents\": 300}", "\"paid\":false");
        expect("PUT", path, "{\"item\": \"cake\", \"cents\": 300}", "another order");
        if (number % 2 == 0) {
            expect("PUT", payment, "", "\"paid\":true");
            expect("GET", path, "", "\"item\":\"tea\",\"cents\":300,\"paid\":true");
        }
    }
}

static void test_each_payment_reaches_the_receiver(void)
{
    for (int number = 0; number < ORDERS; number += 2) {
        char path[PATH_BYTES];
        snprintf(path, sizeof path, "/orders/%d", number);
        expect_eventually(path, "\"notified\":true");
        require(receiver->attempt_count[number] > 1, "a rejected webhook is repeated", "no repetition");
    }
}

static void test_the_report_counts_each_order_once(void)
{
    char totals[TEXT_BYTES];
    snprintf(totals, sizeof totals, "\"orders\":%d,\"paid\":%d,\"notified\":%d,", ORDERS, ORDERS / 2,
             ORDERS / 2);
    expect_eventually("/report", totals);
}

/* Runs when a machine starts, also after a power failure. */
static void machine_main(void *shared)
{
    receiver = shared;
    webhook_post = receiver_post;
    machine_join();
    while (es_simulated_machine() > 0)
        machine_keep_running();
    test_each_machine_sees_what_another_has_confirmed();
    test_each_payment_reaches_the_receiver();
    test_the_report_counts_each_order_once();
}

int main(void)
{
    /* The faults begin when the cluster has formed, and hit the client while it places its orders. */
    const es_simulation how = {.faults = ES_FAULTS_ALL, .faults_from_ms = 10000, .faults_ms = 35000};
    return es_simulate_cluster(MACHINES, machine_main, sizeof *receiver, &how);
}
