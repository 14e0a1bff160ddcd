/* test.c - starts the application on a free port, and uses it as browsers do. The argument is the database. */
#define _GNU_SOURCE /* memmem() */
#include <engset.h>

ES_ATOMS(listener, database);
ES_ATOM(listen_key, "listen");

enum { TEXT_BYTES = 1 << 16, WAIT_MS = 30000, MESSAGES = 120 };

struct client {
    int fd;
    size_t size, checked;
    char input[TEXT_BYTES];
};

static void client_write(const struct client *client, const void *bytes, size_t size)
{
    es_must(es_write(client->fd, bytes, size, es_deadline_in_ms(WAIT_MS)));
}

/* Returns what follows `text` in the input. Ends the test unless it comes, behind the text of the last call. */
static const char *expect(struct client *client, const char *text)
{
    for (;;) {
        const char *found =
            memmem(client->input + client->checked, client->size - client->checked, text, strlen(text));
        if (found) {
            client->checked = (size_t)(found - client->input) + strlen(text);
            return client->input + client->checked;
        }
        const int64_t count = es_read(client->fd, client->input + client->size, TEXT_BYTES - 1 - client->size,
                                      es_deadline_in_ms(WAIT_MS));
        if (count <= 0) {
            fprintf(stderr, "expected %s, got:\n%s\n", text, client->input + client->checked);
            es_halt(1);
        }
        client->size += (size_t)count;
    }
}

/* Each request also asks for a WebSocket, which only a room heeds. */
static struct client *request(const char *method_and_path, const char *token, const char *form)
{
    struct client *client = es_alloc(sizeof *client);
    es_address address;
    char text[1000];
    es_must(es_listener_address(listener, &address));
    client->fd = es_must(es_connect(&address, es_deadline_in_ms(WAIT_MS)));
    snprintf(
        text, sizeof text,
        "%s HTTP/1.1\r\nHost: test\r\nCookie: my_app=%.32s\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
        "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n"
        "Content-Type: application/x-www-form-urlencoded\r\nContent-Length: %zu\r\n\r\n%s",
        method_and_path, token, strlen(form), form);
    client_write(client, text, strlen(text));
    return client;
}

/* Returns the token. */
static const char *log_in(const char *form)
{
    struct client *client = request("POST /login", "", form);
    const char *token = expect(client, "my_app=");
    expect(client, "HttpOnly");
    return token;
}

/* Sends a frame of less than 126 bytes, with a mask of zeros. */
static void send_text(const struct client *client, const char *text)
{
    const uint8_t head[6] = {0x81, (uint8_t)(0x80 | strlen(text))};
    client_write(client, head, sizeof head);
    client_write(client, text, strlen(text));
}

static void test_a_room_needs_a_login(void)
{
    expect(request("GET /", "", ""), "<title>");
    expect(request("GET /rooms/lobby", "0123", ""), " 401 ");
    expect(request("POST /login", "", "name="), " 400 ");
    const char *token = log_in("name=Eve");
    expect(request("GET /rooms", token, ""), "\"name\":\"Eve\"");
    expect(request("GET /rooms/No", token, ""), " 404 ");
    expect(request("POST /logout", token, ""), " 204 ");
    expect(request("GET /rooms", token, ""), " 401 ");
}

static void expect_numbers(struct client *client, int first, int last)
{
    char text[32];
    for (int number = first; number <= last; number++) {
        snprintf(text, sizeof text, "\"number\":%d,", number);
        expect(client, text);
    }
}

static void test_each_user_gets_all_messages_of_the_room_in_order(void)
{
    const char *token = log_in("name=Ann");
    struct client *ann = request("GET /rooms/tea", token, "");
    struct client *bob = request("GET /rooms/tea", log_in("name=Bob"), "");
    expect(ann, " 101 ");
    expect(bob, " 101 ");
    send_text(ann, "\"hello\"");
    expect(bob, "\"author\":\"Ann\"");
    expect(bob, "\"text\":\"\\\"hello\\\"\"");
    for (int number = 2; number <= MESSAGES; number++)
        send_text(number % 2 ? ann : bob, "more");
    expect_numbers(ann, 1, MESSAGES);
    expect_numbers(bob, 2, MESSAGES);
    expect_numbers(request("GET /rooms/tea?after=9", token, ""), 10, MESSAGES);
}

ES_MAIN(args)
{
    if (args.count != 2)
        es_exit("Usage: test DATABASE");
    es_must(es_application_set_env("my_app", database, args.values[1]));
    es_must(es_application_set_env("my_app", listen_key, 0));
    es_must(es_application_start("my_app", ES_START_PERMANENT, ES_INFINITY, NULL));
    test_a_room_needs_a_login();
    test_each_user_gets_all_messages_of_the_room_in_order();
    es_must(es_application_stop("my_app", ES_INFINITY));
    puts("all tests passed");
}
