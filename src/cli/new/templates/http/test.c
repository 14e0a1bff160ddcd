/* test.c - starts the application on a free port, and sends it requests. The argument is the database.
 *
 * To test a route, write a function that calls expect() for each case, and call it in ES_MAIN(). The tests share
 * one database, which is empty at first. For a request with headers, use expect_raw(). */
#include <engset.h>
#include <string.h>

ES_ATOMS(listener, database, request_ms);
ES_ATOM(listen_key, "listen");

enum { TEXT_BYTES = 8192, WAIT_MS = 30000 };

/* Sends `request` on a new connection. The test fails unless the response has `status`, and contains `text`. */
static void expect_raw(const char *request, int status, const char *text)
{
    es_address address;
    es_must(es_listener_address(listener, &address));
    const int64_t deadline_ns = es_deadline_in_ms(WAIT_MS);
    const int fd = es_must(es_connect(&address, deadline_ns));
    es_must(es_write(fd, request, strlen(request), deadline_ns));
    char response[TEXT_BYTES] = "";
    size_t used = 0;
    for (int64_t count; (count = es_read(fd, response + used, sizeof response - 1 - used, deadline_ns)) > 0;)
        used += (size_t)count;
    es_close(fd);
    if (atoi(response + strlen("HTTP/1.1")) != status || !strstr(response, text)) {
        fprintf(stderr, "%s\n\nexpected %d and %s, got:\n%s\n", request, status, text, response);
        es_halt(1);
    }
}

/* The test fails unless the response has `status`, and its headers or body contain `text`. */
static void expect(const char *method_and_path, const char *body, int status, const char *text)
{
    char request[TEXT_BYTES];
    snprintf(request, sizeof request, "%s HTTP/1.0\r\nContent-Length: %zu\r\n\r\n%s", method_and_path,
             strlen(body), body);
    expect_raw(request, status, text);
}

static void test_an_item_is_made_changed_and_deleted(void)
{
    expect("POST /items", "{\"name\": \"tea\", \"price\": 3}", 201,
           "{\"id\":1,\"name\":\"tea\",\"price\":3}");
    expect("PUT /items/1", "{\"name\": \"tea\", \"price\": 4}", 200, "\"price\":4");
    expect("GET /items", "", 200, "[{\"id\":1,\"name\":\"tea\",\"price\":4}]");
    expect("GET /items?after=1", "", 200, "[]");
    expect("DELETE /items/1", "", 200, "\"tea\"");
    expect("GET /items/1", "", 404, "no such item");
}

static void test_a_search_has_optional_limits(void)
{
    expect("POST /items", "{\"name\": \"cake\", \"price\": 7}", 201, "cake");
    expect("POST /search", "{\"price\": {\"min\": 7, \"max\": 7}}", 200, "cake");
    expect("POST /search", "{\"price\": {\"min\": 8}}", 200, "[]");
    expect("POST /search", "{\"price\": {\"min\": null, \"max\": 6}}", 200, "[]");
    expect("POST /search", "{}", 200, "cake");
    expect("POST /search", "{\"price\": {\"min\": \"7\"}}", 400, "price.min has the wrong type");
    expect("POST /search", "{\"price\": 7}", 400, "price.min must be a field of an object");
}

static void test_a_name_is_data_and_is_unique(void)
{
    const char *item = "{\"name\": \"'); DROP TABLE items; --\", \"price\": 1}";
    expect("POST /items", item, 201, "DROP TABLE");
    expect("POST /items", item, 409, "conflicts");
}

static void test_a_wrong_request_gets_its_cause(void)
{
    expect("POST /items", "{\"name\": ", 400, "not JSON");
    expect("POST /items", "{\"name\": \"tea\"}", 400, "price is missing");
    expect("POST /items", "{\"name\": \"tea\", \"price\": -1}", 400, "negative");
    expect("GET /items/one", "", 400, "must be an integer");
    expect("GET /nothing", "", 404, "no such path");
    expect("DELETE /items", "", 405, "Allow: GET, HEAD, POST");
    expect_raw("POST /items HTTP/1.0\r\nContent-Length: 2000000\r\n\r\n", 413, "more than 1048576 bytes");
}

static void test_deep_json_is_rejected(void)
{
    char body[3000] = "";
    memset(body, '[', sizeof body - 1);
    expect("POST /items", body, 400, "depth");
}

static void health_client(void)
{
    expect("GET /health", "", 200, "status");
}

static void test_more_clients_than_workers_get_their_responses(void)
{
    es_par {
        for (int i = 0; i < 40; i++)
            es_branch(health_client);
    }
}

ES_MAIN(args)
{
    if (args.count != 2)
        es_exit("Usage: test DATABASE");
    es_must(es_application_set_env("my_app", database, args.values[1]));
    es_must(es_application_set_env("my_app", listen_key, 0));
    es_must(es_application_set_env("my_app", request_ms, WAIT_MS)); /* the machine may be busy */
    es_must(es_application_start("my_app", ES_START_PERMANENT, ES_INFINITY, NULL));
    test_more_clients_than_workers_get_their_responses();
    test_an_item_is_made_changed_and_deleted();
    test_a_search_has_optional_limits();
    test_a_name_is_data_and_is_unique();
    test_a_wrong_request_gets_its_cause();
    test_deep_json_is_rejected();
    es_must(es_application_stop("my_app", ES_INFINITY));
    puts("all tests passed");
}
