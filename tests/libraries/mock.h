/* mock.h - a server on loopback for libpq, hiredis and libcurl. It echoes the text of each request after 1 ms.
 *
 * It has one thread, in an OS process of its own, and ends with the program that started it. A failure of the
 * mock itself ends that OS process with a message. */
#ifndef TESTS_LIBRARIES_MOCK_H
#define TESTS_LIBRARIES_MOCK_H

#include "protocol.h"

/* The mock holds back the answer to a text that begins with this word, until mock_release(). */
#define MOCK_HOLD "hold"

enum mock_mode {
    MOCK_PLAIN,
    MOCK_TLS,          /* with a self-signed certificate */
    MOCK_NO_HANDSHAKE, /* reads the beginning of a TLS handshake, and never answers */
    MOCK_NO_ACCEPT,    /* the queue of the listener is full, so connect(2) does not complete */
    MOCK_MODE_COUNT
};

/* Raises the caller's limit of descriptors as far as it may, and starts the mock. Returns the new limit. Call it
 * once, before the program has threads. */
long mock_start(void);

/* Ends the mock, and waits for its end. */
void mock_stop(void);

/* Returns the port on 127.0.0.1. */
int mock_port(enum protocol protocol, enum mock_mode mode);

/* Returns the number of open connections whose answer or handshake the mock holds back. */
int mock_held(void);

/* Returns the number of connections that the mock has accepted since its start. */
int mock_accepted(void);

/* Lets the mock send the answers that it holds back. Does not wait. */
void mock_release(void);

#endif
