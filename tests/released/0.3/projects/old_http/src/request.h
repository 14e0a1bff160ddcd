/* request.h - one HTTP request: what a route gets, and how it answers. */
#ifndef REQUEST_H
#define REQUEST_H

#include <engset.h>
#include <jansson.h>

enum { REQUEST_SEGMENTS_MAX = 4 };

/* All of it is valid until the request ends. */
struct request {
    const char *method, *path;
    const char *segments[REQUEST_SEGMENTS_MAX]; /* what each * of the route has matched */
    es_term headers, arguments;                 /* lists of {Name, Value} */
    es_bin body;
    int64_t deadline_ns; /* at this time the client gets 503, and the process is killed */
    struct lease *lease; /* of database.c */
};

struct response {
    int status;
    json_t *body; /* NULL only with the status 204 */
};

struct route {
    const char *method; /* GET also serves HEAD */
    const char *path;   /* a * matches one segment */
    struct response (*answer)(struct request *request);
};

/* routes.c defines it. The first route that matches answers. */
extern const struct route routes[];

/* Ends the request at once. The client gets `status` and {"error": Text}. */
_Noreturn void request_refuse(int status, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Ends the request at once. The client gets 200 and `text`, which need not be JSON. */
_Noreturn void request_answer_text(const char *content_type, const char *text);

/* Reads the body as json_unpack() does. Refuses with 400 if it is not JSON of that form. */
void request_unpack(const struct request *request, const char *format, ...);

/* Returns `text` as a number. Refuses with 400 if it is none; `what` names it in the error. */
json_int_t request_integer(const char *what, const char *text);

/* Return the value of a header, or of an argument behind the ? of the URL. NULL: there is none. */
const char *request_header(const struct request *request, const char *name);
const char *request_argument(const struct request *request, const char *name);

/* The function of a request's process, for connection.c. Each text of the request ends with a zero byte.
 * Path is still percent-encoded.
 *
 *     message      {{Method, Path, Headers, Arguments, Body}, Deadline}
 *     exit reason  {shutdown, {Status, ContentType, Body, AllowedMethods}}; any other one is a crash
 *
 * A request of the old version may end after an upgrade. If you change the exit reason, use --restart. */
void request_main(es_term message);

#endif
