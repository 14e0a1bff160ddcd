/* tests/http/simulated_client.h - a client of HTTP for the stories with a virtual clock. */
#ifndef TESTS_HTTP_SIMULATED_CLIENT_H
#define TESTS_HTTP_SIMULATED_CLIENT_H

#include <engset/http.h>
#include "../listener/checked_story.h"
#include "http/text.h"

ES_ATOMS(test, began);

enum { SECOND = 1000 };

#define GET(path) "GET " path " HTTP/1.1\r\nHost: a\r\n\r\n"
#define WEBSOCKET(how)                                                                         \
    "GET /socket/" how " HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" \
    "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
#define CHUNKED(path) "POST " path " HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n"

/* As hear() shows them. */
#define PING       "\x89."
#define GOING_AWAY "\x88\x02\x03\xe9"
#define END        "<end>"

static es_pid listener;

static void site_start(const es_behaviour *site)
{
    es_must(es_register(test, es_self()));
    listener = es_start(site, 0);
}

static void say(int fd, const char *text)
{
    EXPECT_INT(es_write(fd, text, strlen(text), ES_INFINITY), (int64_t)strlen(text));
}

static int ask(const char *request)
{
    es_address address = {.length = 0};
    EXPECT_INT(es_listener_address(listener, &address), ES_OK);
    const int fd = es_connect(&address, ES_INFINITY);
    say(fd, request);
    return fd;
}

/* Returns all that comes within `time_ms`, with a dot for a zero byte, and END for the end. */
static const char *hear(int fd, int64_t time_ms)
{
    static char text[1000];
    const int64_t deadline_ns = es_deadline_in_ms(time_ms);
    size_t size = 0;
    int64_t count;
    while ((count = es_read(fd, text + size, sizeof text - sizeof END - size, deadline_ns)) > 0)
        size += (size_t)count;
    for (char *zero; (zero = memchr(text, 0, size));)
        *zero = '.';
    stpcpy(text + size, count == ES_ETIMEOUT ? "" : END);
    return text;
}

/* Returns the status of the only answer that comes. 0: there is none, or more than one. */
static inline int64_t hear_status(int fd, int64_t time_ms)
{
    const char *text = hear(fd, time_ms);
    if (strncmp(text, "HTTP/1.1 ", strlen("HTTP/1.1 ")) != 0 || strstr(text + 1, "HTTP/1.1 "))
        return 0;
    es_bin status = esi_http_text(text + strlen("HTTP/1.1 "));
    return esi_http_take_number(&status);
}

#endif
