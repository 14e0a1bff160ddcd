/* access.c - who may read the metrics, and what a server concludes from a proxy that says https. */
#include "base/log.h"
#include "simulated_client.h"

#define TOKEN               "0123456789abcdef"
#define GET_WITH(path, ...) "GET " path " HTTP/1.1\r\nHost: a\r\n" __VA_ARGS__ "\r\n\r\n"
#define SCRAPE(value)       GET_WITH("/metrics", "Authorization: " value)

ES_ATOMS(door, metrics_token, none);

static void login_get(es_http *request)
{
    es_http_set_cookie(request, "session", "1", ES_INFINITY);
    es_http_respond(request, 200, NULL, es_http_scheme(request));
}

ES_HTTP(web, .listener = {.address = "127.0.0.1:0"},
        ES_ROUTES({"GET /metrics", es_http_metrics}, {"GET /login", login_get}));
ES_SUPERVISOR(root, ES_CHILDREN({.id = "door", ES_START(web, .name = "door")}));
ES_APPLICATION(shop, .supervisor = &root);

static int hint_count;

static void count_hints(int level, const char *line, size_t length)
{
    if (level == ESI_LOG_WARNING &&
        memmem(line, length, "set shop.metrics_token", strlen("set shop.metrics_token")))
        hint_count++;
}

static void shop_start(void)
{
    EXPECT_INT(es_application_start("shop", ES_START_TEMPORARY, ES_INFINITY, NULL), ES_OK);
    listener = es_whereis(door);
}

static void shop_stop(void)
{
    EXPECT_INT(es_application_stop("shop", ES_INFINITY), ES_OK);
}

static int64_t status_of(const char *request)
{
    const int fd = ask(request);
    const int64_t status = hear_status(fd, SECOND);
    es_close(fd);
    return status;
}

static bool response_has(const char *request, const char *text)
{
    const int fd = ask(request);
    const bool is_found = strstr(hear(fd, SECOND), text) != NULL;
    es_close(fd);
    return is_found;
}

SIMULATED_STORY(only_the_whole_token_opens_the_metrics, "")
{
    es_must(es_application_set_env("shop", metrics_token, TOKEN));
    shop_start();
    EXPECT(response_has(SCRAPE("Bearer " TOKEN), "\r\nContent-Type: text/plain; version=0.0.4"));
    EXPECT(response_has(SCRAPE("bearer  " TOKEN), "# HELP "));
    EXPECT(response_has(GET("/metrics"), "\r\nWWW-Authenticate: Bearer\r\n"));
    EXPECT(!response_has(GET("/metrics"), "# HELP "));
    EXPECT_INT(status_of(SCRAPE("Bearer")), 401);
    EXPECT_INT(status_of(SCRAPE("Bearer 0123456789abcde")), 401);
    EXPECT_INT(status_of(SCRAPE("Bearer " TOKEN "0")), 401);
    EXPECT_INT(status_of(SCRAPE("Bearer 1123456789abcdef")), 401);
    EXPECT_INT(status_of(SCRAPE("Bearer 0123456789abcdeF")), 401);
    EXPECT_INT(status_of(SCRAPE("Basic " TOKEN)), 401);
    es_must(es_application_set_env("shop", metrics_token, TOKEN "2"));
    EXPECT_INT(status_of(SCRAPE("Bearer " TOKEN)), 401);
    EXPECT_INT(status_of(SCRAPE("Bearer " TOKEN "2")), 200);
    shop_stop();
}

SIMULATED_STORY(without_a_long_token_the_metrics_are_closed_and_the_log_says_so_once, "")
{
    es_must(es_application_set_env("shop", metrics_token, TOKEN));
    shop_start();
    hint_count = 0;
    esi_log_set_sink(count_hints);
    EXPECT_INT(status_of(GET("/metrics")), 401);
    EXPECT_INT(hint_count, 0);
    es_must(es_application_set_env("shop", metrics_token, none));
    EXPECT_INT(status_of(SCRAPE("Bearer none")), 401);
    es_must(es_application_set_env("shop", metrics_token, ""));
    EXPECT_INT(status_of(SCRAPE("Bearer ")), 401);
    es_must(es_application_set_env("shop", metrics_token, "0123456789abcde"));
    EXPECT_INT(status_of(SCRAPE("Bearer 0123456789abcde")), 401);
    shop_stop();
    EXPECT_INT(es_application_unload("shop"), ES_OK);
    shop_start();
    EXPECT_INT(status_of(SCRAPE("Bearer " TOKEN)), 401);
    EXPECT_INT(hint_count, 1);
    esi_log_set_sink(NULL);
    shop_stop();
}

SIMULATED_STORY(a_server_outside_an_application_shows_no_metrics, "")
{
    site_start(&web);
    EXPECT_INT(status_of(SCRAPE("Bearer " TOKEN)), 401);
}

SIMULATED_STORY(a_cookie_is_secure_if_any_proxy_says_https, "")
{
    static const struct {
        const char *request;
        bool is_secure;
    } cases[] = {
        {GET("/login"), false},
        {GET_WITH("/login", "X-Forwarded-Proto: http"), false},
        {GET_WITH("/login", "X-Forwarded-Proto: HTTPS"), true},
        {GET_WITH("/login", "X-Forwarded-Proto: https, http"), true},
        {GET_WITH("/login", "X-Forwarded-Proto: http\r\nX-Forwarded-Proto: https"), true},
        {GET_WITH("/login", "X-Other: https"), false},
        {GET_WITH("/login", "Forwarded: for=192.0.2.1;proto=https;by=_a"), true},
        {GET_WITH("/login", "Forwarded: for=_a, for=_b; Proto=\"https\""), true},
        {GET_WITH("/login", "Forwarded: host=https;proto=http"), false},
        {GET_WITH("/login", "Forwarded: proto=\""), false},
    };
    site_start(&web);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const char *end = cases[i].is_secure ? "SameSite=Lax; Secure\r\n" : "SameSite=Lax\r\n";
        if (!EXPECT(response_has(cases[i].request, end)))
            print_message("%s", cases[i].request);
        EXPECT(!response_has(cases[i].request, "\r\n\r\nhttps")); /* the proxy is not trusted */
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
