/* request_id.c - es_http_identify(): which ID a request gets, and that new ones do not repeat. */
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>
#include "simulated_client.h"

#define TRACE       "0af7651916cd43dd8448eb211c80319c"
#define PARENT      "b7ad6b7169203331"
#define TRACEPARENT "traceparent: 00-" TRACE "-" PARENT "-01\r\n"
#define TWENTY      "aAzZ09-_aAzZ09-_aAzZ"
#define HAPROXY     "7F000001:8296_7F000001:1F40_4F7B0A69_0003:790A"
#define SIXTY_FOUR  TWENTY TWENTY TWENTY "0123"

ES_ATOMS(http_reply);

enum { NEW_LENGTH = 32, CLIENTS = 4, REQUESTS = 50 };

struct id {
    char text[100];
};

static _Atomic int random_calls;

uint64_t __real_es_random(void);
uint64_t __wrap_es_random(void);
uint64_t __wrap_es_random(void)
{
    random_calls++;
    return __real_es_random();
}

/* ---- the site ---- */

static void identify_with_full_metadata(es_http *request)
{
    char value[500] = "";
    memset(value, 'x', sizeof value - 1);
    es_must(es_log_metadata("full", value));
    es_http_identify(request);
}

static void empty_get(es_http *request)
{
    es_http_respond(request, 204, NULL, "");
}

static void identified_get(es_http *request)
{
    es_http_identify(request);
    empty_get(request);
}

static void streaming_get(es_http *request)
{
    if (es_http_try_begin(request, 200, NULL) != ES_OK)
        return;
    es_send(test, ES_TUPLE(began, es_self()));
    EXPECT(got(began));
    es_http_identify(request);
}

static void invalid_header_get(es_http *request)
{
    EXPECT_INT(es_http_try_add_header(request, "Date", "today"), ES_EINVAL);
}

static void exit_get(es_http *request)
{
    (void)request;
    es_exit(es_am_shutdown);
}

#define SITE                                                                        \
    .listener = {.address = "127.0.0.1:0"}, .request_ms = ES_INFINITY,              \
    ES_ROUTES({"GET /", empty_get}, {"GET /identified", identified_get},            \
              {"GET /invalid_header", invalid_header_get}, {"GET /exit", exit_get}, \
              {"GET /streaming", streaming_get})
ES_HTTP(site, SITE, .before = es_http_identify);
ES_HTTP(bare_site, SITE);
ES_HTTP(full_site, SITE, .before = identify_with_full_metadata);

/* ---- the client ---- */

static struct id response_id(const char *path, const char *headers, const char *status)
{
    char text[1000];
    snprintf(text, sizeof text, "GET %s HTTP/1.0\r\n%s\r\n", path, headers);
    const int fd = ask(text);
    size_t size = 0;
    for (int64_t count; (count = es_read(fd, text + size, sizeof text - 1 - size, ES_INFINITY)) > 0;)
        size += (size_t)count;
    text[size] = '\0';
    es_close(fd);
    struct id id = {""};
    EXPECT(strstr(text, status) != NULL);
    EXPECT_INT(sscanf(strstr(text, "X-Request-Id: ") ?: "", "X-Request-Id: %99[^\r]", id.text), 1);
    return id;
}

static struct id id_of(const char *headers)
{
    return response_id("/", headers, " 204 ");
}

static void expect_response(const char *path, const char *status)
{
    const struct id id = response_id(path, TRACEPARENT, status);
    EXPECT_TEXT(id.text, TRACE);
}

static void expect_id(const char *headers, const char *expected)
{
    const struct id id = id_of(headers);
    EXPECT_TEXT(id.text, expected);
}

static void expect_new_id(const char *headers)
{
    const struct id first = id_of(headers), second = id_of(headers);
    EXPECT_INT(strspn(first.text, "0123456789abcdef"), NEW_LENGTH);
    EXPECT_INT(strlen(first.text), NEW_LENGTH);
    EXPECT_TEXT(strcmp(first.text, second.text) == 0 ? headers : "differ", "differ");
}

/* ---- the ID of the client ---- */

STORY(the_id_of_a_proxy_comes_first_and_then_the_trace_id, "")
{
    site_start(&site);
    expect_id("X-Request-Id: " TWENTY "\r\n", TWENTY);
    expect_id("X-Request-Id: " HAPROXY "\r\n", HAPROXY);
    expect_id("X-Request-Id: ./+=@" TWENTY "\r\n", "./+=@" TWENTY);
    expect_id("x-request-id: \t" SIXTY_FOUR " \r\n", SIXTY_FOUR);
    expect_id(TRACEPARENT "X-Request-Id: " TWENTY "\r\n", TWENTY);
    expect_id("X-Request-Id: short\r\n" TRACEPARENT, TRACE);
    expect_id("TraceParent: cc-" TRACE "-" PARENT "-00\r\n", TRACE);
    expect_id("traceparent: 01-" TRACE "-" PARENT "-01-more\r\n", TRACE);
}

STORY(an_invalid_id_is_replaced, "")
{
    site_start(&site);
    expect_new_id("");
    expect_new_id("X-Request-Id:\r\n");
    expect_new_id("X-Request-Id: 1234567890123456789\r\n");
    expect_new_id("X-Request-Id: " SIXTY_FOUR "5\r\n");
    expect_new_id("X-Request-Id: " TWENTY "\r\nX-Request-Id: " TWENTY "\r\n");
    for (const char *wrong = " \t\"%,;<>[`{\xe9"; *wrong; wrong++) {
        char header[100];
        snprintf(header, sizeof header, "X-Request-Id: a%c" TWENTY "\r\n", *wrong);
        expect_new_id(header);
    }
}

STORY(an_invalid_traceparent_is_ignored, "")
{
    static const char *const values[] = {
        "",
        "00-" TRACE,
        "01-" TRACE "-" PARENT,
        "ff-" TRACE "-" PARENT "-01",
        "0g-" TRACE "-" PARENT "-01",
        "001-" TRACE "-" PARENT "-01",
        "00-" TRACE "-" PARENT "-0g",
        "00-" TRACE "-" PARENT "-01-",
        "00-" TRACE "-" PARENT "-01-more",
        "01-" TRACE "-" PARENT "-01.more",
        "01-" TRACE "0-" PARENT "-01",
        "01-" TRACE "-" PARENT "0-01",
        "00-" TRACE "-0000000000000000-01",
        "00-00000000000000000000000000000000-" PARENT "-01",
        "00-0AF7651916CD43DD8448EB211C80319C-" PARENT "-01",
        "01-" TRACE "-" PARENT "-01-more, 01-" TRACE "-" PARENT "-01",
    };
    site_start(&site);
    for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
        char header[200];
        snprintf(header, sizeof header, "traceparent: %s\r\n", values[i]);
        expect_new_id(header);
    }
    expect_new_id(TRACEPARENT TRACEPARENT);
}

STORY(a_request_whose_log_metadata_is_full_still_succeeds, "")
{
    site_start(&full_site);
    expect_new_id("");
}

STORY(a_handler_may_call_the_middleware, "")
{
    site_start(&bare_site);
    expect_response("/identified", " 204 ");
}

STORY(a_handler_that_calls_it_after_the_head_was_sent_exits, "")
{
    es_pid handler;
    site_start(&bare_site);
    ask(GET("/streaming"));
    EXPECT(got(ES_TUPLE(began, &handler)));
    const es_ref monitor = es_monitor(handler);
    es_send(handler, began);
    EXPECT(got_down(monitor, handler, ES_TUPLE(es_am_badarg, http_reply)));
}

STORY(the_errors_of_the_library_have_the_id, "")
{
    site_start(&site);
    expect_response("/invalid_header", " 500 ");
    expect_response("/exit", " 500 ");
}

/* ---- new IDs ---- */

static struct id ids[CLIENTS * REQUESTS];
static _Atomic int id_count;

static void client_main(void)
{
    for (int i = 0; i < REQUESTS; i++)
        ids[id_count++] = id_of("");
}

static void ids_collect(void)
{
    id_count = 0;
    site_start(&site);
    const int calls_before = random_calls;
    es_par {
        for (int i = 0; i < CLIENTS; i++)
            es_branch(client_main);
    }
    EXPECT_INT(random_calls, calls_before);
}

TEST(parallel_requests_get_different_ids_without_a_call_of_the_kernel)
{
    play_real(ids_collect);
    assert_int_equal(id_count, CLIENTS * REQUESTS);
    for (int i = 0; i < id_count; i++)
        for (int j = 0; j < i; j++)
            assert_string_not_equal(ids[i].text, ids[j].text);
}

static void id_fetch(void *out)
{
    site_start(&site);
    *(struct id *)out = id_of("");
}

static struct id id_of_world(uint64_t seed)
{
    struct id id = {""};
    assert_int_equal(es_run_simulated(seed, id_fetch, &id, NULL, NULL), 0);
    assert_int_equal(strlen(id.text), NEW_LENGTH);
    return id;
}

TEST(the_seed_alone_determines_the_ids_of_a_simulated_world)
{
    const struct id first = id_of_world(1), other = id_of_world(2), again = id_of_world(1);
    assert_string_equal(first.text, again.text);
    assert_string_not_equal(first.text, other.text);
}

/* Both nodes begin with the same memory, as after a restart. Each half of an ID has its own part of the key. */
TEST(a_node_in_a_forked_child_does_not_repeat_the_ids_of_its_parent)
{
    struct id *shared =
        mmap(NULL, 2 * sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert_ptr_not_equal(shared, MAP_FAILED);
    assert_int_equal(es_run(id_fetch, &shared[0], NULL), 0);
    const pid_t child = fork();
    if (child == 0)
        _exit(es_run(id_fetch, &shared[1], NULL));
    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    assert_int_equal(es_run(id_fetch, &shared[0], NULL), 0);
    assert_int_equal(strlen(shared[1].text), NEW_LENGTH);
    assert_memory_not_equal(shared[0].text, shared[1].text, NEW_LENGTH / 2);
    assert_string_not_equal(shared[0].text + NEW_LENGTH / 2, shared[1].text + NEW_LENGTH / 2);
    munmap(shared, 2 * sizeof *shared);
}
