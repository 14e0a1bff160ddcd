/* client.h - libpq, hiredis and libcurl behind one interface, so that one test or benchmark serves all three.
 *
 * The clients use the blocking calls of their libraries, and nothing of Engset. They connect to the mock only. */
#ifndef TESTS_LIBRARIES_CLIENT_H
#define TESTS_LIBRARIES_CLIENT_H

#include <stdbool.h>
#include "mock.h"

struct client_options {
    enum mock_mode mode;
    /* The library's own limit for a connect and for a call; 0: none. libpq limits only the connect, and rounds up
     * to 2 s. */
    int timeout_ms;
};

struct client {
    const char *library; /* for es_cooperate() */
    bool has_tls;
    /* Returns a connection, also if the connect fails: echo() then fails. libcurl connects in echo(). */
    void *(*open)(const struct client_options *options);
    /* Sends `text` and waits for the answer. Returns whether that is the same text. */
    bool (*echo)(void *connection, const char *text);
    /* Returns the library's message for the last failure. The connection owns it. */
    const char *(*error)(void *connection);
    void (*close)(void *connection);
};

extern const struct client client_libpq, client_hiredis, client_libcurl;

/* Returns the CURL handle of a connection of client_libcurl, for more options. */
void *client_libcurl_handle(void *connection);

#endif
