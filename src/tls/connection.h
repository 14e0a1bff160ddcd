/* tls/connection.h - the data of a connection, and its steps.
 *
 * OpenSSL never uses the descriptor. It reads from and writes to memory (buffer.h). Between the steps, this
 * module reads and writes the descriptor, and waits. A step runs uninterrupted (es_uninterrupted()): on a
 * large stack, in one thread, and no kill interrupts it. So OpenSSL's error queue, which belongs to the
 * thread, is emptied before each call and read directly after it (why.h). OpenSSL's objects are never left
 * half changed, and no OpenSSL call is on a stack that waits.
 *
 * This module uses only the public interface, since it is a separate library. */
#ifndef TLS_CONNECTION_H
#define TLS_CONNECTION_H

#include <engset.h>
#include <engset/tls.h>
#include <openssl/ssl.h>
#include "tls/buffer.h"
#include "tls/context.h"

enum { ESI_TLS_HOST = 256, ESI_TLS_WHY = 192, ESI_TLS_STACK = 256 << 10 };

struct es_tls {
    uint64_t magic;
    es_pid owner;
    int fd;
    SSL *ssl;
    struct esi_tls_context *context; /* holds a reference */
    /* received data that OpenSSL has not read; data it wrote that is not sent */
    struct esi_tls_buffer in, out;
    bool wants_input;        /* OpenSSL needs more input: `in` is empty */
    bool is_shaken;          /* the handshake is done */
    bool is_ended;           /* the peer has sent close_notify */
    es_err broken;           /* ES_OK, or the error that broke the connection ... */
    int code;                /* ... with its errno, or 0 ... */
    char why[ESI_TLS_WHY];   /* ... and its text */
    char host[ESI_TLS_HOST]; /* the host that a client asked for, or "" */
};

/* ---- steps: by esi_tls_do() only ---- */

/* The arguments and the result of a step. The result is a count, ES_EEXIST (the step needs more input), or an
 * error, which is noted in the connection. */
struct esi_tls_step {
    es_tls *tls;
    void *buffer;
    size_t size;
    int64_t result;
};

/* The steps that decrypt, encrypt, and write close_notify. */
void esi_tls_step_read(struct esi_tls_step *step);
void esi_tls_step_write(struct esi_tls_step *step);
void esi_tls_step_end(struct esi_tls_step *step);

/* Runs one step for the calling process. ES_ENOMEM: no memory for its stack. */
int64_t esi_tls_do(es_tls *tls, void (*step)(struct esi_tls_step *), void *buffer, size_t size);

/* Interprets `result`, which a call of OpenSSL returned, in the same step. Returns ES_EEXIST (more input is
 * needed), 0 for the end, or an error, which is noted. */
int64_t esi_tls_decide(es_tls *tls, int result);

/* Marks the connection as broken and returns `error`. Call it in a step or between steps. */
es_err esi_tls_break(es_tls *tls, es_err error, int code, const char *why);

/* ---- between steps; each fails by esi_tls_break(), or with ES_ETIMEOUT, which is not noted ---- */

/* Sends the data that OpenSSL has written. */
es_err esi_tls_flush(es_tls *tls, int64_t deadline_ns);

/* Tells the peer why the connection broke in a step, if the peer still reads. Keeps the error that was
 * noted. */
void esi_tls_send_alert(es_tls *tls);

/* Waits for input. Reads at most the size of one record at a time. */
es_err esi_tls_fill(es_tls *tls, int64_t deadline_ns);

/* ---- what the calls share ---- */

/* ES_OK if `tls` belongs to the calling process; otherwise an error, whose text is set. */
es_err esi_tls_is_own(const char *call, const es_tls *tls);

/* As esi_tls_is_own(), and also fails if the connection is broken. */
es_err esi_tls_enter(const char *call, const es_tls *tls);

/* Sets the text for `error` (the connection is broken, or the deadline has passed) and returns `error`. */
es_err esi_tls_say(const char *call, const es_tls *tls, es_err error);

/* Writes the peer's host and address to `text`. */
void esi_tls_whom(const es_tls *tls, char *text, size_t size);

#endif
